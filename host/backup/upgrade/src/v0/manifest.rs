//! The manifest of a snapshot or an export of schema 0.

use std::collections::BTreeMap;

use numax_crdt::{Hlc, NodeId, VersionVector};
use numax_replica::SCHEMA;
use numax_snapshots::FileEntry;
use numax_store::Engine;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::codec::origin;
use crate::error::{Result, UpgradeError, damaged};

/// All fields are here, in their order, because `check` is a hash of their JSON.
#[derive(Serialize, Deserialize)]
pub(crate) struct Manifest {
    format: u32,
    id: String,
    pub created_ms: u64,
    program: String,
    cluster: Option<String>,
    node: String,
    epoch: u64,
    nonce: String,
    position: u64,
    clock: String,
    vector: Vec<VectorEntry>,
    deps: Vec<VectorEntry>,
    pub transfer: String,
    members: String,
    engine: String,
    schema: BTreeMap<String, u16>,
    pub rows: u64,
    local_rows: u64,
    row_bytes: u64,
    pub chunk_bytes: u64,
    pub files: Vec<FileEntry>,
    check: String,
}

#[derive(Serialize, Deserialize)]
struct VectorEntry {
    node: String,
    epoch: u64,
    nonce: String,
    seq: u64,
}

impl Manifest {
    /// Returns none for a manifest of the current schema.
    pub(super) fn parse(json: &[u8]) -> Result<Option<Self>> {
        let unreadable = |error| damaged(format!("the manifest cannot be read: {error}"));
        let fields: Value = serde_json::from_slice(json).map_err(unreadable)?;
        for (what, known) in [("format", 1), ("schema", SCHEMA)] {
            if let Some(found) = fields[what].as_u64().filter(|found| *found > known) {
                return Err(UpgradeError::Newer { what, found, known });
            }
        }
        if fields["schema"] == SCHEMA {
            return Ok(None);
        }
        let mut manifest: Self = serde_json::from_value(fields).map_err(unreadable)?;
        let check = std::mem::take(&mut manifest.check);
        if check != blake3::hash(&serde_json::to_vec(&manifest).map_err(unreadable)?).to_string() {
            return Err(damaged("the manifest's checksum does not match"));
        }
        Ok(Some(manifest))
    }

    pub(crate) fn node(&self) -> Result<NodeId> {
        self.node.parse().map_err(damaged)
    }

    pub(crate) fn engine(&self) -> Result<Engine> {
        Engine::from_name(&self.engine).ok_or_else(|| damaged(format!("unknown engine {:?}", self.engine)))
    }

    /// Schema 0 identified a cluster by its authority alone. That is now the authority's cluster named `default`.
    pub(crate) fn cluster_id(&self) -> Result<Option<String>> {
        let Some(authority) = &self.cluster else { return Ok(None) };
        let authority = hex::decode(authority).map_err(damaged)?;
        Ok(Some(hex::encode(Sha256::new().chain_update(authority).chain_update("default").finalize())))
    }

    pub(super) fn clock(&self) -> Result<Hlc> {
        hexadecimal(&self.clock).map(Hlc::from_u64)
    }

    pub(super) fn vector(&self) -> Result<VersionVector> {
        let parse = |entry: &VectorEntry| {
            let node = entry.node.parse().map_err(damaged)?;
            Ok((origin(node, entry.epoch, hexadecimal(&entry.nonce)?), entry.seq))
        };
        self.vector.iter().map(parse).collect()
    }
}

fn hexadecimal(text: &str) -> Result<u64> {
    u64::from_str_radix(text, 16).map_err(damaged)
}
