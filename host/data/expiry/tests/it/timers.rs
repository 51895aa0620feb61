//! Writes of a node whose clock no peer confirms.

use numax_expiry::Trust::{Confirmed, Disputed};
use numax_expiry::{Row, Timer, Uptime, WRITER_DELAY_MS};

use crate::node::{HOUR, Node, key};

const TWO_DAYS: i64 = 48 * HOUR as i64;
const TTL: u64 = 5000;
/// When a timer of [`TTL`] removes its row.
const END: u64 = TTL + WRITER_DELAY_MS;

fn set(node: &Node, name: &str, ttl_ms: u64) {
    let uptime = Some(node.uptime());
    node.turn(|draft, now| numax_expiry::set_with_timer(draft, &key(name), "v".into(), ttl_ms, now, uptime));
}

fn increment(node: &Node, name: &str, window_ms: u64) {
    node.turn(|draft, now| {
        numax_expiry::start_window_timer(draft, &key(name), window_ms, now, node.uptime())?;
        numax_expiry::increment(draft, &key(name), 1, window_ms, now)
    });
}

fn ahead() -> Node {
    let mut node = Node::new(1);
    node.shift(TWO_DAYS);
    node
}

#[test]
fn the_writer_ends_a_value_on_time_however_its_clock_is_set() {
    for offset_ms in [TWO_DAYS, 0, -TWO_DAYS, 2 * TWO_DAYS] {
        let mut node = ahead();
        set(&node, "k", TTL);
        node.clean(Disputed);
        node.shift(offset_ms).at(END - 1).clean(Disputed);
        assert_eq!(node.rows(), 3);
        node.at(END).clean(Disputed);
        assert_eq!(node.rows(), 0);
    }
}

#[test]
fn a_peer_and_a_restarted_writer_count_from_the_newest_timer_that_they_see() {
    let mut writer = ahead();
    let mut peer = Node::new(2);
    set(&writer, "old", HOUR);
    set(writer.at(HOUR - 1000), "new", TTL);
    peer.receive(&writer);
    writer.restart().shift(0);
    for node in [&mut writer, &mut peer] {
        node.at(HOUR).clean(Confirmed);
        node.at(HOUR + 1000 + WRITER_DELAY_MS).clean(Confirmed);
        assert_eq!(node.get("old"), None);
        node.at(HOUR + END - 1).clean(Confirmed);
        assert!(node.get("new").is_some());
        node.at(HOUR + END).clean(Confirmed);
        assert_eq!(node.rows(), 0);
    }
}

#[test]
fn a_suspended_writer_loses_no_later_value() {
    let mut writer = Node::new(1);
    let mut peer = Node::new(2);
    set(&writer, "before", 2 * HOUR);
    peer.receive(&writer);
    peer.clean(Confirmed);
    // The writer's uptime has stood still for an hour.
    set(writer.at(1).shift(HOUR as i64), "after", TTL);
    peer.at(HOUR).receive(&writer);
    peer.clean(Confirmed);
    assert!(peer.get("after").is_some());
}

#[test]
fn a_timer_does_not_end_a_later_value_or_outlast_its_own() {
    let mut writer = ahead();
    let peer = Node::new(2);
    set(&writer, "replaced", TTL);
    set(&writer, "removed", TTL);
    peer.receive(&writer);
    peer.set("replaced", "later", HOUR);
    peer.turn(|draft, now| numax_expiry::remove(draft, &key("removed"), now));
    writer.shift(0).receive(&peer);
    writer.at(END).clean(Confirmed);
    assert_eq!(writer.get("replaced").as_deref(), Some("later"));
    assert_eq!(writer.rows(), 2);
}

#[test]
fn a_count_does_not_wait_for_a_window_in_the_future() {
    let mut node = ahead();
    increment(&node, "k", TTL);
    node.clean(Disputed);
    node.shift(0).at(END).clean(Disputed);
    assert_eq!(node.rows(), 0);
}

#[test]
fn a_window_that_has_begun_keeps_its_count() {
    let mut node = Node::new(1);
    increment(node.shift(HOUR as i64), "k", HOUR);
    node.shift(0).at(HOUR + END).clean(Confirmed);
    assert_eq!(node.count("k", HOUR), 1);
    node.at(2 * HOUR + WRITER_DELAY_MS).clean(Confirmed);
    assert_eq!(node.rows(), 0);
}

/// Nodes store these bytes. Every later release must read them, so do not change them.
#[test]
fn a_stored_timer_keeps_its_meaning() {
    let write = b"\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x09";
    let timer = Timer { deadline_ms: 256, duration_ms: 5, start: Uptime { run: 7, ms: 9 } };
    assert_eq!(Row::decode(b"tv", &write[..].into()), Some(Row::Timer(timer)));
}
