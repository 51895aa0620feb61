//! The pages of values that the dashboard shows.

use numax_api_types::views::SummaryQuery;
use numax_crdt::Key;
use numax_crdt::limits::MAX_KEY;
use numax_replica::{Draft, Engine};
use numax_store_tools::summary::{PAGE, values};

use crate::node::{Node, commit, key, run};

#[test]
fn hidden_reserved_keys_take_no_place_on_a_page() {
    let numbered = |prefix: &str, count| Vec::from_iter((0..count).map(|n| format!("{prefix}{n:03}")));
    // `__nx` sorts just before the reserved keys, and `__nx0` just after them.
    let visible = [numbered("A", PAGE - 1), vec!["__nx".into(), "__nx0".into()], numbered("a", 10)].concat();
    let reserved = numbered("__nx/kv/", 3 * PAGE);
    let mut greatest = b"__nx/".to_vec();
    greatest.resize(MAX_KEY, u8::MAX);
    for engine in Engine::ALL {
        let node = Node::new(1, engine);
        let replica = node.open();
        let write = |draft: &mut Draft| {
            for name in visible.iter().chain(&reserved) {
                draft.counter_increment(&key(name), 1).unwrap();
            }
            draft.counter_increment(&Key::new(greatest.clone()).unwrap(), 1).unwrap();
            draft.set_add(&key("__nx/releases"), "a".into()).unwrap();
        };
        commit(&replica, |draft| draft.as_system(write));
        run(replica.shutdown()).unwrap();
        let store = node.store();
        let page = |prefix: &str, cursor: &str, hide_reserved| {
            let prefix = prefix.to_owned();
            let cursor = cursor.to_owned();
            let query = SummaryQuery { prefix, cursor, hide_reserved, ..SummaryQuery::default() };
            Vec::from_iter(values(store.rows(), &query).unwrap().into_iter().map(|(_, value)| value.name))
        };
        assert_eq!(page("", "", true), visible[..=PAGE]);
        assert_eq!(page("", "counters __nx", true), visible[PAGE..]);
        assert_eq!(page("_", "", true), ["__nx", "__nx0"]);
        assert_eq!(page("__nx/", "", true), reserved[..=PAGE]);
        assert_eq!(page("", "counters __nx", false), reserved[..=PAGE]);
    }
}
