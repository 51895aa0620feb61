//! The layouts of `docs/guides/data.md`, each on two nodes that are apart and meet again.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

use numax::test::Node;
use numax::{Error, Handlers, List, Map, Place, Range, Result, id, info, local, turn};

/// Two nodes that have met, and run this module.
fn pair(handlers: &'static Handlers) -> (Node, Node) {
    let a = Node::new(handlers);
    let b = Node::new(handlers);
    a.sync(&b);
    (a, b)
}

/// Does something on a node, as one turn.
fn on<T>(node: &Node, f: impl FnOnce() -> Result<T>) -> T {
    node.turn(f).unwrap()
}

/// What lies below a place in the names of a map.
fn below(prefix: &str) -> Range {
    Range { prefix: prefix.into(), ..Range::default() }
}

#[test]
fn a_card_that_two_people_drag_ends_in_one_column() {
    const CARDS: List = List("board:b:cards");
    const BOARD: Map = Map("board:b");
    let (a, b) = pair(&Handlers::NONE);
    let cards = on(&a, || {
        let cards = ["tea", "milk"].map(|title| {
            let card = CARDS.insert(Place::Last, "").unwrap();
            BOARD.set(format!("{card}/title"), title).unwrap();
            card
        });
        Ok(cards)
    });
    a.cut(&b);
    let drag = |column: &str, place| {
        CARDS.move_to(&cards[0], place)?;
        BOARD.set(format!("{}/column", cards[0]), column)
    };
    on(&a, || drag("done", Place::Last));
    on(&b, || drag("doing", Place::Behind(cards[1].clone())));
    a.sync(&b);
    let seen = || Ok((CARDS.all()?, BOARD.get(format!("{}/column", cards[0]))?.unwrap()));
    let (order, column) = on(&a, seen);
    assert_eq!((order.len(), order[1].0.as_str()), (2, cards[0].as_str()));
    assert_eq!(column.text(), "doing", "the later one");
    assert_eq!(on(&b, seen), (order, column));
}

#[test]
fn a_table_is_given_to_one_of_two_guests() {
    let (a, b) = pair(&Handlers::NONE);
    const TABLE: Map = Map("table:north/friday/window/20");
    let book = |node: &Node, guest: &str| {
        node.turn(|| {
            turn::lock(TABLE.0)?;
            if TABLE.get("guest")?.is_some_and(|other| other.text() != guest) {
                return Ok(false);
            }
            TABLE.set("guest", guest).map(|()| true)
        })
    };
    a.cut(&b);
    assert!(matches!(book(&b, "ann"), Err(Error::Unavailable(_))), "one of two voters is no majority");
    a.sync(&b);
    assert!(book(&b, "ann").unwrap());
    assert!(!book(&a, "bob").unwrap());
    assert!(book(&a, "ann").unwrap(), "the guest can repeat the request");
}

#[test]
fn a_chat_is_read_from_its_end_and_a_deleted_message_stays_deleted() {
    const ROOM: Map = Map("room:r");
    let (a, b) = pair(&Handlers::NONE);
    let say = |text: String| {
        let id = id();
        ROOM.set(&id, text)?;
        Ok(id)
    };
    let mut ids: Vec<String> =
        (0..100).map(|n| on(if n % 2 == 0 { &a } else { &b }, || say(n.to_string()))).collect();
    ids.sort(); // those of one millisecond come in any order
    a.cut(&b);
    on(&a, || ROOM.set(&ids[99], "edited"));
    on(&b, || ROOM.set(&ids[99], ""));
    a.sync(&b);
    let last = Range { backwards: true, limit: 50, ..Range::default() };
    let last = on(&a, || ROOM.entries(last).collect::<Result<Vec<_>>>());
    assert_eq!(last.len(), 50);
    assert!(last.iter().any(|(id, message)| *id == ids[99] && message.is_empty()));
    let older = Range { before: last.last().map(|(id, _)| id.clone()), backwards: true, ..Range::default() };
    assert_eq!(on(&b, || Ok(ROOM.entries(older).count())), 50);
}

mod measurements {
    use super::*;
    use std::time::Duration;

    numax::on!(every(Duration::from_secs(10)) => add_up);

    pub const HOURS: Map = Map("hours:s");

    /// Adds what came in to this node's own field, and empties the inbox in the same turn.
    fn add_up() -> Result {
        let mut sum = 0;
        for (key, value) in local::entries(below("in:")).collect::<Result<Vec<_>>>()? {
            sum += value.text().parse::<u64>().unwrap_or(0);
            local::remove(key)?;
        }
        let field = format!("2026-12-17T08/{}", info::node()?);
        let before = HOURS.get(&field)?.map_or(0, |old| old.text().parse().unwrap_or(0));
        HOURS.set(field, (before + sum).to_string())
    }
}

#[test]
fn measurements_of_two_nodes_are_counted_once_each() {
    use measurements::{HANDLERS, HOURS};
    let (a, b) = pair(&HANDLERS);
    a.cut(&b);
    for (node, value) in [(&a, "1"), (&b, "10"), (&a, "2"), (&b, "20")] {
        on(node, || local::set(format!("in:{}", id()), value));
        node.tick();
        node.tick();
    }
    a.sync(&b);
    let sum = || Ok(HOURS.all()?.values().map(|value| value.text().parse::<u64>().unwrap()).sum::<u64>());
    assert_eq!([on(&a, sum), on(&b, sum)], [33, 33]);
}

#[test]
fn a_note_leaves_the_list_when_its_access_is_revoked() {
    const ACCESS: Map = Map("access:plans");
    const NOTE: Map = Map("note:plans");
    numax::test::policy(
        r#"
        capabilities.maps = ["note:*", "access:*"]
        tables.notes = { maps = "note:*", columns = { title = "text" } }
        tables.access = { fields = "access:*", columns = { level = "text" }, indexes = [["field"]] }
        "#,
    );
    let query = "SELECT title, level FROM notes JOIN access USING (id) WHERE access.field = ?";
    let listed = |node: &Node| on(node, || numax::sql::query::<(String, String)>(query, ("ann",)));
    let (a, b) = pair(&Handlers::NONE);
    on(&a, || {
        ACCESS.set("ann", r#"{"level": "write"}"#)?;
        NOTE.set("title", "Plans")
    });
    a.cut(&b);
    on(&a, || ACCESS.remove("ann"));
    on(&b, || NOTE.set("title", "Mine"));
    assert_eq!(listed(&b), [("Mine".into(), "write".into())]);
    a.sync(&b);
    assert_eq!([listed(&a), listed(&b)], [[], []]);
}

#[test]
fn an_error_takes_back_the_turn_and_nothing_before_it() {
    let node = Node::new(&Handlers::NONE);
    const TRIES: numax::Counter = numax::Counter("tries");
    let check = || {
        TRIES.increment(1)?;
        turn::commit();
        TRIES.increment(10)?;
        Err::<(), _>(Error::Invalid("wrong password".into()))
    };
    assert!(node.turn(check).is_err());
    assert_eq!(on(&node, || TRIES.get()), 1);
}
