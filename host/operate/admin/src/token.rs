//! API tokens.

use std::io;
use std::path::PathBuf;

use rand::TryRng;
use rand::rngs::SysRng;

/// There is no limit on attempts, so a token must be too long to guess.
const MIN_LENGTH: usize = 16;

const MAX_FILE: u64 = 4096;

/// Makes a token of 128 random bits, in hexadecimal.
///
/// # Errors
/// The system's random number generator failed.
pub fn random_token() -> io::Result<String> {
    let mut bytes = [0; 16];
    SysRng.try_fill_bytes(&mut bytes).map_err(io::Error::other)?;
    Ok(format!("{:032x}", u128::from_le_bytes(bytes)))
}

/// The source of a token. It has no `Debug`, so that it cannot end up in a log.
#[derive(Clone)]
pub enum Token {
    /// A file that is read at each use.
    File(PathBuf),
    /// A fixed token.
    Value {
        /// Where it came from, for error messages.
        source: &'static str,
        /// The token.
        value: String,
    },
}

impl Token {
    /// The token in an environment variable, unless that is unset or empty.
    #[must_use]
    pub fn from_variable(source: &'static str) -> Option<Self> {
        let value = std::env::var_os(source).filter(|value| !value.is_empty())?;
        Some(Self::Value { source, value: value.to_string_lossy().into_owned() })
    }

    /// Returns the token without surrounding whitespace. Blocking.
    pub(crate) fn read(&self) -> Result<String, String> {
        let (source, text) = match self {
            Self::Value { source, value } => ((*source).to_owned(), value.clone()),
            Self::File(path) => {
                let bytes = numax_os::files::read_regular(path, MAX_FILE)
                    .map_err(|error| format!("cannot read the token file {}: {error}", path.display()))?;
                (path.display().to_string(), numax_text::decode(&bytes).lossy())
            }
        };
        let token = text.trim();
        if token.len() < MIN_LENGTH || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "{source} must hold one token of at least {MIN_LENGTH} ASCII characters without spaces; `openssl rand -hex 32` makes one"
            ));
        }
        Ok(token.to_owned())
    }
}
