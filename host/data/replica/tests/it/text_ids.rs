//! The client ids under which a node edits documents, and copies of documents.

use bytes::Bytes;
use numax_crdt::text::{Author, Clocks, Document, read_state_vector};
use numax_replica::{CoreConfig, DraftError, Durability};

use crate::common::{Node, config, exchange, key};

/// The part that keeps a document plain, and one that makes it rich.
const PARTS: [&str; 2] = ["text", "body"];

fn read(node: &Node, name: &str, part: &str) -> String {
    node.draft().text_read_part(&key(name), part).unwrap()
}

fn append(node: &mut Node, name: &str, part: &str, chunk: &str) {
    let end = read(node, name, part).len() as u32;
    node.commit(|draft| draft.text_replace_part(&key(name), part, end, 0, chunk).unwrap());
}

fn diff(node: &Node, name: &str) -> Bytes {
    node.draft().text_diff(&key(name), None).unwrap()
}

fn apply(node: &mut Node, name: &str, update: &[u8]) {
    node.commit(|draft| draft.text_apply_update(&key(name), update).unwrap());
}

fn clocks(node: &Node, name: &str) -> Clocks {
    read_state_vector(&node.draft().text_state_vector(&key(name)).unwrap()).unwrap()
}

/// An update that inserts one letter after the last unit of a client.
fn continuation(client: u64, clock: u32) -> Vec<u8> {
    let mut editor = Document::new(client);
    editor.insert(0, &"x".repeat(clock as usize)).unwrap();
    editor.take_written();
    editor.insert(clock, "!").unwrap();
    editor.take_written().write_update()
}

#[test]
fn a_copy_and_its_original_are_edited_apart_and_merged_again() {
    for part in PARTS {
        let mut node = Node::new(1);
        append(&mut node, "original", part, "Agenda");
        let template = diff(&node, "original");
        node.draft().text_split_update(&key("copy"), &template).unwrap();
        apply(&mut node, "copy", &template);
        append(&mut node, "original", part, " one");
        append(&mut node, "copy", part, " two");
        for (from, to) in [("copy", "original"), ("original", "copy")] {
            let update = diff(&node, from);
            apply(&mut node, to, &update);
        }
        let merged = read(&node, "copy", part);
        assert!(["Agenda one two", "Agenda two one"].contains(&&*merged), "{merged}");
        assert_eq!(read(&node, "original", part), merged);
        let clocks = clocks(&node, "copy");
        assert!(clocks.len() == 2 && clocks.keys().all(|client| *client < 1 << 32), "{clocks:?}");
    }
}

/// With `--deterministic`, two runs have the same origin.
#[test]
fn an_id_that_the_document_contains_is_skipped() {
    for part in PARTS {
        let mut first = Node::new(1);
        let mut second = Node::new(1);
        append(&mut first, "d", part, "a");
        let update = diff(&first, "d");
        second.commit(|draft| {
            draft.text_apply_update(&key("d"), &update).unwrap();
            draft.text_replace_part(&key("d"), part, 0, 0, "<").unwrap();
        });
        assert_eq!(first.core.origin(), second.core.origin());
        append(&mut first, "d", part, "b");
        apply(&mut second, "d", &diff(&first, "d"));
        assert_eq!((read(&second, "d", part), clocks(&second, "d").len()), ("<ab".to_owned(), 2));
    }
}

#[test]
fn an_id_that_only_hidden_items_have_is_skipped() {
    let mut rich = numax_yjs::RichDocument::default();
    let author = Author::new(7);
    rich.add(numax_yjs::Update::decode(&continuation(7, 3)).unwrap());
    assert_eq!((rich.next_clock(7), rich.next_clock(8)), (None, Some(0)));
    assert_ne!(author.choose(|client| rich.next_clock(client)), 7);
}

#[test]
fn one_id_lasts_through_evictions_rollbacks_and_becoming_rich() {
    let mut node = Node::with(CoreConfig { text_cache_bytes: 16 << 10, ..config(1, Durability::Fsync) });
    for (round, part) in ["text", "text", "body", "text", "body"].into_iter().enumerate() {
        node.commit(|draft| {
            draft.text_insert(&key("d"), 0, "x").unwrap();
            draft.text_replace_part(&key("d"), part, 0, 0, "y").unwrap();
        });
        drop(node.batch(|draft| draft.text_insert(&key("d"), 0, "never committed").unwrap()));
        append(&mut node, "evicts", "text", "z");
        assert_eq!(Vec::from_iter(clocks(&node, "d").into_values()), [2 * (round as u32 + 1)]);
    }
}

#[test]
fn an_id_in_use_is_refused_to_editors_and_given_up_if_a_peer_uses_it() {
    for part in PARTS {
        let mut node = Node::new(1);
        let mut peer = Node::new(2);
        append(&mut node, "d", part, "a");
        exchange(&mut [&mut node, &mut peer]);
        let (client, clock) = clocks(&node, "d").pop_first().unwrap();
        let update = continuation(client, clock);
        let split = node.draft().text_split_update(&key("d"), &update).map(drop);
        let applied = node.draft().text_apply_update(&key("d"), &update);
        for refused in [split, applied] {
            assert!(matches!(refused, Err(DraftError::Invalid(why)) if why.contains("node's name")));
        }
        apply(&mut peer, "d", &update);
        exchange(&mut [&mut node, &mut peer]);
        append(&mut node, "d", part, "b");
        apply(&mut peer, "d", &continuation(client, clock + 1));
        exchange(&mut [&mut node, &mut peer]);
        let text = read(&node, "d", part);
        assert!(["a!b!", "a!!b"].contains(&&*text) && read(&peer, "d", part) == text, "{text}");
    }
}

#[test]
fn a_document_with_a_53_bit_id_is_edited_and_copied() {
    let mut node = Node::new(1);
    let mut earlier = Document::new((1 << 53) - 1);
    earlier.insert(0, "stored").unwrap();
    apply(&mut node, "d", &earlier.take_written().write_update());
    append(&mut node, "d", "text", "!");
    let update = diff(&node, "d");
    apply(&mut node, "copy", &update);
    assert_eq!(
        (read(&node, "copy", "text"), clocks(&node, "copy")),
        ("stored!".to_owned(), clocks(&node, "d"))
    );
}
