//! Rich documents in datastores. `xtask/yjs/rich.test.mjs` compares their content with Yjs.

use numax_crdt::codec::{put_bytes, put_varint};
use numax_crdt::{Batch, Key, Kind, OpKind, Range, mix};
use numax_replica::{CoreConfig, DraftError, Durability, Keys};
use numax_store::Survives;
use numax_yjs::{MAX_DOCUMENT, MAX_EDIT, Upload};
use serde_json::{Value, json};
use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, Map, Text, Transact};

use crate::common::{Node, bytes, config, exchange, key};

fn doc() -> Key {
    key("doc")
}

fn content(node: &Node) -> Value {
    serde_json::from_str(&node.draft().text_json(&doc()).unwrap()).unwrap()
}

fn stored(node: &Node) -> u64 {
    let keys = Keys { kind: Some(Kind::Doc), start: "doc".into(), below: false };
    node.core.reader().stored(&[keys], u64::MAX).unwrap()
}

fn apply(node: &mut Node, update: &[u8]) {
    node.commit(|draft| draft.text_apply_update(&doc(), update).unwrap());
}

fn set(editor: &Doc, field: &str, value: String) -> Vec<u8> {
    let map = editor.get_or_insert_map("map");
    let mut txn = editor.transact_mut();
    map.insert(&mut txn, field, value);
    txn.encode_update_v1()
}

fn receive(editor: &Doc, update: &[u8]) {
    editor.transact_mut().apply_update(yrs::Update::decode_v1(update).unwrap()).unwrap();
}

/// An update with these structs of client 1.
fn update_of(clock: u64, structs: &[Vec<u8>]) -> Vec<u8> {
    let mut out = vec![1];
    [structs.len() as u64, 1, clock].into_iter().for_each(|number| put_varint(&mut out, number));
    [out, structs.concat(), vec![0]].concat()
}

/// Arrays with these clocks, each inside the one before.
fn nested(clocks: std::ops::Range<u64>) -> Vec<u8> {
    let array = |clock: u64| {
        let Some(parent) = clock.checked_sub(1) else { return b"\x07\x01\x01a\0".to_vec() };
        let mut out = vec![7, 0, 1];
        put_varint(&mut out, parent);
        [out, vec![0]].concat()
    };
    update_of(clocks.start, &Vec::from_iter(clocks.map(array)))
}

#[test]
fn a_plain_document_is_formatted_while_another_node_edits_it() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let editor = Doc::with_client_id(5);
    one.commit(|draft| draft.text_insert(&doc(), 0, "one two three").unwrap());
    exchange(&mut [&mut one, &mut two]);
    receive(&editor, &one.draft().text_diff(&doc(), None).unwrap());
    let text = editor.get_or_insert_text("text");
    let mut txn = editor.transact_mut();
    text.format(&mut txn, 4, 3, [("bold".into(), true.into())].into());
    let applied = one.commit(|draft| {
        draft.text_insert(&doc(), 0, "<").unwrap();
        draft.text_apply_update(&doc(), &txn.encode_update_v1()).unwrap();
        draft.text_replace(&doc(), 9, 5, ">").unwrap();
    });
    drop(txn);
    assert!(
        matches!(&applied.changes[..], [it] if (it.kind, it.op, it.removed) == (Kind::Doc, OpKind::Edit, false))
    );
    receive(
        &editor,
        &numax_yjs::update_in(&Batch::decode(applied.bytes.clone()).unwrap().ops, &doc()).unwrap(),
    );
    assert_eq!(text.get_string(&editor.transact()), "<one two >");

    two.commit(|draft| draft.text_replace(&doc(), 5, 1, "o").unwrap());
    assert!(!two.draft().text_is_rich(&doc()).unwrap());
    exchange(&mut [&mut one, &mut two]);
    let wanted = json!({"text": [{"insert": "<one "}, {"insert": "too", "attributes": {"bold": true}}, {"insert": " >"}]});
    for node in [&one, &two, &one.copy()] {
        assert_eq!((content(node), node.hash()), (wanted.clone(), one.hash()));
    }
}

#[test]
fn concurrent_compactions_crashes_and_state_transfers_lose_nothing() {
    for seed in 0..3 {
        let mut nodes = [1, 2, 3].map(Node::new);
        let mut wanted = json!({});
        let editors = [1, 2, 3].map(Doc::with_client_id);
        let mut follower = Node::new(4);
        for step in 0..400 {
            let random = |salt: u64, below: u64| (mix((seed << 32) + (step << 8) + salt) % below) as usize;
            let at = random(0, 3);
            let [node, other] = nodes.get_disjoint_mut([at, (at + 1 + random(1, 2)) % 3]).unwrap();
            let field = format!("{at}.{}", random(2, 20));
            let value = format!("{step} ").repeat(1 << random(3, 11));
            wanted[&field] = value.clone().into();
            apply(node, &set(&editors[at], &field, value));
            match random(4, 50) {
                0 => *node = node.crash(Survives::SyncedOnly).unwrap(),
                1 => {
                    follower.take_state(&mut nodes[0], 4096);
                    assert!(content(&follower) == content(&nodes[0]), "seed {seed}, step {step}");
                }
                2..10 => node.pull(other).unwrap(),
                _ => {}
            }
        }
        exchange(&mut nodes.each_mut());
        follower.take_state(&mut nodes[0], 1 << 20);
        for node in nodes.iter().chain([&follower]) {
            assert_eq!((&content(node)["map"], node.hash()), (&wanted, nodes[0].hash()), "seed {seed}");
        }
        let size = stored(&nodes[0]);
        let live = wanted.to_string().len() as u64;
        assert!((live / 2..3 * live).contains(&size), "seed {seed}: {size} bytes for {live}");
    }
}

#[test]
fn an_update_of_many_batches_appears_at_once_and_resumes_after_a_crash() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    let editor = Doc::with_client_id(1);
    node.commit(|draft| draft.text_insert(&doc(), 0, "plain").unwrap());
    let updates = (0..10).map(|field| set(&editor, &field.to_string(), "x".repeat(400_000)));
    let update = yrs::merge_updates_v1(updates).unwrap();
    let before = content(&node);
    let split = |node: &Node| match node.draft().text_split_update(&doc(), &update).unwrap() {
        Upload::Pieces(pieces) => pieces,
        Upload::Whole(_) => panic!("the update fits in a turn"),
    };
    for piece in &split(&node)[..6] {
        node.commit(|draft| draft.text_stage(&doc(), piece).unwrap());
    }
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    let pieces = split(&node);
    assert!(matches!(node.draft().text_publish(&doc(), &pieces), Err(DraftError::Unavailable(_))));
    for piece in &pieces {
        node.try_commit(|draft| draft.text_stage(&doc(), piece).unwrap()).unwrap();
        peer.pull(&mut node).unwrap();
        assert_eq!([&content(&node), &content(&peer)], [&before; 2]);
    }
    let applied = node.commit(|draft| draft.text_publish(&doc(), &pieces).unwrap());
    assert_eq!(numax_yjs::update_in(&Batch::decode(applied.bytes.clone()).unwrap().ops, &doc()), None);
    assert!(node.batch(|draft| draft.text_publish(&doc(), &pieces).unwrap()).is_empty());
    peer.pull(&mut node).unwrap();
    assert!(content(&peer) == content(&node) && content(&peer)["map"].as_object().unwrap().len() == 10);
    assert!(stored(&node) < 5_000_000, "{}", stored(&node));
}

#[test]
fn keystrokes_are_compacted() {
    let mut node = Node::new(1);
    let editor = Doc::with_client_id(1 << 31);
    let text = editor.get_or_insert_text("body");
    for _ in 0..1000 {
        let mut txn = editor.transact_mut();
        text.push(&mut txn, "x");
        apply(&mut node, &txn.encode_update_v1());
    }
    assert_eq!(node.copy().draft().text_read_part(&doc(), "body").unwrap(), "x".repeat(1000));
    assert!(stored(&node) < 10_000, "{}", stored(&node));
    assert_eq!(node.draft().keys(Kind::Doc, &Range::default(), 9).unwrap().items, [bytes("doc")]);
}

#[test]
fn bad_updates_are_refused_and_leave_a_plain_document_plain() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.text_insert(&doc(), 0, "kept").unwrap());
    let embed = |json: &str| {
        let mut item = b"\x05\x01\x01a".to_vec();
        put_bytes(&mut item, json.as_bytes());
        update_of(0, &[item])
    };
    let deep_value = [&b"\x08\x01\x01a\x01"[..], &[117, 1].repeat(200_000), &[126]].concat();
    for (update, reason) in [
        (update_of(0, &[deep_value]), "more than 100 levels"),
        (embed(&("[".repeat(200_000) + &"]".repeat(200_000))), "more than 100 levels"),
        (embed("{"), "JSON at byte"),
        (nested(0..100_000), "more than 256 levels"),
        (nested(1..2), "builds on edits"),
        (update_of(0, &[vec![7, 0, 1, 0, 0]]), "cycle"),
        (vec![2, 1, 1, 0, 7, 0, 2, 0, 0, 1, 2, 0, 7, 0, 1, 0, 0, 0], "cycle"),
        (update_of(0, &[b"\x04\x01\x01a\x01x".to_vec(), vec![7, 0, 1, 0, 0]]), "not a shared type"),
        (set(&Doc::with_client_id(1), "image", "x".repeat(MAX_EDIT)), "value too large"),
    ] {
        let mut draft = node.draft();
        for result in
            [draft.text_split_update(&doc(), &update).map(drop), draft.text_apply_update(&doc(), &update)]
        {
            assert!(
                matches!(&result, Err(DraftError::Invalid(why)) if why.contains(reason)),
                "{reason}: {result:?}"
            );
        }
        assert!(!draft.text_is_rich(&doc()).unwrap() && draft.take().is_empty());
    }
    // Depth adds up over updates, and the deepest document can be read and cleared.
    apply(&mut node, &nested(0..200));
    assert!(node.draft().text_apply_update(&doc(), &nested(200..258)).is_err());
    apply(&mut node, &nested(200..257));
    let json = node.draft().text_json(&doc()).unwrap();
    assert!(json.contains(&"[".repeat(258)) && json.contains("kept"));
    node.commit(|draft| draft.text_clear(&doc()).unwrap());
    assert_eq!(content(&node), json!({}));
}

#[test]
fn a_mutated_update_is_refused_or_readable_and_rolls_back() {
    let mut node = Node::new(1);
    let editor = Doc::with_client_id(1);
    node.commit(|draft| draft.text_replace_part(&doc(), "title", 0, 0, "kept").unwrap());
    let text = editor.get_or_insert_text("t");
    let map = editor.get_or_insert_map("m");
    let mut txn = editor.transact_mut();
    text.insert(&mut txn, 0, "abc😀é");
    text.format(&mut txn, 1, 1, [("b".into(), true.into())].into());
    text.remove_range(&mut txn, 0, 1);
    map.insert(&mut txn, "k", yrs::ArrayPrelim::from([1, 2, 3]));
    let original = txn.encode_update_v1();
    let mut accepted = 0;
    for (at, byte) in (0..original.len())
        .flat_map(|at| (0..12).chain([0x28, 0x44, 0x84, 0xc1, 0xff]).map(move |byte| (at, byte)))
    {
        let mut update = original.clone();
        let mut draft = node.draft();
        update[at] = byte;
        if draft.text_apply_update(&doc(), &update).is_ok() {
            accepted += 1;
            assert!(draft.text_json(&doc()).unwrap().contains("kept"), "{update:?}");
            let diff = draft.text_diff(&doc(), None).unwrap();
            assert!(!draft.text_has_news(&doc(), &diff).unwrap());
        }
    }
    assert!(accepted > 100);
    assert_eq!(content(&node), json!({"title": [{"insert": "kept"}]}));
}

#[test]
fn a_full_document_refuses_insertions_but_merges_and_shrinks() {
    let small_machine = CoreConfig { text_cache_bytes: 16 << 20, ..config(1, Durability::Fsync) };
    let mut node = Node::with(small_machine);
    let mut other = Node::new(2);
    let editor = Doc::with_client_id(1);
    let image = || "x".repeat(MAX_DOCUMENT / 12 - 1000);
    (0..12).for_each(|number| apply(&mut node, &set(&editor, &number.to_string(), image())));
    let more = set(&editor, "more", image());
    let refused = node.draft().text_apply_update(&doc(), &more).unwrap_err().to_string();
    assert!(
        refused.starts_with("document too large") && refused.contains("the limit is 33554432"),
        "{refused}"
    );
    apply(&mut other, &set(&Doc::with_client_id(2), "theirs", image()));
    node.pull(&mut other).unwrap();
    assert!(node.draft().text_diff(&doc(), None).unwrap().len() > MAX_DOCUMENT);
    assert!(
        matches!(node.draft().text_json(&doc()), Err(DraftError::Unavailable(why)) if why.contains("memory"))
    );

    // A module at its storage quota can free all the space in one turn.
    node.commit(|draft| {
        draft.set_full(true);
        draft.text_clear(&doc()).unwrap();
        assert!(matches!(draft.text_apply_update(&doc(), &more), Err(DraftError::Full)));
    });
    assert!(stored(&node) < 10_000, "{}", stored(&node));
    apply(&mut node, &more);
    assert!(content(&node) == json!({"map": {"more": image()}}));
}
