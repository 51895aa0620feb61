use super::*;
use crate::table::LIFETIME;
use crate::{Frame, MAX_STATE};
use numax_crdt::NodeId;

const ADA: u64 = 7;

/// Three nodes with a clock. A connection is a node's index and a number.
struct Cluster {
    nodes: Vec<Presence>,
    now: Instant,
}

fn cursor(client: u64, clock: u64, text: &str) -> Cursor {
    Cursor { client, clock, state: (!text.is_empty()).then(|| format!(r#"{{"a":"{text}"}}"#)) }
}

impl Cluster {
    fn new() -> Cluster {
        let now = Instant::now();
        Cluster { nodes: (0..3).map(|_| Presence::new(Box::new(Some), now)).collect(), now }
    }

    fn send(&mut self, (node, connection): (usize, u64), cursor: Cursor) {
        self.nodes[node].set(connection, cursor, false, self.now).unwrap();
        self.wait(Duration::ZERO);
    }

    fn announce(&mut self, (node, connection): (usize, u64), cursor: Cursor) {
        self.nodes[node].set(connection, cursor, true, self.now).unwrap();
        self.wait(Duration::ZERO);
    }

    fn close(&mut self, (node, connection): (usize, u64)) {
        self.nodes[node].leave(connection, self.now);
        self.wait(Duration::ZERO);
    }

    fn pong(&mut self, (node, connection): (usize, u64)) {
        assert!(self.nodes[node].needs_ping(connection));
        self.nodes[node].confirm(connection);
        self.wait(Duration::ZERO);
    }

    /// Advances the clock, and delivers all messages. As on the bus, a node also receives its own.
    fn wait(&mut self, time: Duration) {
        self.now += time;
        for from in (0..self.nodes.len()).cycle().take(12) {
            self.nodes[from].tick(self.now);
            for payload in self.nodes[from].take_unsent(usize::MAX) {
                assert!(payload.len() <= 64 << 10);
                for node in &mut self.nodes {
                    node.receive((NodeId::default(), from as u64), payload.clone(), self.now).unwrap();
                }
            }
        }
    }

    /// What a new editor on each node receives. All nodes must agree.
    fn shown(&self) -> Vec<Cursor> {
        let all: Vec<_> = self.nodes.iter().map(read_all).collect();
        assert!(all.iter().all(|cursors| *cursors == all[0]), "{all:?}");
        all[0].clone()
    }
}

fn read_all(node: &Presence) -> Vec<Cursor> {
    let mut position = 0;
    let mut all = Vec::new();
    while let Some(message) = node.read(u64::MAX, &mut position) {
        let Ok(Frame::Cursors(cursors)) = Frame::decode(message) else { panic!("not an awareness message") };
        all.extend(cursors);
    }
    all.sort_by_key(|cursor| cursor.client);
    all
}

#[test]
fn an_echo_introduces_nothing_even_after_its_owner_has_left() {
    let mut cluster = Cluster::new();
    cluster.announce((0, 1), cursor(ADA, 1, "ada"));
    cluster.send((0, 2), cursor(ADA, 1, "ada"));
    cluster.send((0, 2), cursor(8, 1, "bo"));
    assert!(!cluster.nodes[0].needs_ping(1));
    cluster.close((0, 1));
    cluster.send((0, 2), cursor(ADA, 1, "ada"));
    assert_eq!(cluster.shown(), [cursor(ADA, 1, ""), cursor(8, 1, "bo")]);
    cluster.wait(LIFETIME);
    assert_eq!(cluster.shown(), []);
}

#[test]
fn a_live_owner_keeps_its_cursor() {
    for other in [(0, 2), (1, 2)] {
        let mut cluster = Cluster::new();
        cluster.announce((0, 1), cursor(ADA, 1, "ada"));
        cluster.announce(other, cursor(ADA, 50, ""));
        cluster.announce(other, cursor(ADA, 50, "forged"));
        cluster.pong((0, 1));
        cluster.wait(CHALLENGE_TIMEOUT);
        assert_eq!(cluster.shown(), [cursor(ADA, 1, "ada")]);
        cluster.send((0, 1), cursor(ADA, 2, "moved"));
        cluster.close((0, 1));
        assert_eq!(cluster.shown(), [cursor(ADA, 2, "")]);
    }
}

#[test]
fn a_node_that_has_just_opened_the_document_first_learns_the_owners() {
    let mut cluster = Cluster::new();
    cluster.announce((0, 1), cursor(ADA, 1, "ada"));
    cluster.nodes[1] = Presence::new(Box::new(Some), cluster.now + Duration::from_secs(1));
    cluster.announce((1, 2), cursor(ADA, 50, "forged"));
    cluster.nodes[0].receive(Sender::default(), Frame::CursorQuery.encode(), cluster.now).unwrap();
    cluster.wait(Duration::ZERO);
    cluster.pong((0, 1));
    cluster.wait(CHALLENGE_TIMEOUT);
    assert_eq!(cluster.shown(), [cursor(ADA, 1, "ada")]);
}

#[test]
fn a_client_that_reconnects_gets_its_cursor_back() {
    for new in [(0, 2), (1, 2)] {
        for old_connection in ["closes before", "closes after", "stays silent"] {
            let mut cluster = Cluster::new();
            cluster.announce((0, 1), cursor(ADA, 5, "ada"));
            if old_connection == "closes before" {
                cluster.close((0, 1));
            }
            cluster.announce(new, cursor(ADA, 5, "ada"));
            if old_connection == "stays silent" {
                cluster.wait(CHALLENGE_TIMEOUT);
            }
            cluster.close((0, 1));
            assert_eq!(cluster.shown(), [cursor(ADA, 6, "ada")], "{new:?} {old_connection}");
            cluster.send(new, cursor(ADA, 6, "moved"));
            assert_eq!(cluster.shown(), [cursor(ADA, 7, "moved")]);
            cluster.close(new);
            assert_eq!(cluster.shown(), [cursor(ADA, 7, "")]);
        }
    }
}

#[test]
fn a_cursor_of_a_lost_node_moves_and_a_late_removal_is_undone() {
    let mut cluster = Cluster::new();
    cluster.announce((2, 1), cursor(ADA, 5, "ada"));
    cluster.nodes.pop();
    cluster.announce((0, 2), cursor(ADA, 5, "back"));
    cluster.wait(CHALLENGE_TIMEOUT);
    assert_eq!(cluster.shown(), [cursor(ADA, 6, "back")]);
    for node in &mut cluster.nodes {
        node.receive(Sender::default(), cursor(ADA, 9, "").to_message(), cluster.now).unwrap();
    }
    cluster.pong((0, 2));
    assert_eq!(cluster.shown(), [cursor(ADA, 10, "back")]);
}

#[test]
fn a_cursor_that_another_tab_has_relayed_goes_to_its_client() {
    for own in [(0, 2), (1, 2)] {
        let mut cluster = Cluster::new();
        cluster.announce((0, 1), cursor(1, 1, "first tab"));
        cluster.send((0, 1), cursor(ADA, 1, "second tab"));
        cluster.announce(own, cursor(ADA, 1, "second tab"));
        cluster.close(own);
        assert_eq!(cluster.shown(), [cursor(1, 1, "first tab"), cursor(ADA, 2, "")]);
    }
}

#[test]
fn the_limits_of_a_connection_count_only_its_present_cursors() {
    let now = Instant::now();
    let mut node = Presence::new(Box::new(Some), now);
    let mut set = |cursor| node.set(1, cursor, false, now);
    for client in 0..1000 {
        assert_eq!(set(cursor(client, 1, "a")).and(set(cursor(client, 2, ""))), Ok(()));
    }
    let large = "x".repeat(MAX_STATE - 100);
    assert_eq!(set(cursor(0, 3, &large)).and(set(cursor(1, 3, &large))), Ok(()));
    assert_eq!(set(cursor(2, 3, &large)), Err(Dropped::ConnectionFull));
    assert_eq!((0..100).try_for_each(|client| set(cursor(client, 4, "a"))), Ok(()));
    assert_eq!(set(cursor(100, 4, "a")), Err(Dropped::ConnectionFull));
    assert_eq!(set(cursor(99, 5, "moved")), Ok(()));
    node.leave(1, now);
    assert!(read_all(&node).iter().all(|cursor| cursor.state.is_none()));
}

#[test]
fn without_memory_the_previous_state_stays() {
    let now = Instant::now();
    let mut node = Presence::new(Box::new(|message| (message.len() < 100).then_some(message)), now);
    node.set(1, cursor(ADA, 1, "small"), true, now).unwrap();
    assert_eq!(node.set(1, cursor(ADA, 2, &"x".repeat(100)), false, now), Err(Dropped::NoMemory));
    assert_eq!(read_all(&node), [cursor(ADA, 1, "small")]);
}

#[test]
fn a_large_state_crosses_nodes_in_parts_and_is_dropped_if_one_is_lost() {
    let mut cluster = Cluster::new();
    let largest = |clock, letter: &str| cursor(ADA, clock, &letter.repeat(MAX_STATE - 8));
    cluster.announce((0, 1), largest(1, "a"));
    assert!(cluster.shown() == [largest(1, "a")]);
    let mut parts = Vec::new();
    for (clock, letter) in [(2, "b"), (3, "c")] {
        cluster.nodes[0].set(1, largest(clock, letter), false, cluster.now).unwrap();
        parts.push(cluster.nodes[0].take_unsent(1));
    }
    for payload in parts[0][..4].iter().chain(&parts[1][4..]) {
        cluster.nodes[1].receive(Sender::default(), payload.clone(), cluster.now).unwrap();
    }
    assert!(read_all(&cluster.nodes[1]) == [largest(1, "a")]);
    cluster.send((0, 1), largest(4, "d"));
    assert!(cluster.shown() == [largest(4, "d")]);
}

#[test]
fn a_small_state_crosses_nodes_as_a_y_websocket_message() {
    let now = Instant::now();
    let mut node = Presence::new(Box::new(Some), now);
    node.set(1, cursor(ADA, 1, "b"), true, now).unwrap();
    assert_eq!(node.take_unsent(1), [&b"\x01\x0d\x01\x07\x01\x09{\"a\":\"b\"}"[..]]);
}
