//! Updates within the limits that take the square of their size if each item is placed by a walk or a copy.

use numax_crdt::text::{Document, State};

use crate::text_order::{deletion, items, shown};

/// The text after these updates, which a reader who loads it sees too.
fn applied(updates: impl IntoIterator<Item = State>) -> String {
    let mut document = Document::new(0);
    for update in updates {
        let update = State::read_update(&update.write_update()).unwrap();
        assert_eq!(document.apply_update(update), Ok(true));
    }
    let text = document.text();
    assert!(shown([State::load(&document.take_written().store()).unwrap()]) == text);
    text
}

fn paste() -> State {
    items((7, 0), [(None, None, &*"a".repeat(900_000))])
}

#[test]
fn a_paste_that_is_split_from_back_to_front() {
    let splits = (0..30_000).rev().map(|n| (Some((7, 30 * n)), Some((7, 30 * n + 1)), "b"));
    assert!(applied([paste(), items((6, 0), splits)]) == format!("ab{}", "a".repeat(29)).repeat(30_000));
}

#[test]
fn a_paste_that_is_riddled_with_holes() {
    let holes: Vec<u32> = (0..225_000).map(|n| 4 * n).collect();
    assert_eq!(applied([paste(), deletion(7, &holes)]).len(), 675_000);
}

#[test]
fn many_clients_at_one_origin() {
    let crowd = |first: u64| {
        State::union(
            (0..60_000)
                .map(|n| items((first + 2 * n, 0), [(None, None, ["a", "b"][first as usize % 2])]))
                .collect(),
        )
    };
    assert!(applied([crowd(100), crowd(101)]) == "ab".repeat(60_000));
}

#[test]
fn many_items_of_one_client_at_one_origin() {
    let crowd = |client, text| items((client, 0), vec![(Some((1, 0)), None, text); 200_000]);
    let text = applied([items((1, 0), [(None, None, "_")]), crowd(2, "a"), crowd(3, "b")]);
    assert!(text == format!("_{}{}", "a".repeat(200_000), "b".repeat(200_000)));
}

#[test]
fn many_clients_that_wait_for_the_end_of_a_dialogue() {
    let one = items((1, 0), (0..35_000u32).map(|n| (n.checked_sub(1).map(|n| (2, n)), None, "a")));
    let two = items((2, 0), (0..35_000).map(|n| (Some((1, n)), None, "b")));
    let crowd = (100..35_100).map(|client| items((client, 0), [(Some((2, 34_999)), None, "c")]));
    let text = applied([State::union(crowd.chain([one, two]).collect())]);
    assert!(text == "ab".repeat(35_000) + &"c".repeat(35_000));
}

#[test]
fn a_reader_with_no_news_does_not_walk_over_what_waits() {
    let mut document = Document::new(0);
    document.load(items((2, 0), vec![(Some((1, 0)), None, "a"); 100_000]));
    let allocated = allocation_counter::measure(|| document.load(State::default()));
    assert!(allocated.bytes_total < 10_000, "{allocated:?}");
}

#[test]
fn removals_cannot_make_a_stored_text_many_times_as_large() {
    let mut document = Document::new(1 << 52);
    document.insert(0, &"x".repeat(2_000)).unwrap();
    let pasted = document.take_written().write_update().len();
    (0..1_000).for_each(|at| document.remove(at, 1).unwrap());
    let removed = document.take_written().write_update().len();
    let state = document.state();
    assert!(state.store().len() < 2 * (pasted + removed), "{}", state.store().len());
    assert_eq!(State::load(&state.store()).unwrap(), state);
    assert!(State::read_update(&state.store()).is_err(), "no editor writes that form");
}
