//! Counters are taken back once.

use numax_api_types::UndoOutcome::{AlreadyRestored, ChangedAgain, NotRestored, Restored};
use numax_crdt::{Kind, Range};
use numax_undo::{KeptNotes, Options, clean_up_notes};

use crate::node::{HOUR, Node, Period, RUNTIME, Recorder, key, nodes, options, outcomes, sync};

fn add(node: &Node, by: i64) {
    node.turn(|draft| match by > 0 {
        true => draft.pn_counter_increment(&key("a"), by.unsigned_abs()),
        false => draft.pn_counter_decrement(&key("a"), by.unsigned_abs()),
    });
}

fn value(node: &Node) -> i64 {
    node.turn(|draft| draft.pn_counter_value(&key("a")))
}

#[test]
fn a_period_is_taken_back_once_on_whichever_node_and_later_changes_stay() {
    let [one, two] = nodes();
    add(&one, 100);
    let period = one.during(|| {
        add(&one, -30);
        add(&two, 7);
        sync(&[&one, &two]);
    });
    add(&one, 1000);
    assert_eq!(outcomes(&one.undo(&period)), [("a", Restored)]);
    sync(&[&one, &two]);
    for node in [&one, &two] {
        assert_eq!((outcomes(&node.undo(&period)), value(node)), (vec![("a", AlreadyRestored)], 1100));
    }
}

#[test]
fn overlapping_periods_take_each_change_back_once() {
    let [node] = nodes();
    let start = node.view();
    add(&node, 1);
    let inner = node.during(|| add(&node, 10));
    add(&node, 100);
    let outer = Period(start, node.view());
    node.undo(&inner);
    assert_eq!(value(&node), 101);
    node.undo(&outer);
    assert_eq!(value(&node), 0);
    // This period holds the changes and both undos.
    assert_eq!((node.undo(&Period(outer.0, node.view())), value(&node)), (vec![], 0));
}

#[test]
fn what_two_nodes_took_back_at_once_is_corrected_by_the_next_undo() {
    let [one, two] = nodes();
    let period = one.during(|| add(&one, 5));
    sync(&[&one, &two]);
    one.undo(&period);
    two.undo(&period);
    sync(&[&one, &two]);
    assert_eq!((outcomes(&two.undo(&period)), value(&two)), (vec![("a", Restored)], 0));
    assert_eq!((outcomes(&two.undo(&period)), value(&two)), (vec![("a", AlreadyRestored)], 0));
}

#[test]
fn overlapping_prefixes_take_a_counter_back_once() {
    let [node] = nodes();
    let period = node.during(|| {
        add(&node, 5);
        ["b1", "c"].into_iter().for_each(|name| node.set(name, "bad"));
    });
    let mut host = Recorder::default();
    node.undo_with(&period, options("b1,a,b,a"), &mut host).unwrap();
    assert_eq!((outcomes(&host.entries), value(&node)), (vec![("a", Restored), ("b1", Restored)], 0));
}

fn clean_up(node: &Node, history_start_ms: Option<u64>) -> KeptNotes {
    let _runtime = RUNTIME.enter();
    clean_up_notes(&node.replica, history_start_ms).unwrap()
}

/// Makes the only note, which is about the pn-counter `a`, look as if 0.2.0 had written it.
fn rewrite_note_in_format_1(node: &Node) {
    node.turn(|draft| {
        draft.as_system(|draft| {
            let map = key("__nx/undo");
            let (field, note) = draft.map_entries(&map, &Range::default(), 1)?.items.remove(0);
            let writer = &field[field.len() - 40..];
            let plain = [&[Kind::PnCounter.number(), 0, 0, 0, 1, b'a'][..], writer].concat();
            draft.map_remove(&map, &field)?;
            draft.map_set(&map, &plain, note)
        })
    });
}

#[test]
fn notes_with_keys_still_count_after_two_nodes_have_hashed_them() {
    let [one, two] = nodes();
    let period = one.during(|| add(&one, 5));
    let undo = one.during(|| {
        one.undo(&period);
        rewrite_note_in_format_1(&one);
    });
    sync(&[&one, &two]);
    let noted = clean_up(&one, None);
    assert!(noted.has_keys);
    one.wait(HOUR);
    for node in [&one, &two] {
        clean_up(node, Some(0));
    }
    sync(&[&one, &two]);
    assert_eq!(clean_up(&two, None), KeptNotes { has_keys: false, ..noted });
    assert_eq!((outcomes(&two.undo(&period)), value(&two)), (vec![("a", AlreadyRestored)], 0));
    // The note belongs to this period, although its hashed form was written later.
    assert_eq!((two.undo(&Period(period.0, undo.1)), value(&two)), (vec![], 0));
}

#[test]
fn a_note_holds_no_key_and_stays_until_the_history_starts_after_it() {
    let [node] = nodes();
    node.undo(&node.during(|| add(&node, 5)));
    let kept = clean_up(&node, None);
    let time_ms = kept.oldest_ms.unwrap();
    assert_eq!((kept.has_keys, time_ms), (false, node.replica.now_ms()));
    assert_eq!(clean_up(&node, Some(time_ms)), kept);
    clean_up(&node, Some(time_ms + 1));
    assert_eq!(clean_up(&node, None), KeptNotes::default());
}

#[test]
fn grow_only_and_blocked_counters_are_listed_with_the_reason() {
    let [node] = nodes();
    let period = node.during(|| {
        node.turn(|draft| draft.counter_increment(&key("a"), 4));
        add(&node, 5);
    });
    let mut host = Recorder::default();
    let counters_blocked = Some("node two is away".to_owned());
    node.undo_with(&period, Options { counters_blocked, ..options("a") }, &mut host).unwrap();
    assert_eq!(outcomes(&host.entries), [("a", NotRestored); 2]);
    let reasons = Vec::from_iter(host.entries.iter().filter_map(|entry| entry.reason.as_deref()));
    assert_eq!(reasons, ["a counter can only grow; the period added 4", "node two is away"]);
    assert_eq!(node.view().vector(), period.1.vector());
}

#[test]
fn an_expiring_counter_gets_its_earlier_total_and_counts_on() {
    let [one, two] = nodes();
    let count = |node: &Node, name, by| {
        node.turn(|draft| numax_expiry::increment(draft, &key(name), by, HOUR, node.replica.now_ms()))
    };
    count(&one, "a", 2);
    count(&two, "a", 3);
    sync(&[&one, &two]);
    let period = one.during(|| {
        count(&two, "a", 50);
        count(&two, "a-busy", 50);
        sync(&[&one, &two]);
    });
    count(&one, "a-busy", 1);
    assert_eq!(outcomes(&one.undo(&period)), [("a", Restored), ("a-busy", ChangedAgain)]);
    sync(&[&one, &two]);
    assert_eq!(outcomes(&two.undo(&period))[0], ("a", AlreadyRestored));
    assert_eq!((count(&two, "a", 1), count(&one, "a", 1), count(&one, "a-busy", 0)), (6, 6, 51));
}
