//! Reads ECDSA P-256 private keys in PEM, as PKCS#8 or SEC1.

use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject};

const SEQUENCE: u8 = 0x30;
const OCTET_STRING: u8 = 0x04;
/// The fields of a PKCS#8 `PrivateKeyInfo` before the key (RFC 5208, RFC 5480).
const P256_HEADER: &[u8] = &[
    0x02, 0x01, 0x00, // version 0
    0x30, 0x13, // AlgorithmIdentifier
    0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x02, 0x01, // id-ecPublicKey
    0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07, // prime256v1
];

/// Parses the first private key of a file. The error never quotes the file.
pub(crate) fn parse(pem: &str) -> Result<KeyPair, &'static str> {
    let pkcs8 = match PrivateKeyDer::from_pem_slice(pem.as_bytes()) {
        Ok(PrivateKeyDer::Pkcs8(key)) => Some(key),
        Ok(PrivateKeyDer::Sec1(key)) => sec1_to_pkcs8(key.secret_sec1_der()),
        Ok(PrivateKeyDer::Pkcs1(_)) => return Err("it is an RSA key"),
        _ => return Err("no unencrypted private key was found"),
    };
    pkcs8
        .and_then(|key| KeyPair::from_pkcs8_der_and_sign_algo(&key, &PKCS_ECDSA_P256_SHA256).ok())
        .ok_or("it is damaged, or uses another algorithm or curve")
}

/// ring reads only PKCS#8, which is the SEC1 structure after a header. ring then validates the key and its curve.
fn sec1_to_pkcs8(sec1: &[u8]) -> Option<PrivatePkcs8KeyDer<'static>> {
    der(SEQUENCE, &[P256_HEADER, &der(OCTET_STRING, sec1)?].concat()).map(Into::into)
}

/// Encodes a DER value of up to 255 bytes, which is enough for any P-256 key.
fn der(tag: u8, content: &[u8]) -> Option<Vec<u8>> {
    let length = u8::try_from(content.len()).ok()?;
    let head: &[u8] = if length < 0x80 { &[tag, length] } else { &[tag, 0x81, length] };
    Some([head, content].concat())
}
