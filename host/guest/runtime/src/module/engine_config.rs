//! Settings of the engine.

use crate::deterministic::Deterministic;
use crate::grant::AuditLog;
use numax_engine::{Allocation, WasmConfig};
use numax_limits::Guarantee;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// Settings of [`Engine::new`](crate::Engine::new).
#[derive(Clone, Debug)]
pub struct EngineConfig {
    /// Folder of the cache of compiled code; it is created for this user alone. `None` compiles at every load.
    pub cache_dir: Option<PathBuf>,
    /// A program that compiles within limits, by [`compile_for_parent`](crate::compile_for_parent). `None` compiles here, without any.
    pub compiler: Option<PathBuf>,
    /// Where the calls of all modules are recorded.
    pub audit: Option<Arc<AuditLog>>,
    /// How instances get their memory.
    pub allocation: Allocation,
    /// Instances that can live at the same time, over all modules. With pooled allocation each one reserves 4 GiB of
    /// address space (not memory), so a thousand needs 42 bits of it.
    pub max_instances: u32,
    /// Bytes of memory that all instances may have together, with what the places of those that have ended keep for the
    /// next ones: up to a quarter. A third of the machine's: connections and their buffers can take as much again, and
    /// storage most of the rest.
    pub max_memory: u64,
    /// Processor time that one call may burn at once when its module's policy sets no quota; commands have no limit then.
    /// It gets as much again for each second that it waits.
    pub call_cpu: Duration,
    /// Sockets and files that all instances may have open together. A quarter of the files that the process may open is the
    /// limit in any case: half of them are for clients, and the rest is for storage.
    pub max_open: usize,
    /// What is set aside of instances, memory, sockets, files and connections: [one for each module](crate::ModuleOptions::guarantee).
    pub guarantees: Vec<Guarantee>,
    /// Bytes of a disk that guests' files leave free. None: an eighth of it, and at most 4 GiB; of the datastore's, half of
    /// what was free at the start if that is more.
    pub disk_reserve: Option<u64>,
    /// Time for a guest's name look-up, and for making its connection.
    pub connect_timeout: Duration,
    /// Samples the stacks of components, for [`Engine::write_profiles`](crate::Engine::write_profiles) into this folder.
    pub profile_dir: Option<PathBuf>,
    /// Guests take time and randomness from here and are held to numbers of instructions. Their instances are allocated on
    /// demand then.
    pub deterministic: Option<Arc<Deterministic>>,
}

impl Default for EngineConfig {
    fn default() -> Self {
        let WasmConfig { allocation, max_instances, max_memory, .. } = WasmConfig::default();
        EngineConfig {
            cache_dir: None,
            compiler: None,
            audit: None,
            allocation,
            max_instances,
            max_memory,
            call_cpu: Duration::from_secs(5),
            max_open: 4096,
            guarantees: Vec::new(),
            disk_reserve: None,
            connect_timeout: Duration::from_secs(10),
            profile_dir: None,
            deterministic: None,
        }
    }
}
