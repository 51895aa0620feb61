//! The credentials of Docker's `config.json` and its helpers.

use std::env;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

use docker_credential::{CredentialRetrievalError as Cause, DockerCredential};
use serde::Deserialize;
use serde_json::Value;

use crate::error::printable;
use crate::helper;

/// What a helper prints if it has no entry for a registry.
const NO_ENTRY: &str = "credentials not found";

/// The user name with which a helper marks its secret as an identity token.
const TOKEN_USER: &str = "<token>";

pub(crate) enum Credentials {
    Anonymous,
    Password {
        user: String,
        password: String,
    },
    /// An OAuth 2 refresh token, such as the one that `az acr login` stores.
    IdentityToken(String),
}

impl Credentials {
    fn password(user: String, password: String) -> Self {
        if user.is_empty() && password.is_empty() {
            Self::Anonymous
        } else {
            Self::Password { user, password }
        }
    }
}

/// What a helper prints if it succeeds.
#[derive(Deserialize)]
struct Entry {
    #[serde(rename = "Username")]
    user: String,
    #[serde(rename = "Secret")]
    secret: String,
}

/// The folder of Docker's settings for this user.
pub(crate) fn docker_folder() -> Option<PathBuf> {
    let named = env::var_os("DOCKER_CONFIG").filter(|folder| !folder.is_empty());
    named.map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".docker")))
}

/// Finds the credentials for one registry. Its errors say what is wrong and what to do.
pub(crate) struct Finder {
    registry: String,
    /// How long a helper may run.
    timeout: Duration,
    /// The error of a helper that has hung. It is not run again, so that the user waits only once.
    hung: Option<String>,
}

impl Finder {
    pub(crate) fn new(registry: &str, timeout: Duration) -> Self {
        Self { registry: registry.to_owned(), timeout, hung: None }
    }

    /// The registry's name in Docker's settings.
    fn server(&self) -> &str {
        if self.registry == "docker.io" { "https://index.docker.io/v1/" } else { &self.registry }
    }

    /// Tries the registry's own helper, its entry in the file, or the helper for all registries. Blocks while a helper runs.
    pub(crate) fn find(&mut self) -> Result<Credentials, String> {
        if let Some(problem) = &self.hung {
            return Err(problem.clone());
        }
        let Some(path) = docker_folder().map(|folder| folder.join("config.json")) else {
            return Ok(Credentials::Anonymous);
        };
        let file = path.display();
        let mut config =
            read(&path).map_err(|reason| format!("{file} cannot be read: {reason}; repair that file"))?;
        // The library would run a helper without a time limit, so it does not get their names.
        let own_helper = config.get_mut("credHelpers").and_then(|helpers| take_text(helpers, self.server()));
        let shared_helper = take_text(&mut config, "credsStore");
        let stored =
            docker_credential::get_credential_from_reader(config.to_string().as_bytes(), self.server());
        match (own_helper, stored, shared_helper) {
            (_, Err(Cause::ConfigReadError), _) => Err(format!(
                "{file} has a value of the wrong type in auths, credHelpers or credsStore; repair that file"
            )),
            (Some(name), ..) | (None, Err(Cause::NoCredentialConfigured), Some(name)) => {
                self.ask(&name, &path)
            }
            (None, Ok(DockerCredential::UsernamePassword(user, password)), _) => {
                Ok(Credentials::password(user, password))
            }
            (None, Ok(DockerCredential::IdentityToken(token)), _) => Ok(Credentials::IdentityToken(token)),
            (None, Err(Cause::NoCredentialConfigured), None) => Ok(Credentials::Anonymous),
            (None, Err(_), _) => Err(format!(
                "its entry in {file} has an invalid `auth`; run `docker login {0}` or `oras login {0}`",
                self.registry
            )),
        }
    }

    /// Runs the helper `name`, which the file at `path` names.
    fn ask(&mut self, name: &str, path: &Path) -> Result<Credentials, String> {
        let program = format!("docker-credential-{name}");
        let helper = printable(format!("the credential helper {program}"));
        let file = path.display();
        let output = match helper::run(Command::new(&program).arg("get"), self.server(), self.timeout) {
            Ok(output) => output,
            Err(error) if error.kind() == ErrorKind::TimedOut => {
                let problem = format!(
                    "{helper} did not finish within {} s, and was stopped; unlock its store or log in with its tool, \
                     or remove it from {file}",
                    self.timeout.as_secs()
                );
                self.hung = Some(problem.clone());
                return Err(problem);
            }
            Err(_) => {
                return Err(format!(
                    "{helper} cannot be run; install it in your PATH, or remove it from {file}"
                ));
            }
        };
        if !output.status.success() {
            return after_failure(&helper, &output);
        }
        match serde_json::from_slice(&output.stdout) {
            Ok(Entry { user, secret }) if user == TOKEN_USER => Ok(Credentials::IdentityToken(secret)),
            Ok(Entry { user, secret }) => Ok(Credentials::password(user, secret)),
            Err(_) => Err(format!("{helper} printed no credentials; repair it, or remove it from {file}")),
        }
    }
}

/// A helper also fails if it only has no entry for the registry.
fn after_failure(helper: &str, output: &Output) -> Result<Credentials, String> {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    if stdout.contains(NO_ENTRY) {
        return Ok(Credentials::Anonymous);
    }
    // Helpers print their errors to standard output, but also their secrets, in JSON.
    let stdout = stdout.split('{').next().unwrap_or_default();
    match printable(format!("{} {}", stderr.trim(), stdout.trim())).trim() {
        "" => Err(format!("{helper} failed without a message; log in again with its tool")),
        message => Err(format!("{helper} failed: {message}")),
    }
}

/// Removes a member of an object if it is a string.
fn take_text(object: &mut Value, name: &str) -> Option<String> {
    let text = object.get(name)?.as_str()?.to_owned();
    object.as_object_mut()?.remove(name);
    Some(text)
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
