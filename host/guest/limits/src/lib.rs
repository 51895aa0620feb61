//! Resource limits that isolate modules from each other. `docs/design/limits.md` has the rules.
//!
//! The module is the only unit of isolation. This crate knows nothing of clients, HTTP or wasmtime.
//!
//! - An [`Account`] holds one module's limits and usage.
//! - [`Pools`] and [`RequestPool`] hand out permits for instances, memory, open files and requests (rule 3).
//! - [`admit`] queues the requests of a full module (rule 4).
//! - [`InstanceMemory`] and [`Reservation`] count guest memory and host buffers (rule 5).
//! - [`CpuMeter`] enforces the CPU quota of a call, and [`Processors`] schedules a module's calls (rule 6).
//! - [`Bucket`] and [`Rate`] are token buckets (rule 7).

mod account;
mod admission;
mod bucket;
mod cpu;
mod guarantee;
mod instance_memory;
mod live;
mod lock_waiters;
mod permits;
mod pool;
mod pools;
mod queue;
mod quota;
mod rate;
mod semaphores;
mod weak_map;

pub use account::{Account, Usage};
pub use admission::admit;
pub use bucket::Bucket;
pub use cpu::{CpuMeter, Processors, Quickness, Size, metered};
pub use guarantee::Guarantee;
pub use instance_memory::{InstanceMemory, MemoryWait, Role};
pub use live::{LivePermit, LivePool};
pub use permits::{FilePermit, InstancePermit, RequestPermit, RequestPool, Reservation};
pub use pool::{Bounds, largest_share};
pub use pools::{Capacity, EvictRequest, FILE_BUFFERS, IdleInstances, Pools, with_host_reserve};
pub use quota::{Quota, QuotaUse};
pub use rate::Rate;
pub use semaphores::{KeyedLock, Permits};
pub use weak_map::WeakMap;
