//! Looking at datastores changes nothing, and a log leads back to its datastore.

use std::fs;

use numax_api_types::{KeyFacts, KeyQuery};
use numax_crdt::names::OriginPattern;
use numax_crdt::{Kind, NodeId};
use numax_replica::Engine;
use numax_store_tools::{
    DatastoreError,
    inspect::inspect,
    log::{Filter, export},
    look::keys,
    replay::replay,
    store::Store,
    value::{Value, get},
};
use tempfile::TempDir;

use crate::node::{Node, commit, key, run};

#[test]
fn values_rows_and_batches_are_shown() {
    for engine in Engine::ALL {
        let node = Node::new(1, engine);
        node.write(0..7);
        let replica = node.open();
        commit(&replica, |draft| {
            draft.map_set(&key("m"), b"f", "v".into()).unwrap();
            draft.pn_counter_decrement(&key("n"), 4).unwrap();
            draft.list_insert(&key("l"), &numax_replica::Place::Last, "e".into()).unwrap();
            draft.text_insert(&key("t"), 0, "text").unwrap();
        });
        run(replica.shutdown()).unwrap();
        let store = node.store();
        let found = get(&store, &key("n"), &Kind::ALL).unwrap();
        assert_eq!(found, [(Kind::Counter, Value::Count(7)), (Kind::PnCounter, Value::Count(-4))]);
        for (name, shown) in [("m", "{f=v}"), ("l", "[e]"), ("t", "text"), ("s", "[3, 4, 5, 6]")] {
            assert_eq!(get(&store, &key(name), &Kind::ALL).unwrap()[0].1.shown(), shown);
        }
        let all = keys(&store, &KeyQuery::default()).unwrap();
        let mut paged = Vec::new();
        let mut query = KeyQuery { limit: Some(3), ..KeyQuery::default() };
        loop {
            let page = keys(&store, &query).unwrap();
            assert!((1..=3).contains(&page.keys.len()));
            paged.extend(page.keys);
            query.cursor = page.next;
            if query.cursor.is_none() {
                break;
            }
        }
        let names = |keys: &[KeyFacts]| -> Vec<_> {
            keys.iter().map(|found| format!("{} {}", found.family, found.key)).collect()
        };
        assert_eq!((names(&paged), all.next), (names(&all.keys), None));
        let some = KeyQuery { prefix: "r".to_owned(), limit: Some(3), ..KeyQuery::default() };
        let found = keys(&store, &some).unwrap();
        assert_eq!(names(&found.keys), ["registers r0", "registers r1", "registers r2"]);

        let [set] = &inspect(&store, &key("s"), &Kind::ALL).unwrap()[..] else { panic!() };
        let lines = set.lines(100).join("\n");
        assert!(lines.contains("element 5: present, by ") && lines.contains("written here"), "{lines}");
        assert!(set.json(100)["rows"].as_array().unwrap().len() == 5 && !set.batches.is_empty());
        assert!(Store::open(&node.path().join("log"), None).is_err());
    }
}

#[test]
fn a_log_leads_back_to_the_state() {
    let node = Node::new(1, Engine::Redb);
    let new = TempDir::new().unwrap();
    let hash = node.write(0..40);
    let lines = |filter: &Filter| {
        let mut out = Vec::new();
        let done = export(node.path(), filter, &mut out).unwrap();
        (done, out)
    };
    let (done, all) = lines(&Filter::default());
    assert_eq!((done.records, done.left_out), (40, 0));
    let file = new.path().join("log.jsonl");
    fs::write(&file, all).unwrap();
    let segments = node.path().join("log");
    for (n, source) in [&file, node.path(), &segments].map(|path| path.to_path_buf()).iter().enumerate() {
        let made = replay(source, &new.path().join(n.to_string()), NodeId([9; 32]), Engine::Fjall).unwrap();
        assert_eq!((made.batches, made.state_hash), (40, hash), "{}", source.display());
    }
    let origin = OriginPattern::parse("0101");
    let some = Filter { origin, seq: Some(5..=6), key: Some(key("n")), ..Filter::default() };
    let (done, some) = lines(&some);
    assert_eq!((done.records, done.left_out), (2, 38));
    fs::write(&file, some).unwrap();
    let refused = replay(&file, &new.path().join("part"), NodeId([9; 32]), Engine::Redb);
    assert!(matches!(refused, Err(DatastoreError::Unfit(_))), "{refused:?}");
    assert_eq!(node.write(0..0), hash);
}
