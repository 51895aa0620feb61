//! The private decoders of what peers send, for the targets in `fuzz/`. Each says whether it accepted its input.

use bytes::{Bytes, BytesMut};
use rustls::pki_types::CertificateDer;

use crate::{Revocations, ca, identity::node_of_certificate, net, transport::tcp::record::Record};

/// What is sent inside TLS over TCP.
pub fn records(input: Bytes) -> bool {
    let mut input = BytesMut::from(input);
    while !input.is_empty() {
        let Ok(Some(_)) = Record::decode(&mut input) else { return false };
    }
    true
}

/// The first frame of a link.
pub fn ready(input: Bytes) -> bool {
    net::ready::decode(&input).is_some()
}

/// A certificate in DER.
pub fn certificate(input: Bytes) -> bool {
    let certificate = CertificateDer::from(&input[..]);
    ca::valid_until(&certificate).zip(node_of_certificate(&certificate).ok()).is_some()
}

/// An authority's public key, an uncompressed point of 65 bytes, and lines that it may have signed.
pub fn revocations(input: Bytes) -> bool {
    let Some((key, lines)) = input.split_at_checked(65) else { return false };
    Revocations::default().news_in(&String::from_utf8_lossy(lines), key).1.is_ok()
}

/// An input that [`certificate`] accepts.
pub fn certificate_seeds() -> Vec<Bytes> {
    let made = rcgen::generate_simple_self_signed(["a.example".to_owned()]);
    Vec::from_iter(made.map(|made| made.cert.der().to_vec().into()))
}

/// An input that [`revocations`] accepts.
pub fn revocation_seeds() -> Vec<Bytes> {
    let Ok(key) = rcgen::KeyPair::generate() else { return Vec::new() };
    let list = Revocations::signed(Default::default(), &key);
    Vec::from_iter(list.map(|list| [key.public_key_raw(), list.to_string().as_bytes()].concat().into()))
}
