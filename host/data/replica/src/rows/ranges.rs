//! Small values kept whole, so that reading a counter or a short set again needs no engine scan.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::Range;
use numax_store::directed;

use super::{
    cache::Cache,
    overlay::{Cell, bounds},
};

/// Rows of a value that is kept whole. A larger one is paged from the engine: its readers page anyway, and a page
/// of a large value is not worth a place.
pub(crate) const WHOLE_ROWS: usize = 256;
/// Bytes of a value that is kept whole.
pub(crate) const WHOLE_BYTES: usize = 64 << 10;

/// All rows the engine holds of some small values, by value prefix. Bounded by what they [cost](Whole::cost).
#[derive(Debug, Default)]
pub(crate) struct RangeCache(Cache<Whole>);

#[derive(Debug)]
struct Whole {
    rows: BTreeMap<Bytes, Bytes>,
    bytes: usize,
}

impl Whole {
    /// In rows; each KiB counts as one more, and an empty value takes a place and its prefix as well.
    fn cost(&self, prefix: &[u8]) -> usize {
        1 + self.rows.len() + (prefix.len() + self.bytes) / 1024
    }
}

impl RangeCache {
    pub(crate) fn new(max_rows: usize) -> Self {
        Self(Cache::new(usize::MAX, max_rows))
    }

    /// The row, if its whole value is here: `Some(None)` says that the engine does not have it.
    pub(crate) fn get(&self, prefix: &[u8], name: &[u8]) -> Option<Cell> {
        self.0.get(prefix).map(|whole| whole.rows.get(name).cloned())
    }

    /// Up to `limit` rows of a range within the value, if the value is here.
    pub(crate) fn scan(&self, prefix: &[u8], range: &Range, limit: usize) -> Option<Vec<(Bytes, Bytes)>> {
        let rows = self.0.get(prefix)?.rows.range(bounds(range));
        let rows = rows.map(|(name, value)| (name.clone(), value.clone()));
        Some(directed(rows, range.back).take(limit).collect())
    }

    /// Keeps a value whose rows are all given.
    pub(crate) fn put(&mut self, prefix: &Bytes, rows: &[(Bytes, Bytes)]) {
        let bytes: usize = rows.iter().map(|(name, value)| name.len() + value.len()).sum();
        if rows.len() <= WHOLE_ROWS && bytes <= WHOLE_BYTES && self.0.get(prefix).is_none() {
            let whole = Whole { rows: rows.iter().cloned().collect(), bytes };
            let cost = whole.cost(prefix);
            self.0.put(prefix, whole, cost);
        }
    }

    /// Follows a row that was written to the engine.
    pub(crate) fn follow(&mut self, prefix: &[u8], name: &Bytes, cell: &Cell) {
        self.0.change(prefix, |whole| {
            let old = match cell {
                Some(value) => whole.rows.insert(name.clone(), value.clone()),
                None => whole.rows.remove(name),
            };
            let size = |cell: &Cell| cell.as_ref().map_or(0, |value| name.len() + value.len());
            whole.bytes = whole.bytes + size(cell) - size(&old);
            let is_large = whole.bytes > 2 * WHOLE_BYTES || whole.rows.len() > 2 * WHOLE_ROWS;
            if is_large { usize::MAX } else { whole.cost(prefix) }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(n: usize) -> Vec<(Bytes, Bytes)> {
        (0..n).map(|i| (Bytes::from(format!("p/{i:04}")), Bytes::from_static(b"v"))).collect()
    }

    #[test]
    fn a_whole_value_answers_for_absent_rows_and_follows_the_engine() {
        let mut cache = RangeCache::new(1000);
        let prefix = Bytes::from_static(b"p/");
        assert_eq!(cache.get(&prefix, b"p/0000"), None);
        cache.put(&prefix, &rows(3));
        assert_eq!(cache.get(&prefix, b"p/0001"), Some(Some(Bytes::from_static(b"v"))));
        assert_eq!(cache.get(&prefix, b"p/0009"), Some(None));
        cache.follow(&prefix, &Bytes::from_static(b"p/0009"), &Some(Bytes::from_static(b"w")));
        cache.follow(&prefix, &Bytes::from_static(b"p/0000"), &None);
        let mut range = Range { from: Bytes::from_static(b"p/0002"), ..Range::default() };
        for want in [[b"p/0002", b"p/0009"], [b"p/0009", b"p/0002"]] {
            let names = cache.scan(&prefix, &range, 9).unwrap();
            assert_eq!(names.iter().map(|(name, _)| &name[..]).collect::<Vec<_>>(), want);
            range.back = true;
        }
    }

    #[test]
    fn it_is_bounded_and_large_values_stay_out() {
        let mut cache = RangeCache::new(20);
        for n in 0..50 {
            cache.put(&Bytes::from(format!("{n}")), &rows(3));
        }
        let kept = (0..50).filter(|n| cache.get(format!("{n}").as_bytes(), b"").is_some());
        assert_eq!(kept.count(), 5);
        cache.put(&Bytes::from_static(b"p/"), &[(Bytes::from_static(b"p/1"), vec![0; 60 << 10].into())]);
        assert!(cache.get(b"p/", b"").is_none(), "one large row costs as much as many");
        let long = Bytes::from(vec![0; 60 << 10]);
        cache.put(&long, &[]);
        assert!(cache.get(&long, b"").is_none(), "and so does a long key");
        let mut cache = RangeCache::new(100_000);
        cache.put(&Bytes::from_static(b"p/"), &rows(WHOLE_ROWS + 1));
        assert!(cache.get(b"p/", b"").is_none());
        cache.put(&Bytes::from_static(b"p/"), &rows(WHOLE_ROWS));
        for (name, value) in rows(2 * WHOLE_ROWS + 1) {
            cache.follow(b"p/", &name, &Some(value));
        }
        assert!(cache.get(b"p/", b"").is_none());
    }
}
