//! Lists on positions: order, pages, moves, and how long positions become.

use bytes::Bytes;
use numax_crdt::{
    Batch, Dot, Hlc, Key, Kind, Op, Position, Put, Range, RowName,
    family::lists::{self, Element},
    position::{Insertion, Side},
    rows::next,
};

use crate::{history::origin, rows::Store};

#[derive(Default)]
struct List {
    store: Store,
    seq: u64,
    inserted: i64,
}

impl List {
    fn write(&mut self, name: &Bytes, value: Option<Bytes>) {
        self.seq += 1;
        let kind = Kind::List;
        let key = Key::new("l").unwrap();
        let row = RowName::Named(name.clone());
        let takes = numax_crdt::family::entries::dots(&self.store.view(kind, &key), kind, name).unwrap();
        let put = value.map(|value| Put { hlc: Hlc::from_u64(self.seq), value });
        let ops = vec![Op { kind, key, row, takes, put }];
        let dot = Dot { origin: origin(1), seq: self.seq };
        self.store.apply(&Batch { origin: dot.origin, seq: dot.seq, hlc: Hlc::ZERO, heads: Vec::new(), ops });
    }

    fn read(&mut self, range: &Range, limit: usize) -> Vec<Element> {
        let view = self.store.view(Kind::List, &Key::new("l").unwrap());
        lists::list(&view, range, limit, &|_| false).unwrap()
    }

    fn text(&mut self) -> String {
        let all = self.read(&Range::default(), 1000);
        all.iter().map(|element| String::from_utf8(element.value.to_vec()).unwrap()).collect()
    }

    fn place(&mut self, at: usize) -> Position {
        let all = self.read(&Range::default(), 1000);
        self.inserted += 1;
        let left = at.checked_sub(1).map(|at| &all[at].place);
        let right = all.get(at).map(|element| &element.place);
        let at = Insertion { side: Side::Behind, left, right, writer: 9, fresh: self.inserted, again: false };
        Position::between(at, |_| true).unwrap()
    }

    fn insert(&mut self, at: usize, value: &'static str) -> Position {
        let id = self.place(at);
        self.write(id.bytes(), Some(Bytes::from_static(value.as_bytes())));
        id
    }
}

#[test]
fn moved_elements_keep_their_ids_and_pages_go_on_in_both_directions() {
    let mut list = List::default();
    let ids: Vec<Position> =
        ["a", "b", "c", "d", "e"].into_iter().enumerate().map(|(at, v)| list.insert(at, v)).collect();
    assert!(ids.is_sorted());
    let place = list.place(5);
    list.write(&lists::place_row(&ids[1]), Some(place.bytes().clone()));
    assert_eq!(list.text(), "acdeb");
    let place = list.place(0);
    list.write(&lists::place_row(&ids[3]), Some(place.bytes().clone()));
    list.insert(2, "x");
    assert_eq!(list.text(), "daxceb");
    let all = list.read(&Range::default(), 100);
    assert_eq!((&all[0].id, &all[5].id), (&ids[3], &ids[1]));
    for back in [false, true] {
        for limit in 1..7 {
            let mut seen = Vec::new();
            let mut rest = Range { back, ..Range::default() };
            loop {
                let page = list.read(&rest, limit);
                assert!(page.len() <= limit);
                let Some(last) = page.last() else { break };
                rest = rest.behind(&last.order());
                seen.extend(page);
            }
            if back {
                seen.reverse();
            }
            assert_eq!(seen, all, "{limit} at once");
        }
    }
    let part = Range { from: next(&all[0].order()), to: Some(all[4].order()), back: false };
    assert_eq!(list.read(&part, 100), all[1..4]);
    // Who goes, goes from where it stands.
    list.write(ids[1].bytes(), None);
    list.write(&lists::place_row(&ids[1]), None);
    list.write(ids[0].bytes(), None);
    assert_eq!(list.text(), "dxce");
}

/// Things to do above, things done below, and new ones at the border: each part grows on its own side.
#[test]
fn positions_stay_short_where_two_parts_of_a_list_meet() {
    let mut above: Vec<Position> = Vec::new();
    let mut below: Vec<Position> = Vec::new();
    let mut longest = 0;
    for n in 1..=20_000_i64 {
        // Two nodes in turns, of which each writes on its own side.
        let (side, writer) = if n % 2 == 0 { (Side::Behind, 1) } else { (Side::Before, 2) };
        let at = Insertion { side, left: above.last(), right: below.last(), writer, fresh: n, again: false };
        let new = Position::between(at, |_| false).expect("there is room");
        longest = longest.max(new.bytes().len());
        if side == Side::Behind { above.push(new) } else { below.push(new) }
    }
    assert!(longest < 200, "{longest} bytes");
    below.reverse();
    assert!(above.iter().chain(&below).is_sorted());
}

#[test]
fn what_two_insert_in_a_row_at_one_place_stays_apart() {
    let base = |writer, fresh, left, right| {
        let at = Insertion { side: Side::Behind, left, right, writer, fresh, again: false };
        Position::between(at, |_| false).unwrap()
    };
    let left = base(1, 1, None, None);
    let right = base(1, 2, None, None);
    let right = if left < right { right } else { base(1, 3, Some(&left), None) };
    for seed in 0..200 {
        let run = |writer: u64| {
            let mut run: Vec<Position> = Vec::new();
            for n in 0..5 {
                let left = run.last().unwrap_or(&left);
                let at = Insertion {
                    side: Side::Behind,
                    left: Some(left),
                    right: Some(&right),
                    writer,
                    fresh: seed * 5 + n + 1,
                    again: false,
                };
                let new = Position::between(at, |id| run.contains(id)).unwrap();
                run.push(new);
            }
            run
        };
        let one = run(70 + seed as u64);
        let two = run(7);
        assert!(one.iter().max() < two.iter().min() || two.iter().max() < one.iter().min());
    }
}
