//! The laws of merging, over random histories: order and repetition do not matter, and two replicas that merge their rows
//! have what applying the batches of both would have given.

use std::collections::{BTreeMap, BTreeSet};

use numax_crdt::{Batch, Kind, RowName, VersionVector, family::subkey};
use proptest::prelude::*;

use crate::{
    history::{all, play, ready, reorder, steps},
    rows::{State, Store},
};

fn applied(batches: &[Batch]) -> Store {
    let mut store = Store::default();
    batches.iter().for_each(|batch| drop(store.apply(batch)));
    store
}

/// Writes by row.
type Rows = BTreeMap<(Kind, numax_crdt::Key, Vec<u8>), BTreeSet<(numax_crdt::Dot, bytes::Bytes)>>;

/// What must be there, from the operations alone: every write that no batch took out.
fn expected(batches: &[Batch]) -> Rows {
    let mut there = BTreeMap::<_, BTreeSet<_>>::new();
    let mut gone = BTreeSet::new();
    for batch in batches {
        for op in batch.ops.iter().filter(|op| op.kind != Kind::Doc) {
            let name = (op.kind, op.key.clone(), subkey(op.kind, &op.row, &batch.origin));
            gone.extend(op.takes.iter().map(|dot| (name.clone(), *dot)));
            if let Some(put) = &op.put {
                there.entry(name).or_default().insert((batch.dot(), put.value.clone()));
            }
        }
    }
    there.retain(|name, writes| {
        writes.retain(|(dot, _)| !gone.contains(&(name.clone(), *dot)));
        !writes.is_empty()
    });
    there
}

fn check(state: &State, batches: &[Batch]) {
    let found = state.iter().filter(|((kind, ..), _)| !matches!(kind, Kind::Doc | Kind::Heads));
    let found: BTreeMap<_, BTreeSet<_>> = found
        .map(|((kind, key, sub), writes)| {
            assert!(writes.is_sorted_by(|a, b| (a.hlc, a.dot) > (b.hlc, b.dot)), "{writes:?}");
            let writes = writes.iter().map(|write| (write.dot, write.value.clone()));
            ((*kind, key.clone(), sub.to_vec()), writes.collect())
        })
        .collect();
    assert_eq!(found, expected(batches));
}

proptest! {
    #[test]
    fn every_causal_order_ends_in_the_same_state(steps in steps(), choices in prop::collection::vec(any::<u16>(), 1..40)) {
        let batches = all(&play(&steps));
        let one = applied(&batches).export();
        check(&one, &batches);
        prop_assert_eq!(one, applied(&reorder(&batches, &choices)).export());
    }

    /// What one knows and does not have any more has been taken out there, whatever the other still has.
    #[test]
    fn merging_rows_is_like_applying_what_both_have(steps in steps()) {
        let mut replicas = play(&steps);
        let [one, two, _] = &mut replicas[..] else { unreachable!() };
        let mut merged = one.store.merged(&one.vector, &mut two.store, &two.vector);
        let mut other = two.store.merged(&two.vector, &mut one.store, &one.vector);
        let both: Vec<Batch> = {
            let more = two.log.iter().filter(|batch| !one.vector.covers(batch.dot()));
            one.log.iter().chain(more).cloned().collect()
        };
        let mut vector = VersionVector::new();
        for batch in &both {
            prop_assert!(ready(&vector, batch));
            vector.advance(batch.dot());
        }
        let want = applied(&both).export();
        prop_assert_eq!(merged.export(), want.clone());
        prop_assert_eq!(other.export(), want);
    }

    /// What real histories hold fits the format, and the size that writers count with is never too small.
    #[test]
    fn what_a_batch_means_survives_the_wire(steps in steps()) {
        for batch in all(&play(&steps)) {
            let bytes = batch.encode();
            prop_assert_eq!(Batch::decode(bytes.clone()), Ok(batch.clone()));
            let bound: usize = batch.ops.iter().map(numax_crdt::Op::encoded_bound).sum();
            let empty = Batch { ops: Vec::new(), ..batch.clone() }.encode().len();
            let dots = batch.ops.iter().map(|op| op.takes.len()).sum::<usize>();
            prop_assert!(bytes.len() <= empty + bound + dots * 40);
            prop_assert!(batch.ops.iter().all(|op| op.row != RowName::Own || op.put.is_some()));
        }
    }
}
