//! What the sessions of all modules of a node share.

use crate::grant::AllRows;
use crate::grant::deadlocks::Waits;
use crate::grant::local_locks::LocalLocks;
use crate::tables::Databases;
use numax_expiry::OpenIncrements;
use numax_limits::Pools;
use numax_sql::IdClock;
use std::sync::{Arc, OnceLock};

pub(crate) struct NodeState {
    pub(crate) pools: Arc<Pools>,
    pub(crate) databases: Databases,
    pub(super) database_locks: LocalLocks,
    pub(super) id_clock: IdClock,
    /// The slot for ids of a test node, which reserves none.
    pub(crate) given_slot: OnceLock<u8>,
    pub(super) rows: Arc<AllRows>,
    pub(super) waits: Waits,
    pub(super) increments: Arc<OpenIncrements>,
}

impl NodeState {
    pub(crate) fn new(pools: Pools) -> Arc<NodeState> {
        Arc::new(NodeState {
            pools: Arc::new(pools),
            databases: Databases::default(),
            database_locks: LocalLocks::default(),
            id_clock: IdClock::default(),
            given_slot: OnceLock::new(),
            rows: Arc::default(),
            waits: Waits::default(),
            increments: Arc::default(),
        })
    }
}
