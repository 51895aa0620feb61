//! The variables that a module names and the node supplies.
//!
//! For the variable `KEY` of the module `shop`, the node looks for `shop.KEY` and then for `KEY`. It looks for each in
//! `secrets.dir`, then in `secrets.env_file`, then in its own environment. It refuses an empty or ambiguous value,
//! because a module cannot tell it from a real secret. No error contains a value.

mod env_file;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use numax_config::{ModuleConfig, NodeConfig, is_variable_name};
use numax_policy::Policy;

use self::env_file::Entries;

/// The node reads its tokens, bucket keys and collector headers from variables with these prefixes. A module gets such a
/// variable only from an entry with the module's name.
const RESERVED_PREFIXES: [&str; 4] = ["NX_", "NUMAX_", "AWS_", "OTEL_"];

/// The size limit of a file, which is also that of a Kubernetes Secret.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// How often files that keep changing are read again.
const MAX_REREADS: usize = 3;

/// Values by variable name. They are secret.
pub(crate) type Values = BTreeMap<String, String>;

/// Why a module does not get its variables.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VariableError {
    /// A name cannot be that of a variable.
    #[error("a variable name may contain only ASCII letters, digits and `_`; give a name without a value")]
    Name,
    /// The module's policy would hide the variable.
    #[error("the policy of {module} does not grant the variable {name}; add it to `env` in the policy")]
    NotGranted {
        /// The module name.
        module: String,
        /// The variable name.
        name: String,
    },
    /// No source has these variables.
    #[error("{module} needs {names}, which this node does not have; {advice}")]
    Missing {
        /// The module name.
        module: String,
        /// Such as `the variables A, B`.
        names: String,
        /// Where the node looked, and what to do.
        advice: String,
    },
    /// The node's environment has the variable, but without a value.
    #[error(
        "the variable {0} is empty in the node's environment; set it, or write {0}='' in the env file if it is meant to be empty"
    )]
    Empty(String),
    /// A source cannot be used.
    #[error("cannot read variables from {}: {reason}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        reason: String,
    },
}

fn unusable(path: &Path, reason: impl ToString) -> VariableError {
    VariableError::File { path: path.to_owned(), reason: reason.to_string() }
}

/// Some systems ignore the case of variable and file names.
fn is_reserved(name: &str) -> bool {
    RESERVED_PREFIXES.iter().any(|prefix| name.to_ascii_uppercase().starts_with(prefix))
}

/// The variables that the node has to look up for a module. A value from `env` or `--env` needs no lookup.
pub(crate) fn names(module: &ModuleConfig) -> Vec<String> {
    let has_value = |name: &String| module.env.iter().any(|(given, _)| given == name);
    module.variables.iter().filter(|name| !has_value(name)).cloned().collect()
}

/// Fails if the policy would hide a variable that the module names.
pub(crate) fn check_grants(module: &ModuleConfig, policy: &Policy) -> Result<(), VariableError> {
    // An invalid name may be a mistyped value, so it must not be quoted. The lookup reports it.
    let hidden = module.variables.iter().find(|name| is_variable_name(name) && !policy.env_allowed(name));
    hidden.map_or(Ok(()), |name| Err(VariableError::NotGranted { module: module.name(), name: name.clone() }))
}

/// Reads the values of the variables that a module names. Blocks.
///
/// It reads until two readings agree. Kubernetes replaces all files of a Secret at once, and a module must not get an
/// old user name with a new password.
///
/// # Errors
/// If a variable is missing, empty or ambiguous, or its file cannot be read.
pub fn resolve(node: &NodeConfig, module: &ModuleConfig) -> Result<Values, VariableError> {
    let sources = Sources::new(node);
    let names = names(module);
    let module = module.name();
    let mut values = sources.read(&module, &names);
    for _ in 0..MAX_REREADS {
        if std::mem::replace(&mut values, sources.read(&module, &names)) == values {
            break;
        }
    }
    values
}

/// The places where a node looks for variables.
#[derive(Clone)]
pub(crate) struct Sources {
    dir: Option<PathBuf>,
    env_file: Option<PathBuf>,
    /// The node's tokens and keys. They may be in `dir`, as systemd credentials are.
    own_files: Vec<PathBuf>,
}

impl Sources {
    pub(crate) fn new(node: &NodeConfig) -> Self {
        let own = [
            &node.api_token_file,
            &node.api_read_token_file,
            &node.tls_key,
            &node.api_tls_key,
            &node.api_tls_cert,
            &node.http_key,
            &node.http_cert,
        ];
        let bucket_tokens = ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
        let bucket_tokens =
            bucket_tokens.into_iter().filter_map(|name| node.aws.get(name)).map(PathBuf::from);
        Self {
            dir: node.secrets_dir.value.clone(),
            env_file: node.secrets_env_file.value.clone(),
            own_files: own.into_iter().filter_map(|file| file.value.clone()).chain(bucket_tokens).collect(),
        }
    }

    /// Reads a module's variables once. Blocks.
    pub(crate) fn read(&self, module: &str, names: &[String]) -> Result<Values, VariableError> {
        if !names.iter().all(|name| is_variable_name(name)) {
            return Err(VariableError::Name);
        }
        let in_file = if names.is_empty() { Entries::new() } else { self.read_env_file()? };
        let mut values = Values::new();
        let mut missing = Vec::new();
        for name in names {
            let value = match self.find(&format!("{module}.{name}"), &in_file)? {
                None if !is_reserved(name) => self.find(name, &in_file)?,
                value => value,
            };
            match value {
                Some(value) => drop(values.insert(name.clone(), value)),
                None => missing.push(name.as_str()),
            }
        }
        if missing.is_empty() { Ok(values) } else { Err(self.missing(module, &missing)) }
    }

    fn find(&self, entry: &str, in_file: &Entries) -> Result<Option<String>, VariableError> {
        if let Some(value) = self.read_from_dir(entry)? {
            return Ok(Some(value));
        }
        if let Some((path, found)) = self.env_file.as_ref().zip(in_file.get(entry)) {
            return match found.ambiguity {
                Some(why) => Err(unusable(path, format!("the value of {entry} {why}"))),
                None => Ok(Some(found.value.clone())),
            };
        }
        match std::env::var(entry) {
            Ok(value) if value.trim().is_empty() => Err(VariableError::Empty(entry.to_owned())),
            value => Ok(value.ok()),
        }
    }

    fn read_from_dir(&self, entry: &str) -> Result<Option<String>, VariableError> {
        // The name of a configured module can contain a path separator.
        let is_file_name = Path::new(entry).file_name().is_some_and(|name| name == entry);
        let Some(dir) = self.dir.as_ref().filter(|_| is_file_name) else { return Ok(None) };
        let path = dir.join(entry);
        let Some(text) = self.read_file(&path)? else { return Ok(None) };
        // Editors and `echo` add a line ending that is not part of the value.
        let value = text.strip_suffix("\r\n").or_else(|| text.strip_suffix('\n')).unwrap_or(&text);
        if value.trim().is_empty() {
            return Err(unusable(&path, "the file is empty; write the value into it"));
        }
        if value.trim() != value {
            return Err(unusable(&path, "the value starts or ends with spaces or a blank line; remove them"));
        }
        Ok(Some(value.to_owned()))
    }

    fn read_env_file(&self) -> Result<Entries, VariableError> {
        let Some(path) = &self.env_file else { return Ok(Entries::new()) };
        let Some(text) = self.read_file(path)? else { return Ok(Entries::new()) };
        if text.trim().is_empty() {
            return Err(unusable(path, "the file is empty; write the variables into it, or delete it"));
        }
        env_file::parse(&text).map_err(|line| {
            unusable(path, format!("line {line} is not NAME=VALUE, or lacks a closing quote"))
        })
    }

    /// Returns `None` if the file does not exist.
    fn read_file(&self, path: &Path) -> Result<Option<String>, VariableError> {
        let read = || {
            // Opening a pipe would block.
            if !fs::metadata(path)?.is_file() {
                return Err(io::Error::other("it is not a regular file"));
            }
            if self.is_own_file(path) {
                return Err(io::Error::other(
                    "it holds a token or key of the node; give the module a file of its own",
                ));
            }
            let mut bytes = Vec::new();
            fs::File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
            if bytes.len() as u64 > MAX_FILE_BYTES {
                return Err(io::Error::other("it is larger than 1 MiB"));
            }
            numax_text::decode(&bytes).strict().map_err(|error| {
                io::Error::other(format!("{error}, or encode a binary value, for example as base64"))
            })
        };
        match read() {
            Ok(text) => Ok(Some(text)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(unusable(path, error)),
        }
    }

    fn is_own_file(&self, path: &Path) -> bool {
        // The folder is compared too, because the target of a link can change between two calls.
        let identities = |path: &Path| {
            let in_folder = || {
                Some(std::path::absolute(path).ok()?.parent()?.canonicalize().ok()?.join(path.file_name()?))
            };
            Vec::from_iter(path.canonicalize().into_iter().chain(in_folder()))
        };
        let wanted = identities(path);
        self.own_files.iter().flat_map(|own| identities(own)).any(|own| wanted.contains(&own))
    }

    fn missing(&self, module: &str, names: &[&str]) -> VariableError {
        let place = |kind: &str, path: &PathBuf| {
            format!(
                "the {kind} {}{}",
                path.display(),
                if path.exists() { "" } else { " (which does not exist)" }
            )
        };
        let files = [("folder", &self.dir), ("file", &self.env_file)];
        let files =
            Vec::from_iter(files.into_iter().filter_map(|(kind, path)| Some(place(kind, path.as_ref()?))));
        let mut advice = match files.is_empty() {
            true => "it looked only in its environment; restart it with the value there, or with --secrets-dir or --env-file".to_owned(),
            false => format!("it looked in {} and its environment; add the value to one of them", files.join(", ")),
        };
        if let Some(name) = names.iter().find(|name| is_reserved(name)) {
            advice += &format!("; {name} is reserved for the node, so call the entry {module}.{name}");
        }
        let names = format!("the variable{} {}", if names.len() == 1 { "" } else { "s" }, names.join(", "));
        VariableError::Missing { module: module.to_owned(), names, advice }
    }
}
