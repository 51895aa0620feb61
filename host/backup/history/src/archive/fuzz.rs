//! Entry points for the fuzzer. Each returns whether its input was accepted, and panics if an invariant is broken.

use bytes::Bytes;
use numax_crdt::{NodeId, Origin, VersionVector};

use super::VERSION;
use super::index::{self, FILE, Index, Span};
use super::log_file::LogFile;

const LOG: LogFile = LogFile { archive: [1; 16], span: 1, number: 0 };

/// Parses an index as it is, and again with a correct checksum, which a fuzzer cannot guess.
#[must_use]
pub fn index(input: Bytes) -> bool {
    if let Ok(mut index) = serde_json::from_slice::<Index>(&input)
        && index.version <= VERSION
    {
        index.check.clear();
        for run in index.runs() {
            assert!(run.first().is_some_and(|span| span.snapshot.is_some()));
            assert!(run.iter().rev().skip(1).all(|span| !span.is_cut));
            index::writes(run);
        }
        assert_eq!(Index::parse(&index.encode(), FILE).ok(), Some(index));
    }
    Index::parse(&input, FILE).is_ok()
}

/// An index with a gap, a span without a snapshot, and a pruned span.
#[must_use]
pub fn index_seeds() -> Vec<Bytes> {
    let node = NodeId([1; 32]);
    let up_to = |seq| VersionVector::from_iter([(Origin { node, start: 1 }, seq)]);
    let span = |number| Span {
        number,
        snapshot: (number < 3).then(|| "20260301T143000Z-0a1b2c3d".to_owned()),
        start: up_to(number + 1),
        end: up_to(number + 2),
        is_cut: number == 1,
        ..Span::default()
    };
    let index =
        Index { spans: [1, 2, 3].map(span).into(), pruned: vec![span(0)], ..Index::new(node, [1; 16]) };
    vec![index.encode().into()]
}

/// The input is a log file without its checksum. Accepted batches can be archived again.
#[must_use]
pub fn log(input: Bytes) -> bool {
    let file = [&input[..], blake3::hash(&input).as_bytes()].concat();
    let Ok(batches) = LOG.decode(&file, "log") else { return false };
    assert_eq!(LOG.encode(&batches).ok().and_then(|file| LOG.decode(&file, "log").ok()), Some(batches));
    true
}

/// A log file with two entries.
#[must_use]
pub fn log_seeds() -> Vec<Bytes> {
    let mut file = LOG.encode(&["first".into(), "second".into()]).unwrap_or_default();
    file.truncate(file.len().saturating_sub(blake3::OUT_LEN));
    vec![file.into()]
}
