//! The HTTP client for the collector.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry_sdk::error::OTelSdkError;
use reqwest::blocking::Client;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, RootCertStore};

use crate::settings::{Settings, StartError, Variable};

/// How long the request of [`explain`] may take. A refused connection or a bad certificate shows sooner.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) fn build(settings: &Settings) -> Result<Client, StartError> {
    // A redirect would send the headers, which can contain a key, to another server.
    let client = Client::builder().redirect(reqwest::redirect::Policy::none()).timeout(settings.timeout);
    let client = client.tls_backend_preconfigured(tls(settings)?).build();
    client.map_err(|error| StartError(format!("cannot start the HTTP client: {}", root_cause(&error))))
}

/// reqwest's own configuration needs a global provider, and fails even for plain HTTP on a system without certificates.
fn tls(settings: &Settings) -> Result<ClientConfig, StartError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(match &settings.authorities {
        Some(file) => certificates(file)?,
        None if settings.endpoint.scheme_str() == Some("https") => {
            rustls_native_certs::load_native_certs().certs
        }
        None => Vec::new(),
    });
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config =
        config.with_safe_default_protocol_versions().map_err(|error| StartError(error.to_string()))?;
    let config = config.with_root_certificates(roots);
    let Some((certificate, key_file)) = &settings.identity else { return Ok(config.with_no_client_auth()) };
    let key = PrivateKeyDer::from_pem_slice(read_pem(key_file)?.as_bytes());
    let key =
        key.map_err(|error| key_file.invalid(format!("cannot read a PEM key from that file: {error}")))?;
    let config = config.with_client_auth_cert(certificates(certificate)?, key);
    config.map_err(|error| {
        key_file.invalid(format!("cannot use that key with the client certificate: {error}"))
    })
}

fn read_pem(file: &Variable) -> Result<String, StartError> {
    let bytes = std::fs::read(file.path())
        .map_err(|error| file.invalid(format!("cannot read that PEM file: {error}")))?;
    Ok(numax_text::decode(&bytes).lossy())
}

fn certificates(file: &Variable) -> Result<Vec<CertificateDer<'static>>, StartError> {
    match CertificateDer::pem_slice_iter(read_pem(file)?.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if certificates.is_empty() => Err(file.invalid("that file has no PEM certificate")),
        Ok(certificates) => Ok(certificates),
        Err(error) => Err(file.invalid(format!("cannot read PEM certificates from that file: {error}"))),
    }
}

/// Says why an export failed. The OTLP exporter hides the cause of a network error, so this sends one request to find it.
pub(super) fn explain(error: &OTelSdkError, client: &Client, url: &str) -> String {
    let OTelSdkError::InternalFailure(message) = error else { return error.to_string() };
    if !message.contains("network error") {
        return format!("{message}; check the endpoint's path and OTEL_EXPORTER_OTLP_HEADERS");
    }
    let cause =
        client.head(url).timeout(PROBE_TIMEOUT).send().err().map(|error| root_cause(&error.without_url()));
    let cause = cause.as_deref().unwrap_or("the export timed out or broke off");
    format!("{cause}; check that the collector accepts OTLP over HTTP at this address")
}

fn root_cause(mut error: &dyn Error) -> String {
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}
