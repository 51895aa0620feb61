//! A signed record as text, and the check of its signature.
//!
//! ```text
//! numax release 1
//! PUBLIC KEY    SubjectPublicKeyInfo, DER, in hexadecimal
//! SIGNATURE     ECDSA P-256 with SHA-256, DER, in hexadecimal
//! STATEMENT     one line of JSON
//! ```
//!
//! The signature covers the first line, a zero byte and the exact bytes of the statement. JSON is therefore never normalised.

use numax_crdt::NodeId;
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};

use crate::{Content, Hash, Statement};

/// The first line. It also keeps these signatures apart from those of policies and handshakes, which the same key may make.
const LABEL: &str = "numax release 1";

/// Bytes of a record. That is room for 10,000 static files with paths of 300 bytes.
pub const MAX_RECORD: usize = 4 << 20;

/// The greatest release number. JSON clients read larger integers inexactly.
const MAX_NUMBER: u64 = (1 << 53) - 1;

/// What precedes the uncompressed point in the SubjectPublicKeyInfo of every P-256 key.
const P256_KEY_PREFIX: &[u8] =
    b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00";

/// Why a record has no effect.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// It cannot be parsed.
    #[error("it is not a valid record: {0}; make one with `numax deploy --cluster`")]
    Malformed(String),
    /// A later version of numax wrote it.
    #[error("it has format {0}, and this version of numax reads format 1; upgrade numax")]
    LaterFormat(u32),
    /// Its key or its signature is empty.
    #[error("it has no signature; sign it with `numax deploy --cluster --key FILE`")]
    Unsigned,
    /// Its signature does not fit.
    #[error("it was altered, or not signed by the key that it names")]
    Forged,
    /// The node does not trust its key.
    #[error(
        "its key {0} is not trusted; if you trust it, add it to `trusted_keys` under [policy] in numax.toml on every node"
    )]
    Untrusted(NodeId),
    /// It was signed for another cluster.
    #[error("it was signed for the cluster {0:.8}, which is not this one")]
    OtherCluster(Hash),
}

/// A statement with a signature that has not been checked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    text: String,
    public_key: Vec<u8>,
    signature: Vec<u8>,
    statement: Statement,
    id: Hash,
}

impl Statement {
    /// Signs it. `public_key` is a SubjectPublicKeyInfo, and `sign` makes a DER signature with its private key.
    ///
    /// # Errors
    /// Those of `sign`.
    pub fn sign<E>(
        self,
        public_key: Vec<u8>,
        sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, E>,
    ) -> Result<Record, E> {
        // This cannot fail, because all keys of its maps are strings.
        let json = serde_json::to_string(&self).unwrap_or_default();
        let message = message(&json);
        let signature = sign(&message)?;
        let text = format!("{LABEL}\n{}\n{}\n{json}\n", hex::encode(&public_key), hex::encode(&signature));
        Ok(Record { text, public_key, signature, statement: self, id: Hash::of(&message) })
    }
}

impl Record {
    /// Reads a record, and does not check its signature.
    ///
    /// # Errors
    /// [`Refusal::Malformed`] or [`Refusal::LaterFormat`].
    pub fn parse(bytes: &[u8]) -> Result<Self, Refusal> {
        let malformed = |why: &str| Refusal::Malformed(why.to_owned());
        if bytes.len() > MAX_RECORD {
            return Err(malformed("it is larger than 4 MiB"));
        }
        let text = str::from_utf8(bytes).map_err(|_| malformed("it is not UTF-8 text"))?;
        let format = text.lines().next().and_then(|line| line.strip_prefix("numax release ")?.parse().ok());
        if let Some(later @ 2..) = format {
            return Err(Refusal::LaterFormat(later));
        }
        let [LABEL, public_key, signature, json, ""] = Vec::from_iter(text.splitn(5, '\n'))[..] else {
            return Err(malformed("it does not have the four lines of a record"));
        };
        let public_key = hex::decode(public_key).map_err(|_| malformed("its key is not hexadecimal"))?;
        let signature = hex::decode(signature).map_err(|_| malformed("its signature is not hexadecimal"))?;
        // The parser's own message can quote megabytes that anybody wrote.
        let statement: Statement = serde_json::from_str(json)
            .map_err(|error| malformed(&format!("its statement is invalid at column {}", error.column())))?;
        if !(1..=MAX_NUMBER).contains(&statement.number) {
            return Err(malformed("its number is out of range"));
        }
        Ok(Self { text: text.to_owned(), public_key, signature, statement, id: Hash::of(&message(json)) })
    }

    /// The record as it is sent and stored.
    #[must_use]
    pub fn text(&self) -> &str {
        &self.text
    }

    /// What it states.
    #[must_use]
    pub fn statement(&self) -> &Statement {
        &self.statement
    }

    /// The version that it names. A removal has none.
    #[must_use]
    pub fn content(&self) -> Option<&Content> {
        self.statement.action.content()
    }

    /// The hash of the signed message. It leaves out the signature, which anybody can turn into a second valid one.
    #[must_use]
    pub fn id(&self) -> Hash {
        self.id
    }

    /// The id of the key that signed it.
    ///
    /// # Errors
    /// [`Refusal::Unsigned`] or [`Refusal::Forged`].
    pub fn signer(&self) -> Result<NodeId, Refusal> {
        if self.public_key.is_empty() || self.signature.is_empty() {
            return Err(Refusal::Unsigned);
        }
        let point = self.public_key.strip_prefix(P256_KEY_PREFIX).ok_or(Refusal::Forged)?;
        let json = self.text.split('\n').nth(3).unwrap_or_default();
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point)
            .verify(&message(json), &self.signature)
            .map_err(|_| Refusal::Forged)?;
        Ok(NodeId(Hash::of(&self.public_key).0))
    }
}

fn message(json: &str) -> Vec<u8> {
    [LABEL.as_bytes(), b"\0", json.as_bytes()].concat()
}
