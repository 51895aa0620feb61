//! What the sessions of all modules of a node share.

use crate::grant::AllRows;
use crate::grant::deadlocks::Waits;
use crate::grant::local_locks::LocalLocks;
use crate::tables::Databases;
use numax_expiry::OpenIncrements;
use numax_limits::Pools;
use numax_sql::IdClock;
use std::sync::Arc;

pub(crate) struct NodeState {
    pub(crate) pools: Arc<Pools>,
    pub(crate) databases: Databases,
    pub(super) database_locks: LocalLocks,
    pub(super) id_clock: IdClock,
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
            rows: Arc::default(),
            waits: Waits::default(),
            increments: Arc::default(),
        })
    }
}
