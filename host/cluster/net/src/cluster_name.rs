//! The name of a cluster: it keeps apart applications that share an authority, as all on one laptop do.

use std::{fmt, path::Path, str::FromStr};

use sha2::{Digest, Sha256};

use crate::{IdentityError, files, identity::FOLDER};

/// The name's file beside a datastore's key.
const FILE: &str = "cluster";

/// 1 to 63 ASCII letters, digits, `-`, `_` and `.`. A cluster that nobody named is called `default`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterName(String);

impl ClusterName {
    /// The name that a datastore has kept, if it was ever given one.
    ///
    /// # Errors
    /// The file cannot be read, or holds no name.
    pub fn of(datastore: &Path) -> Result<Option<Self>, IdentityError> {
        let path = datastore.join(FOLDER).join(FILE);
        let name = files::read(&path)?.map(|text| text.trim().parse()).transpose();
        name.map_err(|detail| IdentityError::BadLine { path, line: 1, detail })
    }

    /// Gives this name to a datastore that has none.
    ///
    /// # Errors
    /// The datastore has another name, or cannot be written.
    pub fn keep_in(&self, datastore: &Path) -> Result<(), IdentityError> {
        let dir = datastore.join(FOLDER);
        let _lock = files::lock(&dir)?;
        let path = dir.join(FILE);
        match Self::of(datastore)? {
            Some(kept) if kept == *self => Ok(()),
            Some(kept) => Err(IdentityError::OtherCluster { path, kept: kept.0, given: self.0.clone() }),
            None => files::write(&path, format!("{self}\n").as_bytes(), false),
        }
    }

    /// The id of the cluster of this name under an authority: SHA-256 of the authority's fingerprint and the name.
    pub fn id_under(&self, authority: [u8; 32]) -> [u8; 32] {
        Sha256::new().chain_update(authority).chain_update(&self.0).finalize().into()
    }
}

impl Default for ClusterName {
    fn default() -> Self {
        Self("default".into())
    }
}

impl FromStr for ClusterName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let allowed = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        match (1..=63).contains(&text.len()) && text.chars().all(allowed) {
            true => Ok(Self(text.to_owned())),
            false => Err("a cluster's name has 1 to 63 letters, digits, `-`, `_` and `.`".into()),
        }
    }
}

impl fmt::Display for ClusterName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
