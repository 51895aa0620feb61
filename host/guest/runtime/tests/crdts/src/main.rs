//! A type of its own, the three best scores. And a command on it: each argument is a step, and a step that is wrong traps.

mod bindings {
    include!(env!("BINDINGS"));
}

use bindings::exports::numax::experimental::crdt_type::Guest;
use bindings::numax::experimental::crdts::{Error, get, update};
use std::collections::BTreeSet;

/// A score is a byte, and the best comes first.
struct Podium;

bindings::export!(Podium with_types_in bindings);

impl Guest for Podium {
    fn merge(a: Vec<u8>, b: Vec<u8>) -> Vec<u8> {
        misbehave(&a);
        BTreeSet::from_iter([a, b].concat()).into_iter().rev().take(3).collect()
    }

    fn sample(seed: u64) -> Vec<u8> {
        let [count, scores @ ..] = seed.to_le_bytes();
        Self::merge(Vec::new(), scores.iter().take(usize::from(count % 4)).map(|n| b'0' + n % 10).collect())
    }
}

/// What no sample brings to light.
fn misbehave(state: &[u8]) {
    while std::hint::black_box(state) == b"spin" {}
    if state == b"read" {
        assert!(matches!(get("best"), Err(Error::Invalid(_))));
    }
}

fn main() {
    for step in std::env::args() {
        match step.split_once(' ').unwrap() {
            ("add", scores) => update("best", scores.as_bytes()).unwrap(),
            ("is", "nothing") => assert_eq!(get("best").unwrap(), None),
            ("is", scores) => assert_eq!(get("best").unwrap().unwrap(), scores.as_bytes()),
            ("denied", "get") => assert!(matches!(get("best"), Err(Error::Denied(_)))),
            ("denied", "update") => assert!(matches!(update("best", b"1"), Err(Error::Denied(_)))),
            ("invalid", "size") => assert!(matches!(update("best", &[0; 70_000]), Err(Error::Invalid(_)))),
            _ => panic!("no such step: {step}"),
        }
    }
}
