//! Keeping the trust in force and the files of a datastore in step.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use numax_crdt::NodeId;

use super::{LiveTrust, REVOKED_FILE, Revocations, revoke};
use crate::{Credentials, IdentityError, TlsFiles, files, identity::FOLDER};

/// Reads what operators changed, and saves what peers told. Its calls block.
pub(crate) struct Reloader {
    trust: LiveTrust,
    datastore: PathBuf,
    tls: TlsFiles,
    /// The text of the certificate's file when it was last taken.
    certificate: Option<String>,
    saved: Arc<Revocations>,
    has_saved_notice: bool,
}

impl Reloader {
    /// None for credentials that come from no files.
    pub(crate) fn new(trust: &LiveTrust) -> Option<Self> {
        let (datastore, tls) = trust.borrow().credentials.source()?.clone();
        let trust = trust.clone();
        let saved = Arc::default();
        Some(Self { trust, datastore, tls, certificate: None, saved, has_saved_notice: false })
    }

    /// Puts the known revocations in force, before anybody is let in. What is wrong with the operator's list is left to
    /// [`Self::reload`] to tell.
    pub(crate) fn start(&mut self) -> Result<(), IdentityError> {
        self.read_list(&self.known())?;
        self.saved = Arc::clone(&self.trust.borrow().revoked);
        let _ = self.read_list(&self.file(REVOKED_FILE));
        self.has_saved_notice = self.notice().exists();
        self.trust.send_modify(|trust| trust.has_revocation_notice = self.has_saved_notice);
        Ok(())
    }

    /// Looks at the files once. What is wrong with one leaves the trust in force as it is.
    pub(crate) fn reload(&mut self) -> Vec<IdentityError> {
        let results =
            [self.read_list(&self.file(REVOKED_FILE)), self.save(), self.save_notice(), self.renew()];
        results.into_iter().filter_map(Result::err).collect()
    }

    fn file(&self, name: &str) -> PathBuf {
        self.datastore.join(FOLDER).join(name)
    }

    fn known(&self) -> PathBuf {
        known_file(&self.datastore, &self.trust.borrow().credentials)
    }

    /// An empty file that exists while the node has a revocation notice. A certificate of another authority voids it.
    fn notice(&self) -> PathBuf {
        self.known().with_extension("notice")
    }

    fn read_list(&self, path: &Path) -> Result<(), IdentityError> {
        revoke(&self.trust, &files::read(path)?.unwrap_or_default())
            .map_err(|(line, detail)| IdentityError::BadLine { path: path.to_owned(), line, detail })
    }

    fn save(&mut self) -> Result<(), IdentityError> {
        if self.trust.borrow().revoked != self.saved {
            let _lock = files::lock(&self.datastore.join(FOLDER))?;
            // Read under the lock, so that this never overwrites what `save_and_revoke` has added.
            let revoked = Arc::clone(&self.trust.borrow().revoked);
            files::write(&self.known(), revoked.to_string().as_bytes(), false)?;
            self.saved = revoked;
        }
        Ok(())
    }

    fn save_notice(&mut self) -> Result<(), IdentityError> {
        let has_notice = self.trust.borrow().has_revocation_notice;
        if has_notice != self.has_saved_notice {
            let path = self.notice();
            let _lock = files::lock(&self.datastore.join(FOLDER))?;
            if has_notice {
                files::write(&path, &[], false)?;
            } else if path.exists() {
                std::fs::remove_file(&path).map_err(|e| IdentityError::io("remove", &path, e))?;
            }
            self.has_saved_notice = has_notice;
        }
        Ok(())
    }

    fn renew(&mut self) -> Result<(), IdentityError> {
        // A development certificate has no file.
        if self.trust.borrow().credentials.loopback_only() {
            return Ok(());
        }
        let path = self.tls.certificate_in(&self.datastore);
        let text = files::read(&path)?;
        if text.is_none() || text == self.certificate {
            return Ok(());
        }
        let old = self.trust.borrow().credentials.clone();
        let new = Credentials::from_files(&self.datastore, &self.tls)?;
        if (new.node_id(), new.authority_id()) != (old.node_id(), old.authority_id()) {
            return Err(IdentityError::NeedsRestart { path });
        }
        if let (None, Some(refusal)) = (old.out_of_date(), new.out_of_date()) {
            return Err(IdentityError::BadCertificate { path, detail: refusal.to_string() });
        }
        self.trust.send_modify(|trust| trust.credentials = new);
        self.certificate = text;
        Ok(())
    }
}

fn known_file(datastore: &Path, credentials: &Credentials) -> PathBuf {
    super::stored::known_file(datastore, &NodeId(credentials.authority_id()).short())
}

/// Adds verified revocations to the datastore's file, and then puts them in force. Blocks.
pub(crate) fn save_and_revoke(trust: &LiveTrust, news: Revocations) -> Result<(), IdentityError> {
    let credentials = trust.borrow().credentials.clone();
    let datastore = credentials.source().map(|(datastore, _)| datastore);
    let _lock = datastore.map(|datastore| files::lock(&datastore.join(FOLDER))).transpose()?;
    if let Some(datastore) = datastore {
        let mut all = Revocations::clone(&trust.borrow().revoked);
        all.extend(news.clone());
        files::write(&known_file(datastore, &credentials), all.to_string().as_bytes(), false)?;
    }
    trust.send_modify(|trust| Arc::make_mut(&mut trust.revoked).extend(news));
    Ok(())
}
