//! What a reader must see, computed from what guests did and had seen when they did it. The rows of a datastore, and the
//! batches that an operation says it takes out, play no part here.

use crate::deeds::{Deed, Deeds, Row};
use crate::families::{FAMILIES, PAGE, Value, all_pages, family_of, number, text::Document};
use bytes::Bytes;
use numax_crdt::{Batch, Dot, Hlc, Key, Kind, Op, RowName, VersionVector};
use numax_replica::{Draft, DraftError};
use std::collections::BTreeMap;

/// The visible state of a replica: by kind and key, what a reader sees.
pub type Visible = BTreeMap<(Kind, Bytes), Value>;

/// A batch that somebody has.
#[derive(Clone, Debug)]
pub struct Known {
    /// The batch itself.
    pub batch: Batch,
    /// What its guest did.
    pub deeds: Deeds,
    /// What the guest saw.
    pub seen: VersionVector,
    /// What the node had when the batch was committed.
    pub past: VersionVector,
}

/// A write that nobody has overwritten or removed who had seen it.
struct Alive {
    dot: Dot,
    hlc: Hlc,
    value: Bytes,
}

/// What a reader must see of some batches. They come in an order in which none is before what its writer had.
pub fn visible_of<'a>(all: impl Iterator<Item = &'a Known>) -> Visible {
    let mut rows: BTreeMap<&Row, Vec<Alive>> = BTreeMap::new();
    let mut counted: BTreeMap<(Kind, Bytes), i128> = BTreeMap::new();
    let mut texts: BTreeMap<Bytes, Document> = BTreeMap::new();
    for Known { batch, deeds, seen, past } in all {
        for (row, deed) in &deeds.rows {
            let op = batch.ops.iter().find(|op| names(op, row)).and_then(|op| op.put.as_ref());
            let (seen, put) = match deed {
                Deed::Write(value) => (past, Some((op.map_or(Hlc::default(), |put| put.hlc), value))),
                // Whether there was something is known to who committed it alone.
                Deed::Default(value) => (seen, op.map(|_| (Hlc::default(), value))),
                Deed::Moved => (past, op.map(|put| (put.hlc, &put.value))),
                Deed::Put(value) => (seen, Some((Hlc::default(), value))),
                Deed::Remove => (seen, None),
            };
            let alive = rows.entry(row).or_default();
            alive.retain(|write| !seen.covers(write.dot));
            alive.extend(put.map(|(hlc, value)| Alive { dot: batch.dot(), hlc, value: value.clone() }));
        }
        for (counter, (up, down)) in &deeds.counted {
            *counted.entry(counter.clone()).or_default() += i128::from(*up) - i128::from(*down);
        }
        for op in batch.ops.iter().filter(|op| op.kind == Kind::Doc) {
            let update = op.put.as_ref().map(|put| &put.value[..]).unwrap_or_default();
            texts.entry(op.key.bytes().clone()).or_default().merge(update);
        }
    }
    let mut shown: BTreeMap<(Kind, Bytes), BTreeMap<Bytes, Bytes>> = BTreeMap::new();
    for (row, alive) in rows {
        if let Some(write) = alive.into_iter().max_by_key(|write| (write.hlc, write.dot)) {
            let value = shown.entry((row.kind, row.key.clone())).or_default();
            value.insert(row.name.clone(), write.value);
        }
    }
    let of_rows = shown.into_iter().map(|(value, rows)| {
        let family = family_of(value.0);
        let shown = family.map(|family| family.show(rows)).unwrap_or_default();
        (value, shown)
    });
    let mut all: Visible = of_rows.filter(|(_, value)| !value.is_empty()).collect();
    all.extend(counted.into_iter().map(|(counter, sum)| (counter, number(sum))));
    all.extend(
        texts
            .into_iter()
            .map(|(key, text)| ((Kind::Doc, key), vec![(Bytes::new(), Bytes::from(text.text()))])),
    );
    all
}

/// Whether an operation is on a row.
fn names(op: &Op, row: &Row) -> bool {
    let named = matches!(&op.row, RowName::Named(name) if *name == row.name);
    named && op.kind == row.kind && *op.key.bytes() == row.key
}

/// Everything that a reader sees.
///
/// # Errors
/// The draft's, and [`DraftError::Invalid`] when answers contradict each other.
pub fn visible(draft: &mut Draft) -> Result<Visible, DraftError> {
    let mut all = Visible::new();
    for family in FAMILIES {
        let Some(kind) = family.kind() else { continue };
        for name in keys(draft, kind)? {
            let key = Key::new(name.clone()).map_err(|error| DraftError::Invalid(error.to_string()))?;
            all.insert((kind, name), family.read(draft, &key)?);
        }
    }
    Ok(all)
}

/// All keys of a kind.
///
/// # Errors
/// The draft's.
pub fn keys(draft: &mut Draft, kind: Kind) -> Result<Vec<Bytes>, DraftError> {
    all_pages(draft, |draft, range| draft.keys(kind, range, PAGE))
}
