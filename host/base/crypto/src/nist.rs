//! ECDSA and ECDH. ring has no P-521, ties each curve to a hash, and cannot use a stored key for ECDH.

use crate::{Invalid, Result};
use p256::ecdsa::signature::hazmat::{PrehashSigner, PrehashVerifier};
use p256::elliptic_curve::Generate;
use p256::pkcs8::{DecodePrivateKey, DecodePublicKey, EncodePrivateKey, EncodePublicKey};
use rand::rngs::ChaCha20Rng;

/// The operations of a curve, on keys in DER.
pub(crate) trait Curve {
    fn generate(&self, random: &mut ChaCha20Rng) -> Result<Vec<u8>>;
    fn public_of(&self, pkcs8: &[u8]) -> Result<Vec<u8>>;
    fn uncompress(&self, spki: &[u8]) -> Result<Vec<u8>>;
    fn sign(&self, pkcs8: &[u8], digest: &[u8]) -> Result<Vec<u8>>;
    fn verify(&self, spki: &[u8], digest: &[u8], signature: &[u8]) -> Result<bool>;
    fn agree(&self, pkcs8: &[u8], peer: &[u8]) -> Result<Vec<u8>>;
}

// A generic implementation would need more lines of trait bounds than of code.
macro_rules! curve {
    ($library:ident::$name:ident) => {
        impl Curve for $library::$name {
            fn generate(&self, random: &mut ChaCha20Rng) -> Result<Vec<u8>> {
                let key = $library::SecretKey::generate_from_rng(random);
                Ok(key.to_pkcs8_der().map_err(Invalid::key)?.as_bytes().to_vec())
            }

            fn public_of(&self, pkcs8: &[u8]) -> Result<Vec<u8>> {
                let key = $library::SecretKey::from_pkcs8_der(pkcs8).map_err(Invalid::key)?;
                Ok(key.public_key().to_public_key_der().map_err(Invalid::key)?.into_vec())
            }

            fn uncompress(&self, spki: &[u8]) -> Result<Vec<u8>> {
                let key = $library::PublicKey::from_public_key_der(spki).map_err(Invalid::key)?;
                Ok(key.to_public_key_der().map_err(Invalid::key)?.into_vec())
            }

            fn sign(&self, pkcs8: &[u8], digest: &[u8]) -> Result<Vec<u8>> {
                let key = $library::ecdsa::SigningKey::from_pkcs8_der(pkcs8).map_err(Invalid::key)?;
                let signature: $library::ecdsa::Signature = key.sign_prehash(digest).map_err(Invalid::key)?;
                Ok(signature.to_vec())
            }

            fn verify(&self, spki: &[u8], digest: &[u8], signature: &[u8]) -> Result<bool> {
                let key = $library::ecdsa::VerifyingKey::from_public_key_der(spki).map_err(Invalid::key)?;
                let signature = $library::ecdsa::Signature::from_slice(signature);
                Ok(signature.is_ok_and(|signature| key.verify_prehash(digest, &signature).is_ok()))
            }

            fn agree(&self, pkcs8: &[u8], peer: &[u8]) -> Result<Vec<u8>> {
                let key = $library::SecretKey::from_pkcs8_der(pkcs8).map_err(Invalid::key)?;
                let peer = $library::PublicKey::from_public_key_der(peer).map_err(Invalid::key)?;
                Ok(key.diffie_hellman(&peer).raw_secret_bytes().to_vec())
            }
        }
    };
}

curve!(p256::NistP256);
curve!(p384::NistP384);
curve!(p521::NistP521);
