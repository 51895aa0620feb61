//! Replacing the rows of a datastore, as a restore does.

use numax_replica::Engine;
use numax_store_tools::{DatastoreError, put::put, repair::repair};

use crate::node::Node;

#[test]
fn tools_read_a_new_datastore_before_a_node_has_opened_it() {
    for engine in [Engine::Redb, Engine::Fjall, Engine::Sled] {
        let node = Node::new(1, engine);
        let replaced = put::<DatastoreError>(node.path(), node.id, engine, |_| Ok(()), |_| Ok(())).unwrap();
        assert!(!replaced);
        assert_eq!(node.store().node(), node.id);
        let report = repair(node.path(), node.id, false, |_| ()).unwrap();
        assert!(report.done.is_empty(), "{report:?}");
        node.write(0..1);
        assert_eq!(node.local("k0").unwrap(), "0");
    }
}

#[test]
fn a_voter_loses_its_seat_when_its_rows_are_replaced() {
    let node = Node::new(1, Engine::Redb);
    node.write(0..1);
    let seat = node.path().join(numax_claims::SEAT_FILE);
    std::fs::write(&seat, "{}").unwrap();
    assert!(put::<DatastoreError>(node.path(), node.id, Engine::Redb, |_| Ok(()), |_| Ok(())).unwrap());
    assert!(!seat.exists());
}
