//! One key, row by row: `numax inspect`.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::names::{self, time};
use numax_crdt::{
    Batch, Dot, HeadFacts, Hlc, Key, Kind, Position, Range, RowFacts, RowsInOrder, Write,
    codec::Reader,
    family::{HEAD, describe},
};
use numax_replica::at_rest::Source;
use numax_text::escape::escape;
use serde_json::{Value as Json, json};

use crate::{
    DatastoreError, extended,
    store::Store,
    value::{Value, is_there},
};

/// Characters of a value that people are shown above its rows.
const MAX_SHOWN: usize = 1000;

/// The number of a file's chunks that are in memory at once.
const PAGE_CHUNKS: usize = 16;

/// What one family holds under a key.
#[derive(Debug, Clone)]
pub struct Inspection {
    /// The family.
    pub kind: Kind,
    /// The key.
    pub key: Key,
    /// What readers see; none when nothing is there for them.
    pub value: Option<Value>,
    /// Every row, in the order of storage.
    pub rows: Vec<Row>,
    /// The batches that wrote the rows, as far as the log still has them.
    pub batches: BTreeMap<Dot, Written>,
}

/// A row.
#[derive(Debug, Clone)]
pub struct Row {
    /// How it is called.
    pub name: String,
    /// What it says.
    pub facts: RowFacts,
    /// Bytes of its name within the value and of its content.
    pub bytes: u64,
}

/// What the log says of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Written {
    /// When it was committed by its writer.
    pub hlc: Hlc,
    /// The position after it in this datastore's log.
    pub position: u64,
    /// Whether it came from a peer.
    pub remote: bool,
}

/// How a row is called.
pub(crate) fn row_name(kind: Kind, sub: &[u8], facts: &RowFacts) -> String {
    let RowFacts::Writes { name, writes } = facts else {
        return if sub == HEAD { "head".to_string() } else { format!("part {}", escape(sub)) };
    };
    if let Some(name) = writes.first().and_then(|visible| extended::row_name(kind, name, &visible.value)) {
        return name;
    }
    let origin = || writes.first().map_or_else(String::new, |write| write.dot.origin.to_string());
    match kind {
        Kind::Counter | Kind::PnCounter => format!("origin {}", origin()),
        Kind::Register | Kind::Heads => "value".to_string(),
        Kind::DOC_SEGMENTS => format!("segment {}", hex::encode(name)),
        Kind::Map => format!("field {}", escape(name)),
        Kind::List => match Position::parse(name.clone()) {
            Some(id) => format!("element {id}"),
            None => format!("place of {}", escape(name)),
        },
        _ => format!("element {}", escape(name)),
    }
}

/// What a write says, for people.
pub(crate) fn content(kind: Kind, value: &Bytes) -> String {
    match kind {
        Kind::Counter | Kind::PnCounter => {}
        Kind::Set => return "present".to_string(),
        Kind::Doc | Kind::DOC_SEGMENTS => return format!("{} bytes", value.len()),
        _ => return format!("= {}", escape(value)),
    }
    let mut reader = Reader::new(value.clone());
    let mut next = || reader.varint("total").unwrap_or_default();
    let up = next();
    if kind == Kind::Counter { format!("total {up}") } else { format!("up {up}, down {}", next()) }
}

/// The writes that stand in a row, for people.
pub(crate) fn shown(kind: Kind, writes: &[Write]) -> String {
    let write = |write: &Write| {
        let when = match write.hlc {
            Hlc::ZERO => String::new(),
            hlc => format!(", time {hlc} ({})", time(hlc.ms())),
        };
        format!("{}{when}, by {}", content(kind, &write.value), write.dot)
    };
    writes.iter().map(write).collect::<Vec<_>>().join("; hidden: ")
}

/// The same as data.
pub(crate) fn shown_json(writes: &[Write]) -> Json {
    let write = |write: &Write| json!({ "dot": names::dot(&write.dot), "hlc": write.hlc.to_string(), "value": escape(&write.value) });
    writes.iter().map(write).collect()
}

/// The rows of one value. The writes of expiring values, claims and files are [readable](extended::readable).
///
/// # Errors
/// When they cannot be read or are damaged.
pub(crate) fn rows(store: &Store, kind: Kind, key: &Key) -> Result<Vec<(Bytes, Row)>, DatastoreError> {
    let value = store.rows().value(kind, key);
    let page_rows = if kind == Kind::BLOB_CHUNKS { PAGE_CHUNKS } else { usize::MAX };
    let mut all = Vec::new();
    let mut rest = Some(Range::default());
    while let Some(range) = rest {
        let page = value.scan(&range, page_rows)?;
        rest = page.last().filter(|_| page.len() == page_rows).map(|(sub, _)| range.behind(sub));
        for (sub, row) in page {
            let mut facts = describe(kind, &value, &sub, &row)?;
            let name = row_name(kind, &sub, &facts);
            let bytes = (sub.len() + row.len()) as u64;
            if let RowFacts::Writes { name, writes } = &mut facts {
                writes
                    .iter_mut()
                    .for_each(|write| write.value = extended::readable(kind, name, &write.value));
            }
            all.push((sub, Row { name, facts, bytes }));
        }
    }
    Ok(all)
}

/// Looks at a key: every family among `kinds` that has a row of it.
///
/// # Errors
/// When rows or the log cannot be read or are damaged.
pub fn inspect(store: &Store, key: &Key, kinds: &[Kind]) -> Result<Vec<Inspection>, DatastoreError> {
    let mut found = Vec::new();
    for kind in kinds {
        let content = kind.stored().nth(1).map_or(Ok(Vec::new()), |content| rows(store, content, key))?;
        let content = content.into_iter().filter(|(sub, _)| sub != HEAD);
        let rows: Vec<Row> =
            rows(store, *kind, key)?.into_iter().chain(content).map(|(_, row)| row).collect();
        if !rows.is_empty() {
            let there = is_there(store, *kind, key)?;
            let value = there.then(|| Value::read(store, *kind, key)).transpose()?;
            found.push(Inspection { kind: *kind, key: key.clone(), value, rows, batches: BTreeMap::new() });
        }
    }
    let wanted: BTreeSet<Dot> = found.iter().flat_map(Inspection::dots).collect();
    let mut written = BTreeMap::new();
    store.log(|position, record| {
        if let Some(Ok(batch)) = record.batch.map(Batch::decode)
            && wanted.contains(&batch.dot())
        {
            let remote = record.source != Source::Own;
            written.insert(batch.dot(), Written { hlc: batch.hlc, position, remote });
        }
    })?;
    for one in &mut found {
        one.batches = one.dots().filter_map(|dot| Some((dot, *written.get(&dot)?))).collect();
    }
    Ok(found)
}

impl Inspection {
    /// The batches that wrote what stands in the rows.
    fn dots(&self) -> impl Iterator<Item = Dot> {
        let of_row = |row: &Row| match &row.facts {
            RowFacts::Writes { writes, .. } => writes.iter().map(|write| write.dot).collect(),
            RowFacts::Head { last, .. } => vec![*last],
            RowFacts::Part(_) | RowFacts::Order => Vec::new(),
        };
        self.rows.iter().flat_map(of_row).collect::<BTreeSet<Dot>>().into_iter()
    }

    /// Keeps the rows of one name, and the batches that wrote them.
    pub fn keep_row(&mut self, name: &str) {
        self.rows.retain(|row| row.name == name);
        let wrote: BTreeSet<Dot> = self.dots().collect();
        self.batches.retain(|dot, _| wrote.contains(dot));
    }

    /// Lines for people, with at most `limit` rows.
    #[must_use]
    pub fn lines(&self, limit: usize) -> Vec<String> {
        let mut value = self.value.as_ref().map_or_else(|| "<unset>".to_string(), Value::shown);
        if let Some((end, _)) = value.char_indices().nth(MAX_SHOWN) {
            value.truncate(end);
            value.push_str("… (`numax get` shows all of it)");
        }
        let bytes: u64 = self.rows.iter().map(|row| row.bytes).sum();
        let mut lines = vec![
            format!("{} {} = {value}", self.kind, escape(self.key.as_bytes())),
            format!("  {} rows, {bytes} bytes", self.rows.len()),
        ];
        for row in self.rows.iter().take(limit) {
            let says = match &row.facts {
                RowFacts::Writes { writes, .. } => shown(self.kind, writes),
                RowFacts::Head { last, content } => format!("{}, last touched by {last}", head(content)),
                RowFacts::Part(bytes) => format!("{bytes} bytes"),
                RowFacts::Order => "position of a moved element".to_string(),
            };
            lines.push(format!("  {}: {says}", row.name));
        }
        if self.rows.len() > limit {
            lines.push(format!("  … {} more rows; --limit shows more", self.rows.len() - limit));
        }
        for (dot, batch) in self.batches.iter().take(limit) {
            let came = if batch.remote { "from a peer" } else { "written here" };
            let when = time(batch.hlc.ms());
            lines.push(format!(
                "  batch {dot}: {when} (HLC {}), {came}, log position {}",
                batch.hlc, batch.position
            ));
        }
        let gone = self.dots().count() - self.batches.len();
        if gone > 0 {
            lines.push(format!("  {gone} batches that wrote these rows are no longer in the log"));
        }
        lines
    }

    /// All of it as data, with at most `limit` rows.
    #[must_use]
    pub fn json(&self, limit: usize) -> Json {
        let row = |row: &Row| {
            let mut json = json!({ "row": row.name, "bytes": row.bytes });
            match &row.facts {
                RowFacts::Writes { writes, .. } => json["writes"] = shown_json(writes),
                RowFacts::Head { last, content } => {
                    (json["last"], json["says"]) = (json!(names::dot(last)), json!(head(content)));
                }
                RowFacts::Part(_) | RowFacts::Order => {}
            }
            json
        };
        let batch = |(dot, batch): (&Dot, &Written)| {
            let json = json!({
                "hlc": batch.hlc.to_string(),
                "time": time(batch.hlc.ms()),
                "position": batch.position,
                "remote": batch.remote,
            });
            (names::dot(dot), json)
        };
        json!({
            "family": self.kind.to_string(),
            "key": escape(self.key.as_bytes()),
            "value": self.value.as_ref().map(Value::json),
            "row_count": self.rows.len(),
            "rows": self.rows.iter().take(limit).map(row).collect::<Vec<_>>(),
            "batches": self.batches.iter().map(batch).collect::<serde_json::Map<_, _>>(),
        })
    }
}

fn head(content: &HeadFacts) -> String {
    match content {
        HeadFacts::Sums { up, down: 0 } => format!("sum {up}"),
        HeadFacts::Sums { up, down } => format!("sum up {up}, down {down}"),
        HeadFacts::Count(count) => format!("{count} entries"),
        HeadFacts::Bytes(bytes) => format!("{bytes} bytes"),
    }
}
