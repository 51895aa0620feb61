//! Reads that never block, and what the size of the cache may change: nothing.

use bytes::Bytes;
use numax_crdt::{Kind, Range};
use numax_replica::{CoreConfig, Draft, DraftError, Durability, Place};

use crate::common::{Node, begins, bytes, config, key};

/// Calls until it does not miss, and counts the misses.
fn patient<T>(
    draft: &mut Draft,
    misses: &mut usize,
    mut call: impl FnMut(&mut Draft) -> Result<T, DraftError>,
) -> T {
    loop {
        match call(draft) {
            Ok(value) => return value,
            Err(DraftError::Miss(miss)) => {
                *misses += 1;
                assert!(*misses < 10_000, "it misses for ever");
                let loaded = miss.load().unwrap();
                draft.supply(loaded);
            }
            Err(error) => panic!("{error}"),
        }
    }
}

/// A turn that reads and writes a bit of everything.
fn turn(draft: &mut Draft, n: usize, misses: &mut usize) -> Vec<Bytes> {
    let name = key(&format!("key{}", n % 7));
    let text = bytes(&format!("value{n}"));
    let element = bytes(&format!("e{}", n % 11));
    patient(draft, misses, |d| d.counter_increment(&name, 1));
    patient(draft, misses, |d| d.pn_counter_decrement(&name, 1));
    patient(draft, misses, |d| d.register_set(&name, text.clone()));
    patient(draft, misses, |d| d.map_set(&name, &element, text.clone()));
    if n.is_multiple_of(3) {
        patient(draft, misses, |d| d.set_remove(&name, &element));
    } else {
        patient(draft, misses, |d| d.set_add(&name, element.clone()));
    }
    if n % 10 == 9 {
        for element in patient(draft, misses, |d| d.set_elements(&name, &Range::default(), 1000)).items {
            patient(draft, misses, |d| d.set_remove(&name, &element));
        }
    }
    let all = Range::default();
    let insert = |d: &mut Draft, place: &Place| d.list_insert(&name, place, text.clone());
    let first = patient(draft, misses, |d| insert(d, &Place::Last));
    patient(draft, misses, |d| insert(d, &Place::Behind(first.clone())));
    patient(draft, misses, |d| insert(d, &Place::First));
    let list = patient(draft, misses, |d| d.list_entries(&name, None, None, false, 9)).items;
    if let Some((id, _)) = list.get(n % 9) {
        patient(draft, misses, |d| d.list_remove(&name, id));
        let more =
            patient(draft, misses, |d| d.list_entries(&name, Some(id), None, n.is_multiple_of(2), 9)).items;
        patient(draft, misses, |d| {
            d.kv_set(b"list", more.iter().flat_map(|(_, value)| value.clone()).collect())
        });
        patient(draft, misses, |d| {
            d.list_move(&name, &first, &Place::Before(id.clone())).or_else(|error| match error {
                DraftError::NotFound(_) => Ok(()),
                other => Err(other),
            })
        });
    }
    let size = patient(draft, misses, |d| d.list_size(&name));
    patient(draft, misses, |d| d.kv_set(b"size", size.to_string().into()));
    patient(draft, misses, |d| d.kv_set(&element, text.clone()));
    let edited = {
        let size = patient(draft, misses, |d| d.text_size(&name));
        patient(draft, misses, |d| d.text_insert(&name, size / 2, "edit 😀"[..n % 5].trim()));
        patient(draft, misses, |d| d.text_remove(&name, 0, size.min(2)));
        let vector = patient(draft, misses, |d| d.text_state_vector(&name));
        let diff = patient(draft, misses, |d| d.text_diff(&key("key1"), Some(&vector)));
        let read = patient(draft, misses, |d| d.text_read(&key("key0")));
        vec![vector, diff, bytes(&read)]
    };
    let value = patient(draft, misses, |d| d.counter_value(&name));
    let mut seen = patient(draft, misses, |d| d.set_elements(&name, &all, 4)).items;
    seen.extend(patient(draft, misses, |d| d.keys(Kind::Map, &begins("key"), 3)).items);
    seen.extend(patient(draft, misses, |d| d.map_entries(&name, &all, 5)).items.into_iter().map(|(_, v)| v));
    seen.extend(patient(draft, misses, |d| d.kv_scan(&begins("e"), 5)).items.into_iter().map(|(_, v)| v));
    seen.push(bytes(&value.to_string()));
    seen.extend(edited);
    // What a turn read goes into what it writes.
    let sum = seen.concat();
    patient(draft, misses, |d| d.register_set(&key("seen"), sum.clone().into()));
    seen
}

fn run(cache_rows: usize, flush: bool) -> (Vec<Bytes>, Vec<Bytes>, [u8; 32], usize) {
    let config = CoreConfig { cache_rows, ..config(1, Durability::Fsync) };
    let mut node = Node::with(config);
    let mut seen = Vec::new();
    let mut misses = 0;
    for n in 0..60 {
        let mut draft = Draft::new(node.core.reader(), 1);
        seen.extend(turn(&mut draft, n, &mut misses));
        let batch = draft.take();
        let outcome = node.group(vec![numax_replica::Request::Commit(batch)]);
        assert!(outcome.results.iter().all(Result::is_ok));
        if flush && n % 4 == 3 {
            node.core.flush(n % 8 == 7).unwrap();
        }
    }
    let hash = node.core.state_hash().unwrap();
    (node.log(), seen, hash, misses)
}

#[test]
fn a_cache_of_any_size_gives_the_same_batches() {
    let (log, seen, hash, misses) = run(0, true);
    assert!(misses > 100, "without a cache there are misses, not {misses}");
    for (cache, flush) in [(usize::MAX >> 1, true), (3, true), (usize::MAX >> 1, false)] {
        let (other_log, other_seen, other_hash, fewer) = run(cache, flush);
        assert_eq!(seen, other_seen, "cache of {cache}");
        assert_eq!(log, other_log, "cache of {cache}");
        assert_eq!(hash, other_hash);
        assert!(fewer < misses || cache == 3, "{fewer} misses with a cache of {cache}, {misses} without");
    }
}

#[test]
fn a_miss_changes_nothing_and_stale_loads_do_not_count() {
    let mut node = Node::with(CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) });
    node.commit(|draft| draft.register_set(&key("r"), bytes("old")).unwrap());
    node.core.flush(true).unwrap();

    let mut draft = Draft::new(node.core.reader(), 1);
    let miss = match draft.register_get(&key("r")) {
        Err(DraftError::Miss(miss)) => miss,
        other => panic!("{other:?}"),
    };
    assert!(draft.is_empty());
    let stale = miss.load().unwrap();
    node.commit(|draft| draft.register_set(&key("r"), bytes("new")).unwrap());
    node.core.flush(true).unwrap();
    draft.supply(stale);
    let mut misses = 0;
    assert_eq!(patient(&mut draft, &mut misses, |d| d.register_get(&key("r"))), Some(bytes("new")));
    assert_eq!(misses, 1, "what was loaded before the flush does not count after it");
}

#[test]
fn names_that_were_looked_for_in_vain_count_as_memory() {
    let node = Node::with(CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) });
    let mut draft = Draft::new(node.core.reader(), 1);
    let element = vec![b'x'; 500_000];
    assert!(!patient(&mut draft, &mut 0, |draft| draft.set_contains(&key("s"), &element)));
    assert!(draft.memory() > element.len(), "{}", draft.memory());
    draft.keep_pages_below(element.len());
    assert_eq!(draft.memory(), 0);
}

#[test]
fn a_read_of_many_pages_ends_though_others_flush_all_the_time() {
    let mut node = Node::with(CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) });
    let list = key("l");
    node.commit(|draft| {
        for _ in 0..3000 {
            let id = draft.list_insert(&list, &Place::Last, bytes("card")).unwrap();
            draft.list_move(&list, &id, &Place::First).unwrap();
        }
    });
    node.core.flush(true).unwrap();
    let mut draft = Draft::new(node.core.reader(), 1);
    let mut calls = 0;
    let page = patient(&mut draft, &mut 0, |draft| {
        calls += 1;
        assert!(calls < 1000, "it begins anew for ever");
        if calls % 4 == 0 {
            node.commit(|draft| drop(draft.list_insert(&list, &Place::Last, bytes("card")).unwrap()));
            node.core.flush(true).unwrap();
        }
        draft.list_entries(&list, None, None, false, 100)
    });
    assert!(page.items.len() == 100 && calls > 8, "{calls} calls");
}

#[test]
fn a_load_brings_no_more_than_it_has_announced_however_much_is_missed() {
    let mut node = Node::with(CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) });
    let list = key("l");
    node.commit(|draft| {
        for _ in 0..100 {
            let id = draft.list_insert(&list, &Place::Last, bytes("card")).unwrap();
            draft.list_move(&list, &id, &Place::First).unwrap();
        }
    });
    for _ in 0..80 {
        node.commit(|draft| drop(draft.list_insert(&list, &Place::Last, vec![0; 900_000].into()).unwrap()));
    }
    node.core.flush(true).unwrap();
    let mut draft = Draft::new(node.core.reader(), 1);
    while let Err(DraftError::Miss(miss)) = draft.list_entries(&list, None, None, false, 1) {
        let most = draft.memory() + miss.further_bytes() + (10 << 20);
        draft.supply(miss.load().unwrap());
        assert!(draft.memory() <= most, "{} bytes, announced were {most}", draft.memory());
    }
    assert!(draft.memory() > 40 << 20, "it has not met the large elements");
}

#[test]
fn a_flush_makes_stale_only_the_pages_into_which_it_writes() {
    for (written, want) in [("b/1", (1, 0)), ("a/2", (2, 1))] {
        let mut node = Node::with(CoreConfig { cache_rows: 0, ..config(1, Durability::Fsync) });
        node.commit(|draft| draft.register_set(&key("a/1"), bytes("x")).unwrap());
        node.core.flush(true).unwrap();
        let mut draft = Draft::new(node.core.reader(), 1);
        let mut misses = 0;
        let range = Range { from: bytes("a/"), to: Some(bytes("a0")), back: false };
        let keys = |draft: &mut Draft| draft.keys(Kind::Register, &range, 10);
        patient(&mut draft, &mut 0, keys);
        node.commit(|draft| draft.register_set(&key(written), bytes("y")).unwrap());
        node.core.flush(true).unwrap();
        assert_eq!((patient(&mut draft, &mut misses, keys).items.len(), misses), want, "{written}");
    }
}
