//! What becomes of packets: how long they take, and when they are lost. All of it is decided before the run.

use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use std::collections::BTreeMap;

/// How long a node may stand still, in milliseconds.
const LONGEST_STILL: u64 = 4_000;

/// How bad the network is, and whether nodes stand still and lines fail in one direction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weather {
    /// Of a thousand packets so many are lost, each by itself.
    loss: u32,
    /// A node's access loses most packets for a second or so now and then: a tenth of all on the way between two.
    bursts: bool,
    /// Nodes stand still for up to four seconds every five minutes, and somewhere a line carries one way only.
    faults: bool,
}

impl Weather {
    /// Nothing goes wrong at all: shows what an idle cluster costs.
    pub const CALM: Self = Self { loss: 0, bursts: false, faults: false };

    /// All that are tried.
    pub const ALL: [(&str, Self); 5] = [
        ("none, calm", Self::CALM),
        ("none", Self { faults: true, ..Self::CALM }),
        ("1 %", Self { loss: 10, bursts: false, faults: true }),
        ("10 %", Self { loss: 100, bursts: false, faults: true }),
        ("in bursts", Self { loss: 0, bursts: true, faults: true }),
    ];
}

/// From when until when, in order and apart.
type Spans = Vec<(u64, u64)>;

fn within(spans: &Spans, at: u64) -> Option<u64> {
    let before = spans.partition_point(|(from, _)| *from <= at).checked_sub(1)?;
    spans.get(before).map(|(_, until)| *until).filter(|until| at < *until)
}

/// The network of one run, and when its nodes stand still.
#[derive(Debug)]
pub(super) struct Lines {
    weather: Weather,
    /// Where nodes are, in milliseconds across.
    places: Vec<(u32, u32)>,
    bad: Vec<Spans>,
    still: Vec<Spans>,
    /// When a line carries nothing in one direction.
    one_way: BTreeMap<(usize, usize), Spans>,
    /// When the cluster is in halves.
    cut: (u64, u64),
}

impl Lines {
    pub(super) fn new(
        nodes: usize,
        weather: Weather,
        cut: (u64, u64),
        end: u64,
        rng: &mut ChaCha8Rng,
    ) -> Self {
        let places = (0..nodes).map(|_| (rng.random_range(0..12), rng.random_range(0..12))).collect();
        let mut lines = Self {
            weather,
            places,
            bad: vec![vec![]; nodes],
            still: vec![vec![]; nodes],
            one_way: BTreeMap::new(),
            cut,
        };
        for node in 0..nodes {
            if weather.bursts
                && let Some(bad) = lines.bad.get_mut(node)
            {
                *bad = spans(end, rng, |rng| about(rng, 11_500), |rng| about(rng, 1_000));
            }
            if weather.faults
                && let Some(still) = lines.still.get_mut(node)
            {
                // Nobody does when the halves meet: how long that takes is measured.
                let end = cut.1 - LONGEST_STILL;
                *still = spans(
                    end,
                    rng,
                    |rng| 10_000 + about(rng, 290_000),
                    |rng| rng.random_range(500..LONGEST_STILL),
                );
            }
        }
        let mut at = about(rng, 10_000);
        while weather.faults && at < end {
            let from = rng.random_range(0..nodes);
            let to = rng.random_range(0..nodes);
            let fails = lines.one_way.entry((from, to)).or_default();
            if fails.last().is_none_or(|(_, until)| *until < at) {
                fails.push((at, at + rng.random_range(1_000..60_000)));
            }
            at += about(rng, 10_000);
        }
        lines
    }

    /// Until when a node stands still.
    pub(super) fn stands_still(&self, node: usize, at: u64) -> Option<u64> {
        self.still.get(node).and_then(|still| within(still, at))
    }

    /// Whether two nodes are in different halves.
    pub(super) fn apart(&self, one: usize, other: usize, at: u64) -> bool {
        let half = self.places.len() / 2;
        (self.cut.0..self.cut.1).contains(&at) && (one < half) != (other < half)
    }

    /// Whether a packet that is sent now gets lost.
    pub(super) fn loses(&self, from: usize, to: usize, at: u64, rng: &mut ChaCha8Rng) -> bool {
        let bad = |node: usize| self.bad.get(node).is_some_and(|bad| within(bad, at).is_some());
        let mut hit = |thousandths: u32| thousandths > 0 && rng.random_range(0..1_000) < thousandths;
        self.apart(from, to, at)
            || self.one_way.get(&(from, to)).is_some_and(|fails| within(fails, at).is_some())
            || hit(self.weather.loss)
            || (bad(from) && hit(600))
            || (bad(to) && hit(600))
    }

    /// How long a packet takes.
    pub(super) fn delay(&self, from: usize, to: usize, rng: &mut ChaCha8Rng) -> u64 {
        let place = |node: usize| self.places.get(node).copied().unwrap_or_default();
        let from = place(from);
        let to = place(to);
        let far = u64::from(from.0.abs_diff(to.0) + from.1.abs_diff(to.1));
        let waits = if rng.random_range(0..200) == 0 { rng.random_range(50..250) } else { about(rng, 4) };
        1 + far + waits
    }
}

fn spans(
    end: u64,
    rng: &mut ChaCha8Rng,
    good: impl Fn(&mut ChaCha8Rng) -> u64,
    bad: impl Fn(&mut ChaCha8Rng) -> u64,
) -> Spans {
    let mut spans = vec![];
    let mut at = good(rng);
    while at < end {
        let until = at + bad(rng) + 1;
        spans.push((at, until));
        at = until + good(rng) + 1;
    }
    spans
}

/// Mostly less than this, sometimes several times as much: waiting for something that may happen at any time.
fn about(rng: &mut ChaCha8Rng, mean: u64) -> u64 {
    let step = mean.div_ceil(20);
    let mut waited = 0;
    while waited < mean * 20 && rng.random_range(0..=mean / step) != 0 {
        waited += step;
    }
    waited
}
