//! Requests to a registry, with the credentials of Docker's `config.json`.

use std::time::Duration;

use bytes::Bytes;
use docker_credential::{CredentialRetrievalError, DockerCredential};
use futures_util::TryStreamExt;
use oci_client::client::{ClientConfig, ClientProtocol};
use oci_client::errors::{OciDistributionError, OciErrorCode};
use oci_client::secrets::RegistryAuth;
use oci_client::{Client, RegistryOperation, manifest};

use crate::digest::Digest;
use crate::error::printable;
use crate::layout::{Blob, Blobs, Contents};
use crate::{Error, Reference};

/// Indexes and Docker's manifests are accepted only to tell the user what they are.
const MANIFEST_TYPES: [&str; 4] = [
    manifest::OCI_IMAGE_MEDIA_TYPE,
    manifest::OCI_IMAGE_INDEX_MEDIA_TYPE,
    manifest::IMAGE_MANIFEST_MEDIA_TYPE,
    manifest::IMAGE_MANIFEST_LIST_MEDIA_TYPE,
];

/// How to reach a registry.
#[derive(Debug, Clone, Copy)]
pub struct Options {
    /// Whether to use HTTP without TLS. The default is true for a loopback address only.
    pub plain_http: Option<bool>,
    /// How long the registry may send nothing.
    pub timeout: Duration,
}

/// An authenticated session with one repository.
pub(crate) struct Registry<'a> {
    client: Client,
    auth: RegistryAuth,
    reference: &'a Reference,
    timeout: Duration,
}

impl<'a> Registry<'a> {
    pub(crate) async fn connect(
        reference: &'a Reference,
        operation: RegistryOperation,
        options: Options,
    ) -> Result<Self, Error> {
        // The only error is that a provider is installed already.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let plain_http = options.plain_http.unwrap_or_else(|| reference.is_loopback());
        let config = ClientConfig {
            protocol: if plain_http { ClientProtocol::Http } else { ClientProtocol::Https },
            read_timeout: Some(options.timeout),
            connect_timeout: Some(options.timeout),
            user_agent: concat!("numax/", env!("CARGO_PKG_VERSION")),
            ..ClientConfig::default()
        };
        let client = Client::try_from(config).map_err(|error| Error::Registry(root_cause(&error)))?;
        let auth = credentials(reference.image.registry())?;
        let registry = Self { client, auth, reference, timeout: options.timeout };
        let authenticated = registry.client.auth(&reference.image, &registry.auth, operation).await;
        authenticated.map_err(|error| registry.explain(error))?;
        Ok(registry)
    }

    pub(crate) async fn manifest(&self) -> Result<Bytes, Error> {
        let pulled = self.client.pull_manifest_raw(&self.reference.image, &self.auth, &MANIFEST_TYPES).await;
        let (manifest, _) = pulled.map_err(|error| self.explain(error))?;
        match self.reference.digest {
            Some(wanted) if wanted != Digest::of(&manifest) => Err(Error::WrongDigest),
            _ => Ok(manifest),
        }
    }

    pub(crate) async fn download(&self, manifest: Bytes) -> Result<Blobs, Error> {
        let contents = Contents::of(&manifest)?;
        let config = match contents.config {
            Some(config) => Some(self.blob(config).await?),
            None => None,
        };
        Ok(Blobs { manifest, config, component: self.blob(contents.component).await? })
    }

    /// Reads no more than the size that the manifest declares.
    async fn blob(&self, blob: Blob) -> Result<Bytes, Error> {
        // With only a digest, the client does not follow the foreign URLs that a manifest may list.
        let digest = blob.digest.to_string();
        let response = self.client.pull_blob_stream(&self.reference.image, digest.as_str()).await;
        let (mut stream, mut bytes) = (response.map_err(|error| self.explain(error))?.stream, Vec::new());
        while (bytes.len() as u64) < blob.size {
            match stream.try_next().await {
                Ok(Some(chunk)) => bytes.extend_from_slice(&chunk),
                Ok(None) => break,
                Err(error) => return Err(self.explain_read(error)),
            }
        }
        if blob.matches(&bytes) { Ok(bytes.into()) } else { Err(Error::WrongDigest) }
    }

    /// The manifest goes last, so an interrupted push leaves the tag as it was.
    pub(crate) async fn upload(&self, blobs: Blobs) -> Result<(), Error> {
        let image = &self.reference.image;
        let content_type =
            manifest::OCI_IMAGE_MEDIA_TYPE.parse().map_err(|error| Error::Registry(format!("{error}")))?;
        let upload = async {
            for bytes in blobs.config.into_iter().chain([blobs.component]) {
                let digest = Digest::of(&bytes).to_string();
                // Some registries deny this request for a repository that does not exist yet.
                if !self.client.blob_exists(image, &digest).await.unwrap_or(false) {
                    self.client.push_blob(image, bytes, &digest).await?;
                }
            }
            self.client.push_manifest_raw(image, blobs.manifest, content_type).await
        };
        upload.await.map(drop).map_err(|error| self.explain(error))
    }

    fn explain_read(&self, error: std::io::Error) -> Error {
        match error.downcast::<oci_client::errors::DigestError>() {
            Ok(_) => Error::WrongDigest,
            Err(error) => self.explain(match error.downcast() {
                Ok(request) => OciDistributionError::RequestError(request),
                Err(other) => OciDistributionError::IoError(other),
            }),
        }
    }

    fn explain(&self, error: OciDistributionError) -> Error {
        use OciDistributionError as Cause;
        let status = match &error {
            Cause::DigestError(_) => return Error::WrongDigest,
            Cause::RequestError(error) if error.is_timeout() => {
                return Error::Timeout(self.timeout.as_secs());
            }
            Cause::RequestError(error) if error.is_connect() => return Error::Connect(root_cause(error)),
            Cause::RequestError(error) => error.status().map(|status| status.as_u16()),
            Cause::ServerError { code, .. } => Some(*code),
            Cause::AuthenticationFailure(_) | Cause::UnauthorizedError { .. } => Some(401),
            Cause::RegistryError { envelope, .. } => {
                envelope.errors.first().and_then(|error| status(&error.code))
            }
            _ => None,
        };
        match status {
            Some(401 | 403) => Error::Denied(self.reference.image.registry().to_owned()),
            Some(404) => Error::NotFound,
            Some(429) => Error::RateLimited,
            _ => Error::Registry(root_cause(&error)),
        }
    }
}

fn status(code: &OciErrorCode) -> Option<u16> {
    use OciErrorCode as Code;
    match code {
        Code::Unauthorized | Code::Denied => Some(401),
        Code::ManifestUnknown | Code::NameUnknown | Code::BlobUnknown | Code::NotFound => Some(404),
        Code::Toomanyrequests => Some(429),
        _ => None,
    }
}

fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| printable(error), root_cause)
}

fn credentials(registry: &str) -> Result<RegistryAuth, Error> {
    use CredentialRetrievalError as Cause;
    let server = if registry == "docker.io" { "https://index.docker.io/v1/" } else { registry };
    let failed = |reason: String| Err(Error::Credentials(registry.to_owned(), reason));
    match docker_credential::get_credential(server) {
        Ok(DockerCredential::UsernamePassword(user, password)) => Ok(RegistryAuth::Basic(user, password)),
        Ok(DockerCredential::IdentityToken(_)) => {
            failed("they are an identity token, and numax needs a password or an access token".to_owned())
        }
        Err(error @ (Cause::CredentialDecodingError | Cause::CredentialMismatchError)) => {
            failed(error.to_string())
        }
        // A missing file, or a helper without an entry for this registry, must not prevent an anonymous pull.
        Err(_) => Ok(RegistryAuth::Anonymous),
    }
}
