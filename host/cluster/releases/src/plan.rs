//! Finds what must be written so that the replica has a release's files.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::Key;
use numax_replica::DraftError;

use crate::files::{Files, Layout};
use crate::rows::{self, blocking};
use crate::{Hash, pieces};

/// A piece or a list.
pub(crate) struct Row {
    pub key: Key,
    pub name: Vec<u8>,
    pub value: Bytes,
}

impl Row {
    pub(crate) fn bytes(&self) -> usize {
        self.name.len() + self.value.len()
    }
}

#[derive(Default)]
pub(crate) struct Plan {
    /// Each list follows its pieces.
    pub rows: Vec<Row>,
    pub whole_files: Vec<(Hash, Bytes)>,
    /// The bytes of both.
    pub bytes: usize,
}

impl Plan {
    /// Leaves out the files and pieces that are stored intact. It stops early once it has more than `limit` bytes.
    pub(crate) async fn new(
        stored: &Files,
        files: &BTreeMap<Hash, Bytes>,
        layout: Layout,
        limit: usize,
    ) -> Result<Self, DraftError> {
        let stored = stored.clone();
        let files = files.clone();
        blocking(move || Self::read(&stored, files, layout, limit)).await
    }

    fn read(
        stored: &Files,
        files: BTreeMap<Hash, Bytes>,
        layout: Layout,
        limit: usize,
    ) -> Result<Self, DraftError> {
        let pieces_key = stored.pieces_key()?;
        let mut plan = Self::default();
        let mut seen = BTreeSet::new();
        for (hash, file) in files {
            if stored.read_one(hash, layout).is_some() {
                continue;
            }
            if layout == Layout::Whole {
                plan.bytes += file.len();
                plan.whole_files.push((hash, file));
                continue;
            }
            let mut ids = Vec::new();
            for (id, piece) in pieces::cut(&file) {
                if plan.bytes > limit {
                    return Ok(plan);
                }
                ids.push(id);
                if !seen.insert(id) {
                    continue;
                }
                let row = rows::get(&stored.replica, &pieces_key, &id)?;
                if row.and_then(|row| pieces::decompress(&row)).is_none_or(|content| content != piece) {
                    plan.add(Row {
                        key: pieces_key.clone(),
                        name: id.into(),
                        value: pieces::compress(piece)?,
                    });
                }
            }
            plan.add(Row { key: stored.lists_key()?, name: hash.0.into(), value: pieces::encode_list(&ids) });
        }
        Ok(plan)
    }

    fn add(&mut self, row: Row) {
        self.bytes += row.bytes();
        self.rows.push(row);
    }
}
