//! Why a push or a pull failed.

use std::path::PathBuf;
use std::{fmt, io};

/// Why a push or a pull failed. Text from a registry is escaped, so a message is safe to print.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The reference cannot be parsed.
    #[error(
        "{0:?} is not a registry reference ({1}); write oci://REGISTRY/NAME:TAG or oci://REGISTRY/NAME@sha256:DIGEST"
    )]
    Reference(String, String),
    /// A push names a digest.
    #[error("a digest cannot be chosen; push to a tag, and the digest is printed")]
    PushToDigest,
    /// The registry denied access, and there is a problem with the credentials for it.
    #[error("the registry denied access{1}, and {0}")]
    Credentials(String, Reason),
    /// The registry responded with 401 or 403.
    #[error(
        "the registry denied access{1}\nif a login is missing: check the name, and log in with `docker login {0}` or `oras login {0}`"
    )]
    Denied(String, Reason),
    /// The registry responded with 404. Some hide a private repository that way, so a problem with the credentials is named.
    #[error(
        "the registry does not have it{}; check the name and the tag or digest{}",
        .1,
        .0.as_ref().map(|problem| format!("\nif it is private: {problem}")).unwrap_or_default()
    )]
    NotFound(Option<String>, Reason),
    /// The registry responded with 429.
    #[error(
        "the registry's rate limit was reached with status 429{0}; try again later, or log in for a higher limit"
    )]
    RateLimited(Reason),
    /// The registry stopped responding.
    #[error("the registry did not respond for {0} s; check the connection to it, and try again")]
    Timeout(u64),
    /// No connection could be made.
    #[error("cannot connect to the registry: {0}; check its address, and add --plain-http if it has no TLS")]
    Connect(String),
    /// The connection ended before the response was complete.
    #[error("the connection to the registry broke off: {0}; try again")]
    Interrupted(String),
    /// The registry took a blob neither in one request nor in chunks.
    #[error(
        "the registry refused an upload of {0} bytes, in one request and in chunks: {1}; check the size limits and quotas of the registry and of any proxy before it"
    )]
    Upload(usize, String),
    /// The server responded to an upload with a success, but does not have what was sent.
    #[error(
        "the server accepted the {0}, but does not have it; check that the address is a registry, and that no proxy or login page answers in its place"
    )]
    NotStored(&'static str),
    /// A file with certificate authorities cannot be used.
    #[error("cannot read PEM certificates from {}: {}; correct or remove that file", .0.display(), .1)]
    Authority(PathBuf, String),
    /// No TLS connection could be made.
    #[error(
        "cannot connect to the registry with TLS: {0}; copy a private certificate authority to {1}, or add --plain-http if the registry has no TLS"
    )]
    Tls(String, String),
    /// Any other failed request.
    #[error("the request to the registry failed: {0}")]
    Registry(String),
    /// The content differs from its digest or its declared size.
    #[error(
        "the registry sent content that does not match its digest; check the digest, or push the module again"
    )]
    WrongDigest,
    /// The artifact is something else than one WebAssembly module.
    #[error("it is {0}, not a WebAssembly component; publish one with `numax push`")]
    NotWasm(&'static str),
    /// An index has more than one WebAssembly manifest. These are their digests.
    #[error("it is an index of several WebAssembly components; name one by its digest: {}", .0.join(", "))]
    Ambiguous(Vec<String>),
    /// An index has no WebAssembly manifest, but lists another index. This is its digest.
    #[error("it is an index that lists another index; name that one by its digest: {0}")]
    NestedIndex(String),
    /// The artifact is above [`MAX_SIZE`](crate::MAX_SIZE).
    #[error("it has {} MiB, and the limit is {} MiB; make the component or its static files smaller", .0.div_ceil(1 << 20), crate::MAX_SIZE >> 20)]
    TooLarge(u64),
    /// A static file has a path that could leave its folder.
    #[error("{0:?} is not a valid path for a static file; use a relative path without `..`, `:` or `\\`")]
    Path(String),
    /// The manifest, the config or the component cannot be parsed.
    #[error("its {0} is invalid: {1}")]
    Malformed(&'static str, String),
    /// A file cannot be written.
    #[error("cannot write {}: {}", .0.display(), .1)]
    Io(PathBuf, io::Error),
}

/// The registry's own words for a refusal, which may be empty. They are displayed in parentheses, after a space.
#[derive(Debug)]
pub struct Reason(pub(crate) String);

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0.is_empty() { Ok(()) } else { write!(f, " ({})", self.0) }
    }
}

/// Shortens text from a registry, and replaces its control characters.
pub(crate) fn printable(text: impl ToString) -> String {
    text.to_string().chars().take(400).map(|letter| if letter.is_control() { ' ' } else { letter }).collect()
}

/// The innermost cause of an error, safe to print.
pub(crate) fn root_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| printable(error), root_cause)
}
