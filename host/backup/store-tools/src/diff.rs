//! Compares two datastores: `numax diff`.
//!
//! Replicas that have applied the same batches have the same rows. So vectors are compared first, then rows, without
//! derived ones. Rows that differ are merged as replicas do: if that gives the row of the side that knows more, the
//! other just lacks batches. If not, rows are wrong, and the checksum that each datastore keeps says whose.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
};

use bytes::Bytes;
use numax_crdt::names;
use numax_crdt::{
    Key, Kind, Origin, RowFacts, VersionVector, Write,
    family::text,
    row::{RemoteWrite, merged},
};
use numax_text::escape::escape;
use serde_json::{Value as Json, json};

use crate::{
    DatastoreError,
    inspect::{rows, shown, shown_json},
    store::{Store, families},
};

/// Origins that are named one by one.
const MAX_NAMED: usize = 20;

/// How much to compare.
#[derive(Debug, Clone)]
pub struct Options {
    /// Goes on behind the first difference.
    pub all: bool,
    /// The families to compare.
    pub kinds: Vec<Kind>,
    /// Keys that begin so.
    pub prefix: Vec<u8>,
}

impl Default for Options {
    fn default() -> Self {
        Self { all: false, kinds: families().collect(), prefix: Vec::new() }
    }
}

/// The outcome of a comparison.
#[derive(Debug, Clone)]
pub struct Comparison {
    /// Batches that the first lacks: the origin, how many it has, and how many the second has.
    pub a_lacks: Vec<(Origin, u64, u64)>,
    /// Those that the second lacks.
    pub b_lacks: Vec<(Origin, u64, u64)>,
    /// Rows that differ: the first, or all.
    pub differences: Vec<Difference>,
    /// Values that were compared.
    pub values: u64,
}

/// A row that differs.
#[derive(Debug, Clone)]
pub struct Difference {
    /// The family.
    pub kind: Kind,
    /// The key.
    pub key: Key,
    /// How the row is called.
    pub row: String,
    /// What the first holds there, empty for nothing. Of a text, that it differs is all that is said.
    pub a: Vec<Write>,
    /// What the second holds.
    pub b: Vec<Write>,
    /// Why.
    pub verdict: Verdict,
}

/// Why a row differs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Only batches that have not arrived everywhere: no fault.
    Behind,
    /// The first has lost rows, or has wrong ones.
    RowsOfA,
    /// The second has.
    RowsOfB,
    /// Both have.
    RowsOfBoth,
    /// Two batches bear one name.
    TwoBatches,
    /// Both have all rows that they wrote, and they should be the same.
    Merge,
}

/// What is compared of a row: its writes, or of a text all that is in it.
#[derive(Clone, PartialEq, Eq)]
struct Compared {
    name: String,
    writes: Vec<Write>,
    text: Option<Bytes>,
}

fn read(store: &Store, kind: Kind, key: &Key) -> Result<BTreeMap<Bytes, Compared>, DatastoreError> {
    if kind == Kind::Doc {
        let (state, _) = text::read(&store.rows().value(kind, key))?;
        let text =
            Compared { name: "text".to_string(), writes: Vec::new(), text: Some(state.store().into()) };
        return Ok([(Bytes::new(), text)].into());
    }
    let written = |(sub, row): (Bytes, crate::inspect::Row)| match row.facts {
        RowFacts::Writes { writes, .. } => Some((sub, Compared { name: row.name, writes, text: None })),
        _ => None,
    };
    Ok(rows(store, kind, key)?.into_iter().filter_map(written).collect())
}

/// Whether what differs is only a matter of batches that one side lacks.
fn is_behind(a: &Compared, b: &Compared, va: &VersionVector, vb: &VersionVector) -> bool {
    let a_has_all = va.covers_vector(vb);
    let b_has_all = vb.covers_vector(va);
    if a.text.is_some() || b.text.is_some() {
        return !(a_has_all && b_has_all);
    }
    let told = |write: &Write| -> RemoteWrite { (write.dot, Some((write.hlc, write.value.clone()))) };
    let both = merged(&a.writes, va, b.writes.iter().map(told).collect(), vb);
    (!a_has_all || both.as_ref() == Some(&a.writes)) && (!b_has_all || both.as_ref() == Some(&b.writes))
}

/// Compares two datastores. Blocks, long; `progress` is told how many values were compared.
///
/// # Errors
/// When rows cannot be read or are damaged.
pub fn diff(
    a: &Store,
    b: &Store,
    options: &Options,
    mut progress: impl FnMut(u64),
) -> Result<Comparison, DatastoreError> {
    let mut differences = Vec::new();
    let mut values = 0;
    'all: for kind in &options.kinds {
        let next = |store: &Store, after: Option<&Key>| store.rows().next_key(*kind, &options.prefix, after);
        let mut in_a = next(a, None)?;
        let mut in_b = next(b, None)?;
        loop {
            let order = match (&in_a, &in_b) {
                (None, None) => break,
                (Some(_), None) => Ordering::Less,
                (None, Some(_)) => Ordering::Greater,
                (Some(in_a), Some(in_b)) => in_a.cmp(in_b),
            };
            let of_a = order != Ordering::Greater;
            let of_b = order != Ordering::Less;
            let Some(key) = (if of_a { in_a.clone() } else { in_b.clone() }) else { break };
            kind.stored().try_for_each(|kind| value(a, b, kind, &key, &mut differences))?;
            values += 1;
            progress(values);
            if !differences.is_empty() && !options.all {
                break 'all;
            }
            if of_a {
                in_a = next(a, Some(&key))?;
            }
            if of_b {
                in_b = next(b, Some(&key))?;
            }
        }
    }
    if !options.all {
        differences.truncate(1);
    }
    // Adding up reads everything, so only when somebody must be wrong.
    if differences.iter().any(|difference| difference.verdict != Verdict::Behind) {
        let whose = match (a.rows().is_intact(), b.rows().is_intact()) {
            (true, true) => None,
            (false, true) => Some(Verdict::RowsOfA),
            (true, false) => Some(Verdict::RowsOfB),
            (false, false) => Some(Verdict::RowsOfBoth),
        };
        let wrong = differences.iter_mut().filter(|difference| difference.verdict != Verdict::Behind);
        wrong.for_each(|difference| difference.verdict = whose.unwrap_or(difference.verdict));
    }
    let a_lacks = lacks(a.vector(), b.vector());
    let b_lacks = lacks(b.vector(), a.vector());
    Ok(Comparison { a_lacks, b_lacks, differences, values })
}

/// Compares the rows of one value.
fn value(
    a: &Store,
    b: &Store,
    kind: Kind,
    key: &Key,
    out: &mut Vec<Difference>,
) -> Result<(), DatastoreError> {
    let in_a = read(a, kind, key)?;
    let in_b = read(b, kind, key)?;
    let names: BTreeSet<&Bytes> = in_a.keys().chain(in_b.keys()).collect();
    for name in names {
        let nothing = Compared { name: String::new(), writes: Vec::new(), text: None };
        let of_a = in_a.get(name).unwrap_or(&nothing);
        let of_b = in_b.get(name).unwrap_or(&nothing);
        if of_a == of_b {
            continue;
        }
        let doubled =
            |write: &Write| of_b.writes.iter().any(|other| other.dot == write.dot && other != write);
        let verdict = if is_behind(of_a, of_b, a.vector(), b.vector()) {
            Verdict::Behind
        } else if of_a.writes.iter().any(doubled) {
            Verdict::TwoBatches
        } else {
            Verdict::Merge
        };
        out.push(Difference {
            kind: kind.public(),
            key: key.clone(),
            row: if of_a.name.is_empty() { of_b.name.clone() } else { of_a.name.clone() },
            a: of_a.writes.clone(),
            b: of_b.writes.clone(),
            verdict,
        });
    }
    Ok(())
}

fn lacks(has: &VersionVector, other: &VersionVector) -> Vec<(Origin, u64, u64)> {
    let lag = |(origin, seq): (&Origin, u64)| (*origin, has.get(origin), seq);
    other.iter().map(lag).filter(|(_, has, other)| has < other).collect()
}

impl Verdict {
    /// The word for it in data.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Behind => "behind",
            Self::RowsOfA => "rows-of-a",
            Self::RowsOfB => "rows-of-b",
            Self::RowsOfBoth => "rows-of-both",
            Self::TwoBatches => "two-batches",
            Self::Merge => "merge",
        }
    }

    /// What it means and what to do.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Behind => {
                "not an error: one side has not received these batches yet. Connect the nodes, then compare again"
            }
            Self::RowsOfA => "A has missing or wrong rows: `numax repair --data A` rebuilds them",
            Self::RowsOfB => "B has missing or wrong rows: `numax repair --data B` rebuilds them",
            Self::RowsOfBoth => {
                "both have missing or wrong rows: run `numax repair` on one, then on the other"
            }
            Self::TwoBatches => {
                "two different batches have the same id, because a running node was cloned with its memory. Write \
                 the value again, on either node"
            }
            Self::Merge => {
                "both sides have the same batches but different rows, which is a bug in numax. Keep both logs \
                 (`numax log export`) and report it"
            }
        }
    }
}

impl Comparison {
    /// Whether the datastores know the same and hold the same.
    #[must_use]
    pub fn is_equal(&self) -> bool {
        self.differences.is_empty() && self.a_lacks.is_empty() && self.b_lacks.is_empty()
    }

    fn order(&self) -> &'static str {
        match (self.a_lacks.is_empty(), self.b_lacks.is_empty()) {
            (true, true) => "equal",
            (false, true) => "a-behind",
            (true, false) => "b-behind",
            (false, false) => "apart",
        }
    }

    /// Lines for people.
    #[must_use]
    pub fn lines(&self, a: &Store, b: &Store, all: bool) -> Vec<String> {
        let side = |name: &str, store: &Store| {
            let batches: u64 = store.vector().iter().map(|(_, seq)| seq).sum();
            let path = store.path();
            let node = store.node().short();
            let engine = store.engine();
            format!("{name}  {path}: node {node}, {engine}, {batches} batches")
        };
        let mut lines = vec![side("A", a), side("B", b)];
        lines.push(match self.order() {
            "equal" => "vectors: equal".to_string(),
            "a-behind" => "vectors: A is behind B".to_string(),
            "b-behind" => "vectors: B is behind A".to_string(),
            _ => "vectors: each lacks batches of the other".to_string(),
        });
        for (side, lacks) in [("A", &self.a_lacks), ("B", &self.b_lacks)] {
            for (origin, has, other) in lacks.iter().take(MAX_NAMED) {
                lines.push(format!(
                    "  {side} lacks {} batches of {origin}: has {has} of {other}",
                    other - has
                ));
            }
            if lacks.len() > MAX_NAMED {
                lines.push(format!("  {side} lacks batches of {} more origins", lacks.len() - MAX_NAMED));
            }
        }
        lines.push(match self.differences.len() {
            0 => format!("rows: no difference in {} values", self.values),
            count if all => format!("rows: {count} differ, in {} values", self.values),
            _ => format!("rows: the first difference, in value {} (--all shows every one)", self.values),
        });
        for one in &self.differences {
            lines
                .extend([String::new(), format!("{} {}, {}", one.kind, escape(one.key.as_bytes()), one.row)]);
            for (side, writes) in [("A", &one.a), ("B", &one.b)] {
                if one.kind != Kind::Doc {
                    let says =
                        if writes.is_empty() { "nothing".to_string() } else { shown(one.kind, writes) };
                    lines.push(format!("  {side}: {says}"));
                }
            }
            lines.push(format!("  {}", one.verdict.words()));
        }
        lines
    }

    /// The same as data.
    #[must_use]
    pub fn json(&self, a: &Store, b: &Store) -> Json {
        let side = |store: &Store, lacks: &[(Origin, u64, u64)]| {
            let lag = |(origin, has, other): &(Origin, u64, u64)| json!({ "origin": names::origin(origin), "has": has, "other": other });
            json!({
                "path": store.path(),
                "node": store.node().to_string(),
                "engine": store.engine().name(),
                "lacks": lacks.iter().map(lag).collect::<Vec<_>>(),
            })
        };
        let difference = |one: &Difference| {
            json!({
                "family": one.kind.to_string(),
                "key": escape(one.key.as_bytes()),
                "row": one.row,
                "a": shown_json(&one.a),
                "b": shown_json(&one.b),
                "verdict": one.verdict.name(),
                "advice": one.verdict.words(),
            })
        };
        json!({
            "equal": self.is_equal(),
            "vectors": self.order(),
            "a": side(a, &self.a_lacks),
            "b": side(b, &self.b_lacks),
            "values_compared": self.values,
            "differences": self.differences.iter().map(difference).collect::<Vec<_>>(),
        })
    }
}
