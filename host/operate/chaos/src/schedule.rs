//! Which fault happens when: a pure function of the seed, the number of nodes, the duration and the kinds of fault.
//!
//! Faults never overlap. They come in rounds, and each round has every chosen kind once, in a random order.
//! [`FaultKind::Destroy`] never ends, so it comes once, after all rounds.

use std::ops::Range;
use std::str::FromStr;
use std::time::Duration;

use rand::rngs::ChaCha8Rng;
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

/// The time before the first fault, in milliseconds. It is at most a fifth of the run.
const QUIET_START_MS: u64 = 2_000;
/// The time between two faults, in milliseconds.
const GAP_MS: Range<u64> = 500..1_500;
/// The one-way delay of a slow link, in milliseconds. It is long enough for several requests to miss each other's writes.
const LINK_DELAY_MS: Range<u64> = 100..500;
/// A short run shortens its faults, but not below this, so that requests still meet them.
const MIN_LENGTH_MS: u64 = 500;
/// How long the load goes on after a node is destroyed, at least. The other nodes take its locks over within this time.
const AFTER_DESTROY: Duration = Duration::from_secs(10);

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum FaultKind {
    /// Kills a node, and restarts it.
    Kill,
    /// Suspends a node's process.
    Pause,
    /// Cuts a node off from the other nodes. It still gets requests.
    Cut,
    /// Delays the links of a node.
    Delay,
    /// Loses responses after the node has handled their requests.
    Lose,
    /// Sends requests twice, to different nodes.
    Duplicate,
    /// Disconnects clients in mid-request.
    Drop,
    /// Kills a node, and never restarts it.
    Destroy,
}

impl FaultKind {
    /// All kinds.
    pub const ALL: [Self; 8] = [
        Self::Kill,
        Self::Pause,
        Self::Cut,
        Self::Delay,
        Self::Lose,
        Self::Duplicate,
        Self::Drop,
        Self::Destroy,
    ];

    /// Its name in `--faults`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Pause => "pause",
            Self::Cut => "cut",
            Self::Delay => "delay",
            Self::Lose => "lose",
            Self::Duplicate => "duplicate",
            Self::Drop => "drop",
            Self::Destroy => "destroy",
        }
    }

    /// The fewest nodes with which an app can withstand it, if each write needs `copies` nodes. The nodes that survive
    /// [`FaultKind::Destroy`] must be a majority, and enough for the copies.
    #[must_use]
    pub fn min_nodes(self, copies: usize) -> usize {
        if self == Self::Destroy { copies.max(2) + 1 } else { 2 }
    }

    /// Whether it strikes one node. The other kinds strike requests.
    pub(crate) fn has_node(self) -> bool {
        matches!(self, Self::Kill | Self::Pause | Self::Cut | Self::Delay | Self::Destroy)
    }

    /// A round of all kinds takes at most 37 s, so a run of 60 s always has a whole one. `None` for a fault that never ends.
    fn length_ms(self) -> Option<Range<u64>> {
        match self {
            Self::Cut => Some(4_000..7_000),
            Self::Kill | Self::Delay => Some(2_000..4_000),
            Self::Pause => Some(1_000..3_000),
            Self::Lose | Self::Duplicate | Self::Drop => Some(1_500..2_800),
            Self::Destroy => None,
        }
    }
}

impl FromStr for FaultKind {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|kind| kind.name() == name.trim()).ok_or_else(|| {
            format!("there is no such fault; choose from {}", Self::ALL.map(Self::name).join(", "))
        })
    }
}

/// One planned fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fault {
    pub kind: FaultKind,
    /// The index of its node, if the kind has one.
    pub node: usize,
    /// The one-way delay, for [`FaultKind::Delay`].
    pub delay: Duration,
    pub start: Duration,
    /// For [`FaultKind::Destroy`], the time until healing.
    pub length: Duration,
}

/// The faults of a run, in order. The order of `kinds` and repeats in it make no difference.
pub(crate) fn schedule(seed: u64, nodes: usize, duration: Duration, kinds: &[FaultKind]) -> Vec<Fault> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let end = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let quiet = QUIET_START_MS.min(end / 5);
    let mut faults = rounds(&mut rng, nodes, quiet..end, kinds);
    if kinds.contains(&FaultKind::Destroy) && end > 0 {
        let start = faults.last().map_or(Duration::from_millis(quiet), |last| last.start + last.length);
        faults.push(Fault {
            kind: FaultKind::Destroy,
            node: rng.random_range(0..nodes.max(1)),
            delay: Duration::ZERO,
            start,
            length: duration.saturating_sub(start).max(AFTER_DESTROY),
        });
    }
    faults
}

/// The faults that end. They fill `time_ms`.
fn rounds(rng: &mut ChaCha8Rng, nodes: usize, time_ms: Range<u64>, kinds: &[FaultKind]) -> Vec<Fault> {
    let chosen = FaultKind::ALL.into_iter().filter(|kind| kinds.contains(kind));
    let mut kinds = Vec::from_iter(chosen.filter_map(|kind| Some((kind, kind.length_ms()?))));
    let end = time_ms.end;
    let mut now = time_ms.start;
    let mut faults = Vec::new();
    while !kinds.is_empty() {
        kinds.shuffle(rng);
        let draw = |(kind, lengths): (FaultKind, Range<u64>)| {
            (kind, rng.random_range(lengths), rng.random_range(GAP_MS))
        };
        let round = Vec::from_iter(kinds.iter().cloned().map(draw));
        // In a short run, the first round shrinks in all that exceeds the least lengths. Later rounds are cut off at the end.
        let needed: u64 = round.iter().map(|(_, length, gap)| length - MIN_LENGTH_MS + gap).sum();
        let spare = end.saturating_sub(now + MIN_LENGTH_MS * round.len() as u64);
        let available = if faults.is_empty() { needed.min(spare) } else { needed };
        for (kind, length, gap) in round {
            let left = end.saturating_sub(now);
            if left < MIN_LENGTH_MS {
                return faults;
            }
            let length = left.min(MIN_LENGTH_MS + (length - MIN_LENGTH_MS) * available / needed);
            faults.push(Fault {
                kind,
                node: rng.random_range(0..nodes.max(1)),
                delay: Duration::from_millis(rng.random_range(LINK_DELAY_MS)),
                start: Duration::from_millis(now),
                length: Duration::from_millis(length),
            });
            now += length + gap * available / needed;
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    #[test]
    fn the_seed_decides_the_schedule() {
        let of = |seed, kinds: &[FaultKind]| schedule(seed, 3, MINUTE, kinds);
        assert_eq!(of(1, &FaultKind::ALL), of(1, &FaultKind::ALL));
        assert_ne!(of(1, &FaultKind::ALL), of(2, &FaultKind::ALL));
        let cut = FaultKind::Cut;
        let kill = FaultKind::Kill;
        assert_eq!(of(1, &[cut, kill, cut]), of(1, &[kill, cut]));
        assert!(of(1, &[cut]).iter().all(|fault| fault.kind == cut));
    }

    #[test]
    fn every_kind_occurs_even_in_a_run_of_five_seconds() {
        for (seed, seconds) in (0..500).flat_map(|seed| [(seed, 5), (seed, 10), (seed, 60)]) {
            let faults = schedule(seed, 3, Duration::from_secs(seconds), &FaultKind::ALL);
            for kind in FaultKind::ALL {
                assert!(faults.iter().any(|fault| fault.kind == kind), "seed {seed} lacks {kind:?}");
            }
        }
    }

    #[test]
    fn faults_follow_a_quiet_start_and_never_overlap() {
        for (seed, seconds) in (0..100).flat_map(|seed| [1, 3, 60, 600].map(|seconds| (seed, seconds))) {
            let duration = Duration::from_secs(seconds);
            let faults = schedule(seed, 5, duration, &FaultKind::ALL);
            let mut free = (duration / 5).min(Duration::from_secs(2));
            for fault in &faults {
                assert!(fault.start >= free && fault.node < 5, "seed {seed}: {faults:?}");
                free = fault.start + fault.length;
            }
            assert!(faults.len() > 1 && free <= duration + AFTER_DESTROY, "seed {seed}: {faults:?}");
        }
    }

    #[test]
    fn one_node_is_destroyed_after_the_other_faults_and_does_not_change_them() {
        let others = Vec::from_iter(FaultKind::ALL.into_iter().filter(|kind| *kind != FaultKind::Destroy));
        for seed in 0..100 {
            let mut faults = schedule(seed, 3, MINUTE, &FaultKind::ALL);
            let last = faults.pop().unwrap();
            assert_eq!(last.kind, FaultKind::Destroy);
            assert!(last.start <= MINUTE && last.length >= AFTER_DESTROY, "seed {seed}: {last:?}");
            assert_eq!(faults, schedule(seed, 3, MINUTE, &others));
        }
    }

    #[test]
    fn without_other_faults_a_node_is_destroyed_after_the_quiet_start() {
        let [fault] = schedule(1, 3, MINUTE, &[FaultKind::Destroy])[..] else { panic!("one fault") };
        assert_eq!([fault.start, fault.length], [2, 58].map(Duration::from_secs));
    }

    #[test]
    fn the_survivors_must_be_a_majority_and_enough_for_the_copies() {
        assert_eq!([1, 2, 3].map(|copies| FaultKind::Destroy.min_nodes(copies)), [3, 3, 4]);
        assert_eq!(FaultKind::Kill.min_nodes(3), 2);
    }

    #[test]
    fn no_time_or_no_kind_gives_no_fault() {
        assert_eq!(schedule(1, 3, Duration::ZERO, &FaultKind::ALL), []);
        assert_eq!(schedule(1, 3, MINUTE, &[]), []);
    }
}
