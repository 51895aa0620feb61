//! Documents get their earlier content as a new edit.

use numax_api_types::UndoOutcome::{AlreadyRestored, ChangedAgain, Restored};
use yrs::{
    Doc, GetString, Map, ReadTxn, StateVector, Text, Transact, Update, updates::decoder::Decode,
    updates::encoder::Encode,
};

use crate::node::{Node, key, nodes, outcomes, sync};

fn text(node: &Node) -> String {
    node.turn(|draft| draft.text_read(&key("a")))
}

fn json(node: &Node) -> String {
    node.turn(|draft| draft.text_json(&key("a")))
}

/// Sends an editor what it lacks.
fn update(editor: &Doc, node: &Node) {
    let known = editor.transact().state_vector().encode_v1();
    let news = node.turn(|draft| draft.text_diff(&key("a"), Some(&known)));
    editor.transact_mut().apply_update(Update::decode_v1(&news).unwrap()).unwrap();
}

#[test]
fn only_the_changed_part_of_a_text_is_edited_so_an_unseen_edit_stays_in_place() {
    let [one, cut_off] = nodes();
    one.turn(|draft| draft.text_insert(&key("a"), 0, "tea 🫖 and scones"));
    sync(&[&one, &cut_off]);
    let period = one.during(|| one.turn(|draft| draft.text_replace(&key("a"), 4, 2, "oops")));
    cut_off.turn(|draft| draft.text_insert(&key("a"), 11, "warm "));
    assert_eq!(outcomes(&one.undo(&period)), [("a", Restored)]);
    assert_eq!(outcomes(&one.undo(&period)), [("a", AlreadyRestored)]);
    sync(&[&one, &cut_off]);
    assert_eq!([text(&one), text(&cut_off)], ["tea 🫖 and warm scones"; 2]);
    let entries = one.undo(&period);
    assert_eq!((entries[0].outcome, entries[0].current.clone()), (ChangedAgain, Some(text(&one))));
}

#[test]
fn an_editor_sees_an_emptied_rich_document_return_and_that_can_be_undone() {
    let [node] = nodes();
    let editor = Doc::new();
    let body = editor.get_or_insert_text("body");
    let meta = editor.get_or_insert_map("meta");
    body.insert_with_attributes(
        &mut editor.transact_mut(),
        0,
        "Minutes",
        [("bold".into(), true.into())].into(),
    );
    meta.insert(&mut editor.transact_mut(), "author", "Ada");
    let written = editor.transact().encode_state_as_update_v1(&StateVector::default());
    node.turn(|draft| draft.text_apply_update(&key("a"), &written));
    let content = json(&node);
    let period = node.during(|| node.turn(|draft| draft.text_clear(&key("a"))));
    update(&editor, &node);
    assert_eq!(body.get_string(&editor.transact()), "");

    let undone = node.during(|| assert_eq!(outcomes(&node.undo(&period)), [("a", Restored)]));
    update(&editor, &node);
    assert_eq!((json(&node), body.get_string(&editor.transact())), (content, "Minutes".to_owned()));
    assert_eq!(meta.get(&editor.transact(), "author"), Some("Ada".into()));
    assert_eq!(outcomes(&node.undo(&period)), [("a", AlreadyRestored)]);
    assert_eq!((outcomes(&node.undo(&undone)), json(&node)), (vec![("a", Restored)], "{}".to_owned()));
}

#[test]
fn a_text_that_exceeds_one_batch_returns() {
    let [node] = nodes();
    let piece = "0123456789".repeat(90_000);
    (0..4).for_each(|_| node.turn(|draft| draft.text_insert(&key("a"), 0, &piece)));
    let period = node.during(|| node.turn(|draft| draft.text_clear(&key("a"))));
    assert_eq!(outcomes(&node.undo(&period)), [("a", Restored)]);
    assert!(text(&node) == piece.repeat(4));
}
