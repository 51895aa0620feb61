use crate::{MINUTE, cluster, noon};
use numax::{Error, Value, expiring};
use std::time::Duration;

#[test]
fn a_value_expires_by_the_clock_of_each_node() {
    let [a, b] = cluster();
    a.turn(|| expiring::set("session", "ada", MINUTE)).unwrap();
    a.at(noon() + MINUTE - Duration::from_millis(1));
    b.at(noon() + MINUTE);
    assert_eq!(a.turn(|| expiring::get("session")), Ok(Some(Value("ada".into()))));
    assert_eq!(b.turn(|| expiring::get("session")), Ok(None));
    for ttl in [Duration::from_micros(999), Duration::MAX] {
        assert!(matches!(expiring::set("session", "", ttl), Err(Error::Invalid(_))), "{ttl:?}");
    }
}

#[test]
fn counters_add_up_within_a_window() {
    let [a, b] = cluster();
    let hit = || expiring::increment("rate", 1, MINUTE);
    a.cut(&b);
    a.concurrently(3, |_| hit().unwrap());
    b.at(noon() + Duration::from_secs(59));
    assert_eq!(b.turn(hit), Ok(1));
    a.sync(&b);
    assert_eq!(b.turn(hit), Ok(5));
    b.at(noon() + MINUTE);
    assert_eq!(b.turn(hit), Ok(1));
    assert_eq!(a.turn(|| expiring::count("rate", MINUTE)), Ok(5));
}

#[test]
fn a_total_includes_the_increments_of_concurrent_turns() {
    let [node] = cluster();
    assert_eq!(node.concurrently(3, |_| expiring::increment("rate", 1, MINUTE).unwrap()), [1, 2, 3]);
}
