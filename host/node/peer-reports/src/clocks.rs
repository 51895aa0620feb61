//! How far each member's clock is from this node's, and the time that follows from that.
//!
//! An offset holds until one of the two clocks is set. A node notices when its own is, and then measures again. So a guest's call
//! uses the stored offsets, and normally waits for no peer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use numax_api_types::views::MAX_CLOCK_SKEW_MS;
use numax_crdt::NodeId;
use numax_expiry::{CLOCK_TOLERANCE_MS, ClusterTime};

use crate::Inspector;

/// How often a clock that agrees is measured again, for its drift.
const DRIFT_INTERVAL: Duration = Duration::from_secs(600);

/// How often any other clock is measured again, because it may have been corrected.
const CORRECTION_INTERVAL: Duration = Duration::from_secs(10);

/// How long each attempt waits for a report. The first request on a link can overtake its hello, and is then dropped.
const ATTEMPT_TIMEOUTS_MS: [u64; 3] = [500, 2_000, 5_000];

/// How long a caller waits for a peer's first offset while no other peer confirms this node's clock, and how often it looks.
const FIRST_OFFSET_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(crate) struct Clocks {
    /// The last reading of this node's monotonic clock and wall clock.
    own: Option<(Instant, u64)>,
    peers: BTreeMap<NodeId, PeerClock>,
}

struct PeerClock {
    /// How far it is ahead. Older versions report no clock.
    offset_ms: Option<i64>,
    is_linked: bool,
    asked: Instant,
    /// Callers wait for its first reply until then.
    awaited_until: Option<Instant>,
}

impl PeerClock {
    fn agrees(&self) -> bool {
        self.offset_ms.is_some_and(|offset| offset.unsigned_abs() <= CLOCK_TOLERANCE_MS)
    }
}

impl Clocks {
    /// Takes a reading of the wall clock. If that clock was set, forgets all offsets and returns true.
    fn note_own(&mut self, own_ms: u64, now: Instant) -> bool {
        let was_set = self.was_set(own_ms, now);
        self.own = Some((now, own_ms));
        if was_set {
            self.peers.clear();
        }
        was_set
    }

    /// Whether the wall clock has moved against the monotonic clock since the last reading.
    fn was_set(&self, own_ms: u64, now: Instant) -> bool {
        self.own.is_some_and(|(before, before_ms)| {
            let expected_ms = before_ms.saturating_add(now.duration_since(before).as_millis() as u64);
            own_ms.abs_diff(expected_ms) > CLOCK_TOLERANCE_MS
        })
    }

    /// How far the cluster's time is ahead of this node's clock, or 0 if that is not known.
    fn correction_ms(&self, own_ms: u64, now: Instant) -> i64 {
        if self.peers.values().all(PeerClock::agrees) || self.was_set(own_ms, now) {
            return 0;
        }
        self.time(own_ms, now).map_or(0, |time| time.now_ms.wrapping_sub(own_ms).cast_signed())
    }

    /// Notes that a linked peer is being asked.
    fn ask(&mut self, peer: NodeId, now: Instant) {
        let awaited_until = Some(now + FIRST_OFFSET_TIMEOUT);
        let new = PeerClock { offset_ms: None, is_linked: true, asked: now, awaited_until };
        let clock = self.peers.entry(peer).or_insert(new);
        clock.is_linked = true;
        clock.asked = now;
    }

    /// Takes the current links and members, and returns the peers whose clock must be measured.
    fn due(&mut self, linked: &BTreeSet<NodeId>, members: &BTreeSet<NodeId>, now: Instant) -> Vec<NodeId> {
        self.peers.retain(|peer, clock| {
            clock.is_linked = linked.contains(peer);
            clock.is_linked || members.contains(peer)
        });
        let is_due = |peer: &NodeId| {
            self.peers.get(peer).is_none_or(|clock| {
                now.duration_since(clock.asked)
                    >= if clock.agrees() { DRIFT_INTERVAL } else { CORRECTION_INTERVAL }
            })
        };
        linked.iter().copied().filter(is_due).collect()
    }

    pub(crate) fn record(&mut self, peer: NodeId, offset_ms: Option<i64>) {
        if let Some(clock) = self.peers.get_mut(&peer) {
            clock.offset_ms = offset_ms;
            clock.awaited_until = None;
        }
    }

    /// `None` while the caller should wait for a reply.
    fn time(&self, own_ms: u64, now: Instant) -> Option<ClusterTime> {
        let is_awaited = |clock: &PeerClock| clock.awaited_until.is_some_and(|until| now < until);
        if self.peers.values().any(is_awaited) && !self.peers.values().any(PeerClock::agrees) {
            return None;
        }
        let offsets = |is_linked: bool| -> Vec<i64> {
            let clocks = self.peers.values().filter(|clock| clock.is_linked == is_linked);
            clocks.filter_map(|clock| clock.offset_ms).collect()
        };
        Some(ClusterTime::from_offsets(own_ms, &offsets(true), &offsets(false), MAX_CLOCK_SKEW_MS))
    }

    /// Whether a peer's last offset supports `time_ms`, and at most as many contradict it.
    fn support(&self, time_ms: u64, own_ms: u64) -> bool {
        let offsets = self.peers.values().filter_map(|clock| clock.offset_ms);
        let is_close =
            |offset: &i64| own_ms.saturating_add_signed(*offset).abs_diff(time_ms) <= MAX_CLOCK_SKEW_MS;
        let (close, far): (Vec<i64>, Vec<i64>) = offsets.partition(is_close);
        !close.is_empty() && close.len() >= far.len()
    }
}

impl Inspector {
    /// The time by which this node sets and judges deadlines. It can wait briefly after the first link has opened, and after this
    /// node's clock was set.
    pub async fn cluster_time(self: &Arc<Self>) -> ClusterTime {
        loop {
            let own_ms = self.read_own_clock();
            let time = self.clocks.lock().time(own_ms, Instant::now());
            match time {
                Some(time) => return time,
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// How far [`cluster_time`](Self::cluster_time) is ahead of this node's clock. It never waits, and is 0 until the peers reply.
    pub fn clock_correction_ms(&self) -> i64 {
        let clocks = self.clocks.lock();
        clocks.correction_ms(self.node.replica.now_ms(), Instant::now())
    }

    /// Whether the peers' clocks, as last measured, support a time that [`cluster_time`](Self::cluster_time) has just returned.
    /// It is false if this node has measured none since it started, or since its own clock was set.
    pub fn peers_support(self: &Arc<Self>, time_ms: u64) -> bool {
        let own_ms = self.read_own_clock();
        self.clocks.lock().support(time_ms, own_ms)
    }

    /// Reads this node's wall clock. If it was set, measures the peers' clocks again.
    fn read_own_clock(self: &Arc<Self>) -> u64 {
        let mut clocks = self.clocks.lock();
        let own_ms = self.node.replica.now_ms();
        if clocks.note_own(own_ms, Instant::now()) {
            for peer in self.linked() {
                self.measure_clock(&mut clocks, peer);
            }
        }
        own_ms
    }

    /// Measures the clocks that are due, and forgets those of former members.
    pub(crate) fn measure_due_clocks(self: &Arc<Self>) {
        self.read_own_clock();
        let members = self.members().iter().map(|member| member.id).collect();
        let linked = self.linked();
        let mut clocks = self.clocks.lock();
        for peer in clocks.due(&linked, &members, Instant::now()) {
            self.measure_clock(&mut clocks, peer);
        }
    }

    /// Asks a linked peer for its clock, in the background.
    pub(crate) fn measure_clock(self: &Arc<Self>, clocks: &mut Clocks, peer: NodeId) {
        clocks.ask(peer, Instant::now());
        let this = self.clone();
        numax_tasks::spawn(async move {
            for timeout in ATTEMPT_TIMEOUTS_MS.map(Duration::from_millis) {
                if this.fetch_report(peer, timeout).await.is_ok() {
                    return;
                }
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const HOUR: u64 = 3_600_000;
    const PEERS: [NodeId; 2] = [NodeId([1; 32]), NodeId([2; 32])];

    /// The clocks of a node that is an hour ahead of both its peers.
    fn ahead(now: Instant) -> Clocks {
        let mut clocks = Clocks::default();
        clocks.note_own(NOW, now);
        for peer in PEERS {
            clocks.ask(peer, now);
            assert_eq!(clocks.time(NOW, now), None);
            clocks.record(peer, Some(-(HOUR as i64)));
        }
        clocks
    }

    #[test]
    fn offsets_outlast_their_links_but_not_their_members() {
        let now = Instant::now();
        let mut clocks = ahead(now);
        let members = BTreeSet::from(PEERS);
        assert!(clocks.due(&members, &members, now).is_empty());
        assert_eq!(clocks.due(&members, &members, now + CORRECTION_INTERVAL), PEERS);
        clocks.due(&BTreeSet::new(), &members, now);
        assert_eq!(clocks.time(NOW, now).unwrap().now_ms, NOW - HOUR);
        clocks.due(&BTreeSet::new(), &BTreeSet::new(), now);
        assert_eq!(clocks.time(NOW, now).unwrap().now_ms, NOW);
    }

    #[test]
    fn absent_peers_support_a_time_until_the_own_clock_is_set() {
        assert!(!Clocks::default().support(NOW, NOW));
        let now = Instant::now();
        let mut clocks = ahead(now);
        clocks.due(&BTreeSet::new(), &BTreeSet::from(PEERS), now);
        assert!(clocks.support(NOW - HOUR, NOW));
        assert!(!clocks.support(NOW, NOW));

        let jumped_ms = NOW + 48 * HOUR;
        clocks.note_own(jumped_ms, now);
        let time = clocks.time(jumped_ms, now).unwrap();
        assert!(!clocks.support(time.now_ms, jumped_ms));
    }

    #[test]
    fn a_correction_ends_as_soon_as_the_own_clock_is_set() {
        let now = Instant::now();
        let clocks = ahead(now);
        assert_eq!(clocks.correction_ms(NOW, now), -(HOUR as i64));
        assert_eq!(clocks.correction_ms(NOW - HOUR, now), 0);
    }

    #[test]
    fn offsets_are_forgotten_when_the_own_clock_is_set() {
        let start = Instant::now();
        let mut clocks = ahead(start);
        let later = start + Duration::from_millis(HOUR);
        assert!(!clocks.note_own(NOW + HOUR, later));
        assert!(clocks.note_own(NOW, later));
        assert_eq!(clocks.time(NOW, later).unwrap().now_ms, NOW);
    }
}
