//! SQL, expiry, locks, claims, jobs and files on test nodes: what `wit/calls.json` cannot show.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod blobs;
mod claims;
mod database;
mod expiring;
mod grants;
mod jobs;
mod locks;
mod sql;

use numax::Handlers;
use numax::test::Node;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const MINUTE: Duration = Duration::from_secs(60);

/// The start of a minute.
fn noon() -> SystemTime {
    UNIX_EPOCH + Duration::from_secs(1_893_499_200)
}

/// Linked nodes whose clocks stand at noon.
fn cluster<const N: usize>() -> [Node; N] {
    let nodes = std::array::from_fn(|_| Node::new(&Handlers::NONE));
    for (at, node) in nodes.iter().enumerate() {
        node.at(noon());
        nodes[..at].iter().for_each(|earlier| node.sync(earlier));
    }
    nodes
}
