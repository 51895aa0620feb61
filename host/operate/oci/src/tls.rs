//! The certificate authorities that are trusted for a registry: the system's, and those in Docker's `certs.d`.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use tokio_rustls::TlsConnector;

use crate::Error;
use crate::credentials::docker_folder;
use crate::error::printable;

/// The folders for a registry's private authorities. The user's own comes first.
pub(crate) fn folders(registry: &str) -> impl Iterator<Item = PathBuf> {
    let bases = docker_folder().into_iter().chain([PathBuf::from("/etc/docker")]);
    bases.map(move |base| base.join("certs.d").join(registry))
}

/// Reads the authorities. Blocks.
pub(crate) fn connector(registry: &str) -> Result<TlsConnector, Error> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let entries = folders(registry).flat_map(fs::read_dir).flatten().flatten();
    for file in
        entries.map(|entry| entry.path()).filter(|file| file.extension().is_some_and(|it| it == "crt"))
    {
        let bytes = fs::read(&file).map_err(|error| Error::Authority(file.clone(), printable(error)))?;
        let pem = numax_text::decode(&bytes).lossy();
        let certificates = CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>();
        let certificates = certificates.map_err(|error| Error::Authority(file.clone(), printable(error)))?;
        if roots.add_parsable_certificates(certificates).0 == 0 {
            return Err(Error::Authority(file, "it has none".to_owned()));
        }
    }
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config =
        config.with_safe_default_protocol_versions().map_err(|error| Error::Connect(printable(error)))?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()).into())
}
