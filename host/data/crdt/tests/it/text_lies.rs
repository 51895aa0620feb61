//! Whatever was claimed under whichever id: what a node inserts afterwards has new ids, and is shown.

use std::collections::BTreeSet;

use numax_crdt::text::{Document, EditError, State};
use proptest::{prelude::*, sample::Index};

use crate::text_order::{Id, deletion, items, shown};

const NODE: u64 = 1000;

fn opened(stored: &State) -> Document {
    let mut node = Document::new(NODE);
    node.load(State::load(&stored.store()).unwrap());
    node
}

/// Appends a word, and stores that.
fn append(node: &mut Document, stored: &mut State, word: &str) -> State {
    node.insert(node.size(), word).unwrap();
    let written = node.take_written();
    stored.merge(written.clone());
    written
}

/// A node that has put a word behind two units, before it heard that each of those follows the other.
fn ringed() -> (Document, State) {
    let mut stored = State::union(vec![one(None), items((2, 0), [(Some((1, 0)), None, "2")])]);
    let mut node = opened(&stored);
    append(&mut node, &mut stored, "hidden");
    node.load(one(Some((2, 0))));
    stored.merge(one(Some((2, 0))));
    assert_eq!(node.text(), "");
    (node, stored)
}

fn one(origin: Option<Id>) -> State {
    items((1, 0), [(origin, None, "1")])
}

#[test]
fn a_node_whose_word_is_hidden_goes_on_writing_also_when_it_is_shown_again() {
    let (mut node, mut stored) = ringed();
    append(&mut node, &mut stored, "a");
    let author = node.author();
    let mut node = opened(&stored);
    node.set_author(author);
    append(&mut node, &mut stored, "b");
    assert_eq!(shown([stored.clone()]), "ab");
    assert_eq!(node.clocks().len(), 1, "one other id is enough");

    // A greater claim opens the ring.
    let opening = State::union(vec![items((3, 0), [(None, None, "3")]), one(Some((3, 0)))]);
    node.load(opening.clone());
    stored.merge(opening);
    append(&mut node, &mut stored, "c");
    assert_eq!(node.text(), "312hiddenabc");
    assert_eq!(shown([stored]), "312hiddenabc");
}

#[test]
fn nobody_else_writes_under_the_new_id_of_such_a_node() {
    let (mut node, mut stored) = ringed();
    append(&mut node, &mut stored, "a");
    let spare = *node.clocks().keys().next().unwrap();
    assert_eq!(node.apply_update(items((spare, 1), [(None, None, "x")])), Err(EditError::Forged));
}

#[test]
fn who_sends_back_the_nodes_hidden_word_is_no_forger() {
    let (mut node, _) = ringed();
    let word = items((NODE, 0), [(Some((2, 0)), None, "hidden")]);
    assert_eq!(node.apply_update(word.clone()), Err(EditError::Missing));

    // With what the word waits for, it is shown.
    let before = items((2, 0), [(None, None, "2")]);
    let mut node = opened(&word);
    assert_eq!(node.apply_update(State::union(vec![before, word])), Ok(true));
    assert_eq!(node.text(), "2hidden");
}

#[test]
fn an_update_brings_out_what_has_waited_for_it() {
    let mut node = opened(&items((2, 0), [(Some((1, 0)), None, "2")]));
    assert_eq!(node.apply_update(one(None)), Ok(true));
    assert_eq!(node.text(), "12");
}

#[test]
fn an_update_that_the_ring_would_swallow_is_refused() {
    let (mut node, _) = ringed();
    let update = items((1, 0), [(None, None, "1"), (Some((1, 0)), None, "more")]);
    assert_eq!(node.apply_update(update), Err(EditError::Contested));
    assert!(!node.has_written());
}

/// What a peer sends, or the node does. Clients are picked among some strangers and all that the node has written as.
#[derive(Debug, Clone)]
enum Step {
    Claim((Index, u32), Option<(Index, u32)>, Option<(Index, u32)>, usize),
    Delete((Index, u32)),
    Insert(Index),
    Reopen,
}

fn step() -> impl Strategy<Value = Step> {
    let id = || (any::<Index>(), prop_oneof![0u32..2, 0u32..8]);
    let near = || prop::option::of(id());
    prop_oneof![
        4 => (id(), near(), near(), 1usize..4).prop_map(|(id, origin, right, len)| Step::Claim(id, origin, right, len)),
        1 => id().prop_map(Step::Delete),
        4 => any::<Index>().prop_map(Step::Insert),
        1 => Just(Step::Reopen),
    ]
}

proptest! {
    #[test]
    fn an_insertion_has_a_new_id_and_is_shown(steps in prop::collection::vec(step(), 1..60)) {
        let mut node = Document::new(NODE);
        let mut stored = State::default();
        let mut clients = vec![1, 2, NODE];
        let mut used = BTreeSet::<Id>::new();
        for step in steps {
            let id = |(client, clock): (Index, u32)| (*client.get(&clients), clock);
            let (first, len, lie) = match step {
                Step::Claim(first, origin, right, len) => {
                    (id(first), len, items(id(first), [(origin.map(id), right.map(id), &*"~".repeat(len))]))
                }
                Step::Delete(unit) => (id(unit), 1, deletion(id(unit).0, &[unit.1])),
                Step::Reopen => {
                    node = opened(&stored);
                    continue;
                }
                Step::Insert(at) => {
                    let mut text = node.text();
                    let before = node.clocks().clone();
                    let at = at.index(text.len() + 1);
                    node.insert(at as u32, "x").unwrap();
                    text.insert(at, 'x');
                    stored.merge(node.take_written());
                    let (&client, &end) = node.clocks().iter().find(|(client, end)| before.get(client) != Some(end)).unwrap();
                    prop_assert!(used.insert((client, end - 1)), "{client}:{} again", end - 1);
                    prop_assert_eq!(&node.text(), &text);
                    prop_assert_eq!(&opened(&stored).text(), &text);
                    // Editors can read it.
                    prop_assert!(State::read_update(&stored.write_update()).is_ok());
                    clients.extend((!clients.contains(&client)).then_some(client));
                    continue;
                }
            };
            used.extend((0..len as u32).map(|n| (first.0, first.1 + n)));
            node.load(lie.clone());
            stored.merge(lie);
        }
    }
}
