//! State taken from peers when no log reaches back to what is lacking: page by page, merged with what is here, through cut
//! lines, other senders and restarts, while writing goes on.

use std::{
    io,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use numax_crdt::{Kind, VersionVector};
use numax_replica::{
    Ask, CommitError, Core, CoreConfig, Draft, Durability, Health, PageRequest, Request, StateError,
    core::machine::{Event, Machine, Task},
};
use numax_store::{Generations, KvBackend, KvError, KvRead, MemGenerations, Survives};

use crate::common::{NOW, Node, bytes, config, exchange, key};

fn write(node: &mut Node, from: u64, to: u64) {
    for n in from..to {
        node.commit(|draft| {
            draft.counter_increment(&key("n"), 1).unwrap();
            draft.pn_counter_decrement(&key("p"), 2).unwrap();
            draft.register_set(&key(&format!("r{n:03}")), bytes("value")).unwrap();
            draft.set_add(&key("s"), bytes(&format!("{n}"))).unwrap();
            draft.map_set(&key("m"), format!("{}", n % 7).as_bytes(), bytes(&format!("{n}"))).unwrap();
            let end = numax_replica::Place::Last;
            draft.list_insert(&key("l"), &end, bytes(&format!("{n}"))).unwrap();
            draft.text_insert(&key("t"), 0, "x").unwrap();
            draft.kv_set(b"local", bytes(&format!("{n}"))).unwrap();
        });
    }
}

/// What a reader of a node sees; node-local values too.
fn seen(node: &Node) -> (u64, usize, u64, u64, Option<Bytes>) {
    let mut draft = node.draft();
    let list = draft.list_size(&key("l")).unwrap();
    let map = draft.map_size(&key("m")).unwrap();
    (node.counter("n"), node.elements("s").len(), map, list, draft.kv_get(b"local").unwrap())
}

#[test]
fn a_new_node_gets_everything_in_pages_of_any_size() {
    let mut old = Node::new(1);
    write(&mut old, 0, 60);
    old.commit(|draft| draft.set_remove(&key("s"), b"5").unwrap());
    for (round, max_bytes) in [1, 700, 1 << 20].into_iter().enumerate() {
        let mut new = Node::new(2);
        let mut pages = 0;
        while new.take_page(&mut old, max_bytes).is_some() {
            pages += 1;
            assert_eq!(new.counter("n"), 0, "nothing of it shows before all of it does");
        }
        assert!((pages > 5) == (max_bytes < 1000), "{pages} pages of {max_bytes}");
        assert_eq!((new.hash(), new.core.vector()), (old.hash(), old.core.vector()));
        let mut new = new.crash(Survives::SyncedOnly).unwrap();
        assert_eq!((new.hash(), new.core.transfer_state()), (old.hash(), None));
        new.commit(|draft| draft.set_remove(&key("s"), format!("{}", 10 + round).as_bytes()).unwrap());
        exchange(&mut [&mut old, &mut new]);
        old = old.crash(Survives::SyncedOnly).unwrap();
    }
}

#[test]
fn a_power_cut_that_leaves_only_rows_in_the_making_takes_nothing_from_the_log() {
    let mut old = Node::new(1);
    write(&mut old, 0, 20);
    for seed in 0..20 {
        let mut new = Node::new(2);
        new.commit(|draft| draft.register_set(&key("own"), bytes("v")).unwrap());
        for _ in 0..4 {
            new.take_page(&mut old, 300).unwrap();
            new.core.flush(false).unwrap();
        }
        let new = new.crash(Survives::Chosen(seed)).unwrap();
        assert_eq!(new.register("own"), Some(bytes("v")), "seed {seed}");
    }
}

#[test]
fn what_both_have_is_merged_row_by_row_and_local_values_stay() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    write(&mut one, 0, 20);
    exchange(&mut [&mut one, &mut two]);
    for n in 0..10 {
        one.commit(|draft| draft.set_remove(&key("s"), format!("{n}").as_bytes()).unwrap());
        two.commit(|draft| draft.set_remove(&key("s"), format!("{}", n + 10).as_bytes()).unwrap());
    }
    two.commit(|draft| draft.map_remove(&key("m"), b"3").unwrap());
    write(&mut two, 100, 110);
    two.take_state(&mut one, 300);
    assert_eq!(seen(&two), (30, 10, 7, 30, Some(bytes("109"))));
    one.pull(&mut two).unwrap();
    assert_eq!(one.hash(), two.hash());
    assert_eq!(one.draft().kv_get(b"local").unwrap(), Some(bytes("19")), "node-local values never leave");
}

#[test]
fn a_transfer_copies_no_more_than_its_engine_takes() {
    let mut one = Node::new(1);
    let large = bytes(&"x".repeat(10_000));
    write(&mut one, 0, 20);
    for local in [true, false] {
        let mut two = Node::with(CoreConfig { max_lag_bytes: 4 << 20, ..config(2, Durability::Fsync) });
        for part in 0..40 {
            let batch = two.batch(|draft| {
                for name in (100 * part..100 * part + 100).map(|n| format!("large-{n}")) {
                    match local {
                        true => draft.kv_set(name.as_bytes(), large.clone()).unwrap(),
                        false => draft.register_set(&key(&name), large.clone()).unwrap(),
                    }
                }
            });
            two.one(Request::Commit(batch)).unwrap();
            two.core.flush(true).unwrap();
        }
        let page = two.page(&mut one, 1 << 20);
        two.transfer(Request::Peer(Ask::TakePage(page))).unwrap();
        let step = |two: &mut Node| two.transfer(Request::Peer(Ask::FinishTransfer)).unwrap();
        (0..100).for_each(|_| assert!(step(&mut two).is_some()));
        assert!((1 << 20..20 << 20).contains(&two.core.unflushed_bytes()), "{}", two.core.unflushed_bytes());
        while step(&mut two).is_some() {
            two.core.flush(true).unwrap();
        }
        let found =
            if local { two.draft().kv_get(b"large-9") } else { two.draft().register_get(&key("large-9")) };
        assert_eq!(found.unwrap().as_ref(), Some(&large));
    }
}

#[test]
fn a_batch_that_meets_too_many_concurrent_writes_comes_by_state() {
    let mut one = Node::new(1);
    let mut two = Node::with(CoreConfig { max_read_bytes: 100_000, ..config(2, Durability::Fsync) });
    let set_all = |node: &mut Node, value: &str| {
        let set = |draft: &mut Draft, n| draft.register_set(&key(&format!("r{n}")), bytes(value)).unwrap();
        node.commit(|draft| (0..30).for_each(|n| set(draft, n))).bytes.clone()
    };
    set_all(&mut two, &"x".repeat(10_000));
    let small = set_all(&mut one, "y");
    let before = two.hash();
    let ingested = two.ingest(vec![small]);
    assert_eq!((ingested.applied, ingested.oversized, two.hash()), (0, 1, before));
    // Its own turns have their own limit.
    set_all(&mut two, &"z".repeat(10_000));
    // Further ones do not keep the transfer from its end.
    while two.take_page(&mut one, 300).is_some() {
        set_all(&mut one, "y");
    }
    one.pull(&mut two).unwrap();
    assert_eq!(one.hash(), two.hash());
    write(&mut one, 0, 1);
    two.pull(&mut one).unwrap();
}

#[test]
fn values_that_the_asker_has_are_not_sent_again() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let large = "x".repeat(50_000);
    for n in 0..20 {
        one.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes(&large)).unwrap());
    }
    exchange(&mut [&mut one, &mut two]);
    one.commit(|draft| draft.register_set(&key("new"), bytes(&large)).unwrap());
    let page = two.page(&mut one, 10 << 20);
    assert!((50_000..60_000).contains(&page.len()), "{} bytes", page.len());
}

#[test]
fn a_transfer_goes_on_with_another_sender_and_after_a_restart() {
    let mut first = Node::new(1);
    let mut second = Node::new(2);
    write(&mut first, 0, 40);
    exchange(&mut [&mut first, &mut second]);
    let mut new = Node::new(3);
    new.commit(|draft| draft.register_set(&key("own"), bytes("stays")).unwrap());
    let mut pages = 0;
    let mut crashes = 0;
    loop {
        let sender = if pages % 3 == 0 { &mut first } else { &mut second };
        // Both go on writing, and do not hear of each other.
        sender.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
        let state = new.take_page(sender, 600);
        pages += 1;
        if state.is_none() {
            break;
        }
        if pages == 1 {
            // What came by rows every other sender has to know. What came later is in the log.
            second.pull(&mut first).unwrap();
        }
        if pages % 5 == 2 {
            new.core.flush(true).unwrap();
            let before = new.core.transfer_state().unwrap();
            new = new.crash([Survives::SyncedOnly, Survives::Everything][crashes % 2]).unwrap();
            let after = new.core.transfer_state().unwrap();
            assert_eq!((after.from, after.needs), (before.from, before.needs), "after {pages} pages");
            crashes += 1;
        }
    }
    assert!(pages > 5 && crashes > 1, "{pages} pages, {crashes} crashes");
    exchange(&mut [&mut first, &mut new, &mut second]);
    assert_eq!((new.counter("n"), new.register("own")), (40 + pages, Some(bytes("stays"))));
}

#[test]
fn a_reader_has_what_a_transfer_brings_only_at_its_end() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 40);
    let (&origin, seq) = old.core.rows_vector().iter().next().unwrap();
    let last = numax_crdt::Dot { origin, seq };
    let reader = new.core.reader();
    while new.take_page(&mut old, 500).is_some() {
        assert!(reader.vector().covers(last) && !reader.has(last));
        new.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
        new.core.sync().unwrap();
        let (&origin, seq) = new.core.rows_vector().iter().next().unwrap();
        assert!(reader.has(numax_crdt::Dot { origin, seq }), "what the rows get meanwhile is there");
    }
    assert!(reader.has(last));
}

#[test]
fn writes_during_a_transfer_are_seen_at_once_and_are_there_after_it() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 40);
    let mut n = 0;
    loop {
        new.commit(|draft| {
            draft.counter_increment(&key("n"), 1).unwrap();
            draft.set_add(&key("s"), bytes(&format!("new {n}"))).unwrap();
            draft.kv_set(format!("k{n}").as_bytes(), bytes("v")).unwrap();
        });
        old.commit(|draft| draft.set_remove(&key("s"), format!("{n}").as_bytes()).unwrap());
        n += 1;
        if new.take_page(&mut old, 500).is_none() {
            break;
        }
        assert_eq!(new.counter("n"), n);
    }
    assert!(n > 8, "{n} pages");
    exchange(&mut [&mut old, &mut new]);
    assert_eq!((new.counter("n"), new.elements("s").len()), (40 + n, 40));
    let mut draft = new.draft();
    assert!((0..n).all(|n| draft.kv_exists(format!("k{n}").as_bytes()).unwrap()));
}

#[test]
fn batches_that_come_during_a_transfer_are_kept_over_a_crash() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 40);
    new.take_page(&mut old, 600);
    // It builds on what only rows will bring.
    let late = old.commit(|draft| draft.set_remove(&key("s"), b"1").unwrap());
    assert_eq!(new.ingest(vec![late.bytes.clone()]).applied, 1);
    assert!(new.core.vector().covers(late.dot.unwrap()) && new.elements("s").is_empty());
    new.core.flush(true).unwrap();
    let mut new = new.crash(Survives::SyncedOnly).unwrap();
    assert!(new.core.vector().covers(late.dot.unwrap()));
    new.take_state(&mut old, 600);
    assert_eq!(new.hash(), old.hash());
}

/// Those of a transfer in one page.
fn notices(new: &mut Node, old: &mut Node) -> Vec<Arc<numax_replica::Applied>> {
    let page = new.page(old, 8 << 20);
    let mut applied = new.group(vec![Request::Peer(Ask::TakePage(page))]).applied;
    while applied.is_empty() {
        new.core.flush(true).unwrap();
        applied = new.group(vec![Request::Peer(Ask::FinishTransfer)]).applied;
    }
    applied
}

#[test]
fn very_many_changes_under_some_prefixes_hide_none_between_them() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    let many = Vec::from_iter(
        (0..4000)
            .flat_map(|n| "abcdevwxyz".chars().map(move |first| format!("{first}:{n}")))
            .map(|name| key(&name)),
    );
    for keys in many.chunks(1000).chain([&[key("few")][..]]) {
        old.commit(|draft| keys.iter().for_each(|key| draft.register_set(key, bytes("")).unwrap()));
    }
    let notice = notices(&mut new, &mut old).remove(0);
    let listed = std::collections::BTreeSet::from_iter(notice.changes.iter().map(|change| &change.key));
    let is_missed =
        |key: &[u8]| notice.missed.iter().any(|(kind, keys)| *kind == Kind::Register && keys.contains(key));
    assert!(listed.len() < many.len() && listed.contains(&key("few")) && !is_missed(b"few"));
    assert!(many.iter().all(|key| listed.contains(key) || is_missed(key.as_bytes())));
}

#[test]
fn the_changes_of_a_transfer_keep_no_batch_in_memory() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 3);
    let notice = notices(&mut new, &mut old).remove(0);
    assert!(notice.changes.iter().any(|change| !change.entries.is_empty()));
    for change in &notice.changes {
        assert!(change.entries.iter().chain([change.key.bytes()]).all(|name| name.is_unique()), "{change:?}");
    }
}

#[test]
fn watchers_are_told_of_every_value_that_changed() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 3);
    exchange(&mut [&mut old, &mut new]);
    old.commit(|draft| draft.set_remove(&key("s"), b"1").unwrap());
    old.commit(|draft| draft.register_set(&key("r001"), bytes("other")).unwrap());
    let applied = notices(&mut new, &mut old);
    assert_eq!(
        (applied.len(), applied[0].dot, applied[0].remote, applied[0].missed.len()),
        (1, None, true, 0)
    );
    let changes: Vec<_> = applied[0]
        .changes
        .iter()
        .map(|change| (change.kind, change.key.to_string(), change.removed))
        .collect();
    assert_eq!(changes, [(Kind::Register, "r001".to_string(), false), (Kind::Set, "s".to_string(), true)]);
}

#[test]
fn a_text_that_was_merged_ahead_keeps_what_is_typed_or_folded_meanwhile() {
    for edits in [0, 2, 300] {
        let mut old = Node::new(1);
        let mut new = Node::new(2);
        let edit =
            |node: &mut Node, text| drop(node.commit(|draft| draft.text_insert(&key("t"), 0, text).unwrap()));
        edit(&mut old, "theirs");
        edit(&mut new, "ours");
        let page = new.page(&mut old, 1 << 20);
        let prepared = new.core.prepare_page(page)().unwrap();
        (0..edits).for_each(|_| edit(&mut new, "x"));
        new.group(vec![Request::Page(prepared)]).results.remove(0).unwrap();
        while new.core.transfer_state().is_some() {
            new.core.flush(true).unwrap();
            new.group(vec![Request::Peer(Ask::FinishTransfer)]);
        }
        exchange(&mut [&mut old, &mut new]);
        assert_eq!(new.hash(), old.hash(), "{edits}");
    }
}

#[test]
fn a_long_tail_of_the_log_is_not_read_for_every_few_rows() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    let fill = |node: &mut Node, prefix: &str| {
        node.commit(|draft| {
            (0..5000).for_each(|n| draft.register_set(&key(&format!("{prefix}{n}")), bytes("")).unwrap())
        })
    };
    fill(&mut new, "ours");
    write(&mut old, 0, 1);
    let page = new.page(&mut old, 1 << 20);
    new.group(vec![Request::Peer(Ask::TakePage(page))]);
    new.ingest(vec![fill(&mut old, "later").bytes.clone()]);
    let steps = [(); 3].map(|()| {
        new.group(vec![Request::Peer(Ask::FinishTransfer)]);
        new.core.transfer_state().unwrap().from.windows(4).any(|part| part == b"ours")
    });
    assert_eq!(steps, [true, false, false]);
}

fn refused(node: &mut Node, page: Bytes) -> String {
    match node.transfer(Request::Peer(Ask::TakePage(page))) {
        Err(CommitError::Invalid(why)) => why,
        other => panic!("{other:?}"),
    }
}

#[test]
fn pages_that_do_not_fit_are_refused_and_change_nothing() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    let mut behind = Node::new(3);
    write(&mut old, 0, 10);
    behind.pull(&mut old).unwrap();
    write(&mut old, 10, 20);
    let first = new.page(&mut old, 500);
    assert!(refused(&mut new, first.slice(1..)).contains("page of state"));
    new.transfer(Request::Peer(Ask::TakePage(first))).unwrap();
    let before = new.core.transfer_state().unwrap();
    let next = new.page(&mut old, 500);
    new.transfer(Request::Peer(Ask::TakePage(next.clone()))).unwrap();
    assert!(refused(&mut new, next).contains("out of order"));
    // Who knows less than the sender of the first page cannot go on.
    let request = PageRequest {
        from: before.from,
        knows: before.knows,
        needs: before.needs,
        abridged: false,
        max_bytes: 500,
    };
    behind.core.flush(true).unwrap();
    assert!(matches!(behind.core.state_page(&request, NOW), Err(StateError::Behind)));
    new.take_state(&mut old, 500);
    assert_eq!(new.hash(), old.hash());
}

#[test]
fn an_abandoned_transfer_leaves_nothing() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    write(&mut old, 0, 30);
    write(&mut new, 100, 103);
    let hash = new.hash();
    let vector = new.core.vector();
    new.take_page(&mut old, 500);
    assert_ne!(new.core.vector(), vector);
    new.core.abandon_transfer();
    assert_eq!((new.hash(), new.core.vector(), new.core.transfer_state()), (hash, vector, None));
    // All of it can still come, by batches as well.
    exchange(&mut [&mut old, &mut new]);
}

#[test]
fn the_batches_of_an_abandoned_transfer_are_not_sent_to_peers() {
    let [mut old, mut new] = [1, 2].map(Node::new);
    write(&mut old, 0, 40);
    new.take_page(&mut old, 600);
    let late = old.commit(|draft| draft.set_remove(&key("s"), b"1").unwrap());
    assert_eq!(new.ingest(vec![late.bytes.clone()]).applied, 1);
    new.core.abandon_transfer();
    let own = new.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());

    assert_eq!(new.log(), [late.bytes.clone(), own.bytes.clone()]);
    // A page has one batch. The cursor makes the read begin before the abandoned one.
    let page = new.core.batches_after(&VersionVector::new(), Some(0), 1).unwrap();
    assert_eq!(page.batches, std::slice::from_ref(&own.bytes));
}

#[test]
fn a_transfer_keeps_any_log_for_as_long_as_it_progresses() {
    let mut old = Node::new(1);
    let mut new = Node::with(CoreConfig {
        segment_bytes: 2_000,
        op_log_budget: 10_000,
        ..config(2, Durability::Fsync)
    });
    write(&mut old, 0, 100);
    let goes_on = |old: &mut Node, new: &mut Node| {
        old.commit(|draft| draft.register_set(&key("z"), vec![1; 8_000].into()).unwrap());
        new.pull(old).unwrap();
        new.core.flush(true).unwrap();
        new.core.tidy(NOW);
        new.core.transfer_state().is_some()
    };
    for _ in 0..6 {
        new.take_page(&mut old, 300).unwrap();
        assert!(goes_on(&mut old, &mut new));
    }
    assert!(goes_on(&mut old, &mut new) && !goes_on(&mut old, &mut new));
}

#[test]
fn what_only_the_transfer_before_had_is_not_told_any_more() {
    let mut ahead = Node::new(1);
    let mut behind = Node::new(2);
    let mut new = Node::new(3);
    write(&mut ahead, 0, 10);
    behind.pull(&mut ahead).unwrap();
    write(&mut ahead, 10, 20);
    new.take_page(&mut ahead, 500);
    let late = ahead.commit(|draft| draft.set_remove(&key("s"), b"1").unwrap());
    // It is not synced yet when another transfer begins.
    new.core.run_group(vec![Request::Peer(Ask::Ingest(vec![late.bytes.clone()]))], NOW);
    let nothing = VersionVector::new;
    let request = PageRequest {
        from: Bytes::new(),
        knows: nothing(),
        needs: nothing(),
        abridged: false,
        max_bytes: 500,
    };
    behind.core.flush(true).unwrap();
    let page = behind.core.state_page(&request, NOW).unwrap();
    new.transfer(Request::Peer(Ask::TakePage(page))).unwrap();
    assert_eq!(new.core.vector(), behind.core.vector());
}

#[test]
fn an_editor_goes_on_over_a_transfer() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    old.commit(|draft| draft.text_insert(&key("t"), 0, "old").unwrap());
    new.commit(|draft| draft.text_insert(&key("t"), 0, "new").unwrap());
    let mut draft: Draft = new.draft();
    draft.text_insert(&key("t"), 3, "!").unwrap();
    new.take_state(&mut old, 1 << 20);
    let batch = draft.take();
    new.group(vec![Request::Commit(batch)]);
    new.commit(|draft| draft.text_insert(&key("t"), 0, "?").unwrap());
    exchange(&mut [&mut old, &mut new]);
    let text = new.draft().text_read(&key("t")).unwrap();
    assert!(text.contains("old") && text.contains("new!") && text.starts_with('?'), "{text}");
}

#[test]
fn what_lost_goes_where_very_many_write_at_once() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut batches = Vec::new();
    for n in 0..40 {
        let value = Bytes::from(vec![n; 1 << 20]);
        let batch = Node::new(10 + n).commit(|draft| draft.register_set(&key("r"), value).unwrap());
        batches.push(batch.bytes.clone());
    }
    // One gets them one by one, the other in a few groups.
    for batch in &batches {
        assert_eq!(one.ingest(vec![batch.clone()]).applied, 1);
    }
    for batches in batches.rchunks(15) {
        assert_eq!(two.ingest(batches.to_vec()).applied, batches.len());
    }
    exchange(&mut [&mut one, &mut two]);
    one.commit(|draft| draft.register_set(&key("other"), bytes("v")).unwrap());
    let mut new = Node::new(3);
    let page = new.page(&mut one, 1);
    assert!(page.len() < 10 << 20, "{} bytes", page.len());
    new.take_state(&mut one, 1 << 16);
    assert_eq!((new.hash(), new.register("r").unwrap()[0]), (one.hash(), 39));
}

/// Rows that cannot take the place of others for now.
struct Stuck(MemGenerations, Mutex<Option<fn() -> KvError>>);

impl Generations for Stuck {
    fn current(&self) -> Arc<dyn KvBackend> {
        self.0.current()
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        self.0.next()
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.0.begin()
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.1.lock().unwrap().map_or_else(|| self.0.switch(), |error| Err(error()))
    }

    fn discard(&self) -> Result<(), KvError> {
        self.0.discard()
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        self.0.saved()
    }

    fn save(&self, view: &dyn KvRead) -> Result<(), KvError> {
        self.0.save(view)
    }
}

fn failed(errno: i32) -> KvError {
    KvError::Io { what: "opening a file".to_string(), source: io::Error::from_raw_os_error(errno) }
}

/// A node that has all of another's state, and cannot put it in the place of its own for this reason.
fn stuck(old: &mut Node, error: fn() -> KvError) -> (Node, Arc<Stuck>) {
    let mut new = Node::new(2);
    let rows = Arc::new(Stuck(new.rows.clone(), Mutex::new(Some(error))));
    new.core = Core::open(new.config.clone(), Arc::new(new.disk.clone()), rows.clone(), NOW).unwrap();
    let page = new.page(old, 1 << 20);
    let mut state = new.transfer(Request::Peer(Ask::TakePage(page)));
    while matches!(state, Ok(Some(_))) {
        new.core.flush(true).unwrap();
        state = new.transfer(Request::Peer(Ask::FinishTransfer));
    }
    assert!(state.is_err(), "{state:?}");
    (new, rows)
}

#[test]
fn what_keeps_new_rows_from_their_place_keeps_nobody_from_writing() {
    let mut old = Node::new(1);
    write(&mut old, 0, 10);
    // Too many open files, which pass, and a broken disk: then the new rows may not be whole.
    for (error, stays) in [((|| failed(24)) as fn() -> KvError, true), (|| failed(5), false)] {
        let (mut new, rows) = stuck(&mut old, error);
        assert_eq!((new.core.health(), new.core.transfer_state().is_some()), (Health::Ok, stays));
        new.commit(|draft| draft.register_set(&key("own"), bytes("stays")).unwrap());
        *rows.1.lock().unwrap() = None;
        while new.core.transfer_state().is_some() {
            new.core.flush(true).unwrap();
            new.transfer(Request::Peer(Ask::FinishTransfer)).unwrap();
        }
        if !stays {
            new.take_state(&mut old, 1 << 20);
        }
        exchange(&mut [&mut old, &mut new]);
        assert_eq!(new.register("own"), Some(bytes("stays")));
    }
}

#[test]
fn pages_of_a_long_transfer_keep_up_with_the_sender() {
    let mut old = Node::new(1);
    let request = PageRequest {
        from: Bytes::new(),
        knows: VersionVector::new(),
        needs: VersionVector::new(),
        abridged: false,
        max_bytes: 1,
    };
    let page = |n| {
        write(&mut old, n, n + 1);
        old.core.flush(true).unwrap();
        old.core.state_page(&request, NOW + n * 500).unwrap()
    };
    let pages: Vec<_> = (0..20).map(page).collect();
    assert_ne!(pages[10], pages[19], "the receiver has to apply ever more batches to each page");
}

#[test]
fn rows_that_both_have_are_not_even_named_and_a_removal_among_them_costs_one_page() {
    let mut giver = Node::new(1);
    let mut taker = Node::new(2);
    let element = |n: u32| bytes(&format!("{n:05} of a long list of names"));
    giver.commit(|draft| (0..5_000).for_each(|n| draft.set_add(&key("s"), element(2 * n)).unwrap()));
    taker.pull(&mut giver).unwrap();
    giver.commit(|draft| {
        (0..10).for_each(|n| draft.set_add(&key("s"), element(1_000 * n + 1)).unwrap());
        draft.set_remove(&key("s"), &element(5_000)).unwrap();
    });
    taker.commit(|draft| {
        draft.set_add(&key("s"), element(3_003)).unwrap();
        draft.set_remove(&key("s"), &element(8_000)).unwrap();
    });
    let mut sizes = vec![taker.page(&mut giver, 8_000).len()];
    while taker.take_page(&mut giver, 8_000).is_some() {
        sizes.push(taker.page(&mut giver, 8_000).len());
    }
    let whole = sizes.iter().filter(|size| **size > 300).count();
    assert!(sizes.len() > 20 && whole == 3, "the first, and one for each removal: {sizes:?}");
    exchange(&mut [&mut giver, &mut taker]);
    assert_eq!(taker.draft().set_size(&key("s")).unwrap(), 5_009);
}

#[test]
fn a_page_that_waits_for_batches_gives_way_to_another() {
    let mut giver = Node::new(1);
    let mut other = Node::new(2);
    let mut taker = Node::new(3);
    write(&mut giver, 0, 20);
    other.pull(&mut giver).unwrap();
    taker.take_page(&mut giver, 200);
    write(&mut giver, 20, 21);
    let page = taker.page(&mut giver, 200);
    assert!(taker.transfer(Request::Peer(Ask::TakePage(page))).unwrap().unwrap().waits);
    taker.take_state(&mut other, 200);
    assert_eq!(taker.hash(), other.hash());
}

#[test]
fn writes_hurry_no_flush_that_would_keep_a_whole_transfer_from_becoming_current() {
    let mut old = Node::new(1);
    let mut new = Node::with(CoreConfig { flush_rows: 1, ..config(2, Durability::Fsync) });
    write(&mut old, 0, 5);
    let page = new.page(&mut old, 1 << 20);
    new.transfer(Request::Peer(Ask::TakePage(page))).unwrap();
    for _ in 0..10 {
        assert!(new.transfer(Request::Peer(Ask::FinishTransfer)).unwrap().is_some());
    }
    new.core.flush(true).unwrap();
    let batch = new.batch(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    let mut machine = Machine::new(new.core);
    let mut ask = |request| machine.step(0, Event::Requests { requests: vec![request], unix_ms: NOW });
    assert!(!ask(Request::Commit(batch)).times.contains(&(Task::Flush, 0)));
    assert_eq!(ask(Request::Peer(Ask::FinishTransfer)).applied.len(), 1, "the rows are replaced");
}
