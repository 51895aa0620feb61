//! The functions of `wit/crypto.wit`, which documents their arguments and limits.
//!
//! This crate implements no algorithm. It checks arguments, bounds the work of a call, and calls ring, or the RustCrypto and dalek
//! crates where ring lacks an algorithm. Every function is pure: random bytes are arguments.

mod any_aes;
mod cipher;
mod curve25519;
mod derive;
mod hash;
mod keys;
mod nist;
mod rsa;
#[cfg(test)]
mod tests;

pub use cipher::Cipher;
pub use derive::{Scrypt, hkdf, pbkdf2};
pub use keys::{Scheme, agree, generate_key, public_key};

/// Bytes of a password, a salt or an asymmetric key. Real ones are far smaller, and a salt is hashed once per block of output.
const MAX_INPUT: usize = 64 << 10;

/// An argument that is malformed, not supported or over its limit. The text is for the guest's developer, and holds no secret.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);

/// The result of every function here.
pub type Result<T> = std::result::Result<T, Invalid>;

impl Invalid {
    fn new(text: &str) -> Self {
        Self(text.to_owned())
    }

    fn unknown(what: &str, name: &str, known: &str) -> Self {
        let name: String = name.chars().take(40).collect();
        Self(format!("the {what} {name:?} is not supported; use {known}"))
    }

    fn key(reason: impl std::fmt::Display) -> Self {
        Self(format!("the key is not valid: {reason}"))
    }
}

fn at_most(what: &str, bytes: usize, limit: usize) -> Result<()> {
    if bytes > limit {
        return Err(Invalid(format!("the {what} has {bytes} bytes, but the limit is {limit}")));
    }
    Ok(())
}
