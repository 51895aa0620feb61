//! Hashes of passwords that are slow on purpose: Argon2id. A call counts as some tens of milliseconds of CPU time.

use crate::{Result, host};

/// What to store instead of a password, with a new salt each time.
///
/// # Errors
/// `Invalid` beyond 4,096 bytes.
pub fn hash(password: impl AsRef<str>) -> Result<String> {
    Ok(host::passwords::hash(password.as_ref())?)
}

/// Whether this is the password of a hash.
///
/// # Errors
/// `Invalid` for what is no hash; see [`hash`].
pub fn verify(password: impl AsRef<str>, hash: impl AsRef<str>) -> Result<bool> {
    Ok(host::passwords::verify(password.as_ref(), hash.as_ref())?)
}
