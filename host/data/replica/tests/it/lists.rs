//! Lists: what goes behind or before what, who is moved, and whatever others do meanwhile.

use bytes::Bytes;
use numax_crdt::Position;
use numax_replica::{Draft, DraftError, Place};
use numax_store::Survives;

use crate::common::{Node, bytes, exchange, key};

fn read(draft: &mut Draft) -> String {
    let page = draft.list_entries(&key("l"), None, None, false, 1000).unwrap();
    assert_eq!((page.items.len() as u64, page.next), (draft.list_size(&key("l")).unwrap(), None));
    page.items.iter().map(|(_, value)| String::from_utf8(value.to_vec()).unwrap()).collect()
}

fn shown(node: &Node) -> String {
    read(&mut node.draft())
}

fn push(draft: &mut Draft, text: &str) -> Vec<Position> {
    text.chars().map(|c| draft.list_insert(&key("l"), &Place::Last, bytes(&c.to_string())).unwrap()).collect()
}

fn insert(draft: &mut Draft, place: Place, text: &str) -> Position {
    draft.list_insert(&key("l"), &place, bytes(text)).unwrap()
}

#[test]
fn elements_go_where_they_are_put() {
    let mut node = Node::new(1);
    let mut ids = Vec::new();
    node.commit(|draft| {
        ids = push(draft, "bd");
        insert(draft, Place::First, "a");
        insert(draft, Place::Behind(ids[0].clone()), "c");
        insert(draft, Place::Before(ids[1].clone()), "-");
        assert_eq!(read(draft), "abc-d");
    });
    node.core.flush(true).unwrap();
    node.commit(|draft| {
        insert(draft, Place::Before(ids[0].clone()), "A");
        insert(draft, Place::Behind(ids[1].clone()), "e");
        draft.list_set(&key("l"), &ids[0], bytes("B")).unwrap();
        assert_eq!(read(draft), "aABc-de");
    });
    assert_eq!(shown(&node), "aABc-de");
    assert!(ids.iter().all(|id| id.to_string().parse() == Ok(id.clone())));
    let node = node.crash(Survives::SyncedOnly).unwrap();
    assert_eq!(shown(&node), "aABc-de");
}

#[test]
fn one_that_is_gone_says_where_it_stood() {
    let mut node = Node::new(1);
    let mut ids = Vec::new();
    node.commit(|draft| ids = push(draft, "abcd"));
    node.commit(|draft| {
        draft.list_remove(&key("l"), &ids[1]).unwrap();
        draft.list_remove(&key("l"), &ids[2]).unwrap();
        draft.list_remove(&key("l"), &ids[2]).unwrap();
        assert_eq!(read(draft), "ad");
    });
    node.commit(|draft| {
        insert(draft, Place::Behind(ids[2].clone()), "3");
        insert(draft, Place::Before(ids[1].clone()), "1");
        assert_eq!(read(draft), "a13d");
        let error = draft.list_set(&key("l"), &ids[1], bytes("b")).unwrap_err();
        assert!(matches!(error, DraftError::NotFound(_)), "{error}");
        assert!(draft.list_move(&key("l"), &ids[1], &Place::First).is_err());
    });
    let page = node.draft().list_entries(&key("l"), Some(&ids[1]), None, false, 1).unwrap();
    assert_eq!((&page.items[0].1, page.next.is_some()), (&bytes("3"), true));
}

#[test]
fn an_id_that_is_made_up_closes_no_end_of_the_list() {
    let mut draft = Node::new(1).draft();
    // Steps with the greatest number, and with the least.
    for (number, named) in [
        (*b"\xc7\x7f\xff\xff\xff\xff\xff\xff\xff", Place::Behind as fn(_) -> _),
        (*b"\x38\x80\0\0\0\0\0\0\0", Place::Before),
    ] {
        let id = Position::parse([&number[..], b"writer\x80\x80"].concat().repeat(239).into()).unwrap();
        assert!(matches!(draft.list_insert(&key("l"), &named(id), bytes("x")), Err(DraftError::Invalid(_))));
    }
}

#[test]
fn who_is_moved_keeps_its_id_and_its_value() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut ids = Vec::new();
    one.commit(|draft| ids = push(draft, "abcde"));
    exchange(&mut [&mut one, &mut two]);
    one.commit(|draft| {
        draft.list_move(&key("l"), &ids[0], &Place::Last).unwrap();
        draft.list_move(&key("l"), &ids[3], &Place::Before(ids[1].clone())).unwrap();
        assert_eq!(read(draft), "dbcea");
    });
    assert_eq!(shown(&one), "dbcea");
    // Meanwhile it is written, and another one is moved.
    two.commit(|draft| {
        draft.list_set(&key("l"), &ids[0], bytes("A")).unwrap();
        draft.list_move(&key("l"), &ids[4], &Place::First).unwrap();
    });
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(shown(&one), "edbcA");
    one.commit(|draft| {
        insert(draft, Place::Behind(ids[0].clone()), "!");
        draft.list_remove(&key("l"), &ids[3]).unwrap();
        assert_eq!(read(draft), "ebcA!");
    });
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(shown(&two), "ebcA!");
    let mut three = Node::new(3);
    three.take_state(&mut two, 50);
    assert_eq!((shown(&three), three.hash()), ("ebcA!".to_string(), two.hash()));
}

#[test]
fn what_each_inserts_in_a_row_stays_together_also_where_two_parts_meet() {
    for backwards in [false, true] {
        let mut one = Node::new(1);
        let mut two = Node::new(2);
        let mut ends = Vec::new();
        one.commit(|draft| ends = push(draft, "[]"));
        exchange(&mut [&mut one, &mut two]);
        for (node, text) in [(&mut one, "aaaaaaaa"), (&mut two, "bbbbbbbb")] {
            let mut last: Option<Position> = None;
            for c in text.chars() {
                // Each in a turn of its own: as somebody types, or fills a list from its end.
                node.commit(|draft| {
                    let place = match (&last, backwards) {
                        (Some(last), false) => Place::Behind(last.clone()),
                        (Some(last), true) => Place::Before(last.clone()),
                        (None, false) => Place::Behind(ends[0].clone()),
                        (None, true) => Place::Before(ends[1].clone()),
                    };
                    last = Some(insert(draft, place, &c.to_string()));
                });
            }
        }
        exchange(&mut [&mut one, &mut two]);
        let text = shown(&one);
        assert!(text.contains("aaaaaaaa") && text.contains("bbbbbbbb"), "{text}");
    }
    // Each part grows on its own side.
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut ids = Vec::new();
    one.commit(|draft| ids = push(draft, "AB"));
    exchange(&mut [&mut one, &mut two]);
    for _ in 0..3 {
        one.commit(|draft| _ = insert(draft, Place::Before(ids[1].clone()), "b"));
        two.commit(|draft| _ = insert(draft, Place::Behind(ids[0].clone()), "a"));
    }
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(shown(&one), "AaaabbbB");
}

#[test]
fn pages_go_both_ways_and_between_elements() {
    let mut node = Node::new(1);
    let all: String = (0..600).map(|n| char::from(b'a' + (n % 26) as u8)).collect();
    let mut ids = Vec::new();
    node.commit(|draft| ids = push(draft, &all));
    node.core.flush(true).unwrap();
    node.commit(|draft| draft.list_move(&key("l"), &ids[0], &Place::Last).unwrap());
    let mut draft = node.draft();
    push(&mut draft, "!");
    let want = format!("{}a!", &all[1..]);
    for back in [false, true] {
        let mut found: Vec<Bytes> = Vec::new();
        let mut at: Option<Position> = None;
        loop {
            let (after, before) = if back { (None, at.as_ref()) } else { (at.as_ref(), None) };
            let page = draft.list_entries(&key("l"), after, before, back, 70).unwrap();
            found.extend(page.items.into_iter().map(|(_, value)| value));
            match page.next {
                Some(next) => at = Some(next),
                None => break,
            }
        }
        if back {
            found.reverse();
        }
        assert_eq!(String::from_utf8(found.concat()).unwrap(), want, "back: {back}");
    }
    let part = draft.list_entries(&key("l"), Some(&ids[10]), Some(&ids[14]), true, 9).unwrap();
    assert_eq!(part.items.iter().map(|(id, _)| id).collect::<Vec<_>>(), [&ids[13], &ids[12], &ids[11]]);
}
