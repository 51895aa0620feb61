//! The time by which a node sets and judges deadlines: the median of the clocks that it knows.
//!
//! A deadline is stored once and read on every node. So one wrong clock must neither set it nor remove the value for all nodes.

use crate::timer::Uptime;

/// An offset up to this counts as none. It covers the error of a measurement, which is at most half a round trip.
pub const CLOCK_TOLERANCE_MS: u64 = 5000;

/// How far a [`ClusterTime`] can be trusted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trust {
    /// The node is not in a cluster, or most clocks agree with the time.
    Confirmed,
    /// No linked peer reports its clock. The node removes only what it wrote, because it has set those deadlines.
    Unconfirmed,
    /// Half of the clocks are far ahead of the others, so either half can be wrong. The node removes nothing by its deadline.
    Disputed,
}

/// The present moment in Unix milliseconds. The three times differ only if it is [disputed](Trust::Disputed).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterTime {
    /// The time by which this node reads.
    pub now_ms: u64,
    /// The earliest time that can be right.
    pub earliest_ms: u64,
    /// The latest time that can be right.
    pub latest_ms: u64,
    /// What the peers say about it.
    pub trust: Trust,
    /// The start of the [timers](crate::Timer) that new writes need, because no other clock confirms this time.
    pub timer_start: Option<Uptime>,
}

impl ClusterTime {
    /// The time of a node that is not in a cluster.
    #[must_use]
    pub fn alone(now_ms: u64) -> Self {
        Self { now_ms, earliest_ms: now_ms, latest_ms: now_ms, trust: Trust::Confirmed, timer_start: None }
    }

    /// Combines this node's clock with how far each peer's clock is ahead of it. `absent` has the last offsets of the peers without
    /// a link. Two halves that are at most `max_skew_ms` apart both take the earlier time.
    #[must_use]
    pub fn from_offsets(own_ms: u64, linked: &[i64], absent: &[i64], max_skew_ms: u64) -> Self {
        let is_split = |(earliest, latest): (i64, i64)| latest.abs_diff(earliest) > max_skew_ms;
        let mut middle = medians(linked.iter().chain(absent));
        if is_split(middle) {
            // An absent peer can settle a dispute, but must not keep one open: it may have been stopped for its wrong clock.
            middle = medians(linked.iter());
        }
        let earliest_ms = own_ms.saturating_add_signed(middle.0);
        if !is_split(middle) {
            let trust = if linked.is_empty() { Trust::Unconfirmed } else { Trust::Confirmed };
            return Self { trust, ..Self::alone(earliest_ms) };
        }
        let latest_ms = own_ms.saturating_add_signed(middle.1);
        let now_ms = own_ms.clamp(earliest_ms, latest_ms);
        Self { now_ms, earliest_ms, latest_ms, trust: Trust::Disputed, timer_start: None }
    }

    /// The time from which a new value's time to live counts. The value then outlives it on no clock that can be right.
    ///
    /// # Errors
    /// The value would lose more than half of its time on this node. The message is for the guest's developer.
    pub fn start_of_ttl(&self, ttl_ms: u64) -> Result<u64, String> {
        if self.now_ms.saturating_sub(self.earliest_ms) > ttl_ms / 2 {
            Err(Self::dispute())
        } else {
            Ok(self.earliest_ms)
        }
    }

    /// Why a disputed time cannot set a deadline.
    #[must_use]
    pub fn dispute() -> String {
        "this node cannot set the deadline of a ttl, because the clocks of the nodes differ and no majority agrees; \
         correct the clock that `numax status` names"
            .to_owned()
    }
}

/// The lower and the upper median of the peers' offsets and this node's own, which is 0.
fn medians<'a>(offsets_ms: impl Iterator<Item = &'a i64>) -> (i64, i64) {
    let significant = |offset: &i64| if offset.unsigned_abs() > CLOCK_TOLERANCE_MS { *offset } else { 0 };
    let mut all: Vec<i64> = offsets_ms.map(significant).chain([0]).collect();
    all.sort_unstable();
    let at = |index: usize| all.get(index).copied().unwrap_or(0);
    (at((all.len() - 1) / 2), at(all.len() / 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;
    const HOUR: u64 = 3_600_000;
    const AHEAD: i64 = HOUR as i64;

    fn time(linked: &[i64], absent: &[i64]) -> ClusterTime {
        ClusterTime::from_offsets(NOW, linked, absent, 60_000)
    }

    #[test]
    fn every_node_takes_the_time_of_the_majority() {
        assert_eq!(time(&[AHEAD, 300], &[]), ClusterTime::alone(NOW));
        assert_eq!(time(&[-AHEAD, -AHEAD], &[]), ClusterTime::alone(NOW - HOUR));
        assert_eq!(time(&[30_000, 30_000], &[]), ClusterTime::alone(NOW + 30_000));
    }

    #[test]
    fn an_absent_peer_settles_a_dispute_and_starts_none() {
        assert_eq!(time(&[-AHEAD], &[0]), ClusterTime::alone(NOW));
        assert_eq!(time(&[-AHEAD], &[-AHEAD]), ClusterTime::alone(NOW - HOUR));
        let unconfirmed = |now_ms| ClusterTime { trust: Trust::Unconfirmed, ..ClusterTime::alone(now_ms) };
        assert_eq!(time(&[], &[-AHEAD, -AHEAD]), unconfirmed(NOW - HOUR));
        assert_eq!(time(&[], &[-AHEAD]), unconfirmed(NOW));
    }

    #[test]
    fn two_close_clocks_share_the_earlier_time() {
        assert_eq!(time(&[30_000], &[]), ClusterTime::alone(NOW));
        assert_eq!(time(&[-30_000], &[]), ClusterTime::alone(NOW - 30_000));
    }

    #[test]
    fn in_a_dispute_a_ttl_counts_from_the_earlier_clock() {
        let earlier = time(&[AHEAD], &[]);
        assert_eq!((earlier.trust, earlier.now_ms, earlier.latest_ms), (Trust::Disputed, NOW, NOW + HOUR));
        assert_eq!(earlier.start_of_ttl(1), Ok(NOW));
        let later = time(&[-AHEAD], &[]);
        assert_eq!((later.trust, later.now_ms), (Trust::Disputed, NOW));
        assert_eq!(later.start_of_ttl(24 * HOUR), Ok(NOW - HOUR));
        assert!(later.start_of_ttl(HOUR).unwrap_err().contains("no majority agrees"));
    }
}
