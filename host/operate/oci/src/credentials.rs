//! The credentials of Docker's `config.json` and its helpers.

use std::env;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use docker_credential::{CredentialRetrievalError as Cause, DockerCredential};
use serde_json::Value;

use crate::error::printable;

/// What a helper prints if it has no entry for a registry.
const NO_ENTRY: &str = "credentials not found";

pub(crate) enum Credentials {
    Anonymous,
    Password {
        user: String,
        password: String,
    },
    /// An OAuth 2 refresh token, such as the one that `az acr login` stores.
    IdentityToken(String),
}

/// The folder of Docker's settings for this user.
pub(crate) fn docker_folder() -> Option<PathBuf> {
    let named = env::var_os("DOCKER_CONFIG").filter(|folder| !folder.is_empty());
    named.map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".docker")))
}

/// Finds the credentials for a registry. Blocks while a helper runs. An error says what is wrong and what to do.
pub(crate) fn find(registry: &str) -> Result<Credentials, String> {
    let Some(path) = docker_folder().map(|folder| folder.join("config.json")) else {
        return Ok(Credentials::Anonymous);
    };
    let config = read(&path)
        .map_err(|reason| format!("{} cannot be read: {reason}; repair that file", path.display()))?;
    let server = if registry == "docker.io" { "https://index.docker.io/v1/" } else { registry };
    let helper = config["credHelpers"][server].as_str().or(config["credsStore"].as_str()).unwrap_or_default();
    let helper = printable(format!("the credential helper docker-credential-{helper}"));
    let file = path.display();
    match docker_credential::get_credential_from_reader(config.to_string().as_bytes(), server) {
        Ok(DockerCredential::UsernamePassword(user, password)) if user.is_empty() && password.is_empty() => {
            Ok(Credentials::Anonymous)
        }
        Ok(DockerCredential::UsernamePassword(user, password)) => {
            Ok(Credentials::Password { user, password })
        }
        Ok(DockerCredential::IdentityToken(token)) => Ok(Credentials::IdentityToken(token)),
        Err(Cause::NoCredentialConfigured | Cause::ConfigNotFound) => Ok(Credentials::Anonymous),
        Err(Cause::HelperFailure { stdout, .. }) if stdout.contains(NO_ENTRY) => Ok(Credentials::Anonymous),
        Err(Cause::HelperFailure { stdout, stderr, .. }) => {
            // Helpers print their errors to standard output, but also their secrets, in JSON.
            let stdout = stdout.split('{').next().unwrap_or_default();
            match printable(format!("{} {}", stderr.trim(), stdout.trim())).trim() {
                "" => Err(format!("{helper} failed without a message; log in again with its tool")),
                message => Err(format!("{helper} failed: {message}")),
            }
        }
        Err(Cause::HelperCommunicationError) => {
            Err(format!("{helper} cannot be run; install it in your PATH, or remove it from {file}"))
        }
        Err(Cause::MalformedHelperResponse) => {
            Err(format!("{helper} printed no credentials; repair it, or remove it from {file}"))
        }
        Err(Cause::ConfigReadError) => Err(format!(
            "{file} has a value of the wrong type in auths, credHelpers or credsStore; repair that file"
        )),
        Err(Cause::CredentialDecodingError | Cause::CredentialMismatchError) => Err(format!(
            "its entry in {file} has an invalid `auth`; run `docker login {registry}` or `oras login {registry}`"
        )),
    }
}

/// A missing or empty file has no settings.
fn read(path: &Path) -> Result<Value, String> {
    let text = match numax_text::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        other => other.map_err(printable)?,
    };
    let text = if text.trim().is_empty() { "{}" } else { &text };
    let mut config = serde_json::from_str(text).map_err(printable)?;
    remove_empty_values(&mut config);
    Ok(config)
}

/// Docker reads `null` and an empty string as absent, but the library does not.
fn remove_empty_values(value: &mut Value) {
    if let Value::Object(members) = value {
        members.retain(|_, member| !member.is_null() && member.as_str() != Some(""));
        members.values_mut().for_each(remove_empty_values);
    }
}
