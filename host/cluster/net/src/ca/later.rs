//! What an authority does for a node after its first certificate: renew, revoke and retire.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, UNIX_EPOCH},
};

use numax_crdt::NodeId;
use rcgen::SubjectPublicKeyInfo;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, UnixTime, pem::PemObject},
    server::ParsedCertificate,
};

use super::{Authority, CA_CERTIFICATE, IssueOptions, Issued, inspect, show};
use crate::{
    AUTHORITY_FILE, IdentityError, REVOKED_FILE, Retirement, Revocations, Role, files, identity::FOLDER,
    tls::verify_chain,
};

impl Authority {
    /// Replaces a certificate of this authority, ended or not, with a new one for the same key and names. The key is not
    /// needed. A node that runs with this file takes the new one by itself.
    ///
    /// # Errors
    /// The file holds no node's certificate of this authority, the node is revoked, or the file cannot be written.
    pub fn renew(&self, path: &Path, validity: Duration) -> Result<Issued, IdentityError> {
        let info = inspect(path)?;
        let pem = files::read(path)?.unwrap_or_default();
        let old = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(IdentityError::crypto)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(self.certified()?.cert);
        let issued_at =
            UnixTime::since_unix_epoch(info.not_before.duration_since(UNIX_EPOCH).unwrap_or_default());
        verify_chain(Role::Acceptor, &Arc::new(roots), &old, &[], issued_at).map_err(|refusal| {
            let path = path.to_owned();
            let authority = self.dir.join(CA_CERTIFICATE);
            IdentityError::NotTrusted { path, authority, detail: refusal.to_string() }
        })?;
        let key = ParsedCertificate::try_from(&old).map_err(IdentityError::crypto)?.subject_public_key_info();
        let key = SubjectPublicKeyInfo::from_der(&key).map_err(IdentityError::crypto)?;
        let issued = self.certify(&key, &IssueOptions { names: info.names, validity })?;
        // The authority's lock: the certificate may lie in any folder, where no lock file should be left.
        let _lock = files::lock(&self.dir)?;
        files::write(path, issued.certificate.as_bytes(), false)?;
        Ok(issued)
    }

    /// Revokes a node for good; gives the file of the authority's list.
    ///
    /// # Errors
    /// The list is corrupt or cannot be written.
    pub fn revoke(&self, node: NodeId) -> Result<PathBuf, IdentityError> {
        Revocations::signed(node, self.issuer.key())?.add_to(&self.dir, self.public_key())?;
        Ok(self.dir.join(REVOKED_FILE))
    }

    /// Signs a node's retirement. This changes no list; see [`Self::record`].
    ///
    /// # Errors
    /// The key cannot sign.
    pub fn sign_retirement(&self, node: NodeId) -> Result<Retirement, IdentityError> {
        Retirement::signed(node, self.issuer.key())
    }

    /// Adds a retirement to the authority's list, so that the node gets no new certificate.
    ///
    /// # Errors
    /// The list is corrupt or cannot be written.
    pub fn record(&self, retirement: Retirement) -> Result<(), IdentityError> {
        retirement.0.add_to(&self.dir, self.public_key())
    }

    /// The nodes that it has revoked.
    ///
    /// # Errors
    /// The list is corrupt.
    pub fn revoked(&self) -> Result<Revocations, IdentityError> {
        Revocations::read(&self.dir, self.public_key())
    }

    /// Gives the list of revoked nodes to the node of a datastore, which passes it on to all others when it runs.
    ///
    /// # Errors
    /// There is no such datastore, it is of another authority, or it cannot be written.
    pub fn hand_revoked_to(&self, datastore: &Path) -> Result<(), IdentityError> {
        let dir = datastore.join(FOLDER);
        if !dir.is_dir() {
            return Err(IdentityError::Missing {
                path: dir,
                hint: "name the datastore of a node of this cluster",
            });
        }
        if dir.join(AUTHORITY_FILE).exists() && show(&dir)?.node.0 != self.id {
            return Err(IdentityError::OtherAuthority { path: datastore.to_owned() });
        }
        self.add_revoked_to(&dir)
    }

    pub(super) fn add_revoked_to(&self, dir: &Path) -> Result<(), IdentityError> {
        let revoked = self.revoked()?;
        if revoked.is_empty() { Ok(()) } else { revoked.add_to(dir, self.public_key()) }
    }

    fn public_key(&self) -> &[u8] {
        self.issuer.key().public_key_raw()
    }
}
