//! Where the units of a text stand: as in Yjs, for which Yrs speaks here, and the same everywhere whatever writers claim.

use numax_crdt::codec::{put_bytes, put_varint};
use numax_crdt::text::{Author, Document, State};
use proptest::{prelude::*, sample::Index};
use yrs::{Doc, GetString, OffsetKind, Options, ReadTxn, StateVector, Text, Transact, Update};
use yrs::{block::ClientID, updates::decoder::Decode};

/// A client and a clock.
pub(crate) type Id = (u64, u32);

/// The update with these items of a client from `clock` on: origin, right origin and text.
pub(crate) fn items<'a>(
    (client, clock): Id,
    items: impl IntoIterator<Item = (Option<Id>, Option<Id>, &'a str)>,
) -> State {
    let items = Vec::from_iter(items);
    let mut out = vec![1];
    [items.len() as u64, client, clock.into()].into_iter().for_each(|number| put_varint(&mut out, number));
    for (origin, right, text) in items {
        out.push(4 | origin.map_or(0, |_| 0x80) | right.map_or(0, |_| 0x40));
        for (client, clock) in origin.into_iter().chain(right) {
            put_varint(&mut out, client);
            put_varint(&mut out, clock.into());
        }
        if origin.or(right).is_none() {
            out.extend(b"\x01\x04text");
        }
        put_bytes(&mut out, text.as_bytes());
    }
    out.push(0);
    State::load(&out).unwrap()
}

/// The update that deletes these units of a client.
pub(crate) fn deletion(client: u64, clocks: &[u32]) -> State {
    let mut out = vec![0, 1];
    let ranges = clocks.iter().flat_map(|clock| [u64::from(*clock), 1]);
    [client, clocks.len() as u64].into_iter().chain(ranges).for_each(|number| put_varint(&mut out, number));
    State::load(&out).unwrap()
}

/// What a reader sees who is given these one after the other.
pub(crate) fn shown(states: impl IntoIterator<Item = State>) -> String {
    let mut document = Document::new(99);
    states.into_iter().for_each(|state| document.load(state));
    let text = document.text();
    assert_eq!(document.size() as usize, text.encode_utf16().count());
    text
}

/// An editor in a browser.
struct Editor(Doc);

impl Editor {
    fn new(client: u64) -> Self {
        let options = Options::with_client_id(ClientID::new(client));
        Self(Doc::with_options(Options { offset_kind: OffsetKind::Utf16, ..options }))
    }

    fn text(&self) -> String {
        self.0.get_or_insert_text("text").get_string(&self.0.transact())
    }

    fn take(&self, update: &[u8]) {
        self.0.transact_mut().apply_update(Update::decode_v1(update).unwrap()).unwrap();
    }

    fn all(&self) -> Vec<u8> {
        self.0.transact().encode_state_as_update_v1(&StateVector::default())
    }

    /// Replaces `len` units from `at` on; returns the update.
    fn splice(&self, at: u32, len: u32, chunk: &str) -> State {
        let text = self.0.get_or_insert_text("text");
        let mut txn = self.0.transact_mut();
        text.remove_range(&mut txn, at, len);
        text.insert(&mut txn, at, chunk);
        State::read_update(&txn.encode_update_v1()).unwrap()
    }
}

/// A place in a text, and how many units so many characters behind it have.
fn range(text: &str, at: Index, characters: usize) -> (u32, u32) {
    let mut units = text.chars().map(|c| c.len_utf16() as u32);
    let at = units.by_ref().take(at.index(text.chars().count() + 1)).sum();
    (at, units.take(characters).sum())
}

/// A text that no other step writes, so that no two orders read the same.
fn chunk(step: usize, len: usize, pairs: bool) -> String {
    let first = |n: usize| if pairs && (step + n).is_multiple_of(3) { 0x2_0000 } else { 0x4e00 };
    (0..len).map(|n| char::from_u32((first(n) + 4 * step + n) as u32).unwrap()).collect()
}

/// What happens on one of three nodes.
#[derive(Debug, Clone)]
enum Step {
    /// An update of a client with neighbours picked blindly.
    Claim(u64, Option<Index>, Option<Index>, usize),
    Delete(Index),
    Type(Index, usize),
    Pull(usize),
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let unit = || prop::option::weighted(0.8, any::<Index>());
    let step = prop_oneof![
        6 => (0u64..3, unit(), unit(), 1usize..4).prop_map(|(who, origin, right, len)| Step::Claim(who, origin, right, len)),
        1 => any::<Index>().prop_map(Step::Delete),
        2 => (any::<Index>(), 1usize..4).prop_map(|(at, len)| Step::Type(at, len)),
        2 => (0usize..3).prop_map(Step::Pull),
    ];
    prop::collection::vec((0usize..3, step), 1..50)
}

/// Plays the steps and returns the nodes and their updates. `hostile`: no claim is refused, as if peers had sent it, and
/// claims on different nodes use the same ids.
fn play(steps: &[(usize, Step)], hostile: bool) -> (Vec<Document>, Vec<State>) {
    let mut nodes = Vec::from([3, 7, 11].map(Document::new));
    let mut updates = Vec::new();
    for (n, (at_node, step)) in steps.iter().enumerate() {
        let pulled = if let Step::Pull(from) = step { nodes[*from].state() } else { State::default() };
        let node = &mut nodes[*at_node];
        let clocks = node.clocks().clone();
        let ids: Vec<Id> =
            clocks.iter().flat_map(|(who, end)| (0..*end).map(|clock| (*who, clock))).collect();
        let unit = |at: Option<Index>| at.filter(|_| !ids.is_empty()).map(|at| *at.get(&ids));
        match step {
            Step::Claim(who, origin, right, len) => {
                let client = 4 * who + if hostile { 0 } else { *at_node as u64 };
                let first = (client, clocks.get(&client).copied().unwrap_or(0));
                let text = chunk(n, *len, hostile);
                let update = items(first, [(unit(*origin), unit(*right), &*text)]);
                let before = (node.text(), node.state());
                if hostile {
                    node.load(update.clone());
                    updates.push(update);
                } else if node.apply_update(update).is_err() {
                    assert_eq!((node.text(), node.state()), before);
                    assert!(!node.has_written());
                }
            }
            Step::Delete(at) => {
                if let Some((client, clock)) = unit(Some(*at)) {
                    node.apply_update(deletion(client, &[clock])).unwrap();
                }
            }
            Step::Type(at, len) => {
                let (at, _) = range(&node.text(), *at, 0);
                node.insert(at, &chunk(n, *len, hostile)).unwrap();
            }
            Step::Pull(_) => node.load(pulled),
        }
        updates.push(node.take_written());
    }
    (nodes, updates)
}

#[test]
fn a_letter_that_is_named_as_both_neighbours_is_refused_and_harmless_where_it_is_stored() {
    let mut node = Document::new(1000);
    node.insert(0, "_!").unwrap();
    let lie = items((3, 0), [(Some((1000, 1)), Some((1000, 1)), "..")]);
    let error = node.apply_update(lie.clone()).unwrap_err().to_string();
    assert!(error.contains("never adjacent"), "{error}");
    node.load(lie);
    node.insert(3, "PAY").unwrap();
    node.remove(0, 1).unwrap();
    assert_eq!(node.text(), "!.PAY.");
    assert_eq!(shown([node.state()]), "!.PAY.");
    // An editor may have the lie elsewhere, and is not locked out for what it types there.
    assert_eq!(node.apply_update(items((4, 0), [(Some((3, 1)), Some((1000, 1)), "?")])), Ok(true));
}

#[test]
fn halves_of_pairs_do_not_find_together_again() {
    let pairs = || items((1, 0), [(None, None, "😀😀")]);
    let between = items((2, 0), [(Some((1, 0)), Some((1, 1)), "x")]);
    assert_eq!(shown([pairs(), deletion(1, &[1, 2])]), "\u{fffd}\u{fffd}");
    assert_eq!(shown([pairs(), between, deletion(2, &[0])]), "\u{fffd}\u{fffd}😀");
}

proptest! {
    /// Editors write at the same time. A node that is given their updates reads as they do, and edits as they would.
    #[test]
    fn honest_edits_stand_where_yjs_puts_them(
        steps in prop::collection::vec((0usize..5, any::<Index>(), 0usize..3, 0usize..3, prop::option::weighted(0.3, 0usize..5)), 1..80),
    ) {
        let editors = [1, 2, 3, 4, 5].map(Editor::new);
        let mut node = Document::new(9);
        let mut updates = Vec::new();
        for (n, (who, at, remove, insert, pull)) in steps.into_iter().enumerate() {
            let editor = &editors[who];
            pull.into_iter().for_each(|from| editor.take(&editors[from].all()));
            let (at, len) = range(&editor.text(), at, remove);
            let text = chunk(n, insert, true);
            let client = who as u64 + 1;
            let mut twin = Document::new(client);
            let mut author = Author::new(client);
            twin.load(State::read_update(&editor.all()).unwrap());
            author.advance(client, twin.clocks().get(&client).copied().unwrap_or(0));
            twin.set_author(author);
            prop_assert_eq!(twin.text(), editor.text());
            twin.remove(at, len).and_then(|()| twin.insert(at, &text)).unwrap();
            let update = editor.splice(at, len, &text);
            prop_assert_eq!(&twin.take_written(), &update);
            prop_assert_eq!(node.apply_update(update.clone()).map(drop), Ok(()));
            updates.push(update);
        }
        let all = Editor::new(6);
        let late = Editor::new(7);
        editors.iter().for_each(|editor| all.take(&editor.all()));
        late.take(&node.state().write_update());
        prop_assert_eq!(node.text(), all.text());
        prop_assert_eq!(late.text(), all.text());
        prop_assert_eq!(shown(updates.into_iter().rev()), all.text());
    }

    /// Whatever nodes accept, each for itself, reads the same in editors.
    #[test]
    fn what_is_accepted_stands_where_yjs_puts_it(steps in steps()) {
        let (_, updates) = play(&steps, false);
        let all = State::union(updates.clone());
        let early = Editor::new(20);
        let late = Editor::new(21);
        updates.iter().for_each(|update| early.take(&update.write_update()));
        late.take(&all.write_update());
        let text = shown([all]);
        prop_assert_eq!(&early.text(), &text);
        prop_assert_eq!(&late.text(), &text);
    }

    /// Lies about neighbours, and different claims for one id: in any order, and loaded anew, they read the same.
    #[test]
    fn the_text_depends_on_the_set_alone(steps in steps(), swaps in prop::collection::vec(any::<(Index, Index)>(), 0..40)) {
        let (nodes, mut updates) = play(&steps, true);
        let all = State::union(updates.clone());
        let len = updates.len();
        let text = shown([State::load(&all.store()).unwrap()]);
        prop_assert_eq!(&shown(updates.clone()), &text);
        swaps.iter().for_each(|(a, b)| updates.swap(a.index(len), b.index(len)));
        prop_assert_eq!(&shown(updates), &text);
        for mut node in nodes {
            node.load(all.clone());
            prop_assert_eq!(&node.text(), &text);
        }
    }
}
