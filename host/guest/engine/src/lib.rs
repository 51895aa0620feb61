//! The WebAssembly engine: the compiler process, the cache of compiled code, the instance allocator and the epoch thread.
//!
//! This crate knows nothing of policies, or of the data in a store.
//!
//! WebAssembly features that no guest language needs are off, because each is code that a hostile module could reach. A module
//! that uses threads, 64-bit memories, garbage collection or exceptions is refused at load. Asynchronous component calls
//! need a [second engine](WasmEngine::concurrent).

mod cache;
mod child;
mod compiled;
mod compiler;
mod config;
mod engine;
mod heap;
mod lanes;
mod pool;
mod preinit;
mod profile;
mod source;
mod split;
mod startup;
mod threads;
mod ticker;
mod unwinding;

pub use child::compile_for_parent;
pub use compiled::{Compiled, Loaded};
pub use config::{Allocation, WasmConfig};
pub use engine::WasmEngine;
pub use heap::CountingAllocator;
pub use pool::{INSTANCE_ADDRESS_SPACE, TABLE_ELEMENTS, TABLES_PER_SLOT};
pub use preinit::{Preinit, Preinitialised};
pub use profile::Profiles;
pub use source::{Gone, Source, read_module};
