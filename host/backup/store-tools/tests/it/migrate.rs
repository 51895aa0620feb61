//! Moving rows between engines.

use numax_replica::{Engine, OpenError, Replica, engine_of};
use numax_store_tools::{DatastoreError, migrate::migrate};

use crate::node::{Node, run};

#[test]
fn any_engine_to_any_other() {
    use Engine::{Fjall, Redb, Sled};
    let node = Node::new(1, Sled);
    let hash = node.write(0..50);
    let mut from = Sled;
    for to in [Redb, Fjall, Sled, Fjall, Redb, Sled] {
        let migrated = migrate(node.path(), Some(to), |_| ()).unwrap();
        assert!((migrated.from, migrated.to) == (from, to) && migrated.rows.unwrap() > 100);
        assert_eq!(engine_of(node.path()).unwrap(), Some(to));
        let other = numax_replica::ReplicaConfig { engine: from, ..node.config.clone() };
        assert!(matches!(Replica::open(other).map(|_| ()), Err(OpenError::Store(_))));
        from = to;
    }
    assert_eq!(node.write(0..0), hash);
    assert_eq!(node.local("k49").unwrap(), "49");
    assert_eq!(migrate(node.path(), None, |_| ()).unwrap().rows, None);
}

#[test]
fn a_datastore_in_use_or_none_at_all_is_refused() {
    let node = Node::new(1, Engine::Redb);
    let to = Some(Engine::Fjall);
    assert!(matches!(migrate(node.path(), to, |_| ()), Err(DatastoreError::NoDatastore { .. })));
    let replica = node.open();
    let refused = migrate(node.path(), to, |_| ());
    assert!(matches!(refused, Err(DatastoreError::Datastore(OpenError::Locked { .. }))));
    run(replica.shutdown()).unwrap();
}
