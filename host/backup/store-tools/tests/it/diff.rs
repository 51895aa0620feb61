//! Differences: of nodes that have not talked, and of one that lost a row.

use numax_replica::{Engine, at_rest::ROWS};
use numax_store::{ALL_KEYS, FsGenerations, Generations, Table, WriteBatch};
use numax_store_tools::diff::{Options, Verdict, diff};

use crate::node::{Node, commit, key, run, send};

#[test]
fn batches_on_their_way_are_no_fault_and_a_lost_row_is_one() {
    let a = Node::new(1, Engine::Redb);
    let b = Node::new(2, Engine::Fjall);
    a.write(0..20);
    let here = a.open();
    let there = b.open();
    send(&here, &there);
    run(there.shutdown()).unwrap();
    run(here.shutdown()).unwrap();
    let compare = |all| diff(&a.store(), &b.store(), &Options { all, ..Options::default() }, |_| ()).unwrap();
    assert!(compare(false).is_equal());

    let here = a.open();
    commit(&here, |draft| {
        draft.register_set(&key("r3"), "new".into()).unwrap();
        draft.set_remove(&key("s"), b"19").unwrap();
        draft.text_insert(&key("t"), 0, "text").unwrap();
    });
    run(here.shutdown()).unwrap();
    let found = compare(true);
    assert!(found.a_lacks.is_empty() && found.b_lacks.len() == 1);
    assert_eq!(found.differences.len(), 3);
    assert!(found.differences.iter().all(|one| one.verdict == Verdict::Behind), "{found:?}");

    let here = a.open();
    let there = b.open();
    send(&here, &there);
    run(there.shutdown()).unwrap();
    run(here.shutdown()).unwrap();
    assert!(compare(false).is_equal());
    {
        let rows = FsGenerations::open(&b.path().join(ROWS), Engine::Fjall, None).unwrap().current();
        let all = rows.scan(Table::Rows, ALL_KEYS, false, 1000).unwrap();
        let (name, _) = all.iter().find(|(name, _)| name.ends_with(b"\x0112")).unwrap();
        let mut batch = WriteBatch::new();
        batch.delete(Table::Rows, name.clone());
        rows.commit(batch).unwrap();
        rows.sync().unwrap();
    }
    let found = compare(false);
    let [one] = &found.differences[..] else { panic!("{found:?}") };
    assert_eq!((one.row.as_str(), one.verdict), ("element 12", Verdict::RowsOfB));
    let a = a.store();
    let b = b.store();
    assert!(found.lines(&a, &b, false).join("\n").contains("numax repair --data B"));
    assert_eq!(found.json(&a, &b)["differences"][0]["verdict"], "rows-of-b");
}
