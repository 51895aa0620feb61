//! Texts: what a turn sees, who may edit, and what becomes of it.

use bytes::Bytes;
use numax_crdt::text::{Document, State};
use numax_crdt::{Batch, Kind, OpKind, Range, limits};
use numax_replica::core::machine::{Event, Machine, Task};
use numax_replica::{Busy, CommitError, CoreConfig, Draft, DraftError, Durability, Request, Response};
use numax_store::{FaultPlan, Survives};

use crate::common::{Node, bytes, config, key};

fn read(node: &Node, name: &str) -> String {
    node.draft().text_read(&key(name)).unwrap()
}

fn makes_rich(node: &Node, edit: impl FnOnce(&mut Draft) -> Result<(), DraftError>) -> bool {
    let mut draft = node.draft();
    edit(&mut draft).unwrap();
    draft.text_is_rich(&key("t")).unwrap()
}

fn busy<T: std::fmt::Debug>(result: Result<T, DraftError>) -> Busy {
    match result {
        Err(DraftError::Busy(busy)) => busy,
        other => panic!("{other:?}"),
    }
}

/// The text's turn, which must have come.
fn admitted(draft: &mut Draft, busy: Busy) {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let permit = runtime.block_on(async {
        tokio::select! {
            biased;
            permit = busy.wait() => permit,
            () = std::future::ready(()) => panic!("it is not this one's turn"),
        }
    });
    draft.admit(permit);
}

fn invalid<T: std::fmt::Debug>(result: Result<T, DraftError>) -> String {
    match result {
        Err(DraftError::Invalid(text)) => text,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_edits_of_a_turn_are_one_update() {
    let mut node = Node::new(1);
    let applied = node.commit(|draft| {
        draft.text_insert(&key("t"), 0, "hello").unwrap();
        draft.text_insert(&key("t"), 5, " wörld 😀").unwrap();
        assert_eq!(draft.text_read(&key("t")).unwrap(), "hello wörld 😀");
        draft.text_remove(&key("t"), 0, 1).unwrap();
        draft.text_insert(&key("t"), 0, "H").unwrap();
        assert_eq!(draft.text_size(&key("t")).unwrap(), 14);
        assert_eq!(draft.keys(Kind::Doc, &Range::default(), 9).unwrap().items, [bytes("t")]);
    });
    assert_eq!(applied.changes.len(), 1);
    assert_eq!((applied.changes[0].kind, applied.changes[0].op), (Kind::Doc, OpKind::Edit));
    let ops = Batch::decode(applied.bytes.clone()).unwrap().ops;
    assert!(matches!(&ops[..], [op] if op.kind == Kind::Doc), "{ops:?}");
    assert_eq!(read(&node, "t"), "Hello wörld 😀");

    node.commit(|draft| {
        draft.text_clear(&key("t")).unwrap();
        assert_eq!(draft.text_size(&key("t")).unwrap(), 0);
    });
    assert_eq!(read(&node, "t"), "");
    assert_eq!(
        node.draft().keys(Kind::Doc, &Range::default(), 9).unwrap().items,
        [bytes("t")],
        "it has a history"
    );
    // What comes to nothing is no operation, and neither are reads.
    let mut draft = node.draft();
    draft.text_clear(&key("t")).unwrap();
    draft.text_insert(&key("t"), 0, "x").unwrap();
    draft.text_remove(&key("t"), 0, 1).unwrap();
    draft.text_read(&key("new")).unwrap();
    assert!(draft.take().is_empty());
}

#[test]
fn replicas_agree_whatever_the_order_and_whenever_they_fold() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut first = Vec::new();
    let mut second = Vec::new();
    for n in 0..300 {
        first.push(one.commit(|draft| draft.text_insert(&key("t"), n / 2, "a").unwrap()).bytes.clone());
        if n % 2 == 0 {
            second.push(
                two.commit(|draft| {
                    draft.text_insert(&key("t"), 0, "second ").unwrap();
                    draft.text_remove(&key("t"), n % 3, 2).unwrap();
                })
                .bytes
                .clone(),
            );
        }
    }
    one.ingest(second.clone());
    two.ingest(first.iter().take(40).cloned().collect());
    two.ingest(first.iter().skip(40).cloned().collect());
    let mut three = Node::new(3);
    three.ingest(second);
    three.ingest(first);
    assert_eq!(read(&one, "t"), read(&two, "t"));
    assert_eq!(read(&one, "t"), read(&three, "t"));
    let hash = one.core.state_hash().unwrap();
    assert_eq!((two.core.state_hash().unwrap(), three.core.state_hash().unwrap()), (hash, hash));
    // What was replayed from the log after a crash is the same.
    one.core.flush(true).unwrap();
    one.commit(|draft| draft.text_insert(&key("t"), 0, "more").unwrap());
    let hash = one.core.state_hash().unwrap();
    let one = one.crash(Survives::Everything).unwrap();
    assert_eq!(one.core.state_hash().unwrap(), hash);
    assert!(read(&one, "t").starts_with("more"));
}

#[test]
fn one_turn_at_a_time_edits_a_text_and_others_follow_in_order() {
    let mut node = Node::new(1);
    let mut drafts: Vec<Draft> = (0..4).map(|_| node.draft()).collect();
    let insert = |draft: &mut Draft, text: &str| {
        let size = draft.text_size(&key("t")).unwrap();
        draft.text_insert(&key("t"), size, text)
    };
    insert(&mut drafts[0], "0").unwrap();
    let mut waiting: Vec<Busy> = drafts[1..].iter_mut().map(|draft| busy(insert(draft, "?"))).collect();
    assert_eq!(
        drafts[3].text_read(&key("t")).unwrap(),
        "",
        "reading needs no turn and sees what is committed"
    );
    insert(&mut node.draft(), "other")
        .map_err(|error| assert!(matches!(error, DraftError::Busy(_))))
        .unwrap_err();
    node.draft().text_insert(&key("other"), 0, "free").unwrap();

    let batch = drafts[0].take();
    // Taken is not committed yet.
    let late = busy(insert(&mut drafts[0], "again"));
    node.group(vec![Request::Commit(batch)]);
    // The second one has given up; the third follows, and rolls back; then the fourth.
    waiting.remove(0);
    let third = waiting.remove(0);
    admitted(&mut drafts[2], third);
    insert(&mut drafts[2], "2").unwrap();
    assert_eq!(drafts[2].text_read(&key("t")).unwrap(), "02");
    drafts[2].rollback();
    let fourth = waiting.remove(0);
    admitted(&mut drafts[3], fourth);
    insert(&mut drafts[3], "3").unwrap();
    let batch = drafts[3].take();
    node.group(vec![Request::Commit(batch)]);
    admitted(&mut drafts[0], late);
    insert(&mut drafts[0], "4").unwrap();
    let batch = drafts[0].take();
    node.group(vec![Request::Commit(batch)]);
    assert_eq!(read(&node, "t"), "034");
    insert(&mut drafts[1], "free again").unwrap();
}

#[test]
fn texts_held_in_opposite_order_end_with_one_error() {
    let mut node = Node::new(1);
    let mut a = node.draft();
    let mut b = node.draft();
    let mut c = node.draft();
    a.text_insert(&key("x"), 0, "a").unwrap();
    b.text_insert(&key("y"), 0, "b").unwrap();
    c.text_insert(&key("z"), 0, "c").unwrap();
    let a_waits = busy(a.text_insert(&key("y"), 0, "a"));
    let b_waits = busy(b.text_insert(&key("z"), 0, "b"));
    let error = c.text_insert(&key("x"), 0, "c").unwrap_err();
    assert!(matches!(&error, DraftError::Unavailable(text) if text.contains("same order")), "{error}");
    // It may go on without that text; the others get their turn once it ends.
    c.text_insert(&key("z"), 1, "!").unwrap();
    let batch = c.take();
    node.group(vec![Request::Commit(batch)]);
    admitted(&mut b, b_waits);
    b.text_insert(&key("z"), 2, "b").unwrap();
    let batch = b.take();
    node.group(vec![Request::Commit(batch)]);
    admitted(&mut a, a_waits);
    a.text_insert(&key("y"), 1, "a").unwrap();
    assert_eq!((read(&node, "z"), a.text_read(&key("y")).unwrap()), ("c!b".to_string(), "ba".to_string()));
}

#[test]
fn what_is_rolled_back_was_never_written() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, "base").unwrap());
    let mut draft = node.draft();
    draft.text_insert(&key("t"), 4, " lost").unwrap();
    assert_eq!(draft.text_read(&key("t")).unwrap(), "base lost");
    draft.rollback();
    assert_eq!(draft.text_read(&key("t")).unwrap(), "base");
    draft.text_insert(&key("t"), 4, " kept").unwrap();
    drop(draft);
    let applied = node.commit(|draft| draft.text_insert(&key("t"), 4, "!").unwrap());
    // The client's units are numbered on from what is committed, without a gap and under the same client.
    let [op] = &Batch::decode(applied.bytes.clone()).unwrap().ops[..] else { panic!() };
    let vector = node.draft().text_state_vector(&key("t")).unwrap();
    let (client, _) = numax_crdt::text::read_state_vector(&vector).unwrap().pop_first().unwrap();
    assert_eq!(State::read_update(&op.put.as_ref().unwrap().value).unwrap().end(client), 5);
    assert_eq!(read(&node, "t"), "base!");
}

#[test]
fn a_refused_commit_leaves_no_trace_and_frees_the_text() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.counter_increment(&key("g"), u64::MAX - 1).unwrap());
    // Two turns pass the check at the call; the second one to commit does not pass it there.
    let other = node.batch(|draft| draft.counter_increment(&key("g"), 1).unwrap());
    let refused = node.batch(|draft| {
        draft.text_insert(&key("t"), 0, "refused").unwrap();
        draft.counter_increment(&key("g"), 1).unwrap();
    });
    let results = node.group(vec![Request::Commit(other), Request::Commit(refused)]).results;
    assert!(
        matches!(&results[..], [Ok(Response::Committed(_)), Err(CommitError::Invalid(_))]),
        "{results:?}"
    );
    node.commit(|draft| draft.text_insert(&key("t"), 0, "taken").unwrap());
    assert_eq!(read(&node, "t"), "taken");
}

#[test]
fn a_text_is_merged_with_what_others_wrote_meanwhile() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let base = one.commit(|draft| draft.text_insert(&key("t"), 0, "base").unwrap());
    two.ingest(vec![base.bytes.clone()]);
    let theirs = two.commit(|draft| draft.text_insert(&key("t"), 0, "theirs ").unwrap());
    let mut draft = one.draft();
    draft.text_insert(&key("t"), 4, " ours").unwrap();
    one.ingest(vec![theirs.bytes.clone()]);
    assert_eq!(
        draft.text_read(&key("t")).unwrap(),
        "base ours",
        "a turn sees the text as it took hold of it"
    );
    let batch = draft.take();
    let ours = one.group(vec![Request::Commit(batch)]).applied.remove(0);
    assert_eq!(read(&one, "t"), "theirs base ours");
    two.ingest(vec![ours.bytes.clone()]);
    assert_eq!(read(&two, "t"), "theirs base ours");
    assert_eq!(one.core.state_hash().unwrap(), two.core.state_hash().unwrap());
}

#[test]
fn editors_elsewhere_exchange_vectors_diffs_and_updates() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, "from the node").unwrap());
    // An editor in a browser: a document of its own.
    let mut browser = Document::new(4711);
    let everything = node.draft().text_diff(&key("t"), None).unwrap();
    browser.load(State::read_update(&everything).unwrap());
    browser.insert(0, "😀 ").unwrap();
    let update = browser.take_written().write_update();
    let vector = numax_crdt::text::write_state_vector(browser.clocks());
    let applied = node.commit(|draft| {
        draft.text_apply_update(&key("t"), &update).unwrap();
        draft.text_insert(&key("t"), 2, ",").unwrap();
        assert_eq!(draft.text_read(&key("t")).unwrap(), "😀, from the node");
    });
    assert_eq!(applied.changes.len(), 1);
    let diff = node.draft().text_diff(&key("t"), Some(&vector)).unwrap();
    assert!(diff.len() < everything.len());
    browser.load(State::read_update(&diff).unwrap());
    assert_eq!(browser.text(), "😀, from the node");
    let known = numax_crdt::text::write_state_vector(browser.clocks());
    assert_eq!(node.draft().text_state_vector(&key("t")).unwrap(), known);

    let mut draft = node.draft();
    draft.text_apply_update(&key("t"), &update).unwrap();
    assert!(draft.take().is_empty(), "what is known is no edit");
    assert!(
        invalid(draft.text_apply_update(&key("t"), &diff[..diff.len() - 1])).contains("not a Yjs update")
    );
    assert!(invalid(draft.text_apply_update(&key("elsewhere"), &update)).contains("does not have"));
    assert!(invalid(draft.text_diff(&key("t"), Some(&[9]))).contains("state vector"));
    let mut forger = Document::new(*browser.clocks().keys().find(|client| **client != 4711).unwrap());
    forger.insert(0, &"x".repeat(100)).unwrap();
    let forged = forger.take_written().write_update();
    assert!(invalid(draft.text_apply_update(&key("t"), &forged)).contains("node's name"));
    assert_eq!(draft.text_read(&key("t")).unwrap(), "😀, from the node");
}

#[test]
fn limits_refuse_the_call_and_leave_the_text_as_it_was() {
    let mut node = Node::new(1);
    let mut draft = node.draft();
    assert!(invalid(draft.text_insert(&key("t"), 1, "x")).contains("no unit 1"));
    assert!(invalid(draft.text_remove(&key("t"), 0, 1)).contains("no unit 1"));
    invalid(draft.text_insert(&key("__nx/t"), 0, "x"));
    invalid(draft.text_read(&key("__nx/t")));
    let chunk = "x".repeat(limits::MAX_TEXT_UPDATE);
    assert!(invalid(draft.text_insert(&key("t"), 0, &chunk)).contains("in one turn"));
    // Many small edits are counted by what they come to.
    for n in 0..30_000 {
        draft.text_insert(&key("t"), n, "y").unwrap();
    }
    assert_eq!(draft.text_size(&key("t")).unwrap(), 30_000);
    let batch = draft.take();
    assert!(node.group(vec![Request::Commit(batch)]).results[0].is_ok());

    let chunk = "z".repeat(limits::MAX_TEXT_UPDATE - 1000);
    // Four texts of a megabyte fill a batch.
    let mut draft = node.draft();
    for n in 0..3 {
        draft.text_insert(&key(&format!("{n}")), 0, &chunk).unwrap();
    }
    draft.register_set(&key("r"), Bytes::from(vec![0; limits::MAX_VALUE - 1000])).unwrap();
    let refused = invalid(draft.text_insert(&key("3"), 0, &chunk));
    assert!(
        refused.starts_with("batch too large: ") && refused.contains("the limit is 4194304"),
        "{refused}"
    );
    assert_eq!(draft.text_read(&key("3")).unwrap(), "");
}

#[test]
fn one_turn_edits_few_large_texts() {
    let mut node = Node::new(1);
    let chunk = "x".repeat(1_000_000);
    let keys = ["a", "b", "c", "d", "e"].map(key);
    for key in &keys {
        node.commit(|draft| draft.text_insert(key, 0, &chunk).unwrap());
    }
    let mut draft = node.draft();
    keys[..4].iter().for_each(|key| draft.text_insert(key, 0, "y").unwrap());
    assert!(invalid(draft.text_insert(&keys[4], 0, "y")).contains("a text counts sixteen times"));
}

#[test]
fn what_a_turn_adds_to_texts_counts_for_their_folds() {
    let mut node = Node::new(1);
    let keys = ["a", "b", "c"].map(key);
    for key in &keys {
        node.commit(|draft| draft.text_insert(key, 0, &"x".repeat(700_000)).unwrap());
    }
    let mut draft = node.draft();
    let chunk = "y".repeat(1_000_000);
    keys[..2].iter().for_each(|key| draft.text_insert(key, 0, &chunk).unwrap());
    assert!(invalid(draft.text_insert(&keys[2], 0, &chunk)).contains("a text counts sixteen times"));
}

#[test]
fn what_a_turn_adds_to_a_text_counts_as_its_memory() {
    let mut browser = Document::new(4711);
    browser.insert(0, &"x".repeat(20_000)).unwrap();
    (0..10_000).for_each(|at| browser.remove(at, 1).unwrap());
    let mut draft = Node::new(1).draft();
    draft.text_apply_update(&key("holes"), &browser.take_written().write_update()).unwrap();
    let holes = draft.texts_memory();
    assert!(holes > 20_000 * size_of::<numax_crdt::text::Item>() as u64, "{holes}");
    draft.text_insert(&key("paste"), 0, &"x".repeat(500_000)).unwrap();
    assert!(draft.texts_memory() > holes + 500_000);
}

#[test]
fn a_full_text_that_is_made_smaller_stays_plain() {
    let mut node = Node::new(1);
    let chunk = "x".repeat(limits::MAX_TEXT_UPDATE - 500);
    let full = |draft: &mut Draft| {
        assert!(!draft.text_is_rich(&key("t")).unwrap());
        draft.text_insert(&key("t"), 0, &"y".repeat(2000)).unwrap();
        assert!(draft.text_is_rich(&key("t")).unwrap());
    };
    node.commit(|draft| draft.text_insert(&key("t"), 0, &chunk).unwrap());
    node.commit(|draft| draft.text_insert(&key("t"), 0, &chunk).unwrap());
    full(&mut node.draft());
    // What was removed counts no more, in the same turn and in later ones.
    node.commit(|draft| {
        draft.text_remove(&key("t"), 0, 5000).unwrap();
        draft.text_insert(&key("t"), 0, &"y".repeat(2000)).unwrap();
    });
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"y".repeat(2000)).unwrap());
    full(&mut node.draft());
    let rest = chunk.len() as u32;
    node.commit(|draft| draft.text_remove(&key("t"), 0, rest).unwrap());
    node.commit(|draft| draft.text_clear(&key("t")).unwrap());
    assert_eq!(read(&node, "t"), "");
    for _ in 0..2 {
        node.commit(|draft| draft.text_insert(&key("t"), 0, &chunk).unwrap());
    }
    assert_eq!(read(&node, "t").len(), 2 * chunk.len());
    full(&mut node.draft());
}

#[test]
fn a_loop_that_commits_at_half_usage_stays_within_the_limits_of_texts() {
    for (items, texts, bytes) in [(1_200, 1_200, 1), (150, 1, 10_000)] {
        let mut node = Node::new(1);
        let mut next = 0;
        while next < items {
            node.commit(|draft| {
                while next < items && draft.percent_used() < 50 {
                    draft.text_insert(&key(&format!("t{}", next % texts)), 0, &"x".repeat(bytes)).unwrap();
                    next += 1;
                }
            });
        }
        assert_eq!(read(&node, "t0").len(), bytes * items / texts);
    }
}

#[test]
fn a_replacement_is_made_whole_or_not_at_all() {
    let mut node = Node::new(1);
    let old = "😀".repeat(2_500);
    node.commit(|draft| draft.text_insert(&key("t"), 0, &old).unwrap());
    let mut draft = node.draft();
    for (len, bytes, why) in [(5_000, 1_000_000, "in one turn"), (5_001, 1, "no unit"), (1, 1, "second half")]
    {
        assert!(invalid(draft.text_replace(&key("t"), 0, len, &"x".repeat(bytes))).contains(why));
        assert!(draft.text_read(&key("t")).unwrap() == old, "{why}");
    }
    assert!(draft.take().is_empty());
    node.commit(|draft| draft.text_replace(&key("t"), 2, 4_996, "🙂 x").unwrap());
    assert_eq!(read(&node, "t"), "😀🙂 x😀");
}

/// An editor in a browser that has opened the text.
fn editor(node: &Node) -> Document {
    let mut browser = Document::new(4711);
    browser.load(State::load(&node.draft().text_diff(&key("t"), None).unwrap()).unwrap());
    browser
}

/// What such an editor sends after these removals, each an index and a length: as Yjs does, with all older deletions.
fn removals(node: &Node, removals: impl IntoIterator<Item = (u32, u32)>) -> Vec<u8> {
    let mut browser = editor(node);
    removals.into_iter().for_each(|(index, len)| browser.remove(index, len).unwrap());
    browser.state().since(browser.clocks()).write_update()
}

#[test]
fn a_full_quota_lets_pass_only_removals_that_free_more_than_they_take() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"x".repeat(1_000)).unwrap());
    node.commit(|draft| draft.text_insert(&key("short"), 0, "short").unwrap());
    node.commit(|draft| draft.text_remove(&key("t"), 500, 1).unwrap());
    let mut draft = node.draft();
    draft.set_full(true);
    for len in [1, 12] {
        assert!(matches!(draft.text_remove(&key("t"), 5, len), Err(DraftError::Full)));
        assert!(matches!(draft.text_replace(&key("t"), 5, len, ""), Err(DraftError::Full)));
    }
    draft.text_remove(&key("t"), 5, 13).unwrap();
    draft.text_remove(&key("short"), 0, 5).unwrap();
    assert!(matches!(draft.text_replace(&key("t"), 5, 100, "y"), Err(DraftError::Full)));
    assert_eq!(draft.stored_at_last_addition(), None);
}

#[test]
fn a_long_name_counts_with_each_edit() {
    let mut node = Node::new(1);
    let long = key(&"n".repeat(8_000));
    node.commit(|draft| draft.text_insert(&long, 0, &"x".repeat(100_000)).unwrap());
    let mut draft = node.draft();
    draft.set_full(true);
    assert!(matches!(draft.text_remove(&long, 5, 8_000), Err(DraftError::Full)));
    draft.text_remove(&long, 5, 70_000).unwrap();
    drop(draft);
    let weight = |node: &Node| {
        let mut draft = node.draft();
        draft.text_insert(&long, 0, "y").unwrap();
        draft.weight()
    };
    let before = weight(&node);
    for _ in 0..3 {
        node.commit(|draft| draft.text_remove(&long, 5, 1).unwrap());
    }
    assert!(weight(&node) > before + 3 * 7_000 / 16, "a fold removes the rows with their names");
}

#[test]
fn an_editor_may_remove_as_much_under_a_full_quota() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"x".repeat(1_000)).unwrap());
    node.commit(|draft| (900..930).for_each(|at| draft.text_remove(&key("t"), at, 1).unwrap()));
    node.commit(|draft| draft.text_remove(&key("t"), 500, 100).unwrap());
    let passes = |node: &Node, update: Vec<u8>| {
        let mut draft = node.draft();
        draft.set_full(true);
        match draft.text_apply_update(&key("t"), &update) {
            Err(DraftError::Full) => false,
            other => other.map(|()| true).unwrap(),
        }
    };
    assert!(passes(&node, removals(&node, [(5, 13)])), "older deletions do not count against it");
    assert!(!passes(&node, removals(&node, [(5, 12)])));
    assert!(!passes(&node, removals(&node, [(499, 1)])), "nor for it");
    assert!(!passes(&node, removals(&node, (0..100).map(|at| (at, 1)))));
    assert!(passes(&node, removals(&node, [(0, 100), (5, 1)])));
    assert!(!passes(&node, removals(&node, (0..100).map(|at| (at, if at == 0 { 100 } else { 1 })))));
    let mut browser = editor(&node);
    browser.remove(0, 100).unwrap();
    browser.insert(0, "y").unwrap();
    assert!(!passes(&node, browser.take_written().write_update()));
    node.commit(|draft| draft.text_remove(&key("t"), 0, 865).unwrap());
    assert!(passes(&node, removals(&node, [(0, 5)])), "all that is left");
}

#[test]
fn an_editor_makes_a_full_text_smaller() {
    let mut node = Node::new(1);
    let chunk = "x".repeat(limits::MAX_TEXT_UPDATE - 500);
    for _ in 0..2 {
        node.commit(|draft| draft.text_insert(&key("t"), 0, &chunk).unwrap());
    }
    // Only merging goes beyond the limit.
    let theirs = Node::new(2).commit(|draft| draft.text_insert(&key("t"), 0, &"y".repeat(2_000)).unwrap());
    node.ingest(vec![theirs.bytes.clone()]);
    let short = removals(&node, [(5, 11)]);
    let long = removals(&node, [(5, 5_000)]);
    assert!(makes_rich(&node, |draft| draft.text_remove(&key("t"), 5, 11)));
    assert!(makes_rich(&node, |draft| draft.text_apply_update(&key("t"), &short)));
    node.commit(|draft| draft.text_apply_update(&key("t"), &long).unwrap());
    // What a replacement removes needs no room.
    node.commit(|draft| draft.text_replace(&key("t"), 0, 5_000, "room").unwrap());
}

#[test]
fn damaged_batches_are_refused_and_strange_ones_do_no_harm() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let applied = one.commit(|draft| draft.text_insert(&key("t"), 0, "text").unwrap());
    let mut batch = Batch::decode(applied.bytes.clone()).unwrap();
    batch.ops[0].put.as_mut().unwrap().value = bytes("noise");
    assert_eq!(two.ingest(vec![batch.encode()]).malformed, 1);
    // Well-formed, but built on what nobody has: it waits in the text, and the text goes on.
    let update = hex(&["01 01 63 00 84 6209 01 61 00"]);
    batch.ops[0].put.as_mut().unwrap().value = update.into();
    assert_eq!(two.ingest(vec![batch.encode()]).applied, 1);
    assert_eq!(read(&two, "t"), "");
    two.commit(|draft| draft.text_insert(&key("t"), 0, "mine").unwrap());
    assert_eq!(read(&two, "t"), "mine");
    let mut three = Node::new(3);
    for batch in two.log().into_iter().rev() {
        three.ingest(vec![batch]);
    }
    assert_eq!(three.core.state_hash().unwrap(), two.core.state_hash().unwrap());
}

#[test]
fn a_small_machine_makes_a_text_rich_that_takes_too_much_memory() {
    let mut node = Node::with(CoreConfig { text_cache_bytes: 2 << 20, ..config(1, Durability::Fsync) });
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"x".repeat(100_000)).unwrap());
    // Each frees more than it takes in storage.
    let holes = |node: &Node, count| removals(node, (0..count).map(|at| (at, 15)));
    let many = holes(&node, 5000);
    let few = holes(&node, 500);
    assert!(makes_rich(&node, |draft| draft.text_apply_update(&key("t"), &many)));
    node.commit(|draft| draft.text_apply_update(&key("t"), &few).unwrap());
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"y".repeat(600_000)).unwrap());
    assert!(makes_rich(&node, |draft| draft.text_insert(&key("t"), 0, "y")));
    node.commit(|draft| draft.text_clear(&key("t")).unwrap());
}

#[test]
fn what_is_hidden_counts_for_the_size_of_a_text() {
    let mut writer = Node::new(1);
    let mut node = Node::new(2);
    let chunk = "x".repeat(1_000_000);
    let mut batch =
        Batch::decode(writer.commit(|draft| draft.text_insert(&key("t"), 0, "x").unwrap()).bytes.clone())
            .unwrap();
    let mut editor = Document::new(4711);
    editor.insert(0, "nobody gets this").unwrap();
    editor.take_written();
    editor.insert(1, &chunk).unwrap();
    batch.ops[0].put.as_mut().unwrap().value = editor.take_written().write_update().into();
    assert_eq!(node.ingest(vec![batch.encode()]).applied, 1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, &chunk).unwrap());
    assert_eq!(read(&node, "t").len(), chunk.len());
    assert!(makes_rich(&node, |draft| draft.text_insert(&key("t"), 0, &chunk)));
}

fn hex(parts: &[&str]) -> Vec<u8> {
    let digits: String = parts.concat().chars().filter(|c| !c.is_whitespace()).collect();
    digits
        .as_bytes()
        .chunks(2)
        .map(|two| u8::from_str_radix(std::str::from_utf8(two).unwrap(), 16).unwrap())
        .collect()
}

#[test]
fn documents_in_memory_are_bounded_and_change_nothing() {
    let mut node = Node::with(CoreConfig { cache_rows: 10, ..config(1, Durability::Fsync) });
    for round in 0..3 {
        for n in 0..100 {
            let name = key(&format!("t{n}"));
            node.commit(|draft| draft.text_insert(&name, round, "x").unwrap());
        }
        node.core.flush(true).unwrap();
    }
    for n in 0..100 {
        assert_eq!(read(&node, &format!("t{n}")), "xxx");
    }
}

#[test]
fn a_fold_that_was_made_ahead_loses_no_edit_that_came_in_between() {
    for between in ["", "far "] {
        let mut node = Node::new(1);
        let mut other = Node::new(2);
        let paste = "x".repeat(100_000);
        other.ingest(vec![node.commit(|draft| draft.text_insert(&key("t"), 0, "a").unwrap()).bytes.clone()]);
        let reader = node.core.reader();
        assert!(!node.batch(|draft| draft.text_insert(&key("t"), 1, "b").unwrap()).has_folds(&reader));
        let batch = node.batch(|draft| draft.text_insert(&key("t"), 1, &paste).unwrap());
        assert!(batch.has_folds(&reader));
        let batch = batch.with_folds(&reader);
        if !between.is_empty() {
            node.ingest(vec![
                other.commit(|draft| draft.text_insert(&key("t"), 0, between).unwrap()).bytes.clone(),
            ]);
        }
        let outcome = node.core.run_group(vec![Request::Commit(batch)], 0);
        other.ingest(vec![outcome.applied[0].bytes.clone()]);
        assert_eq!(read(&node, "t"), format!("{between}a{paste}"));
        assert_eq!(node.core.state_hash().unwrap(), other.core.state_hash().unwrap());
    }
}

#[test]
fn a_finished_text_stays_held_and_needs_another_thread_only_for_a_fold() {
    let mut node = Node::new(1);
    for (chunk, folds) in [("a".to_owned(), false), ("x".repeat(100_000), true)] {
        let mut draft = node.draft();
        let before = read(&node, "t");
        draft.text_insert(&key("t"), 0, &chunk).unwrap();
        draft.finish_texts();
        assert_eq!(draft.holds_texts(), folds);
        drop(busy(node.draft().text_hold(&key("t"))));
        let batch = draft.take();
        assert_eq!((batch.has_folds(&node.core.reader()), draft.holds_texts()), (folds, false));
        node.one(Request::Commit(batch)).unwrap();
        assert_eq!(read(&node, "t"), chunk + &before);
    }
}

#[test]
fn a_rollback_releases_a_finished_text_without_its_edits() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&key("t"), 0, "a").unwrap());
    let mut draft = node.draft();
    draft.text_insert(&key("t"), 1, "lost").unwrap();
    draft.finish_texts();
    draft.rollback();
    assert!(draft.take().is_empty());
    node.commit(|draft| draft.text_insert(&key("t"), 1, "b").unwrap());
    assert_eq!(read(&node, "t"), "ab");
}

#[test]
fn a_group_takes_the_folds_that_were_made_ahead_and_makes_none_itself() {
    for ahead in [false, true] {
        let mut node = Node::new(1);
        let paste = "x".repeat(100_000);
        let reader = node.core.reader();
        let batches =
            (0..20).map(|n| node.batch(|draft| draft.text_insert(&key(&n.to_string()), 0, &paste).unwrap()));
        let requests = batches
            .map(|batch| Request::Commit(if ahead { batch.with_folds(&reader) } else { batch }))
            .collect();
        node.core.run_group(requests, 0);
        assert_eq!(node.core.begin_fold().is_none(), ahead);
    }
}

#[test]
fn documents_are_kept_in_memory_by_their_bytes_and_can_be_loaded_ahead() {
    let mut node = Node::with(CoreConfig { text_cache_bytes: 4 << 20, ..config(1, Durability::Fsync) });
    node.commit(|draft| draft.text_insert(&key("t"), 0, &"x".repeat(100_000)).unwrap());
    read(&node, "t");
    for (others, is_cold) in [(100, false), (300, true)] {
        node.commit(|draft| {
            (0..others).for_each(|n| draft.text_insert(&key(&n.to_string()), 0, "y").unwrap())
        });
        assert_eq!(node.draft().text_is_cold(&key("t")), is_cold);
    }
    node.draft().text_load(&key("t")).unwrap();
    assert!(!node.draft().text_is_cold(&key("t")));
}

/// A node that has got a text from its writer which is due for a fold, and that writer.
fn with_a_due_text() -> (Node, Node) {
    let mut node = Node::new(1);
    let mut writer = Node::new(2);
    writer.commit(|draft| draft.text_insert(&key("t"), 0, &"x".repeat(900_000)).unwrap());
    node.pull(&mut writer).unwrap();
    (node, writer)
}

#[test]
fn a_peers_text_is_folded_beside_the_committer() {
    let (mut node, _) = with_a_due_text();
    assert!(
        !node.batch(|draft| draft.text_insert(&key("t"), 0, "y").unwrap()).has_folds(&node.core.reader())
    );
    node.core.flush(true).unwrap();
    let mut machine = Machine::new(node.core);
    assert!(machine.step(0, Event::Hurry).times.contains(&(Task::Fold, 0)));
    let job = machine.step(0, Event::Begin(Task::Fold)).job.unwrap();
    assert!(!machine.step(0, Event::Done(job.run())).times.contains(&(Task::Fold, 0)));
    assert!(machine.core.unflushed_bytes() > 900_000);
}

#[test]
fn a_fold_in_the_background_loses_nothing_whatever_comes_before_it_is_written() {
    let between: [fn(&mut Node, &mut Node); 3] = [
        |node, writer| node.pull(writer).unwrap(),
        |node, writer| node.take_state(writer, 1 << 20),
        |node, _| {
            let batch = node.batch(|draft| draft.text_insert(&key("t"), 0, &"near".repeat(20_000)).unwrap());
            node.one(Request::Commit(batch.with_folds(&node.core.reader()))).unwrap();
        },
    ];
    for (between, is_flushed) in between.into_iter().flat_map(|between| [(between, false), (between, true)]) {
        let (mut node, mut writer) = with_a_due_text();
        let (name, fold) = node.core.begin_fold().unwrap().run().unwrap();
        writer.commit(|draft| draft.text_insert(&key("t"), 0, "far").unwrap());
        between(&mut node, &mut writer);
        node.core.flush(true).unwrap();
        let hash = node.hash();
        node.core.finish_fold(&name, &fold);
        assert_eq!(node.hash(), hash);
        if is_flushed {
            node.core.flush(true).unwrap();
        }
        // Giving state verifies the checksum of the rows.
        let mut third = Node::new(3);
        third.take_state(&mut node.crash(Survives::SyncedOnly).unwrap(), 1 << 20);
        assert_eq!(third.hash(), hash);
    }
}

#[test]
fn a_text_that_is_always_due_keeps_no_other_from_being_folded() {
    let (mut node, _) = with_a_due_text();
    for next in ["a", "t", "a"] {
        node.commit(|draft| draft.text_insert(&key("a"), 0, &"x".repeat(100_000)).unwrap());
        assert_eq!(node.core.begin_fold().unwrap().run().unwrap().0, key(next));
    }
}

/// Makes the next fold and writes it.
fn fold(node: &mut Node) {
    let (name, fold) = node.core.begin_fold().unwrap().run().unwrap();
    node.core.finish_fold(&name, &fold);
}

#[test]
fn a_sync_that_fails_while_a_fold_is_flushed_leaves_its_text_readable() {
    let (mut node, mut writer) = with_a_due_text();
    node.core.flush(true).unwrap();
    writer.commit(|draft| draft.text_insert(&key("t"), 0, "far").unwrap());
    node.pull(&mut writer).unwrap();
    node.core.sync().unwrap();
    fold(&mut node);
    let mut job = node.core.begin_flush(true).unwrap();
    let lost = node.batch(|draft| draft.text_insert(&key("t"), 0, "lost").unwrap());
    node.core.run_group(vec![Request::Commit(lost)], 0);
    node.disk.faults().set_plan(FaultPlan { fail_sync: Some(0), ..FaultPlan::default() });
    node.core.sync().unwrap_err();
    let outcome = job.run();
    node.core.finish_flush(&job, outcome).unwrap();
    assert!(read(&node, "t") == read(&writer, "t"));
}

#[test]
fn a_fold_is_synced_although_the_log_has_not_moved() {
    let (mut node, _) = with_a_due_text();
    node.core.flush(true).unwrap();
    fold(&mut node);
    node.core.flush(false).unwrap();
    assert!(node.core.begin_flush(true).is_some());
}

#[test]
fn letters_behind_a_paste_leave_its_fold_to_the_background() {
    let (mut node, mut writer) = with_a_due_text();
    for _ in 0..200 {
        writer.commit(|draft| draft.text_insert(&key("t"), 0, "y").unwrap());
    }
    node.pull(&mut writer).unwrap();
    fold(&mut node);
}

#[test]
fn a_reader_beside_an_editor_loads_a_text_only_once() {
    let mut node = Node::new(1);
    let text = key("t");
    node.commit(|draft| draft.text_insert(&text, 0, "0").unwrap());
    for round in 1..9 {
        let mut reader = node.draft();
        node.commit(|draft| {
            draft.text_replace(&text, 0, 1, &round.to_string()).unwrap();
            assert_eq!(reader.text_is_cold(&text), round == 1);
            assert_eq!(reader.text_read(&text).unwrap(), (round - 1).to_string());
        });
    }
}

#[test]
fn edits_that_are_given_up_leave_the_text_in_memory_unless_they_were_placed() {
    let mut node = Node::new(1);
    let text = key("t");
    node.commit(|draft| draft.text_insert(&text, 0, "a😀b").unwrap());
    for looks in [false, true] {
        let mut draft = node.draft();
        draft.text_replace(&text, 0, 3, "😀 lost").unwrap();
        if looks {
            draft.text_read(&text).unwrap();
        }
        drop(draft);
        assert_eq!(node.draft().text_is_cold(&text), looks);
        node.commit(|draft| draft.text_insert(&text, 4, "c").unwrap());
        invalid(node.draft().text_insert(&text, 2, "within a character"));
    }
    assert_eq!(read(&node, "t"), "a😀bcc");
}
