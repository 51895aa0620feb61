//! Settings of the engine.

use std::path::PathBuf;

/// How instances get their memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Allocation {
    /// Slots that are reserved once and reused (fast), where the address space allows it; otherwise on demand.
    #[default]
    Auto,
    /// Fresh mappings for every instance: slower to start an instance, small in address space.
    OnDemand,
}

/// Settings of a [`WasmEngine`](crate::WasmEngine).
#[derive(Clone, Debug)]
pub struct WasmConfig {
    /// The folder for compiled code. `None` compiles at every load.
    pub cache_dir: Option<PathBuf>,
    /// A program that calls [`compile_for_parent`](crate::compile_for_parent). `None` compiles in this process, without limits.
    pub compiler: Option<PathBuf>,
    /// How instances get their memory.
    pub allocation: Allocation,
    /// Instance slots of the pooling allocator.
    pub max_instances: u32,
    /// Bytes for all instances together. Unused slots keep up to a quarter of them resident.
    pub max_memory: u64,
    /// The folder for guest profiles. `None` turns profiling off.
    pub profile_dir: Option<PathBuf>,
    /// Counts instructions instead of time, so that a run can be repeated.
    pub deterministic: bool,
}

impl Default for WasmConfig {
    fn default() -> Self {
        WasmConfig {
            cache_dir: None,
            compiler: None,
            allocation: Allocation::Auto,
            max_instances: 1000,
            max_memory: numax_os::memory::available() / 3,
            profile_dir: None,
            deterministic: false,
        }
    }
}
