//! Texts: the Yjs format, merging as a set, and editing.

use numax_crdt::family::text::{self as family, Version};
use numax_crdt::text::{
    Clocks, Document, EditError, State, UpdateError, read_state_vector, write_state_vector,
};
use numax_crdt::{Batch, Hlc, Key, Kind, Op, Put, Range, RowName, RowsInOrder, limits, text};
use proptest::prelude::*;

use crate::rows::Store;

fn edited(client: u64, edit: impl FnOnce(&mut Document)) -> (Document, State) {
    let mut document = Document::new(client);
    edit(&mut document);
    let written = document.take_written();
    (document, written)
}

fn update(hex: &str) -> Result<State, UpdateError> {
    State::read_update(&hex::decode(hex.replace(' ', "")).unwrap())
}

/// What a reader sees who has been given this.
fn shown(state: State) -> String {
    let mut document = Document::new(99);
    document.load(state);
    document.text()
}

#[test]
fn updates_are_those_of_yjs() {
    let (mut document, written) = edited(1, |doc| {
        doc.insert(0, "hi").unwrap();
        doc.insert(2, "!").unwrap();
    });
    // One client with one struct, at clock 0: a string below the root "text"; nothing is deleted.
    assert_eq!(hex::encode(written.write_update()), "010101000401047465787403686921".to_owned() + "00");
    document.remove(0, 1).unwrap();
    document.insert(1, "o").unwrap();
    // "o" between the units 1 and 2; unit 0 is deleted.
    assert_eq!(hex::encode(document.take_written().write_update()), "01010103c401010102016f0101010001");
    let all = "010301000101047465787401840100026921c401010102016f0101010001";
    assert_eq!(hex::encode(document.state().write_update()), all);
    assert_eq!(update(all).unwrap(), document.state());
    assert_eq!(hex::encode(write_state_vector(document.clocks())), "010104");
    assert_eq!(document.text(), "io!");
}

/// Made by Yjs 13.6 from two clients, 1001 and 1002, which edit right beside and over surrogate pairs at the same time;
/// what is written here was read by it, and gave the same text.
#[test]
fn yjs_and_this_read_each_other() {
    let updates = [
        "0101e90700040104746578740661f09f98806200", // a😀b
        "0101ea0700c4e90700e9070104f09f8e8900",     // 🎉 right before the pair
        "0101e90704c4e90702e9070305c3a9e6bca200",   // é漢 right behind it
        "0001e907010001",                           // the "a" goes
        "0001e907010102",                           // the pair goes
    ];
    let yjs = "0201ea0700c4e90700e9070104f09f8e8904e90700010104746578740181e907000284e907020162c4e90702e9070305c3a9e6bca201e907010003";
    let mut doc = Document::new(7);
    for hex in updates {
        assert_eq!(doc.apply_update(update(hex).unwrap()), Ok(true), "{hex}");
    }
    assert_eq!(doc.text(), "🎉é漢b");
    assert_eq!(update(yjs).unwrap(), doc.state());
    assert_eq!(hex::encode(write_state_vector(doc.clocks())), "02ea0702e90706");
    // The two deleted runs are neighbours by number, though not in the text: the normal form has one.
    let ours = yjs.replace("04e90700", "03e90700").replace("010104746578740181e9070002", "0101047465787403");
    assert_eq!(hex::encode(doc.state().write_update()), ours);
    doc.take_written();
    doc.insert(2, "😀").unwrap();
    assert_eq!(hex::encode(doc.take_written().write_update()), "01010700c4e90702e9070404f09f988000");
    assert_eq!(doc.text(), "🎉😀é漢b");
}

#[test]
fn state_vectors_lead_back_and_noise_is_refused() {
    let clocks = Clocks::from([(0, 1), (5, 300), ((1 << 53) - 1, limits::MAX_TEXT_CLOCK)]);
    assert_eq!(read_state_vector(&write_state_vector(&clocks)), Ok(clocks));
    for bad in [&[][..], &[1], &[1, 1], &[0, 0], &[255; 20], &[1, 1, 0xff, 0xff, 0xff, 0xff, 0x0f]] {
        assert!(read_state_vector(bad).is_err(), "{bad:?}");
    }
}

#[test]
fn what_is_not_plain_text_is_refused_by_name() {
    let refused = |hex: &str, why: &str| {
        let error = update(hex).unwrap_err().to_string();
        assert!(error.contains(why), "{hex}: {error}");
    };
    refused("", "unexpected end or trailing data at byte 0");
    refused("0000 00", "unexpected end or trailing data at byte 2");
    refused("01 01 01 00 04 01 04 74657874 02 68", "unexpected end or trailing data");
    refused("01 01 01 00 04 01 03 666f6f 01 68 00", "another name");
    refused("01 01 01 00 04 00 01 00 01 68 00", "nested types");
    refused("01 01 01 00 00 05 00", "collected");
    refused("01 01 01 00 24 01 04 74657874 01 61 01 68 00", "map");
    refused("01 01 01 00 06 01 04 74657874 01 61 01 31 00", "formatting");
    refused("01 01 01 00 08 01 04 74657874 01 7d 01 00", "array or map");
    refused("01 01 01 00 0f 00", "kind of struct");
    refused("01 01 01 00 04 01 04 74657874 00 00", "string");
    refused("01 01 01 00 04 01 04 74657874 02 c328 00", "string");
    refused("01 01 01 00 01 01 04 74657874 02 00", "not deleted");
    refused("01 01 01 00 01 01 04 74657874 ffffffff0f 01 01 01 00 ffffffff0f", "clock");
    refused("01 01 ffffffffffffff7f 00 04 01 04 74657874 01 68 00", "client");
    assert_eq!(update("01 01 01 00 0a 05 00").unwrap(), State::default(), "a gap says nothing");
    let long = State::read_update(&vec![0; limits::MAX_TEXT_UPDATE + 1]).unwrap_err();
    assert!(matches!(long, UpdateError::TooLarge { .. }), "{long}");
}

#[test]
fn edits_are_checked() {
    let mut doc = Document::new(1);
    doc.insert(0, "a😀b").unwrap();
    assert_eq!(doc.size(), 4);
    assert_eq!(doc.insert(5, "x"), Err(EditError::OutOfRange { index: 5, size: 4 }));
    assert_eq!(doc.remove(2, 3), Err(EditError::OutOfRange { index: 5, size: 4 }));
    assert_eq!(doc.insert(2, "x"), Err(EditError::InCharacter { index: 2 }));
    assert_eq!(doc.remove(0, 2), Err(EditError::InCharacter { index: 2 }));
    assert_eq!(doc.remove(2, 2), Err(EditError::InCharacter { index: 2 }));
    doc.insert(3, "😀").unwrap();
    doc.remove(1, 2).unwrap();
    doc.insert(1, "é").unwrap();
    assert_eq!(doc.text(), "aé😀b");
    doc.remove(u32::MAX, u32::MAX).unwrap_err();
    doc.remove(0, 0).unwrap();
    doc.insert(0, "").unwrap();
    assert_eq!(doc.size(), 5);
}

#[test]
fn what_is_typed_and_taken_back_comes_to_nothing() {
    let (mut doc, written) = edited(1, |doc| {
        doc.insert(0, "ab😀").unwrap();
        doc.remove(2, 2).unwrap();
        doc.remove(0, 2).unwrap();
    });
    assert!(written.is_empty());
    doc.insert(0, "x").unwrap();
    assert_eq!(doc.clocks(), &Clocks::from([(1, 1)]));
    assert!(doc.has_written());
}

#[test]
fn pairs_that_others_cut_become_replacement_characters() {
    let (_, pair) = edited(1, |doc| doc.insert(0, "😀").unwrap());
    // Another client puts an "x" between the halves: origin 1:0, right origin 1:1.
    let cut = update("01 01 02 00 c4 0100 0101 01 78 00").unwrap();
    let mut both = pair.clone();
    both.merge(cut);
    assert_eq!(shown(both.clone()), "\u{fffd}x\u{fffd}");
    // What a Yjs replica then has in the place of the pair wins over it, in any order.
    let replaced = update("01 01 01 00 04 01 04 74657874 06 efbfbd efbfbd 00").unwrap();
    let merged = |mut a: State, b: &State| {
        a.merge(b.clone());
        a
    };
    assert_eq!(merged(both.clone(), &replaced), merged(replaced.clone(), &both));
    assert_eq!(merged(pair.clone(), &replaced), replaced);
    // One half is deleted: the other is kept as it is, and written as Yjs has it.
    let mut half = pair;
    half.merge(update("00 01 01 01 00 01").unwrap());
    assert_eq!(State::load(&half.store()), Ok(half.clone()));
    assert_ne!(State::read_update(&half.write_update()), Ok(half.clone()));
    assert_eq!(shown(half), "\u{fffd}");
}

#[test]
fn a_paste_with_many_edits_in_it_is_loaded_as_it_was() {
    let mut wanted = String::new();
    let (_, state) = edited(1, |document| {
        document.insert(0, &"a😀".repeat(100_000)).unwrap();
        (0..3_000).rev().for_each(|at| document.insert(at * 99, "b").unwrap());
        wanted = document.text();
    });
    assert!(wanted.matches('b').count() == 3_000 && shown(state) == wanted);
}

#[test]
fn what_builds_on_missing_edits_waits_for_them() {
    let (mut one, first) = edited(1, |doc| doc.insert(0, "first ").unwrap());
    let (mut two, second) = edited(2, |doc| {
        doc.load(first.clone());
        doc.insert(6, "second").unwrap();
        doc.remove(0, 1).unwrap();
    });
    assert_eq!(one.apply_update(second.clone()), Ok(true));
    assert_eq!(one.apply_update(second.clone()), Ok(false), "nothing new");
    assert_eq!(one.text(), two.text());

    let mut late = Document::new(3);
    assert_eq!(late.apply_update(second.clone()), Err(EditError::Missing));
    late.load(second);
    assert_eq!(late.text(), "");
    late.load(first);
    assert_eq!(late.text(), "irst second");
    assert_eq!(late.state(), one.state());
    // Nobody else continues an id that is in use.
    late.insert(0, "F").unwrap();
    let (_, forged) = edited(3, |doc| doc.insert(0, "Fx").unwrap());
    assert_eq!(late.apply_update(forged), Err(EditError::Forged));
    assert_eq!(late.text(), "First second");
}

#[test]
fn items_that_wait_for_each_other_wait_for_ever() {
    // 1:0 stands right of 2:0, and that right of 1:0; and one names its own next unit.
    let ring = update("02 01 02 00 84 0100 01 62 01 01 00 84 0200 01 61 00").unwrap();
    let own = update("01 01 01 00 84 0101 02 6161 00").unwrap();
    for state in [ring, own] {
        let mut doc = Document::new(9);
        doc.load(state);
        assert_eq!(doc.text(), "");
    }
}

#[test]
fn client_ids_have_32_bits_and_differ_by_origin_and_document() {
    let mut taken = std::collections::BTreeSet::new();
    for (origin, key) in (0..4).flat_map(|origin| ["a", "b"].map(|key| (origin, key))) {
        let author = text::Author::of(&crate::history::origin(origin), &Key::new(key.to_owned()).unwrap());
        assert!(!taken.contains(&author.choose(|_| Some(0))));
        for _ in 0..3 {
            let client = author.choose(|client| Some(taken.contains(&client).into()));
            assert!(client < 1 << 32 && taken.insert(client), "{client}");
        }
    }
}

/// Each text gets a chunk from one editor and then letters from another, who has seen it empty.
#[test]
fn texts_that_nobody_else_folds_are_folded_late_and_a_few_with_each_batch() {
    let keys: Vec<_> = (0..100).map(|number| Key::new(format!("{number:03}")).unwrap()).collect();
    let mut store = Store::default();
    let mut large = Document::new(1);
    let mut small = Document::new(2);
    let mut folded = Vec::new();
    for seq in 1..=80 {
        let (editor, chunk) =
            if seq == 1 { (&mut large, "x".repeat(60_000)) } else { (&mut small, "y".into()) };
        editor.insert(0, &chunk).unwrap();
        let put = Some(Put { hlc: Hlc::ZERO, value: editor.take_written().write_update().into() });
        let row = RowName::Named(Default::default());
        let op = |key: &Key| Op {
            kind: Kind::Doc,
            key: key.clone(),
            row: row.clone(),
            takes: Vec::new(),
            put: put.clone(),
        };
        let ops = keys.iter().map(op).collect();
        store.apply(&Batch {
            origin: crate::history::origin(0),
            seq,
            hlc: Hlc::ZERO,
            heads: Vec::new(),
            ops,
        });
        folded.push(store.folds.bytes);
    }
    assert_eq!((store.folds.due.len(), &folded[..64]), (100, &[0; 64][..]));
    assert!(folded.iter().all(|bytes| *bytes < 1_200_000), "{folded:?}");
    assert_eq!(folded.iter().sum::<u64>() / 1_000_000, 6, "{folded:?}");
    large.load(small.state());
    for key in &keys {
        assert_eq!(family::read(&store.view(Kind::Doc, key)).unwrap().0, large.state());
    }
}

#[test]
fn updates_are_folded_now_and_then_and_readers_read_on() {
    let origin = crate::history::origin(0);
    let key = Key::new("t").unwrap();
    let mut store = Store::default();
    let mut doc = Document::new(1);
    let mut reader = Document::new(2);
    let mut seen = Version::default();
    let mut folds = 0;
    let mut rows_before = 0;
    let mut fold: Option<family::Fold> = None;
    for seq in 1..=700 {
        let chunk = if seq % 200 == 0 { "x".repeat(40_000) } else { format!("{seq} ") };
        doc.insert(doc.size() / 2, &chunk).unwrap();
        doc.remove(0, 1).unwrap();
        let put = Put { hlc: Hlc::ZERO, value: doc.take_written().write_update().into() };
        let row = RowName::Named(Default::default());
        let ops = vec![Op { kind: Kind::Doc, key: key.clone(), row, takes: Vec::new(), put: Some(put) }];
        store.apply(&Batch { origin, seq, hlc: Hlc::ZERO, heads: Vec::new(), ops });
        let mut rows = store.view(Kind::Doc, &key);
        // Each is written five updates after it was made, and then once more, when it is of no use.
        if seq % 5 == 0 {
            fold.iter().chain(&fold).for_each(|fold| fold.write(&mut rows).unwrap());
            fold = family::Fold::of(&rows, &key, None).unwrap();
        }
        let count = rows.scan(&Range::default(), 1000).unwrap().len();
        folds += usize::from(count < rows_before);
        rows_before = count;
        assert!(count <= 700, "{count} rows");
        if seq % 7 == 0 || seq == 700 {
            let (news, version) = family::read_since(&rows, seen).unwrap();
            reader.load(news);
            seen = version;
            assert_eq!(family::read_since(&rows, seen).unwrap(), (State::default(), seen));
            assert_eq!(reader.size(), doc.size());
        }
    }
    assert!(folds >= 10, "{folds} folds");
    assert_eq!(reader.text(), doc.text());
    let rows = store.view(Kind::Doc, &key);
    assert_eq!(family::read(&rows).unwrap(), (doc.state(), seen));
    assert_eq!(seen, Version(700));
    let bytes: usize = rows.scan(&Range::default(), 1000).unwrap().iter().map(|(_, row)| row.len()).sum();
    let told = family::stored_bytes(&rows).unwrap() as usize;
    assert!(told <= bytes && bytes < told + 10_000, "{told} of {bytes} bytes");
}

/// What somebody does to a text.
#[derive(Debug, Clone)]
enum Step {
    Insert(usize, prop::sample::Index, &'static str),
    Remove(usize, prop::sample::Index, u32),
    /// One takes another's whole state.
    Pull(usize, usize),
    /// Has the edits placed.
    Look(usize),
}

const WRITERS: usize = 3;

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let who = 0..WRITERS;
    let chunk = prop::sample::select(vec!["a", "bc", "😀", "déf", "x😀y"]);
    let step = prop_oneof![
        4 => (who.clone(), any::<prop::sample::Index>(), chunk).prop_map(|(who, at, text)| Step::Insert(who, at, text)),
        2 => (who.clone(), any::<prop::sample::Index>(), 1u32..4).prop_map(|(who, at, len)| Step::Remove(who, at, len)),
        1 => (who.clone(), who.clone()).prop_map(|(who, from)| Step::Pull(who, from)),
        1 => who.prop_map(Step::Look),
    ];
    prop::collection::vec(step, 1..40)
}

/// Plays the steps, each writer also against a plain string, and returns every update.
fn play(steps: &[Step]) -> (Vec<Document>, Vec<State>) {
    let mut docs: Vec<Document> = (1..=WRITERS as u64).map(Document::new).collect();
    let mut updates = Vec::new();
    for step in steps {
        match step {
            Step::Insert(who, at, text) => {
                let before: Vec<u16> = docs[*who].text().encode_utf16().collect();
                let at = at.index(before.len() + 1);
                if docs[*who].insert(at as u32, text).is_ok() {
                    let mut want = before;
                    want.splice(at..at, text.encode_utf16());
                    assert_eq!(docs[*who].size() as usize, want.len());
                    assert_eq!(docs[*who].text(), String::from_utf16(&want).unwrap());
                }
            }
            Step::Remove(who, at, len) => {
                let size = docs[*who].size();
                let at = at.index(size as usize + 1) as u32;
                let _ = docs[*who].remove(at, (*len).min(size - at));
            }
            Step::Pull(who, from) if who != from => {
                let state = docs[*from].state();
                updates.push(docs[*who].take_written());
                docs[*who].load(state);
            }
            Step::Pull(..) => {}
            Step::Look(who) => {
                docs[*who].text();
            }
        }
    }
    for doc in &mut docs {
        updates.push(doc.take_written());
    }
    (docs, updates)
}

/// Some updates, whole or damaged.
fn damaged() -> impl Strategy<Value = Vec<u8>> {
    let edits = prop::collection::vec((any::<prop::sample::Index>(), 0u8..12), 0..6);
    (steps(), any::<prop::sample::Index>(), edits).prop_map(|(steps, which, edits)| {
        let (_, updates) = play(&steps);
        let mut bytes = updates[which.index(updates.len())].write_update();
        for (at, byte) in edits {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        bytes
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    /// The union of all updates, in any order and grouping, is one state; every writer who is given all of it shows
    /// the same text, and so does a fresh reader.
    #[test]
    fn every_order_ends_in_the_same_text(steps in steps(), order in prop::collection::vec(any::<prop::sample::Index>(), 1..20)) {
        let (mut docs, updates) = play(&steps);
        let all = State::union(updates.clone());
        let mut shuffled = updates.clone();
        for (to, from) in order.iter().enumerate() {
            let from = from.index(shuffled.len());
            let len = shuffled.len();
            shuffled.swap(to % len, from);
        }
        let mut piecewise = Document::new(50);
        let mut merged = State::default();
        for update in shuffled {
            piecewise.load(update.clone());
            merged.merge(update);
        }
        prop_assert_eq!(&merged, &all);
        prop_assert_eq!(State::load(&all.store()).unwrap(), all.clone());
        let want = shown(all.clone());
        prop_assert_eq!(piecewise.text(), want.clone());
        prop_assert_eq!(piecewise.state(), all.clone());
        for doc in &mut docs {
            doc.load(all.clone());
            prop_assert_eq!(doc.text(), want.clone());
            prop_assert_eq!(doc.state(), all.clone());
        }
    }

    /// A diff holds what its reader lacks, and every honest update can be read.
    #[test]
    fn diffs_complete_a_replica(steps in steps()) {
        let (mut docs, updates) = play(&steps);
        for update in updates {
            prop_assert_eq!(State::read_update(&update.write_update()), Ok(update));
        }
        let known = docs[1].clocks().clone();
        let known = read_state_vector(&write_state_vector(&known)).unwrap();
        let diff = docs[0].state().since(&known).write_update();
        docs[1].load(State::read_update(&diff).unwrap());
        let one = docs[0].clocks().clone();
        let other = docs[1].clocks().clone();
        prop_assert!(one.iter().all(|(client, clock)| other.get(client) >= Some(clock)));
    }

    /// Damaged updates are refused, or are facts like any others: merging stays a union, and no document falls over.
    #[test]
    fn damaged_updates_do_no_harm(a in damaged(), b in damaged(), c in damaged()) {
        let read: Vec<State> = [a, b, c].iter().filter_map(|bytes| State::read_update(bytes).ok()).collect();
        let merge = |order: &[usize]| {
            let mut all = State::default();
            order.iter().filter_map(|at| read.get(*at)).for_each(|state| all.merge(state.clone()));
            all
        };
        let all = merge(&[0, 1, 2]);
        prop_assert_eq!(&merge(&[2, 1, 0]), &all);
        prop_assert_eq!(&merge(&[1, 2, 2, 0, 1]), &all);
        let mut grouped = merge(&[0]);
        grouped.merge(merge(&[1, 2]));
        prop_assert_eq!(&grouped, &all);
        prop_assert_eq!(State::load(&all.store()).unwrap(), all.clone());
        let want = shown(all);
        let mut editor = Document::new(77);
        for state in &read {
            editor.load(state.clone());
            let size = editor.size();
            let _ = editor.insert(size, "end");
            let _ = editor.remove(0, size.min(2));
            editor.text();
        }
        drop(want);
    }

    #[test]
    fn noise_is_refused_or_harmless(bytes: Vec<u8>) {
        drop(State::load(&bytes));
        drop(read_state_vector(&bytes));
        if let Ok(state) = State::read_update(&bytes) {
            shown(state);
        }
    }
}

#[test]
fn the_check_of_an_update_agrees_with_reading_it_whatever_byte_is_changed() {
    let mut one = Document::new(1);
    let mut other = Document::new(300);
    one.insert(0, "a😀cdé").unwrap();
    other.load(one.state());
    other.insert(4, "xyz").unwrap();
    other.remove(3, 3).unwrap();
    let update = other.state().write_update();
    let mut taken = 0;
    for (at, byte) in (0..update.len()).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
        let mut changed = update.clone();
        changed[at] = byte;
        let checked = text::check_update(&changed);
        assert_eq!(checked, State::read_update(&changed).map(drop));
        taken += usize::from(checked.is_ok());
    }
    assert!(taken > update.len() && taken < 128 * update.len(), "{taken}");
}
