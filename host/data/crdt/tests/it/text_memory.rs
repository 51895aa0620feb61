//! What a document says of its memory, against what it has allocated.

use numax_crdt::text::{Document, State};

use crate::text_order::{deletion, items};

/// Drops a document; it must have said no less than nine tenths of what that frees, and no more than twice.
fn weigh(what: &str, document: Document) {
    let said = document.memory();
    let freed = allocation_counter::measure(|| drop(document));
    // Allocators round up, which counts for the many short texts.
    let held = -(freed.bytes_current + 8 * freed.count_current) as usize;
    println!("{what}: says {said}, holds {held}");
    assert!((held / 10 * 9..held * 2).contains(&said), "{what}: says {said}, holds {held}");
}

/// Weighs a text as the turn that writes it holds it, and as a reader does.
fn check(what: &str, write: impl Fn(&mut Document)) {
    let [mut writer, mut twin, mut reader] = [1 << 52; 3].map(Document::new);
    write(&mut writer);
    let early = writer.memory();
    writer.written();
    assert!(
        early >= writer.memory() / 10 * 9,
        "{what}: {early} before the edits are placed, then {}",
        writer.memory()
    );
    weigh(&format!("{what}, written"), writer);
    write(&mut twin);
    let stored = twin.state().store();
    reader.load(State::load(&stored).unwrap());
    weigh(&format!("{what}, loaded from {} bytes", stored.len()), reader);
}

#[test]
fn of_typed_text() {
    check("typed", |document| {
        for n in 0..5_000u32 {
            let at = n.wrapping_mul(2_654_435_761) % (document.size() + 1);
            document.insert(at, "some words ").unwrap();
            if n % 3 == 0 {
                document.remove(at / 2, 4).unwrap();
            }
        }
    });
    check("pasted", |document| document.insert(0, &"x".repeat(500_000)).unwrap());
}

#[test]
fn of_many_holes() {
    check("holes", |document| {
        document.apply_update(items((7, 0), [(None, None, &*"a".repeat(100_000))])).unwrap();
        document.apply_update(deletion(7, &Vec::from_iter((0..50_000).map(|n| 2 * n)))).unwrap();
    });
}

fn crowd(origin: Option<(u64, u32)>) -> State {
    State::union((100..20_100).map(|client| items((client, 0), [(origin, None, "a")])).collect())
}

#[test]
fn of_many_clients() {
    check("clients", |document| assert_eq!(document.apply_update(crowd(None)), Ok(true)));
}

#[test]
fn of_what_waits() {
    let mut document = Document::new(0);
    document.load(crowd(Some((1, 0))));
    weigh("waiting", document);
}
