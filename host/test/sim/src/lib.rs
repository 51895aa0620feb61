//! The deterministic simulator: the real replica core and the real node protocol under a simulated network, clock and
//! disk.
//!
//! One seed is one run. It decides the cluster, its settings, everything that guests do and everything that goes wrong
//! ([`plan`]); the run lets it happen in simulated time ([`run`]) while an [`oracle`] watches that the promises of the
//! data model are kept. The same seed gives the same run, step by step, which its trace hash shows.
//!
//! What is real: `numax_replica::core::machine::Machine`, the datastore with its drafts, log and rows and all that it does
//! beside; `numax_cluster::Cluster`; `numax_locks::Locks` with the vote in it; `numax_jobs::Scheduler`; the wire codec. What is simulated: everything they do not do themselves. Instead of the
//! threads around them there is a schedule: commits happen between the beginning and the end of a sync, a flush, a read.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod act;
pub mod claims;
mod copies;
mod damage;
pub mod deeds;
pub mod families;
mod flow;
mod holders;
mod hurt;
mod increments;
mod inspect;
mod job_history;
pub mod jobs;
mod ledger;
pub mod locks;
mod log_budget;
mod look;
pub mod members;
pub mod model;
pub mod net;
pub mod node;
pub mod oracle;
pub mod outcome;
pub mod overload;
mod owners;
pub mod plan;
pub mod scale;
pub mod schedule;
pub mod shrink;
pub mod suite;
pub mod trace;
mod what;
mod workers;
mod world;

pub use numax_replica::Planted;
pub use outcome::{Outcome, Stats};
pub use plan::{Plan, Scenario};

use numax_crdt::NodeId;
use numax_replica::CoreConfig;
use std::time::Duration;

/// Runs a plan to its end.
#[must_use]
pub fn run(plan: &Plan) -> Outcome {
    run_with(plan, None)
}

/// A bug on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// In the replica's core.
    Core(Planted),
    /// In the protocol's receipts.
    Cluster(numax_cluster::Planted),
    /// In the protocol: what a push lost stays lost.
    NoAntiEntropy,
    /// In the protocol: rows that differ under equal vectors stay so.
    Apart,
    /// The right to go on under an origin is given away more than once.
    ContinuedTwice,
    /// Remote times are adopted however far ahead they are.
    AnyClock,
    /// Logs are never trimmed.
    NoTrim,
}

/// Runs a plan with a bug in every node.
#[must_use]
pub fn run_with(plan: &Plan, bug: Option<Bug>) -> Outcome {
    // Small pages and queues, so that there are many and they are full.
    let mut protocol = numax_cluster::Config {
        page_bytes: 2_000,
        compare_after_ms: 2_000,
        piece_bytes: 700,
        ingest_bytes: 20_000,
        backlog_bytes: 20_000,
        // In the larger clusters, ordinary turns are enough to congest a slow link.
        congestion_bytes: if plan.nodes.len() >= 8 { 100 } else { u64::MAX },
        congested_fanout: 1,
        synced_copies: plan.copies.is_some_and(|copies| copies.synced),
        ..numax_cluster::Config::default()
    };
    let mut config = CoreConfig {
        durability: plan.durability,
        cache_rows: plan.cache_rows,
        segment_bytes: plan.segment_bytes,
        pending_bytes: plan.pending_bytes,
        op_log_budget: plan.op_log_budget,
        max_lag_bytes: if plan.seed.is_multiple_of(4) { 16 << 10 } else { 256 << 20 },
        max_read_bytes: if plan.has_oversized_batches() { 400 } else { 96 << 20 },
        flush_interval: Duration::from_millis(100 + plan.seed % 1_900),
        ..CoreConfig::new(NodeId::default())
    };
    let mut continued_twice = false;
    match bug {
        Some(Bug::Core(planted)) => config.planted = Some(planted),
        Some(Bug::Cluster(planted)) => protocol.planted = Some(planted),
        Some(Bug::NoAntiEntropy) => protocol.sync_interval_ms = 1 << 40,
        Some(Bug::ContinuedTwice) => continued_twice = true,
        Some(Bug::Apart) => protocol.compare_after_ms = 1 << 40,
        Some(Bug::AnyClock) => config.max_skew_ms = u64::MAX,
        Some(Bug::NoTrim) => config.op_log_budget = 1 << 40,
        None => {}
    }
    let mut world = world::World::new(plan, config, protocol);
    world.continued_twice = continued_twice;
    world.run()
}
