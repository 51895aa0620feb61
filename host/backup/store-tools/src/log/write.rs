//! `numax log export`.

use std::{io::Write, ops::RangeInclusive, path::Path};

use numax_crdt::names::{self, OriginPattern, time};
use numax_crdt::{Batch, Key, Kind, Op, RowName};
use numax_replica::at_rest::{LOG, Record, Salvaged, Source, salvage};
use numax_store::FsDisk;
use numax_text::escape::escape;
use serde_json::{Map, Value as Json, json};

use super::{VERSION, later::Later};
use crate::DatastoreError;

/// Which records are wanted. Everything that is set has to fit.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Records that end behind this log position.
    pub after: Option<u64>,
    /// Records that end at this log position or before it.
    pub until: Option<u64>,
    /// Batches up to this time in Unix milliseconds, without those that depend on a later one.
    pub until_ms: Option<u64>,
    /// Batches of these origins.
    pub origin: Option<OriginPattern>,
    /// Batches with these numbers.
    pub seq: Option<RangeInclusive<u64>>,
    /// Batches that write this key.
    pub key: Option<Key>,
    /// Batches that write a value of this family; with a key, that key of this family.
    pub kind: Option<Kind>,
}

impl Filter {
    /// Whether nothing is left out.
    #[must_use]
    pub fn is_all(&self) -> bool {
        self.is_prefix() && self.until.is_none() && self.until_ms.is_none()
    }

    /// Whether at most the end of the log is left out.
    fn is_prefix(&self) -> bool {
        self.after.is_none() && self.takes_all_batches()
    }

    fn takes_all_batches(&self) -> bool {
        self.origin.is_none() && self.seq.is_none() && self.key.is_none() && self.kind.is_none()
    }

    fn wants(&self, end: u64, batch: Option<&Batch>) -> bool {
        if self.after.is_some_and(|after| end <= after) || self.until.is_some_and(|until| end > until) {
            return false;
        }
        let Some(batch) = batch else { return self.takes_all_batches() };
        let writes = |op: &Op| {
            self.key.as_ref().is_none_or(|key| *key == op.key)
                && self.kind.is_none_or(|kind| kind == op.kind.public())
        };
        self.origin.as_ref().is_none_or(|origin| origin.matches(&batch.origin))
            && self.seq.as_ref().is_none_or(|seq| seq.contains(&batch.seq))
            && (self.key.is_none() && self.kind.is_none() || batch.ops.iter().any(writes))
    }
}

/// What was exported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Exported {
    /// Records written.
    pub records: u64,
    /// Records of the log that were left out.
    pub left_out: u64,
    /// What there is of the log.
    pub log: Salvaged,
}

/// Where the segments of a datastore lie, or of a folder that holds nothing else.
pub(crate) fn segments(dir: &Path) -> Result<(FsDisk, &'static str), DatastoreError> {
    numax_replica::check_dir(dir)?;
    let disk = FsDisk::open(dir)?;
    let place = if dir.join(LOG).is_dir() { LOG } else { "" };
    Ok((disk, place))
}

/// Writes a log's records as lines: of a datastore that no node has open, or of a folder of segments.
///
/// # Errors
/// When there is no log, it cannot be read, or the lines not be written.
pub fn export(dir: &Path, filter: &Filter, out: &mut dyn Write) -> Result<Exported, DatastoreError> {
    if !dir.is_dir() {
        return Err(DatastoreError::NoDatastore { path: dir.display().to_string() });
    }
    let (disk, place) = segments(dir)?;
    // Whether it is complete is known only behind it, but the first line says so: where it begins is enough for that.
    let start = numax_replica::at_rest::log_start(&disk, place)?;
    if start.is_none() {
        let detail =
            format!("{} holds no log; name a datastore, or the folder of its segments", dir.display());
        return Err(DatastoreError::Unfit(detail));
    }
    let mut records = 0;
    let mut left_out = 0;
    let mut head = json!({ "numax_log": VERSION, "complete": filter.is_all() && start == Some(0) });
    if filter.is_prefix() && !filter.is_all() && start == Some(0) {
        head["prefix"] = true.into();
    }
    // The first line waits for a record, so that nothing is written for a time that is refused.
    let mut head = Some(head);
    let mut written = Ok(());
    let mut later = Later::new(filter.until_ms.unwrap_or(u64::MAX));
    let mut earliest_ms = u64::MAX;
    let log = salvage(&disk, place, |end, record| {
        let batch = record.batch.clone().and_then(|batch| Batch::decode(batch).ok());
        earliest_ms = earliest_ms.min(batch.as_ref().map_or(u64::MAX, |batch| batch.hlc.ms()));
        if written.is_err() || later.is_later(batch.as_ref()) || !filter.wants(end, batch.as_ref()) {
            left_out += 1;
            return;
        }
        records += 1;
        let mut lines = head.take().into_iter().chain([line(end, &record, batch.as_ref())]);
        written = lines.try_for_each(|line| writeln!(out, "{line}"));
    })?;
    if let Some(head) = head {
        if let Some(until_ms) = filter.until_ms.filter(|until_ms| later.any() && *until_ms < earliest_ms) {
            let until = time(until_ms);
            let start = time(earliest_ms);
            return Err(DatastoreError::Unfit(format!(
                "{until} is before the log, which starts at {start}; choose a later time"
            )));
        }
        written = writeln!(out, "{head}");
    }
    written.and_then(|()| out.flush()).map_err(DatastoreError::io("writing the lines"))?;
    Ok(Exported { records, left_out, log })
}

/// The line of a record, whose batch is decoded already.
fn line(end: u64, record: &Record, batch: Option<&Batch>) -> Json {
    let mut out = Map::new();
    let mut put = |name: &str, value: Json| out.insert(name.to_string(), value);
    put("end", json!(end));
    if let Some(batch) = batch {
        put("remote", json!(record.source != Source::Own));
        put("dot", json!(names::dot(&batch.dot())));
        put("hlc", json!(batch.hlc.to_string()));
        put("time", json!(time(batch.hlc.ms())));
        put("heads", batch.heads.iter().map(names::dot).collect());
        put("ops", batch.ops.iter().map(op).collect());
    }
    if !record.local.is_empty() {
        let local = record.local.iter().map(
            |(key, value)| json!({ "key": escape(key), "value": value.as_ref().map(|value| escape(value)) }),
        );
        put("local", local.collect());
    }
    Json::Object(out)
}

fn op(op: &Op) -> Json {
    json!({
        "family": match op.kind {
            Kind::Other(number) => json!(number),
            known => json!(known.config_name()),
        },
        "key": escape(op.key.as_bytes()),
        "row": match &op.row {
            RowName::Named(name) => Some(escape(name)),
            RowName::Own => None,
        },
        "takes": op.takes.iter().map(names::dot).collect::<Vec<_>>(),
        "put": op.put.as_ref().map(|put| json!({ "hlc": put.hlc.to_string(), "value": escape(&put.value) })),
    })
}
