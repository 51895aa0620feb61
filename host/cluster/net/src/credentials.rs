//! What a node shows to others and what it asks of them: key, certificate chain, authority.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use numax_crdt::NodeId;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, UnixTime, pem::PemObject},
    sign::CertifiedKey,
};

use crate::{
    ca::{self, IssueOptions},
    files,
    identity::{AUTHORITY_FILE, CERTIFICATE_FILE, FOLDER, IdentityError, KEY_FILE, NodeKey, provider},
    tls::{Role, verify_chain},
};

/// Where the operator's files lie; what is not said lies in the datastore's identity folder.
#[derive(Debug, Clone, Default)]
pub struct TlsFiles {
    /// The node's certificate, followed by intermediates if any (PEM).
    pub certificate: Option<PathBuf>,
    /// The node's key (ECDSA P-256, PEM). See [`NodeKey::adopt`].
    pub key: Option<PathBuf>,
    /// The authority's certificate (PEM), exactly one.
    pub authority: Option<PathBuf>,
}

impl TlsFiles {
    pub(crate) fn certificate_in(&self, datastore: &Path) -> PathBuf {
        self.certificate.clone().unwrap_or_else(|| datastore.join(FOLDER).join(CERTIFICATE_FILE))
    }
}

/// Key, certificate chain and authority of one node. Cheap to clone.
#[derive(Clone)]
pub struct Credentials {
    node: NodeId,
    authority: [u8; 32],
    authority_key: Arc<[u8]>,
    /// The datastore and the files that they were read from.
    source: Option<Arc<(PathBuf, TlsFiles)>>,
    certified: Arc<CertifiedKey>,
    roots: Arc<RootCertStore>,
    begins: SystemTime,
    expires: SystemTime,
    loopback_only: bool,
    reset_key: Arc<ring::hmac::Key>,
}

impl Credentials {
    /// Credentials for a cluster whose every address is loopback: the datastore's key, a certificate signed on the spot
    /// by the user's development authority, and that authority. [`crate::Net`] refuses any other address with them.
    ///
    /// # Errors
    /// See [`ca::dev_authority`] and [`NodeKey::load_or_create`].
    pub fn for_loopback(datastore: &Path) -> Result<Self, IdentityError> {
        Self::for_loopback_in(&ca::user_data_dir()?, datastore)
    }

    /// [`Credentials::for_loopback`] with the user's data folder given.
    ///
    /// # Errors
    /// As there.
    pub fn for_loopback_in(data: &Path, datastore: &Path) -> Result<Self, IdentityError> {
        let authority = ca::dev_authority(data)?;
        let key = NodeKey::load_or_create(datastore)?;
        let options = IssueOptions { names: vec!["localhost".into()], ..IssueOptions::default() };
        let issued = authority.sign(&ca::request(&key)?, &options)?;
        let certificate_path = Path::new("(development certificate)");
        let authority_path = data.join("numax/dev-ca/ca.pem");
        let mut it = Self::assemble(
            &key,
            (&issued.certificate, certificate_path),
            (&issued.authority, &authority_path),
        )?;
        it.loopback_only = true;
        it.source = Some(Arc::new((datastore.to_owned(), TlsFiles::default())));
        Ok(it)
    }

    /// Credentials from the operator's files. Writes nothing, so refused files can be corrected and tried again.
    ///
    /// # Errors
    /// A file is missing, corrupt or exposed; certificate and key do not belong together; the certificate is not valid
    /// under the authority; the datastore has another key. One that has expired is no error: peers refuse it, and the node
    /// serves its own clients until it is renewed.
    pub fn from_files(datastore: &Path, tls: &TlsFiles) -> Result<Self, IdentityError> {
        let key = match &tls.key {
            Some(path) => Some(NodeKey::supplied_for(datastore, path)?),
            None => NodeKey::load(datastore)?,
        };
        let certificate_path = tls.certificate_in(datastore);
        let authority_path =
            tls.authority.clone().unwrap_or_else(|| datastore.join(FOLDER).join(AUTHORITY_FILE));
        let read = |path: &Path| {
            let hint = "make an authority with `numax ca init` and a certificate for this datastore with `numax ca issue`";
            files::read(path)?.ok_or_else(|| IdentityError::Missing { path: path.to_owned(), hint })
        };
        let certificate = read(&certificate_path)?;
        let authority = read(&authority_path)?;
        let key = key.ok_or_else(|| IdentityError::Missing {
            path: datastore.join(FOLDER).join(KEY_FILE),
            hint: "name the certificate's key with --tls-key",
        })?;
        let it = Self::assemble(&key, (&certificate, &certificate_path), (&authority, &authority_path))?;
        Ok(Self { source: Some(Arc::new((datastore.to_owned(), tls.clone()))), ..it })
    }

    /// Whether a datastore has a certificate of its own (`identity/cert.pem`), as `numax ca issue` puts it there.
    pub fn present(datastore: &Path) -> bool {
        datastore.join(FOLDER).join(CERTIFICATE_FILE).exists()
    }

    /// The node these credentials are for.
    pub fn node_id(&self) -> NodeId {
        self.node
    }

    /// The authority's fingerprint: SHA-256 of its public key.
    pub fn authority_id(&self) -> [u8; 32] {
        self.authority
    }

    pub(crate) fn authority_key(&self) -> &[u8] {
        &self.authority_key
    }

    pub(crate) fn source(&self) -> Option<&(PathBuf, TlsFiles)> {
        self.source.as_deref()
    }

    /// When the node's certificate ends.
    pub fn expires(&self) -> SystemTime {
        self.expires
    }

    /// Why peers refuse the certificate at this time, if their clocks agree with ours.
    pub fn out_of_date(&self) -> Option<crate::Refusal> {
        match SystemTime::now() {
            now if now < self.begins => Some(crate::Refusal::NotYetValid),
            now => (now > self.expires).then_some(crate::Refusal::Expired),
        }
    }

    /// Whether only loopback addresses may be used with them.
    pub fn loopback_only(&self) -> bool {
        self.loopback_only
    }

    pub(crate) fn certified(&self) -> &Arc<CertifiedKey> {
        &self.certified
    }

    pub(crate) fn roots(&self) -> &Arc<RootCertStore> {
        &self.roots
    }

    /// What this node signs stateless resets with (RFC 9000, 10.3): the same after a restart, so that peers learn at once
    /// that a killed node has forgotten their connections.
    pub(crate) fn reset_key(&self) -> &Arc<ring::hmac::Key> {
        &self.reset_key
    }

    fn assemble(
        key: &NodeKey,
        (certificate, certificate_path): (&str, &Path),
        (authority, authority_path): (&str, &Path),
    ) -> Result<Self, IdentityError> {
        let chain = certificates(certificate, certificate_path)?;
        let info = ca::inspect_text(certificate, certificate_path)?;
        if info.node != key.id() {
            let path = certificate_path.to_owned();
            return Err(IdentityError::OtherKey { path, certificate: info.node, key: key.id() });
        }
        let bad_authority =
            |detail: String| IdentityError::BadCertificate { path: authority_path.to_owned(), detail };
        let authorities = certificates(authority, authority_path)?;
        let [root] = authorities.as_slice() else {
            return Err(bad_authority(format!(
                "it holds {} certificates; a cluster has exactly one authority",
                authorities.len()
            )));
        };
        let authority_info = ca::inspect_text(authority, authority_path)?;
        if !authority_info.is_authority {
            return Err(bad_authority("it is not the certificate of an authority".into()));
        }
        if authority_info.valid_for().is_none() {
            return Err(bad_authority(format!("the authority expired on {}", authority_info.expires)));
        }
        let mut roots = RootCertStore::empty();
        roots.add(root.clone()).map_err(|e| bad_authority(e.to_string()))?;
        let roots = Arc::new(roots);

        let (end_entity, intermediates) = split(&chain, certificate_path)?;
        let within = SystemTime::now().max(info.not_before).min(info.not_after);
        let within =
            UnixTime::since_unix_epoch(within.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default());
        for role in [Role::Acceptor, Role::Dialer] {
            verify_chain(role, &roots, end_entity, intermediates, within).map_err(|refusal| {
                let path = certificate_path.to_owned();
                let authority = authority_path.to_owned();
                IdentityError::NotTrusted { path, authority, detail: refusal.to_string() }
            })?;
        }
        let signing =
            provider().key_provider.load_private_key(key.private_der()).map_err(IdentityError::crypto)?;
        let certified = Arc::new(CertifiedKey::new(chain, signing));
        let reset_key = Arc::new(key.derived(b"QUIC stateless reset")?);
        let node = key.id();
        let expires = info.not_after;
        let authority = authority_info.node.0;
        let authority_key = authority_info.public_key.into();
        Ok(Self {
            node,
            authority,
            authority_key,
            source: None,
            certified,
            roots,
            begins: info.not_before,
            expires,
            loopback_only: false,
            reset_key,
        })
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials")
            .field("node", &self.node)
            .field("authority", &NodeId(self.authority))
            .field("loopback_only", &self.loopback_only)
            .finish_non_exhaustive()
    }
}

fn certificates(pem: &str, path: &Path) -> Result<Vec<CertificateDer<'static>>, IdentityError> {
    CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .map_err(|e| IdentityError::BadCertificate { path: path.to_owned(), detail: e.to_string() })
}

fn split<'a>(
    chain: &'a [CertificateDer<'static>],
    path: &Path,
) -> Result<(&'a CertificateDer<'static>, &'a [CertificateDer<'static>]), IdentityError> {
    chain.split_first().ok_or_else(|| IdentityError::BadCertificate {
        path: path.to_owned(),
        detail: "it holds no certificate".into(),
    })
}
