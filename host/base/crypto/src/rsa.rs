//! RSA signatures, on ring. The rsa crate only generates and encodes keys: its private-key operations have an open timing
//! advisory (see `deny.toml`).

use crate::hash::Hash;
use crate::{Invalid, Result};
use rand::rngs::ChaCha20Rng;
use ring::signature::{self, RsaEncoding, RsaKeyPair, UnparsedPublicKey};
use rsa::pkcs1::RsaPublicKeyRef;
use rsa::pkcs8::EncodePrivateKey;
use rsa::pkcs8::der::Decode;

pub(crate) use rsa::pkcs1::ALGORITHM_OID as OID;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Padding {
    Pkcs1,
    Pss,
}

pub(crate) fn generate(random: &mut ChaCha20Rng, bits: usize) -> Result<Vec<u8>> {
    let key = rsa::PrivateKey::new(random, bits).map_err(Invalid::key)?;
    Ok(key.to_pkcs8_der().map_err(Invalid::key)?.as_bytes().to_vec())
}

pub(crate) fn key_pair(pkcs8: &[u8]) -> Result<RsaKeyPair> {
    RsaKeyPair::from_pkcs8(pkcs8).map_err(|reason| {
        Invalid::key(format!(
            "{reason}; an RSA private key needs 2048, 3072 or 4096 bits and an exponent of at least 65537"
        ))
    })
}

/// Rejects a key that ring does not support. ring itself would report each of its signatures as wrong.
pub(crate) fn check_public(pkcs1: &[u8]) -> Result<()> {
    let key = RsaPublicKeyRef::from_der(pkcs1).map_err(Invalid::key)?;
    let modulus = key.modulus.as_bytes();
    let exponent = key.public_exponent.as_bytes();
    if !(256..=1024).contains(&modulus.len()) || exponent.len() > 4 {
        return Err(Invalid::key(
            "an RSA public key needs 2048 to 8192 bits and an exponent of at most 32 bits",
        ));
    }
    Ok(())
}

pub(crate) fn sign(padding: Padding, hash: Hash, pkcs8: &[u8], data: &[u8], salt: &[u8]) -> Result<Vec<u8>> {
    let encoding: &'static dyn RsaEncoding = match (padding, hash) {
        (_, Hash::Sha1) => return Err(no_sha1()),
        (Padding::Pss, _) if salt.len() != hash.size() => {
            return Err(Invalid(format!("RSA-PSS needs a salt of {} bytes with this hash", hash.size())));
        }
        (Padding::Pkcs1, Hash::Sha256) => &signature::RSA_PKCS1_SHA256,
        (Padding::Pkcs1, Hash::Sha384) => &signature::RSA_PKCS1_SHA384,
        (Padding::Pkcs1, Hash::Sha512) => &signature::RSA_PKCS1_SHA512,
        (Padding::Pss, Hash::Sha256) => &signature::RSA_PSS_SHA256,
        (Padding::Pss, Hash::Sha384) => &signature::RSA_PSS_SHA384,
        (Padding::Pss, Hash::Sha512) => &signature::RSA_PSS_SHA512,
    };
    let key = key_pair(pkcs8)?;
    let mut signature = vec![0; key.public().modulus_len()];
    // ring draws only the salt from this source. The guest supplies it, so that a deterministic run repeats.
    #[expect(
        deprecated,
        reason = "ring's trait for randomness is sealed, and it has no other way to pass a salt"
    )]
    let salt = ring::test::rand::FixedSliceRandom { bytes: salt };
    key.sign(encoding, &salt, data, &mut signature).map_err(|_| Invalid::key("its parts do not match"))?;
    Ok(signature)
}

pub(crate) fn verify(
    padding: Padding,
    hash: Hash,
    pkcs1: &[u8],
    data: &[u8],
    signature: &[u8],
) -> Result<bool> {
    check_public(pkcs1)?;
    let algorithm = match (padding, hash) {
        (Padding::Pkcs1, Hash::Sha1) => &signature::RSA_PKCS1_2048_8192_SHA1_FOR_LEGACY_USE_ONLY,
        (Padding::Pkcs1, Hash::Sha256) => &signature::RSA_PKCS1_2048_8192_SHA256,
        (Padding::Pkcs1, Hash::Sha384) => &signature::RSA_PKCS1_2048_8192_SHA384,
        (Padding::Pkcs1, Hash::Sha512) => &signature::RSA_PKCS1_2048_8192_SHA512,
        (Padding::Pss, Hash::Sha1) => return Err(no_sha1()),
        (Padding::Pss, Hash::Sha256) => &signature::RSA_PSS_2048_8192_SHA256,
        (Padding::Pss, Hash::Sha384) => &signature::RSA_PSS_2048_8192_SHA384,
        (Padding::Pss, Hash::Sha512) => &signature::RSA_PSS_2048_8192_SHA512,
    };
    Ok(UnparsedPublicKey::new(algorithm, pkcs1).verify(data, signature).is_ok())
}

fn no_sha1() -> Invalid {
    Invalid::new("with RSA, SHA-1 only verifies RSASSA-PKCS1-v1_5; use SHA-256")
}
