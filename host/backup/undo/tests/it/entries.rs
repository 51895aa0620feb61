//! Registers, maps, lists and expiring values.

use numax_api_types::UndoOutcome::{AlreadyRestored, ChangedAgain, NotRestored, Restored};
use numax_crdt::{Batch, Hlc, Kind};
use numax_replica::Place;
use numax_undo::{Options, Prefixes, UndoError};

use crate::node::{HOUR, Recorder, key, nodes, options, outcomes, sync};

#[test]
fn a_later_write_that_the_undo_has_not_seen_wins() {
    let [one, cut_off] = nodes();
    ["a-deleted", "a-overwritten", "a-quiet"].into_iter().for_each(|name| one.set(name, "good"));
    sync(&[&one, &cut_off]);
    let period = one.during(|| {
        one.clear("a-deleted");
        ["a-overwritten", "a-quiet", "a-created"].into_iter().for_each(|name| one.set(name, "bad"));
    });
    ["a-deleted", "a-overwritten", "a-created"].into_iter().for_each(|name| cut_off.set(name, "later"));
    assert!(one.undo(&period).iter().all(|entry| entry.outcome == Restored));
    assert_eq!(one.get("a-deleted").as_deref(), Some("good"));

    sync(&[&one, &cut_off]);
    for node in [&one, &cut_off] {
        let values =
            ["a-deleted", "a-overwritten", "a-created", "a-quiet"].map(|name| node.get(name).unwrap());
        assert_eq!(values, ["later", "later", "later", "good"]);
    }
}

#[test]
fn the_batch_is_dated_now_and_its_write_just_after_the_reverted_one() {
    let [node] = nodes();
    node.set("a", "good");
    let period = node.during(|| node.set("a", "bad"));
    let bad_time = Hlc::from_parts(node.replica.now_ms(), 0);
    node.wait(HOUR);
    node.undo(&period);
    let batch = Batch::decode(node.batches_after(period.1.vector()).remove(0)).unwrap();
    assert_eq!(batch.hlc.ms(), node.replica.now_ms());
    assert_eq!(batch.ops[0].put.as_ref().unwrap().hlc, bad_time.next());
}

#[test]
fn a_write_between_the_plan_and_its_batch_is_kept_and_listed() {
    let [node] = nodes();
    let names = ["a1", "a2", "a3", "a4"];
    names.into_iter().for_each(|name| node.set(name, "good"));
    let period = node.during(|| names.into_iter().for_each(|name| node.set(name, "bad")));
    // When the fourth key is reached, the first three are in the open batch.
    let interfere = |compared| {
        if compared == 4 {
            node.set("a1", "later");
            node.clear("a2");
        }
        true
    };
    let mut host = Recorder { on_progress: Some(&interfere), ..Recorder::default() };
    node.undo_with(&period, options("a"), &mut host).unwrap();
    let expected = [("a1", ChangedAgain), ("a2", ChangedAgain), ("a3", Restored), ("a4", Restored)];
    assert_eq!(outcomes(&host.entries), expected);
    assert_eq!(names.map(|name| node.get(name).unwrap_or_default()), ["later", "", "good", "good"]);
}

#[test]
fn a_write_of_the_period_that_arrives_after_an_undo_is_taken_back_by_the_next() {
    let [one, cut_off, witness] = nodes();
    one.set("a", "good");
    sync(&[&one, &cut_off, &witness]);
    let seen = one.during(|| one.set("a", "bad"));
    cut_off.set("a", "worse");
    let whole = witness.during(|| {
        sync(&[&one, &witness]);
        crate::node::RUNTIME
            .block_on(witness.replica.ingest(cut_off.batches_after(seen.0.vector())))
            .unwrap();
    });
    one.undo(&seen);
    sync(&[&one, &cut_off]);
    assert_eq!(one.get("a").as_deref(), Some("worse"));
    assert_eq!(outcomes(&one.undo(&whole)), [("a", Restored)]);
    assert_eq!(one.get("a").as_deref(), Some("good"));
}

#[test]
fn an_interrupted_undo_of_a_large_map_continues() {
    const FIELDS: u64 = 1200;
    let [node] = nodes();
    let map = key("a");
    let fields = || (0..FIELDS).map(u64::to_be_bytes);
    node.turn(|draft| fields().try_for_each(|field| draft.map_set(&map, &field, "good".into())));
    let period =
        node.during(|| node.turn(|draft| fields().try_for_each(|field| draft.map_remove(&map, &field))));
    let mut host = Recorder { on_progress: Some(&|compared| compared < 800), ..Recorder::default() };
    assert!(matches!(node.undo_with(&period, options("a"), &mut host), Err(UndoError::Interrupted)));
    let restored = node.turn(|draft| draft.map_size(&map));
    assert!(0 < restored && restored < FIELDS && restored == host.entries.len() as u64, "{restored}");

    let again = node.undo(&period);
    let count = |outcome| again.iter().filter(|entry| entry.outcome == outcome).count() as u64;
    assert_eq!((count(AlreadyRestored), count(Restored)), (restored, FIELDS - restored));
    assert_eq!(node.turn(|draft| draft.map_size(&map)), FIELDS);
}

#[test]
fn the_largest_values_are_spread_over_batches() {
    let [node] = nodes();
    let names = ["a1", "a2", "a3", "a4", "a5"];
    let large = bytes::Bytes::from(vec![7; numax_crdt::limits::MAX_VALUE]);
    names.into_iter().for_each(|name| node.turn(|draft| draft.register_set(&key(name), large.clone())));
    let period = node.during(|| names.into_iter().for_each(|name| node.clear(name)));
    assert_eq!(outcomes(&node.undo(&period)), names.map(|name| (name, Restored)));
    assert!(
        names
            .into_iter()
            .all(|name| node.turn(|draft| draft.register_get(&key(name))) == Some(large.clone()))
    );
}

#[test]
fn a_list_element_that_was_moved_after_the_period_is_left_alone() {
    let [node] = nodes();
    let list = key("a");
    node.turn(|draft| draft.list_insert(&list, &Place::Last, "first".into()));
    let before = node.view();
    let id = node.turn(|draft| draft.list_insert(&list, &Place::Last, "second".into()));
    let period = crate::node::Period(before, node.view());
    node.turn(|draft| draft.list_move(&list, &id, &Place::First));
    let entries = node.undo(&period);
    assert_eq!(
        (outcomes(&entries), entries[0].entry.clone()),
        (vec![("a", ChangedAgain)], Some(id.to_string()))
    );
    assert_eq!(node.turn(|draft| draft.list_size(&list)), 2);
}

#[test]
fn expiring_values_keep_their_deadlines() {
    let [node] = nodes();
    let now = || node.replica.now_ms();
    let set = |name, value: &'static str, ttl| {
        node.turn(|draft| numax_expiry::set(draft, &key(name), value.into(), ttl, now()));
    };
    let get = |name| node.turn(|draft| numax_expiry::get(draft, &key(name), now()));
    let remove = |name| node.turn(|draft| numax_expiry::remove(draft, &key(name), now()));
    set("a-long", "good", HOUR);
    set("a-short", "good", 1000);
    set("a-shortened", "good", HOUR);
    let long = get("a-long");
    let shortened = get("a-shortened");
    let period = node.during(|| {
        remove("a-long");
        remove("a-short");
        set("a-shortened", "bad", 1000);
    });
    node.wait(5000);
    // The clean-up removes an expired value in the same way.
    remove("a-shortened");
    assert_eq!(outcomes(&node.undo(&period)), [("a-long", Restored), ("a-shortened", Restored)]);
    assert_eq!((get("a-long"), get("a-shortened"), get("a-short")), (long, shortened, None));
}

#[test]
fn an_expiring_value_and_its_timer_are_one_entry() {
    let [node] = nodes();
    let token = key("a");
    let set = |value: &'static str, ms| {
        let uptime = Some(numax_expiry::Uptime { run: 1, ms });
        let now = node.replica.now_ms();
        node.turn(|draft| numax_expiry::set_with_timer(draft, &token, value.into(), HOUR, now, uptime));
    };
    let timer_name = numax_expiry::Timer::name(b"v");
    let timer = || node.turn(|draft| draft.named_get(Kind::EXPIRING, &token, &timer_name));
    set("good", 0);
    let earlier = timer();
    let period = node.during(|| set("bad", 1));
    assert_ne!(timer(), earlier);
    assert_eq!(outcomes(&node.undo(&period)), [("a", Restored)]);
    assert_eq!(timer(), earlier);
}

#[test]
fn a_preview_reports_the_same_and_writes_nothing() {
    let [node] = nodes();
    node.set("a", "good\x1b[2J");
    let period = node.during(|| {
        node.clear("a");
        node.turn(|draft| draft.pn_counter_increment(&key("a"), 3));
        node.turn(|draft| draft.text_insert(&key("a"), 0, "bad"));
        node.turn(|draft| draft.named_put(Kind::Other(99), &key("a"), b"row", "new".into()));
    });
    let mut preview = Recorder::default();
    node.undo_with(&period, Options { write: false, ..options("a") }, &mut preview).unwrap();
    assert_eq!(node.view().vector(), period.1.vector());
    assert_eq!(
        Vec::from_iter(preview.entries.iter().map(|it| it.outcome)),
        [Restored, Restored, Restored, NotRestored]
    );
    assert_eq!(preview.entries[1].earlier.as_deref(), Some(r"good\x1b[2J"));
    assert_eq!(node.undo(&period), preview.entries);
}

#[test]
fn reserved_keys_are_never_changed_except_those_of_a_named_keyvalue_store() {
    let [node] = nodes();
    let system = key("__nx/releases");
    let store = key("__nx/kv/default/");
    let write = |map| node.turn(|draft| draft.as_system(|draft| draft.map_set(map, b"field", "new".into())));
    let period = node.during(|| [&system, &store].into_iter().for_each(write));
    for (prefix, expected) in
        [("_", vec![]), ("__nx", vec![]), ("__nx/kv/", vec![("__nx/kv/default/", Restored)])]
    {
        let mut host = Recorder::default();
        node.undo_with(&period, options(prefix), &mut host).unwrap();
        assert_eq!(outcomes(&host.entries), expected, "{prefix}");
    }
    for (prefix, words) in
        [("", "empty"), ("__nx/", "system"), ("__nx/releases", "system"), (r"\q", "not valid")]
    {
        assert!(Prefixes::parse(["a", prefix]).unwrap_err().contains(words), "{prefix}");
    }
}
