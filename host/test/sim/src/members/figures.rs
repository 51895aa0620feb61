//! What runs showed.

use super::Weather;

/// How long it may take until everybody knows of a crash, in milliseconds.
const CRASH_KNOWN_MS: u64 = 15_000;
/// How long it may take until halves are one cluster again.
const WHOLE_AGAIN_MS: u64 = 5_000;
/// Bytes a second that a node may send when nothing happens.
const IDLE_BYTES: u64 = 1_000;

/// Figures of one run or of several with the same weather. Times are in milliseconds, and the worst; none if it never came
/// to that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Figures {
    /// How often a node took another for dead that was there.
    pub falsely_dead: u64,
    /// How often a node heard that another is suspect, in the time without crashes.
    pub accused: u64,
    /// From the last start until everybody knew everybody.
    pub joined: Option<u64>,
    /// From a crash until everybody took the node for dead.
    pub crash_known: Option<u64>,
    /// From its return until everybody knew everybody.
    pub back: Option<u64>,
    /// From the end of the cut until everybody knew everybody.
    pub whole_again: Option<u64>,
    /// Stands for all that happened: the same seed gives the same number.
    pub trace: u64,
    pub(super) nodes: u64,
    pub(super) minutes: u64,
    pub(super) node_minutes: u64,
    /// Sent in the time without crashes, with headers, repetitions and acknowledgements.
    pub(super) bytes: u64,
    /// Ends of links at its end.
    pub(super) links: u64,
}

impl Figures {
    pub(super) fn new(nodes: usize, minutes: u64) -> Self {
        let nodes = nodes as u64;
        Self { nodes, minutes, node_minutes: nodes * minutes, ..Self::default() }
    }

    /// Adds another run.
    pub fn add(&mut self, other: &Self) {
        let first = self.nodes == 0;
        let worst = |one: &mut Option<u64>, other: Option<u64>| {
            *one = if first { other } else { one.zip(other).map(|(one, other)| one.max(other)) };
        };
        worst(&mut self.joined, other.joined);
        worst(&mut self.crash_known, other.crash_known);
        worst(&mut self.back, other.back);
        worst(&mut self.whole_again, other.whole_again);
        self.falsely_dead += other.falsely_dead;
        self.accused += other.accused;
        self.nodes += other.nodes;
        self.minutes += other.minutes;
        self.node_minutes += other.node_minutes;
        self.bytes += other.bytes;
        self.links += other.links;
    }

    /// Whether what membership promises was kept.
    #[must_use]
    pub fn good(&self, weather: Weather) -> bool {
        self.falsely_dead == 0
            && self.joined.is_some()
            && self.crash_known.is_some_and(|ms| ms <= CRASH_KNOWN_MS)
            && self.back.is_some()
            && self.whole_again.is_some_and(|ms| ms <= WHOLE_AGAIN_MS)
            && (weather != Weather::CALM || self.bytes_each() <= IDLE_BYTES)
    }

    /// Hours without crashes.
    #[must_use]
    pub fn hours(&self) -> f64 {
        self.minutes as f64 / 60.0
    }

    /// Links of a node.
    #[must_use]
    pub fn links_each(&self) -> f64 {
        self.links as f64 / self.nodes.max(1) as f64
    }

    /// Bytes that a node sends in a second.
    #[must_use]
    pub fn bytes_each(&self) -> u64 {
        self.bytes / (60 * self.node_minutes).max(1)
    }
}
