//! Ed25519 and X25519, with the key encoding of RFC 8410.

use crate::{Invalid, Result};
use p256::pkcs8::der::Encode;
use p256::pkcs8::der::asn1::OctetStringRef;
use p256::pkcs8::{AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfoRef};
use ring::signature::{self, Ed25519KeyPair, UnparsedPublicKey};
use x25519_dalek::StaticSecret;

pub(crate) const X25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.110");
pub(crate) const ED25519: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.101.112");

/// The DER header of an octet string of 32 bytes.
const SECRET_HEADER: &[u8] = &[0x04, 32];

/// Any 32 random bytes are a private key.
pub(crate) fn to_pkcs8(oid: ObjectIdentifier, secret: [u8; 32]) -> Result<Vec<u8>> {
    let secret = [SECRET_HEADER, &secret].concat();
    let secret = OctetStringRef::new(&secret).map_err(Invalid::key)?;
    PrivateKeyInfoRef::new(AlgorithmIdentifierRef { oid, parameters: None }, secret)
        .to_der()
        .map_err(Invalid::key)
}

pub(crate) fn key_bytes(bytes: &[u8]) -> Result<[u8; 32]> {
    bytes.try_into().map_err(|_| Invalid::key("Ed25519 and X25519 keys have 32 bytes"))
}

pub(crate) fn ed25519(pkcs8: &[u8]) -> Result<Ed25519KeyPair> {
    Ed25519KeyPair::from_pkcs8_maybe_unchecked(pkcs8).map_err(Invalid::key)
}

pub(crate) fn verify(public: &[u8], data: &[u8], signature: &[u8]) -> Result<bool> {
    Ok(UnparsedPublicKey::new(&signature::ED25519, key_bytes(public)?).verify(data, signature).is_ok())
}

pub(crate) fn x25519(key: &PrivateKeyInfoRef<'_>) -> Result<StaticSecret> {
    key_bytes(key.private_key.as_bytes().strip_prefix(SECRET_HEADER).unwrap_or_default())
        .map(StaticSecret::from)
}

pub(crate) fn agree(key: &PrivateKeyInfoRef<'_>, peer: &[u8]) -> Result<Vec<u8>> {
    let shared = x25519(key)?.diffie_hellman(&key_bytes(peer)?.into());
    if !shared.was_contributory() {
        return Err(Invalid::key("the peer's point has a small order"));
    }
    Ok(shared.as_bytes().to_vec())
}
