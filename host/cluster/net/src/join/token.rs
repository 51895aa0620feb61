//! What is carried from the authority's machine to the new one.

use std::{
    fmt,
    str::FromStr,
    time::{SystemTime, UNIX_EPOCH},
};

use sha2::{Digest, Sha256};

use super::JoinError;

/// `AUTHORITY.SECRET.END` in hexadecimal: 128 bits of the authority's fingerprint, 128 random bits, seconds since 1970.
#[derive(Clone)]
pub struct Token {
    authority: [u8; 16],
    secret: [u8; 16],
    ends: u64,
}

impl Token {
    pub(super) fn draw(authority: [u8; 32], ends: SystemTime) -> Self {
        Self {
            authority: std::array::from_fn(|at| authority[at]),
            secret: rand::random(),
            ends: seconds(ends),
        }
    }

    pub(super) fn is_of(&self, authority: [u8; 32]) -> bool {
        authority.starts_with(&self.authority)
    }

    pub(super) fn secret(&self) -> String {
        hex::encode(self.secret)
    }

    /// Compares hashes, so that the time it takes tells nothing of the secret.
    pub(super) fn has_secret(&self, secret: &str) -> bool {
        Sha256::digest(secret) == Sha256::digest(self.secret())
    }

    pub(super) fn has_expired(&self) -> bool {
        seconds(SystemTime::now()) >= self.ends
    }
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{:x}", hex::encode(self.authority), self.secret(), self.ends)
    }
}

impl fmt::Debug for Token {
    /// Never the secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("ends", &self.ends).finish_non_exhaustive()
    }
}

impl FromStr for Token {
    type Err = JoinError;

    fn from_str(text: &str) -> Result<Self, JoinError> {
        let [authority, secret, ends] = text.split('.').collect::<Vec<_>>()[..] else {
            return Err(JoinError::Wrong);
        };
        let bytes = |text| hex::FromHex::from_hex(text).map_err(|_| JoinError::Wrong);
        let ends = u64::from_str_radix(ends, 16).map_err(|_| JoinError::Wrong)?;
        Ok(Self { authority: bytes(authority)?, secret: bytes(secret)?, ends })
    }
}
