//! The private decoders of what peers send, for the targets in `fuzz/`. Each says whether it accepted its input.

use std::{
    pin::pin,
    task::{Context, Poll, Waker},
};

use bytes::{Bytes, BytesMut};
use rustls::pki_types::CertificateDer;

use crate::{Revocations, ca, identity::node_of_certificate, join, net, transport::tcp::record::Record};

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

/// A message of joining, read as either side does; or a token.
pub fn join(input: Bytes) -> bool {
    let received =
        pin!(join::receive(&mut &input[..], input.len())).poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(Ok(message)) = received else {
        return String::from_utf8_lossy(&input).parse::<join::Token>().is_ok();
    };
    join::Welcome::read(&message).is_ok()
        || message.split_once('\0').is_some_and(|(_, request)| ca::key_of_request(request).is_ok())
}

/// Inputs that [`join()`] accepts.
pub fn join_seeds() -> Vec<Bytes> {
    let made = || {
        let key = rcgen::KeyPair::generate().ok()?;
        let params = rcgen::CertificateParams::default();
        let request = params.serialize_request(&key).ok()?.pem().ok()?;
        let pem = params.self_signed(&key).ok()?.pem();
        let revoked = Revocations::signed(Default::default(), &key).ok()?;
        let framed = |text: String| [&(text.len() as u32).to_be_bytes(), text.as_bytes()].concat().into();
        Some(vec![
            framed(format!("secret\0{request}")),
            framed(format!("welcome\0{pem}\0{pem}\0{revoked}\0shop\0a:1\n")),
            format!("{0}.{0}.ff", "1f".repeat(16)).into(),
        ])
    };
    made().unwrap_or_default()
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
