//! What the handler of a GET request has read. If it opens a live connection, a change of any of that is a reason to ask it again.
//!
//! Few requests open a connection, and none says so before it reads. So a read only appends to two buffers, which the instance reuses.

use crate::tables::Statement;
use numax_crdt::Kind;
use numax_policy::Values;
use numax_policy::tables::Table;
use numax_sql::Answer;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Reads that are recorded one by one, and the bytes of their names. The rest become one prefix for each family.
const MAX_READS: usize = 128;
const MAX_NAME_BYTES: usize = 16 << 10;

/// Queries whose results are compared, and the bytes of their statements. Other queries count as reads of their whole tables.
const MAX_QUERIES: usize = 16;
const MAX_STATEMENT_BYTES: usize = 16 << 10;

/// Bytes that a connection takes to watch one read, beyond three copies of its names.
const WATCH_BYTES: usize = 512;

/// One key or entry, or all that begin alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Names<B> {
    pub(crate) start: B,
    pub(crate) is_prefix: bool,
}

impl<'a> Names<&'a [u8]> {
    pub(crate) const ALL: Self = Names { start: &[], is_prefix: true };

    pub(crate) fn one(name: &'a (impl AsRef<[u8]> + ?Sized)) -> Self {
        Names { start: name.as_ref(), is_prefix: false }
    }

    pub(crate) fn below(prefix: &'a str) -> Self {
        Names { start: prefix.as_bytes(), is_prefix: true }
    }
}

impl Names<Vec<u8>> {
    pub(crate) fn contains(&self, name: &[u8]) -> bool {
        if self.is_prefix { name.starts_with(&self.start) } else { name == self.start }
    }
}

/// Values that a handler has read, whether they exist or not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Read<B = Vec<u8>> {
    /// None for node-local values.
    pub(crate) kind: Option<Kind>,
    pub(crate) keys: Names<B>,
    pub(crate) entries: Names<B>,
    /// These are the values of a table, and only [`Reads::queries`] have read them.
    pub(crate) is_table: bool,
}

impl<B> Read<B> {
    fn map<C>(self, mut convert: impl FnMut(B) -> C) -> Read<C> {
        let keys = Names { start: convert(self.keys.start), is_prefix: self.keys.is_prefix };
        let entries = Names { start: convert(self.entries.start), is_prefix: self.entries.is_prefix };
        Read { kind: self.kind, keys, entries, is_table: self.is_table }
    }
}

/// What the response to one request depends on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reads {
    /// When the request began. None if there was no guest.
    pub(crate) began: Option<Instant>,
    pub(crate) values: BTreeSet<Read>,
    /// Each with the [digest](Statement::digest) of its result.
    pub(crate) queries: Vec<(Arc<Statement>, u64)>,
    /// When the first of the expiring values expires.
    pub(crate) expires: Option<Instant>,
}

impl Reads {
    /// The memory that a connection takes to keep and watch them.
    pub(crate) fn bytes(&self) -> usize {
        let names = self.values.iter().map(|read| read.keys.start.len() + read.entries.start.len());
        let watches: usize = names.map(|bytes| WATCH_BYTES + 3 * bytes).sum();
        watches + statement_bytes(&self.queries)
    }
}

fn statement_bytes(queries: &[(Arc<Statement>, u64)]) -> usize {
    queries.iter().map(|(statement, _)| statement.bytes()).sum()
}

/// Collects the reads of one request.
#[derive(Default)]
pub(crate) struct ReadLog {
    began: Option<Instant>,
    /// With ranges of `names`.
    reads: Vec<Read<Range<usize>>>,
    names: Vec<u8>,
    /// For each family, the common prefix of the keys that did not fit.
    rest: Vec<(Option<Kind>, Vec<u8>)>,
    queries: Vec<(Arc<Statement>, u64)>,
    expires: Option<Instant>,
}

impl ReadLog {
    pub(super) fn begin(&mut self) {
        self.clear();
        self.began = Some(Instant::now());
    }

    pub(super) fn clear(&mut self) {
        self.reads.clear();
        self.names.clear();
        self.rest.clear();
        self.queries.clear();
        self.expires = None;
    }

    /// Records a read of these entries of the values with these keys.
    pub(crate) fn add(&mut self, values: impl Into<Values>, keys: Names<&[u8]>, entries: Names<&[u8]>) {
        let kind = match values.into() {
            Values::Of(kind) => Some(kind),
            Values::Local => None,
        };
        self.push(Read { kind, keys, entries, is_table: false });
    }

    /// Records a query. `tables` are all those of the module.
    pub(crate) fn add_query(&mut self, statement: &Arc<Statement>, answer: &Answer, tables: &[Table]) {
        let has_room = self.queries.len() < MAX_QUERIES
            && statement_bytes(&self.queries) + statement.bytes() <= MAX_STATEMENT_BYTES;
        let digest = if has_room { Statement::digest(answer) } else { None };
        self.queries.extend(digest.map(|digest| (statement.clone(), digest)));
        for table in answer.tables.iter().filter_map(|index| tables.get(*index)) {
            let keys = Names { start: table.keys.start().as_bytes(), is_prefix: table.keys.is_prefix() };
            let kind = Some(table.source.kind());
            self.push(Read { kind, keys, entries: Names::ALL, is_table: digest.is_some() });
        }
    }

    /// Records that a value that was read expires after this time.
    pub(crate) fn add_expiry(&mut self, after: Duration) {
        let expires = Instant::now().checked_add(after);
        self.expires = self.expires.into_iter().chain(expires).min();
    }

    fn push(&mut self, read: Read<&[u8]>) {
        let bytes = read.keys.start.len() + read.entries.start.len();
        if self.reads.len() < MAX_READS && self.names.len() + bytes <= MAX_NAME_BYTES {
            let stored = read.map(|name| {
                let start = self.names.len();
                self.names.extend_from_slice(name);
                start..self.names.len()
            });
            self.reads.push(stored);
        } else if let Some((_, prefix)) = self.rest.iter_mut().find(|(kind, _)| *kind == read.kind) {
            let common = prefix.iter().zip(read.keys.start).take_while(|(a, b)| a == b).count();
            prefix.truncate(common);
        } else {
            self.rest.push((read.kind, read.keys.start.iter().copied().take(MAX_NAME_BYTES).collect()));
        }
    }

    pub(super) fn to_reads(&self) -> Reads {
        let listed = self.reads.iter().map(|read| read.clone().map(|range| self.names[range].to_vec()));
        let rest = self.rest.iter().map(|(kind, prefix)| {
            let keys = Names { start: prefix.as_slice(), is_prefix: true };
            Read { kind: *kind, keys, entries: Names::ALL, is_table: false }.map(<[u8]>::to_vec)
        });
        let values = listed.chain(rest).collect();
        Reads { began: self.began, values, queries: self.queries.clone(), expires: self.expires }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_number_of_reads_is_covered_by_a_bounded_set() {
        let mut log = ReadLog::default();
        let keys: Vec<String> = (0..5000).map(|number| format!("user:{number}")).collect();
        for key in &keys {
            log.add(Kind::Map, Names::one(key), Names::one("role"));
        }
        log.add(Values::Local, Names::one("mode"), Names::ALL);

        let reads = log.to_reads().values;
        let covers = |kind, key: &str| {
            reads.iter().any(|read| read.kind == kind && read.keys.contains(key.as_bytes()))
        };
        assert_eq!(reads.len(), MAX_READS + 2);
        assert!(keys.iter().all(|key| covers(Some(Kind::Map), key)));
        assert!(covers(None, "mode"));
        assert!(!covers(Some(Kind::Map), "board"));
    }
}
