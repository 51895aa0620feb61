//! Asymmetric keys: reads the kind of a key from its DER, and calls the module for that kind.

use crate::curve25519::{self, ED25519, X25519};
use crate::hash::Hash;
use crate::nist::Curve;
use crate::rsa::{self, Padding};
use crate::{Invalid, MAX_INPUT, Result, at_most};
use p256::pkcs8::der::asn1::BitStringRef;
use p256::pkcs8::der::{Decode, Encode};
use p256::pkcs8::{AlgorithmIdentifierRef, AssociatedOid, PrivateKeyInfoRef, SubjectPublicKeyInfoRef};
use rand::SeedableRng;
use rand::rngs::ChaCha20Rng;
use ring::signature::KeyPair;

enum Kind {
    Rsa,
    Nist(&'static dyn Curve),
    Ed25519,
    X25519,
}

impl Kind {
    fn of(algorithm: &AlgorithmIdentifierRef<'_>) -> Result<Self> {
        match (algorithm.oid, algorithm.parameters_oid().ok()) {
            (rsa::OID, None) => Ok(Self::Rsa),
            (ED25519, None) => Ok(Self::Ed25519),
            (X25519, None) => Ok(Self::X25519),
            (_, Some(p256::NistP256::OID)) => Ok(Self::Nist(&p256::NistP256)),
            (_, Some(p384::NistP384::OID)) => Ok(Self::Nist(&p384::NistP384)),
            (_, Some(p521::NistP521::OID)) => Ok(Self::Nist(&p521::NistP521)),
            _ => Err(Invalid::key("its algorithm is not RSA, P-256, P-384, P-521, Ed25519 or X25519")),
        }
    }
}

fn read_private(pkcs8: &[u8]) -> Result<(Kind, PrivateKeyInfoRef<'_>)> {
    at_most("key", pkcs8.len(), MAX_INPUT)?;
    let info = PrivateKeyInfoRef::from_der(pkcs8).map_err(Invalid::key)?;
    Ok((Kind::of(&info.algorithm)?, info))
}

fn read_public(spki: &[u8]) -> Result<(Kind, &[u8])> {
    at_most("key", spki.len(), MAX_INPUT)?;
    let info = SubjectPublicKeyInfoRef::from_der(spki).map_err(Invalid::key)?;
    Ok((Kind::of(&info.algorithm)?, info.subject_public_key.as_bytes().unwrap_or_default()))
}

/// Makes a private key in PKCS #8 from 32 random bytes.
pub fn generate_key(kind: &str, seed: &[u8]) -> Result<Vec<u8>> {
    let seed: [u8; 32] = seed.try_into().map_err(|_| Invalid::new("the seed must be 32 random bytes"))?;
    let random = &mut ChaCha20Rng::from_seed(seed);
    match kind {
        "RSA-2048" => rsa::generate(random, 2048),
        "RSA-3072" => rsa::generate(random, 3072),
        "RSA-4096" => rsa::generate(random, 4096),
        "P-256" => p256::NistP256.generate(random),
        "P-384" => p384::NistP384.generate(random),
        "P-521" => p521::NistP521.generate(random),
        "Ed25519" => curve25519::to_pkcs8(ED25519, seed),
        "X25519" => curve25519::to_pkcs8(X25519, seed),
        _ => Err(Invalid::unknown(
            "kind of key",
            kind,
            "RSA-2048, RSA-3072, RSA-4096, P-256, P-384, P-521, Ed25519 or X25519",
        )),
    }
}

/// Checks a private or public key, and returns its SubjectPublicKeyInfo.
pub fn public_key(key: &[u8]) -> Result<Vec<u8>> {
    if SubjectPublicKeyInfoRef::from_der(key).is_ok() {
        return match read_public(key)? {
            (Kind::Nist(curve), _) => curve.uncompress(key),
            (Kind::Rsa, public) => rsa::check_public(public).map(|()| key.to_vec()),
            (Kind::Ed25519 | Kind::X25519, public) => curve25519::key_bytes(public).map(|_| key.to_vec()),
        };
    }
    let (kind, info) = read_private(key)?;
    let public = match kind {
        Kind::Nist(curve) => return curve.public_of(key),
        Kind::Rsa => rsa::key_pair(key)?.public().as_ref().to_vec(),
        Kind::Ed25519 => curve25519::ed25519(key)?.public_key().as_ref().to_vec(),
        Kind::X25519 => x25519_dalek::PublicKey::from(&curve25519::x25519(&info)?).as_bytes().to_vec(),
    };
    let subject_public_key = BitStringRef::from_bytes(&public).map_err(Invalid::key)?;
    SubjectPublicKeyInfoRef { algorithm: info.algorithm, subject_public_key }.to_der().map_err(Invalid::key)
}

/// The shared secret of a private key and a peer's public key.
pub fn agree(pkcs8: &[u8], peer: &[u8]) -> Result<Vec<u8>> {
    match (read_private(pkcs8)?, read_public(peer)?) {
        ((Kind::Nist(curve), _), (Kind::Nist(_), _)) => curve.agree(pkcs8, peer),
        ((Kind::X25519, key), (Kind::X25519, peer)) => curve25519::agree(&key, peer),
        _ => Err(Invalid::new("key agreement needs two keys of one curve: P-256, P-384, P-521 or X25519")),
    }
}

/// A signature algorithm with its hash.
#[derive(Clone, Copy, Debug)]
pub struct Scheme(Algorithm);

#[derive(Clone, Copy, Debug)]
enum Algorithm {
    Rsa(Padding, Hash),
    Ecdsa(Hash),
    Ed25519,
}

impl Scheme {
    /// Looks up a scheme by its WebCrypto names.
    pub fn new(name: &str, hash: Option<&str>) -> Result<Self> {
        match (name, hash.map(Hash::parse).transpose()?) {
            ("RSASSA-PKCS1-v1_5", Some(hash)) => Ok(Self(Algorithm::Rsa(Padding::Pkcs1, hash))),
            ("RSA-PSS", Some(hash)) => Ok(Self(Algorithm::Rsa(Padding::Pss, hash))),
            ("ECDSA", Some(hash)) => Ok(Self(Algorithm::Ecdsa(hash))),
            ("Ed25519", None) => Ok(Self(Algorithm::Ed25519)),
            _ => Err(Invalid::unknown(
                "scheme",
                name,
                "RSASSA-PKCS1-v1_5, RSA-PSS or ECDSA with a hash, or Ed25519 without one",
            )),
        }
    }

    /// Signs `data`. Only RSA-PSS uses `salt`.
    pub fn sign(self, pkcs8: &[u8], data: &[u8], salt: &[u8]) -> Result<Vec<u8>> {
        match (self.0, read_private(pkcs8)?.0) {
            (Algorithm::Rsa(padding, hash), Kind::Rsa) => rsa::sign(padding, hash, pkcs8, data, salt),
            (Algorithm::Ecdsa(hash), Kind::Nist(curve)) => curve.sign(pkcs8, hash.digest(data).as_ref()),
            (Algorithm::Ed25519, Kind::Ed25519) => {
                Ok(curve25519::ed25519(pkcs8)?.sign(data).as_ref().to_vec())
            }
            _ => Err(Invalid::key("it is for another algorithm")),
        }
    }

    /// Whether `signature` is a signature of `data`.
    pub fn verify(self, spki: &[u8], data: &[u8], signature: &[u8]) -> Result<bool> {
        let (kind, public) = read_public(spki)?;
        match (self.0, kind) {
            (Algorithm::Rsa(padding, hash), Kind::Rsa) => rsa::verify(padding, hash, public, data, signature),
            (Algorithm::Ecdsa(hash), Kind::Nist(curve)) => {
                curve.verify(spki, hash.digest(data).as_ref(), signature)
            }
            (Algorithm::Ed25519, Kind::Ed25519) => curve25519::verify(public, data, signature),
            _ => Err(Invalid::key("it is for another algorithm")),
        }
    }
}
