//! Storage below the replica: engines that hold rows ([`KvBackend`]), which of them is current ([`Generations`]), and
//! the files of the log ([`Disk`]).
//!
//! Each has a real implementation ([`FsGenerations`], [`FsDisk`]) and one in memory with the faults of real hardware
//! ([`MemGenerations`], [`MemDisk`], [`Faults`]), so that tests can crash it at every operation. This crate knows
//! nothing of replication: keys and values are bytes.
//!
//! [`state_file`] reads and writes the small JSON files beside the rows.

#![forbid(unsafe_code)]

pub mod disk;
pub mod fault;
pub mod generations;
pub mod kv;
pub mod mem;
pub mod state_file;

mod engine;
mod layers;
mod rng;
mod room;
mod rows;

pub use disk::{Disk, DiskError, DiskFile, fs::FsDisk, fs::copy_dir, mem::MemDisk};
pub use engine::{Engine, LOCK_PATIENCE, open, use_small_caches};
pub use fault::{FaultPlan, Faults, Survives};
pub use generations::{FileBytes, Generations, fs::FsGenerations, mem::MemGenerations};
pub use kv::{
    ALL_KEYS, Between, KvBackend, KvError, KvRead, MAX_ROW, Table, WriteBatch, footprint, scan_goes_on,
};
pub use layers::{directed, overlaid};
pub use room::{Low, Reserve, Room, Use};
pub use rows::{Filler, Fingerprint, copy_rows, fingerprint, for_each_row, total_footprint};
