//! Random writes on two nodes before, in and after a period, compared with a model of the undo.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_api_types::UndoOutcome;
use numax_crdt::{Kind, Position, Range, family::entries, family::lists};
use numax_replica::{Draft, DraftError, Place, at_rest::StateView};
use numax_store_tools::value::Value;
use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng};

use crate::node::{Node, Period, Recorder, key, nodes, options, sync};

const SEEDS: u64 = 20;
const KINDS: [Kind; 6] = [Kind::PnCounter, Kind::Register, Kind::Map, Kind::Set, Kind::List, Kind::Doc];

/// A family, a key, and a field, element or list id.
type Entry = (Kind, String, Bytes);
/// The value of every entry. A counter at zero and an empty document are absent.
type State = BTreeMap<Entry, String>;

fn state(view: &StateView, keys: &[String]) -> State {
    let mut state = State::new();
    for (kind, name) in KINDS.into_iter().flat_map(|kind| keys.iter().map(move |name| (kind, name))) {
        let rows = view.value(kind, &key(name));
        let mut add = |part, value| state.insert((kind, name.clone(), part), value);
        match (kind, Value::of(view, kind, &key(name), 0).unwrap()) {
            (Kind::Map | Kind::Set, _) => {
                for (field, value) in entries::list(&rows, kind, &Range::default(), usize::MAX).unwrap() {
                    add(field, format!("{value:?}"));
                }
            }
            (Kind::List, _) => {
                for element in lists::list(&rows, &Range::default(), usize::MAX, &|_| false).unwrap() {
                    add(element.id.bytes().clone(), format!("{:?} at {}", element.value, element.place));
                }
            }
            (_, Value::Count(0) | Value::Register(None)) => {}
            (_, Value::Text { text, .. }) if text.is_empty() => {}
            (_, value) => _ = add(Bytes::new(), value.shown()),
        }
    }
    state
}

/// Makes one random write, and returns the entry that it changed, if any.
fn write(draft: &mut Draft, rng: &mut ChaCha8Rng, name: &str) -> Result<Option<Entry>, DraftError> {
    let key = &key(name);
    let kind = KINDS[rng.random_range(0..KINDS.len())];
    let removes = rng.random_bool(0.4);
    let field = Bytes::from(vec![rng.random_range(0..2)]);
    let value = Bytes::from(rng.random::<u32>().to_string());
    let ids = draft.list_ids(key, &Range::default(), 100)?.items;
    let id = ids.get(rng.random_range(0..=ids.len())).cloned().and_then(Position::parse);
    let mut part = Bytes::new();
    match (kind, removes, id) {
        (Kind::PnCounter, false, _) => draft.pn_counter_increment(key, rng.random_range(1..99))?,
        (Kind::PnCounter, true, _) => draft.pn_counter_decrement(key, rng.random_range(1..99))?,
        (Kind::Register, false, _) => draft.register_set(key, value)?,
        (Kind::Register, true, _) => draft.register_clear(key)?,
        (Kind::Map, false, _) => draft.map_set(key, &field, value)?,
        (Kind::Map, true, _) => draft.map_remove(key, &field)?,
        (Kind::Set, false, _) => draft.set_add(key, field.clone())?,
        (Kind::Set, true, _) => draft.set_remove(key, &field)?,
        (Kind::List, _, None) => part = draft.list_insert(key, &Place::Last, value)?.bytes().clone(),
        (Kind::List, _, Some(id)) => {
            part = id.bytes().clone();
            match (removes, rng.random_bool(0.5)) {
                (true, _) => draft.list_remove(key, &id)?,
                (_, true) => draft.list_move(key, &id, &Place::First)?,
                _ => draft.list_set(key, &id, value)?,
            }
        }
        (_, removes, _) => {
            let size = draft.text_size(key)?;
            let index = rng.random_range(0..=size);
            let removed = if removes { rng.random_range(0..=size - index) } else { 0 };
            draft.text_replace(key, index, removed, &String::from_utf8_lossy(&value))?;
        }
    }
    let part = if matches!(kind, Kind::Map | Kind::Set) { field } else { part };
    Ok((!draft.is_empty()).then(|| (kind, name.to_owned(), part)))
}

/// Writes on both nodes, partly concurrently. Returns the entries that were changed.
fn writes(nodes: &[&Node; 2], rng: &mut ChaCha8Rng, keys: &[String], count: usize) -> BTreeSet<Entry> {
    let mut changed = BTreeSet::new();
    for _ in 0..count {
        let node = nodes[rng.random_range(0..2)];
        let name = &keys[rng.random_range(0..keys.len())];
        changed.extend(node.turn(|draft| write(draft, rng, name)));
        if rng.random_bool(0.05) {
            sync(nodes);
        }
    }
    sync(nodes);
    changed
}

fn number(value: Option<&String>) -> i64 {
    value.map_or(0, |text| text.parse().unwrap())
}

/// The state after the undo, and the number of entries that must be listed as changed again.
fn expected(
    prefix: &str,
    [before, after, now]: [&State; 3],
    changed_later: &BTreeSet<Entry>,
) -> (State, usize) {
    let mut state = now.clone();
    let mut left_alone = 0;
    for entry in BTreeSet::from_iter(before.keys().chain(after.keys())) {
        let [earlier, last, current] = [before, after, now].map(|state| state.get(entry));
        let restored = match entry.0 {
            _ if !entry.1.starts_with(prefix) || earlier == last => continue,
            Kind::PnCounter => Some(number(current) - number(last) + number(earlier))
                .filter(|sum| *sum != 0)
                .map(|sum| sum.to_string()),
            _ if current == earlier => continue,
            _ if changed_later.contains(entry) => {
                left_alone += 1;
                continue;
            }
            _ => earlier.cloned(),
        };
        match restored {
            Some(value) => state.insert(entry.clone(), value),
            None => state.remove(entry),
        };
    }
    (state, left_alone)
}

#[test]
fn an_undo_matches_the_model_can_be_repeated_and_can_be_undone() {
    let [one, two] = nodes();
    let nodes = [&one, &two];
    let mut totals = [0, 0];
    for seed in 0..SEEDS {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let prefix = format!("{seed}/in");
        let keys = ["in1", "in2", "out"].map(|name| format!("{seed}/{name}"));
        let undo = |node: &Node, period: &Period| {
            let mut host = Recorder::default();
            node.undo_with(period, options(&prefix), &mut host).unwrap();
            sync(&nodes);
            let count = |outcome| host.entries.iter().filter(|entry| entry.outcome == outcome).count();
            [UndoOutcome::Restored, UndoOutcome::ChangedAgain].map(count)
        };
        writes(&nodes, &mut rng, &keys, 40);
        let period = one.during(|| drop(writes(&nodes, &mut rng, &keys, 30)));
        let changed_later = writes(&nodes, &mut rng, &keys, 15);
        let start = one.view();
        let [before, after, now] = [&period.0, &period.1, &start].map(|view| state(view, &keys));
        let (wanted, left_alone) = expected(&prefix, [&before, &after, &now], &changed_later);

        let counts = undo(&one, &period);
        assert_eq!((state(&two.view(), &keys), counts[1]), (wanted.clone(), left_alone), "seed {seed}");
        let undone = Period(start, one.view());
        assert_eq!(
            (undo(&two, &period), state(&one.view(), &keys)),
            ([0, left_alone], wanted),
            "seed {seed}"
        );
        assert_eq!((undo(&two, &undone), state(&one.view(), &keys)), ([counts[0], 0], now), "seed {seed}");
        totals = [totals[0] + counts[0], totals[1] + counts[1]];
    }
    assert!(totals[0] > 80 && totals[1] > 20, "too few cases: {totals:?}");
    assert_eq!(one.replica.state_hash().unwrap(), two.replica.state_hash().unwrap());
}
