//! Runs that repeat: identity, ids, time and randomness come from a seed, and nothing is read from the machine.
//!
//! The clock is a number that only the guest moves: by a microsecond whenever it reads it, so that a loop that waits for
//! a time ends, and to the next deadline when everything waits for one ([`clock`]). Randomness comes from ChaCha8 streams
//! of the seed, one for each use and instance, so that a guest that draws one number more moves no other. Instructions
//! are counted instead of CPU time: an engine of its own stops a guest at the same place each time.
//!
//! docs/design/determinism.md says what is controlled, what is not, and how it is checked.

mod clock;
mod deadline;

use clock::Clock;
pub(crate) use clock::{GuestMonotonic, GuestWall};
pub(crate) use deadline::Deadline;
use numax_crdt::NodeId;
use numax_replica::{Given, Random};
use parking_lot::Mutex;
use rand::rngs::ChaCha8Rng;
use rand::{Rng, SeedableRng};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime};

/// Unix milliseconds of the earliest start: 2026-01-01, UTC. A seed adds up to [`SPAN_MS`].
const EARLIEST_MS: u64 = 1_767_225_600_000;

/// A year: different seeds begin at different times of day, month and year.
const SPAN_MS: u64 = 365 * 24 * 3_600_000;

/// Fuel, about one for each instruction, that a millisecond of `cpu_ms_per_run` stands for: what a processor of the
/// time of writing does in one, within a factor of a few.
pub(crate) const FUEL_PER_MS: u64 = 1_000_000;

/// What a stream of random numbers is for.
#[derive(Clone, Copy)]
enum Use {
    Node = 1,
    Start = 3,
    Ids = 4,
    Secure = 5,
    Insecure = 6,
    HashSeed = 7,
    Jobs = 8,
}

/// Everything that a run would otherwise take from the machine.
#[derive(Debug)]
pub struct Deterministic {
    seed: u64,
    clock: Clock,
    ids: Mutex<ChaCha8Rng>,
    jobs: Mutex<ChaCha8Rng>,
    /// Instances made so far.
    instances: AtomicU64,
    /// What the clock's beginning is called where an [`Instant`] is wanted.
    base: Instant,
}

impl Deterministic {
    /// The world of a seed, at its beginning.
    #[must_use]
    pub fn new(seed: u64) -> Arc<Self> {
        let start_ms = EARLIEST_MS + stream(seed, Use::Start, 0).next_u64() % SPAN_MS;
        let ids = Mutex::new(stream(seed, Use::Ids, 0));
        let jobs = Mutex::new(stream(seed, Use::Jobs, 0));
        let clock = Clock::new(start_ms);
        Arc::new(Self { seed, clock, ids, jobs, instances: AtomicU64::new(0), base: Instant::now() })
    }

    /// The id of the node. No key leads to it, so it can talk to no other.
    #[must_use]
    pub fn node_id(&self) -> NodeId {
        let mut id = [0; 32];
        stream(self.seed, Use::Node, 0).fill_bytes(&mut id);
        NodeId(id)
    }

    /// The clock, as the replica is given it.
    #[must_use]
    pub fn given(self: &Arc<Self>) -> Given {
        let world = self.clone();
        Given { now_ms: Arc::new(move || world.clock.now_ms()) }
    }

    /// What the replica's names are made of.
    #[must_use]
    pub fn random(self: &Arc<Self>) -> Random {
        let world = self.clone();
        Random::new(move || world.ids.lock().next_u64())
    }

    /// The next random number for jobs: their ids, their tokens and the seed of their scheduler.
    pub(crate) fn job_number(&self) -> u128 {
        let mut jobs = self.jobs.lock();
        u128::from(jobs.next_u64()) << 64 | u128::from(jobs.next_u64())
    }

    /// Lets time pass, for inputs that come at a time; back it does not go.
    pub fn advance_to(&self, since_start: Duration) {
        self.clock.advance_to(u64::try_from(since_start.as_nanos()).unwrap_or(u64::MAX));
    }

    /// The clock as an [`Instant`]: for comparing with others of this world.
    pub(crate) fn instant(&self) -> Instant {
        self.base + self.elapsed()
    }

    /// The virtual time since the start of the run.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        Duration::from_nanos(self.clock.now_ns())
    }

    /// The time since the start of the run at an [`instant`](Self::instant) of this world.
    pub(crate) fn since_start(&self, instant: Instant) -> Duration {
        instant.saturating_duration_since(self.base)
    }

    /// The virtual wall clock.
    pub(crate) fn wall(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.clock.start_ms) + self.elapsed()
    }

    /// Makes a WASI context take time and randomness from here.
    pub(crate) fn rule(self: &Arc<Self>, wasi: &mut wasmtime_wasi::WasiCtxBuilder, time: bool) {
        let instance = self.instances.fetch_add(1, Ordering::Relaxed);
        let [low, high] = [(); 2].map({
            let mut seed = stream(self.seed, Use::HashSeed, instance);
            move |()| u128::from(seed.next_u64())
        });
        wasi.secure_random(stream(self.seed, Use::Secure, instance))
            .insecure_random(stream(self.seed, Use::Insecure, instance))
            .insecure_random_seed(high << 64 | low);
        if time {
            wasi.wall_clock(GuestWall(self.clone())).monotonic_clock(GuestMonotonic(self.clone()));
        }
    }
}

/// The random numbers of a use, for one instance. Value-stable: the algorithm is fixed by its name.
fn stream(seed: u64, purpose: Use, instance: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(instance << 8 | purpose as u64);
    rng
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_is_a_world() {
        let of = |seed| {
            let world = Deterministic::new(seed);
            let draw = || world.ids.lock().next_u64();
            (world.node_id(), (world.given().now_ms)(), draw(), draw())
        };
        assert_eq!(of(7), of(7));
        let one = of(7);
        let other = of(8);
        assert!(one.0 != other.0 && one.1 != other.1 && one.2 != other.2);
        assert_ne!(one.2, one.3, "ids go on");
        // Frozen: a recorded seed must mean the same in later versions.
        assert_eq!(Deterministic::new(1).node_id().short(), "e7adf5e3");
    }

    #[test]
    fn time_passes_only_when_it_is_let() {
        let world = Deterministic::new(1);
        let began = world.instant();
        assert_eq!(world.instant(), began);
        world.advance_to(Duration::from_secs(5));
        world.advance_to(Duration::from_secs(3));
        assert_eq!(world.instant() - began, Duration::from_secs(5));
    }
}
