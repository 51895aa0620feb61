//! Replaced content is collected, and editors still converge. Yrs is the reference for content and size.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{mix, text::read_state_vector};
use yrs::{
    Any, Array, ArrayPrelim, ClientID, Doc, In, Map, MapPrelim, Options, Out, ReadTxn, StateVector, Text,
    TextPrelim, Transact, TransactionMut, UndoManager,
    types::ToJson,
    updates::{decoder::Decode, encoder::Encode},
};

use crate::{
    Budget, Content, Error, MAX_DOCUMENT, ReadLimits, RichDocument, Update,
    segment::{Segment, Source},
};

/// A document whose segments replicate as rows do: a removal takes out only the writes that it has seen.
#[derive(Default)]
struct Node {
    document: RichDocument,
    /// By the number of the write.
    rows: BTreeMap<u64, (Bytes, Segment)>,
    removed: BTreeSet<u64>,
    last_write: u64,
}

impl Node {
    fn apply(&mut self, update: &[u8]) -> Result<(), Error> {
        let news = self.document.news(&Update::decode(update)?)?;
        self.document.check(&news)?;
        self.document.add(news);
        self.document.commit(&mut Budget { read: 8 << 20, write: 4 << 20, rows: 128 });
        self.record_rows();
        Ok(())
    }

    /// Stores an update without compacting anything, so that its garbage stays as in an earlier release.
    fn store(&mut self, update: &[u8]) {
        let (id, segment) = Segment::new(Update::decode(update).unwrap(), Source::Edit);
        self.document.segments.insert(id, segment);
        self.record_rows();
    }

    fn record_rows(&mut self) {
        let segments = &self.document.segments;
        self.removed.extend(self.rows.extract_if(.., |_, (id, _)| !segments.contains_key(id)).map(|it| it.0));
        for (id, segment) in segments {
            if self.rows.values().all(|(known, _)| known != id) {
                self.last_write += 1;
                let loaded = Segment::new(segment.update.clone(), Source::Edit).1;
                self.rows.insert(self.last_write, (id.clone(), loaded));
            }
        }
    }

    fn pull(&mut self, other: &Self) {
        self.removed.extend(&other.removed);
        self.rows.extend(other.rows.clone());
        self.rows.retain(|write, _| !self.removed.contains(write));
        self.refresh();
    }

    fn refresh(&mut self) {
        for (id, segment) in self.rows.values() {
            if !self.document.segments.contains_key(id) {
                self.document.count_loaded(segment);
                self.document.segments.insert(id.clone(), segment.clone());
            }
        }
        self.document.segments.retain(|id, _| self.rows.values().any(|(known, _)| known == id));
        self.document.sweep_if_due();
    }

    fn restart(&mut self) {
        self.document = RichDocument::default();
        self.refresh();
    }

    fn diff(&self, editor: &Doc) -> Vec<u8> {
        self.document
            .diff(&read_state_vector(&editor.transact().state_vector().encode_v1()).unwrap())
            .unwrap()
    }

    fn json(&self) -> serde_json::Value {
        let limits = ReadLimits { memory: usize::MAX, is_late: &|| false };
        Content::of(&self.document, 0, &limits).unwrap().json().unwrap()
    }

    /// Asserts that a new reader gets the reference's content, in at most twice its bytes.
    #[track_caller]
    fn assert_serves(&self, reference: &Doc) {
        let reader = editor(99);
        let wanted = state(reference).len();
        let diff = self.diff(&reader);
        receive(&reader, &diff);
        assert!(content(&reader) == content(reference));
        assert!(diff.len() <= 2 * wanted, "a reader loads {} bytes instead of {wanted}", diff.len());
    }

    /// Asserts that it stores at most twice the reference's bytes, besides small segments that wait for their merge.
    #[track_caller]
    fn assert_stores(&self, reference: &Doc) {
        let sizes = self.document.segments.values().map(Segment::size);
        let stored = sizes.filter(|size| *size >= 1 << 10).sum::<usize>();
        let wanted = state(reference).len();
        assert!(stored <= 2 * wanted, "{stored} bytes are stored instead of {wanted}");
    }
}

fn editor(client: u64) -> Doc {
    Doc::with_client_id(client)
}

/// An editor that keeps all deleted content.
fn archivist(client: u64) -> Doc {
    Doc::with_options(Options { skip_gc: true, ..Options::with_client_id(ClientID::new(client)) })
}

fn state(editor: &Doc) -> Vec<u8> {
    editor.transact().encode_state_as_update_v1(&StateVector::default())
}

fn content(editor: &Doc) -> Any {
    editor.get_or_insert_map("root").to_json(&editor.transact())
}

fn receive(editor: &Doc, update: &[u8]) {
    editor.transact_mut_with("node").apply_update(yrs::Update::decode_v1(update).unwrap()).unwrap();
}

fn edit(editor: &Doc, change: impl FnOnce(&yrs::MapRef, &mut TransactionMut<'_>)) -> Vec<u8> {
    let root = editor.get_or_insert_map("root");
    let mut txn = editor.transact_mut();
    change(&root, &mut txn);
    txn.encode_update_v1()
}

/// Replaces a table.
fn set_rows(editor: &Doc, rows: u32) -> Vec<u8> {
    edit(editor, |root, txn| {
        let table = root.insert(txn, "rows", ArrayPrelim::default());
        for number in 0..rows {
            table.push_front(txn, MapPrelim::from([("id", number), ("x", 1), ("y", 2)]));
        }
    })
}

#[test]
fn a_replaced_table_leaves_only_its_ids() {
    let mut node = Node::default();
    let writer = editor(1 << 31);
    for _ in 0..40 {
        node.apply(&set_rows(&writer, 100)).unwrap();
        node.assert_serves(&writer);
        node.assert_stores(&writer);
    }
}

#[test]
fn the_loser_of_concurrent_replacements_is_collected_without_a_deletion() {
    let mut node = Node::default();
    let writers = [editor(1), editor(2)];
    for _ in 0..20 {
        let updates = writers.each_ref().map(|writer| set_rows(writer, 100));
        for update in &updates {
            node.apply(update).unwrap();
            writers.iter().for_each(|writer| receive(writer, update));
        }
    }
    node.assert_serves(&writers[0]);

    node.apply(&set_rows(&writers[0], 100)).unwrap();
    node.apply(&edit(&writers[1], |root, txn| _ = root.insert(txn, "rows", false))).unwrap();
    receive(&writers[1], &state(&writers[0]));
    node.assert_serves(&writers[1]);

    // Each writer is new, and has not loaded the document.
    let mut node = Node::default();
    let reference = editor(0);
    for round in 0..20 {
        let update = set_rows(&editor(mix(round) >> 32), 100);
        node.apply(&update).unwrap();
        receive(&reference, &update);
    }
    node.assert_serves(&reference);
}

#[test]
fn deleting_a_type_frees_what_was_deleted_in_it_before() {
    let mut node = Node::default();
    let writer = editor(1);
    let shape =
        writer.get_or_insert_map("root").insert(&mut writer.transact_mut(), "shape", MapPrelim::default());
    let text = shape.insert(&mut writer.transact_mut(), "text", TextPrelim::new("ab".repeat(2000)));
    node.apply(&state(&writer)).unwrap();
    for round in 0..20 {
        let update = edit(&writer, |_, txn| {
            for step in 0..100 {
                shape.insert(txn, "x", step);
                shape.insert(txn, "y", step);
                text.remove_range(txn, round * 100 + step, 1);
            }
        });
        node.apply(&update).unwrap();
    }
    node.restart();
    let removal = edit(&writer, |root, txn| drop(root.remove(txn, "shape")));
    node.apply(&removal).unwrap();
    node.assert_serves(&writer);
    node.assert_stores(&writer);
}

#[test]
fn overwritten_and_appended_values_are_joined() {
    let mut node = Node::default();
    let writer = editor(1 << 31);
    let list =
        writer.get_or_insert_map("root").insert(&mut writer.transact_mut(), "list", ArrayPrelim::default());
    node.apply(&state(&writer)).unwrap();
    for step in 0..300 {
        node.apply(&edit(&writer, |root, txn| _ = root.insert(txn, "key", step))).unwrap();
    }
    node.assert_serves(&writer);
    for step in 0..300 {
        node.apply(&edit(&writer, |_, txn| _ = list.push_back(txn, step))).unwrap();
    }
    node.assert_serves(&writer);
}

#[test]
fn an_editor_that_keeps_its_history_uploads_it_once() {
    let mut node = Node::default();
    let writer = archivist(1);
    let reference = editor(0);
    (0..8).for_each(|_| receive(&reference, &set_rows(&writer, 4000)));
    let history = state(&writer);
    assert!(history.len() > 1 << 20);
    node.apply(&history).unwrap();
    node.assert_serves(&reference);
    assert!(node.document.news(&Update::decode(&history).unwrap()).unwrap().is_empty());
}

#[test]
fn a_stored_document_that_is_full_of_garbage_is_served_small_and_takes_edits() {
    let mut node = Node::default();
    let writer = editor(1);
    // The keys of overwritten maps are what fills it.
    let replace = || {
        let entries = (0..100).map(|number| (format!("{number:01000}"), true));
        edit(&writer, |root, txn| _ = root.insert(txn, "map", MapPrelim::from_iter(entries)))
    };
    while node.document.size() <= MAX_DOCUMENT {
        node.store(&replace());
    }
    node.restart();
    node.assert_serves(&writer);
    for _ in 0..12 {
        node.apply(&replace()).unwrap();
    }
    node.assert_stores(&writer);
}

#[test]
fn a_reader_of_a_large_document_gets_nothing_that_was_deleted() {
    let mut node = Node::default();
    let author = editor(2);
    let offline = editor(1);
    let root = author.get_or_insert_map("root");
    let body = root.insert(&mut author.transact_mut(), "body", TextPrelim::new("secret public"));
    let draft = root.insert(&mut author.transact_mut(), "draft", TextPrelim::new("secret"));
    root.insert(&mut author.transact_mut(), "image", "x".repeat(2 << 20));
    node.apply(&state(&author)).unwrap();
    receive(&offline, &state(&author));
    let deletions = edit(&author, |root, txn| {
        body.remove_range(txn, 0, "secret ".len() as u32);
        draft.remove_range(txn, 0, 1);
        root.remove(txn, "draft");
        root.insert(txn, "title", "public");
    });
    node.apply(&deletions).unwrap();
    // No deletion names these two: one is in a deleted text, and the other loses to the author's entry.
    let losers = edit(&offline, |root, txn| {
        let Some(Out::YText(draft)) = root.get(txn, "draft") else { panic!("no draft") };
        draft.push(txn, "secret");
        root.insert(txn, "title", "secret");
    });
    node.apply(&losers).unwrap();

    let has_typed = editor(3);
    has_typed.get_or_insert_text("other").push(&mut has_typed.transact_mut(), "a");
    for reader in [editor(4), has_typed] {
        for _ in 0..2 {
            let diff = node.diff(&reader);
            assert!(!diff.windows(5).any(|bytes| bytes == b"ecret"));
            node.restart();
        }
        receive(&reader, &node.diff(&reader));
        assert!(content(&reader) == content(&author));
    }
}

#[test]
fn a_full_document_takes_a_replacement() {
    let mut node = Node::default();
    let writer = editor(1);
    let set = |key: usize| {
        let image = MapPrelim::from([("image", "x".repeat(MAX_DOCUMENT / 12 - 1000))]);
        edit(&writer, |root, txn| _ = root.insert(txn, key.to_string(), image))
    };
    (0..12).chain([0]).for_each(|key| node.apply(&set(key)).unwrap());
    assert!(matches!(node.apply(&set(12)), Err(Error::LargeDocument(_))));
}

struct Random(u64);

impl Random {
    fn below(&mut self, limit: u32) -> u32 {
        self.0 += 1;
        (mix(self.0) % u64::from(limit)) as u32
    }

    fn value(&mut self) -> In {
        match self.below(5) {
            0 => MapPrelim::from([("a", In::from(ArrayPrelim::from([1, 2]))), ("b", 3.into())]).into(),
            1 => ArrayPrelim::from(
                (0..self.below(40)).map(|it| MapPrelim::from([("a", it)])).collect::<Vec<_>>(),
            )
            .into(),
            2 => TextPrelim::new("nested").into(),
            _ => self.below(1000).into(),
        }
    }

    /// Makes one edit in a shared type or below it. Returns false for other values.
    fn edit(&mut self, shared: Option<Out>, txn: &mut TransactionMut<'_>) -> bool {
        let descends = self.below(5) > 0;
        let removes = self.below(4) == 0;
        match shared {
            Some(Out::YMap(map)) => match ["a", "b", "c"][self.below(3) as usize] {
                key if descends && self.edit(map.get(txn, key), txn) => {}
                key if removes => drop(map.remove(txn, key)),
                key => drop(map.insert(txn, key, self.value())),
            },
            Some(Out::YArray(list)) => match self.below(list.len(txn) + 1) {
                at if descends && self.edit(list.get(txn, at), txn) => {}
                at if removes && at < list.len(txn) => list.remove(txn, at),
                at => drop(list.insert(txn, at, self.value())),
            },
            Some(Out::YText(text)) => match self.below(text.len(txn) + 1) {
                at if removes && at < text.len(txn) => text.remove_range(txn, at, 1),
                at => text.insert(txn, at, "word "),
            },
            _ => return false,
        }
        true
    }
}

/// Three editors are often offline, and use three nodes that seldom hear from each other.
fn history(seed: u64) {
    let mut random = Random(seed << 32);
    let reference = editor(0);
    let mut nodes = [1, 2, 3].map(|number| Node { last_write: number << 32, ..Node::default() });
    let editors = [editor(mix(seed) >> 32), editor(mix(!seed) >> 32), archivist(1 << 31)];
    let mut undo = UndoManager::new();
    undo.expand_scope(&editors[0], &editors[0].get_or_insert_map("root"));
    let push = |editor: &Doc, node: &mut Node| {
        let known = numax_crdt::text::write_state_vector(&node.document.clocks());
        let update = editor.transact().encode_state_as_update_v1(&StateVector::decode_v1(&known).unwrap());
        node.apply(&update).unwrap();
    };
    for _ in 0..200 {
        let writer = &editors[random.below(3) as usize];
        let at = random.below(3) as usize;
        let [node, other] = nodes.get_disjoint_mut([at, (at + 1) % 3]).unwrap();
        receive(&reference, &edit(writer, |root, txn| _ = random.edit(Some(Out::YMap(root.clone())), txn)));
        undo.reset();
        match random.below(20) {
            0 => node.restart(),
            1..5 => node.pull(other),
            5 | 6 if undo.undo_blocking() => receive(&reference, &state(&editors[0])),
            7 if undo.redo_blocking() => receive(&reference, &state(&editors[0])),
            _ => {}
        }
        if random.below(2) == 0 {
            push(writer, node);
        }
        if random.below(3) == 0 {
            receive(writer, &node.diff(writer));
        }
    }
    let [first, second, third] = &mut nodes;
    editors.iter().for_each(|editor| push(editor, first));
    first.pull(second);
    first.pull(third);
    second.pull(first);
    third.pull(first);
    let mut direct = Node::default();
    direct.store(&state(&reference));
    for (node, editor) in nodes.iter().zip(&editors) {
        node.assert_serves(&reference);
        receive(editor, &node.diff(editor));
        assert_eq!(content(editor), content(&reference));
        assert_eq!(node.json(), direct.json());
    }
}

/// `SEEDS` sets their number.
#[test]
fn random_histories_converge() {
    let seeds = 0..std::env::var("SEEDS").map_or(20, |seeds| seeds.parse().unwrap());
    let failed = seeds.filter(|seed| std::panic::catch_unwind(|| history(*seed)).is_err());
    assert_eq!(failed.collect::<Vec<_>>(), [0; 0], "these seeds failed");
}

#[test]
fn json_keeps_every_digit_of_a_number_in_an_embed() {
    let writer = editor(1);
    let mut node = Node::default();
    let text = writer.get_or_insert_text("body");
    let numbers = Vec::from_iter((1..200).map(|n| f64::from(n) / 7.0 + 0.1));
    for number in &numbers {
        let embed = Any::from(vec![*number]);
        let mut txn = writer.transact_mut();
        let end = text.len(&txn);
        text.insert_embed(&mut txn, end, embed);
    }
    node.apply(&state(&writer)).unwrap();
    let json = node.json();
    let read = json["body"].as_array().unwrap().iter().map(|op| op["insert"][0].as_f64().unwrap());
    assert_eq!(Vec::from_iter(read), numbers);
}
