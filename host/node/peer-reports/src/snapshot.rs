//! One node's side of a comparison: its rows at one moment, and the steps that read them. All steps block.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_api_types::format::clip;
use numax_crdt::family::{describe, is_replicated, subkey, text};
use numax_crdt::{Batch, Key, Kind, Read, RowFacts, Rows, Told, VersionVector, Write, row};
use numax_replica::Replica;
use numax_replica::at_rest::StateView;
use numax_store::KvError;
use numax_store_tools::summary;
use numax_text::escape::escape;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Rows are grouped by their id modulo this. Part of the protocol.
pub(crate) const BUCKETS: u64 = 4096;
/// The most row ids in one message, so that it fits a frame.
const MAX_ROWS: usize = 150_000;
/// The most pages of log, of 1 MiB each, that are read to find the writes in transit.
const MAX_LOG_PAGES: usize = 128;
/// Keys in findings are cut to this many characters.
const MAX_KEY: usize = 1000;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

/// The steps of a comparison, in order. A row's id is a hash of its family, key and subkey.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Step {
    /// Returns the snapshot's encoded version vector.
    Vector,
    /// Returns the ids of the rows written by batches that the snapshot has and this vector lacks.
    InTransit(Vec<u8>),
    /// Returns the [`Digest`] of all rows except these.
    Digest(BTreeSet<u64>),
    /// Returns the hash of each row in these buckets, by id.
    Hashes(BTreeSet<u64>),
    /// Returns a [`Row`] for each of these ids that the previous step has found.
    Describe(Vec<u64>),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Digest {
    /// The sum of the row hashes in each bucket.
    pub sums: Vec<u64>,
    pub rows: u64,
    /// Whether the rows fail the datastore's checksum.
    pub damaged: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Row {
    pub family: String,
    pub key: String,
    pub name: String,
    pub content: String,
    /// Tells rows apart whose shortened contents are equal.
    pub hash: u64,
    /// The batch and a hash of each write, the visible one first.
    pub writes: Vec<(String, u64)>,
}

pub(crate) struct Snapshot {
    replica: Replica,
    view: StateView,
    skipped: BTreeSet<u64>,
    candidates: BTreeMap<u64, (Kind, Key, Bytes)>,
}

impl Snapshot {
    pub(crate) fn take(replica: Replica) -> Result<Self> {
        Ok(Self { view: replica.view()?, replica, skipped: BTreeSet::new(), candidates: BTreeMap::new() })
    }

    pub(crate) fn run(&mut self, step: Step) -> Result<Value> {
        Ok(match step {
            Step::Vector => json!(self.view.vector().encode()[..]),
            Step::InTransit(vector) => json!(self.in_transit(&VersionVector::decode(vector.into())?)?),
            Step::Digest(skipped) => {
                self.skipped = skipped;
                json!(self.digest()?)
            }
            Step::Hashes(buckets) => json!(self.hashes(&buckets)?),
            Step::Describe(ids) => {
                let found = ids.iter().filter_map(|id| self.candidates.get_key_value(id));
                let rows = found.map(|(id, (kind, key, sub))| Ok((id, self.describe(*kind, key, sub)?)));
                json!(rows.collect::<Result<BTreeMap<_, _>>>()?)
            }
        })
    }

    /// Fails unless the log has every such batch, because a missing one would cause a false finding.
    fn in_transit(&self, theirs: &VersionVector) -> Result<BTreeSet<u64>> {
        let ours = self.view.vector();
        let mut seen = theirs.clone();
        let mut ids = BTreeSet::new();
        let mut cursor = None;
        for _ in 0..MAX_LOG_PAGES {
            let read = Read::Log { after: theirs.clone(), cursor, max_bytes: 1 << 20 };
            let Told::Log(Some(page)) = self.replica.read(read)? else { break };
            for bytes in page.batches {
                let batch = Batch::decode(bytes)?;
                if ours.covers(batch.dot()) && seen.advance(batch.dot()) {
                    ids.extend(batch.ops.iter().map(|op| match op.kind {
                        Kind::Doc => row_id(op.kind, &op.key, &[]),
                        kind => row_id(kind, &op.key, &subkey(kind, &op.row, &batch.origin)),
                    }));
                }
            }
            cursor = page.next;
            if cursor.is_none() || seen.covers_vector(ours) || ids.len() > MAX_ROWS {
                break;
            }
        }
        match seen.covers_vector(ours) && ids.len() <= MAX_ROWS {
            true => Ok(ids),
            false => Err("one node is too far behind; compare again later".into()),
        }
    }

    fn digest(&self) -> Result<Digest> {
        let mut sums = vec![0_u64; BUCKETS as usize];
        let mut rows = 0;
        let damaged = self.scan(|id, kind, key, _, row| {
            let sum = &mut sums[(id % BUCKETS) as usize];
            *sum = sum.wrapping_add(self.hash(id, kind, key, row)?);
            rows += 1;
            Ok(())
        })?;
        Ok(Digest { sums, rows, damaged })
    }

    fn hashes(&mut self, buckets: &BTreeSet<u64>) -> Result<BTreeMap<u64, u64>> {
        let mut hashes = BTreeMap::new();
        let mut candidates = BTreeMap::new();
        self.scan(|id, kind, key, sub, row| {
            if buckets.contains(&(id % BUCKETS)) {
                hashes.insert(id, self.hash(id, kind, key, row)?);
                candidates.insert(id, (kind, key.clone(), Bytes::copy_from_slice(sub)));
            }
            match hashes.len() > MAX_ROWS {
                true => Err("rows differ, but there are too many to search; use `numax diff`".into()),
                false => Ok(()),
            }
        })?;
        self.candidates = candidates;
        Ok(hashes)
    }

    /// Visits the rows that are compared. Returns whether the datastore is damaged.
    fn scan(&self, mut visit: impl FnMut(u64, Kind, &Key, &[u8], &Bytes) -> Result<()>) -> Result<bool> {
        let scanned: Result<()> = self.view.verify_rows(|kind, key, sub, row| {
            if self.replica.is_closed() {
                return Err("the node is shutting down".into());
            }
            // Every batch changes the row of causal heads, without an operation that names it.
            if kind == Kind::Heads || !is_replicated(kind, sub) {
                return Ok(());
            }
            let id = row_id(kind, key, sub);
            if self.skipped.contains(&id) { Ok(()) } else { visit(id, kind, key, sub, row) }
        });
        match scanned {
            Err(error) if matches!(error.downcast_ref(), Some(KvError::Corrupt { .. })) => Ok(true),
            scanned => scanned.map(|()| false),
        }
    }

    /// Stored rows number their origins locally, so they are decoded first.
    fn hash(&self, id: u64, kind: Kind, key: &Key, stored: &Bytes) -> Result<u64> {
        let value = self.view.value(kind, key);
        let content = match kind {
            Kind::Doc => hash(&[&text::read(&value)?.0.store()]),
            _ => row::writes(kind, &value, stored)?.iter().map(write_hash).fold(0, u64::wrapping_add),
        };
        Ok(numax_crdt::mix(id ^ content))
    }

    fn describe(&self, kind: Kind, key: &Key, sub: &Bytes) -> Result<Row> {
        let value = self.view.value(kind, key);
        let stored = value.get(sub)?.unwrap_or_default();
        let facts = describe(kind, &value, sub, &stored)?;
        let hash = self.hash(row_id(kind, key, sub), kind, key, &stored)?;
        let (name, mut content) = match summary::row(kind, sub, &facts) {
            Some(row) => (row.name, row.preview),
            None => (
                "text".to_owned(),
                summary::value(&self.view, kind, key)?.map(|text| text.preview).unwrap_or_default(),
            ),
        };
        let writes = if let RowFacts::Writes { writes, .. } = facts { writes } else { Vec::new() };
        if writes.len() > 1 {
            content += &format!(" (and {} concurrent)", writes.len() - 1);
        }
        let writes = writes.iter().map(|write| (write.dot.to_string(), write_hash(write))).collect();
        let key = clip(&escape(key.as_bytes()), MAX_KEY);
        Ok(Row { family: kind.public().config_name().to_owned(), key, name, content, hash, writes })
    }
}

fn row_id(kind: Kind, key: &Key, sub: &[u8]) -> u64 {
    hash(&[&[kind.number()], &(key.as_bytes().len() as u64).to_be_bytes(), key.as_bytes(), sub])
}

fn write_hash(Write { dot, hlc, value }: &Write) -> u64 {
    let numbers = [dot.origin.start, dot.seq, hlc.as_u64()].map(u64::to_be_bytes);
    hash(&[&dot.origin.node.0, numbers.as_flattened(), value])
}

fn hash(parts: &[&[u8]]) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(part);
    }
    u64::from_be_bytes(hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default())
}
