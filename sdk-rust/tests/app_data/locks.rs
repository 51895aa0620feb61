use crate::{MINUTE, cluster, noon};
use numax::test::Node;
use numax::{Counter, Error, Result, claims, turn};
use std::panic::{AssertUnwindSafe, catch_unwind};

const SOLD: Counter = Counter("sold");

/// Sells one of two seats, and returns whether there was one.
fn sell(node: &Node) -> Result<bool> {
    node.turn(|| {
        turn::lock("seats")?;
        let is_free = SOLD.get()? < 2;
        SOLD.increment(is_free.into())?;
        Ok(is_free)
    })
}

#[test]
fn only_the_majority_can_lock() {
    let [a, b, c] = cluster();
    c.cut(&a);
    c.cut(&b);
    assert!(matches!(sell(&c), Err(Error::Unavailable(_))));
    assert!(matches!(c.turn(|| turn::once("a")), Err(Error::Unavailable(_))));
    assert_eq!((sell(&a), sell(&b)), (Ok(true), Ok(true)));
    b.cut(&a);
    b.sync(&c);
    assert_eq!(sell(&c), Ok(false));
}

#[test]
fn concurrent_turns_take_the_lock_one_after_another() {
    let [node] = cluster();
    assert_eq!(node.concurrently(4, |_| sell(&node).unwrap()), [true, true, false, false]);
    assert_eq!(node.concurrently(3, |_| turn::once("a").unwrap()), [true, false, false]);
    let orders = [["a", "b"], ["b", "a"]];
    assert_eq!(node.concurrently(2, |n| turn::lock(orders[n])), [Ok(()), Ok(())]);
}

#[test]
fn a_receipt_replicates_and_follows_the_clock() {
    let [a, b] = cluster();
    let once =
        |node: &Node| node.turn(|| Ok::<_, Error>([turn::once("day")?, turn::once_for("minute", MINUTE)?]));
    assert_eq!((once(&a), once(&b)), (Ok([true, true]), Ok([false, false])));
    b.at(noon() + MINUTE * (24 * 60 - 1));
    assert_eq!(once(&b), Ok([false, true]));
    b.at(noon() + MINUTE * 24 * 60);
    assert_eq!(once(&b), Ok([true, true]));
}

#[test]
fn a_commit_point_under_a_lock_stops_the_guest() {
    let steps: [fn(); 2] = [|| numax::sleep(MINUTE / 60_000), || drop(claims::claim("name", "ada"))];
    for step in steps {
        let [node] = cluster();
        let locked = || node.turn(|| turn::lock("seats").and_then(|()| SOLD.increment(1)).map(|()| step()));
        let stopped = catch_unwind(AssertUnwindSafe(locked)).unwrap_err();
        assert!(stopped.downcast_ref::<String>().unwrap().contains("while it held a"));
        assert_eq!(node.turn(|| SOLD.get()), Ok(0));
        node.turn(|| turn::lock("seats").map(|()| turn::commit()).map(|()| step())).unwrap();
    }
}
