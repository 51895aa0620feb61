//! The detached signature of a policy: what is signed, and the file that holds it. Keys and trust are the node's.

use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::text::quote;
use crate::toml_reader;
use crate::toml_report::TomlError;

/// The greatest serial: integers of TOML are signed.
pub const MAX_SERIAL: u64 = i64::MAX as u64;

/// Where the signature of a policy is: `app.policy.toml.sig`.
#[must_use]
pub fn path_for(policy: &Path) -> PathBuf {
    policy.with_added_extension("sig")
}

/// What a signer vouches for: this module may run under this name with this policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The module's name.
    pub module: String,
    /// Grows with each statement about this name, so that an earlier one cannot be put back.
    pub serial: u64,
    /// SHA-256 of the module's file.
    pub module_sha256: [u8; 32],
    /// SHA-256 of the policy's file.
    pub policy_sha256: [u8; 32],
}

impl Statement {
    /// The statement about these files' contents.
    #[must_use]
    pub fn about(name: &str, serial: u64, module: &[u8], policy: &str) -> Self {
        let module_sha256 = Sha256::digest(module).into();
        let policy_sha256 = Sha256::digest(policy).into();
        Self { module: name.to_owned(), serial, module_sha256, policy_sha256 }
    }

    /// The bytes that are signed. The label keeps them apart from handshakes and certificates, which the same key may sign;
    /// the only part of variable length comes last.
    #[must_use]
    pub fn message(&self) -> Vec<u8> {
        let label = b"numax policy signature 1\0".as_slice();
        [label, &self.serial.to_be_bytes(), &self.module_sha256, &self.policy_sha256, self.module.as_bytes()]
            .concat()
    }
}

/// The contents of a signature file; [`Display`](std::fmt::Display) writes them. Reading verifies nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signed {
    /// What is signed.
    pub statement: Statement,
    /// The signer's key: SubjectPublicKeyInfo, DER.
    pub public_key: Vec<u8>,
    /// ECDSA P-256 with SHA-256 over [`Statement::message`], DER.
    pub signature: Vec<u8>,
}

impl Signed {
    /// Reads a signature file. `file` is the name that errors show.
    ///
    /// # Errors
    /// All that is wrong with its form.
    pub fn parse(text: &str, file: &str) -> Result<Self, TomlError> {
        let known =
            ["version", "module", "serial", "module_sha256", "policy_sha256", "public_key", "signature"];
        // Where a default stands in, an error was reported.
        toml_reader::read(file, text, &known, |root| {
            let field = |name| root.require(name, "`numax policy sign` writes it");
            field("version").and_then(|value| value.integer(1..=1));
            let statement = Statement {
                module: field("module").and_then(|value| value.string()).unwrap_or_default(),
                serial: field("serial").and_then(|value| value.integer(0..=MAX_SERIAL)).unwrap_or_default(),
                module_sha256: bytes(field("module_sha256")),
                policy_sha256: bytes(field("policy_sha256")),
            };
            Self { statement, public_key: bytes(field("public_key")), signature: bytes(field("signature")) }
        })
    }
}

fn bytes<T: hex::FromHex<Error = hex::FromHexError> + Default>(value: Option<toml_reader::Value<'_>>) -> T {
    let read = |value: toml_reader::Value<'_>| {
        let wrong = |error| value.report(format!("`{}` is damaged: {error}", value.name()), None);
        T::from_hex(value.string()?).map_err(wrong).ok()
    };
    value.and_then(read).unwrap_or_default()
}

impl std::fmt::Display for Signed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Statement { module, serial, module_sha256, policy_sha256 } = &self.statement;
        writeln!(f, "version = 1\nmodule = {}\nserial = {serial}", quote(module))?;
        writeln!(f, "module_sha256 = \"{}\"", hex::encode(module_sha256))?;
        writeln!(f, "policy_sha256 = \"{}\"", hex::encode(policy_sha256))?;
        writeln!(f, "public_key = \"{}\"", hex::encode(&self.public_key))?;
        writeln!(f, "signature = \"{}\"", hex::encode(&self.signature))
    }
}
