//! The engine's settings, and pooled allocation where the address space allows it.
//!
//! Measured on a wasi:http hello guest: a fresh instance per request costs 145 µs of CPU with defaults and 87 µs with
//! these, because a slot that goes back to the pool has only its dirty pages reset, by one system call, instead of
//! being unmapped.

use numax_os::memory::can_scan_pagemap;
use wasmtime::{Config, Enabled, InstanceAllocationStrategy, PoolingAllocationConfig, WasmFeatures};

/// Core instances per component. Python's engine is linked of 14 modules, and JavaScript's has some 25 beside it for what a
/// module does not use. The pool only counts them.
const CORE_INSTANCES: u32 = 64;

/// Tables for each instance slot. A component that wit-component built has two or more.
pub const TABLES_PER_SLOT: u32 = 4;

/// Entries of one table. The largest we know of is JavaScript's engine with 7,836; Python's has 5,820.
pub const TABLE_ELEMENTS: usize = 20_000;

/// Bytes of the host's own bookkeeping for one instance. JavaScript's and Python's engines have many functions and
/// need more than the default of 1 MiB.
const INSTANCE_BYTES: usize = 8 << 20;

/// How much of a linear memory stays resident in an idle slot, at most. Rust puts a stack of 1 MiB first and data behind
/// it, so a smaller number would never cover the pages in use.
const RESIDENT: u64 = 2 << 20;

/// The same where dirty pages cannot be found by the kernel: everything resident must then be written to be reset.
const RESIDENT_WITHOUT_SCAN: u64 = 256 << 10;

/// The same of a table.
const RESIDENT_TABLE: u64 = 64 << 10;

/// The same of a guest's stack, all of which is overwritten after each instance. A request to a Rust guest touches 8 to 12 KiB, and took
/// 4 % longer with 64.
const RESIDENT_STACK: u64 = 16 << 10;

/// The part of the guests' memory that idle slots may keep, all together: a quarter.
const KEPT: u64 = 4;

/// Address space of one memory slot: what wasmtime reserves for a 32-bit memory, and its guard.
pub const INSTANCE_ADDRESS_SPACE: u64 = (4 << 30) + (32 << 20);

/// How an engine runs calls between a guest and the host.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Calls {
    /// Directly on the guest's stack.
    Direct,
    /// Through wasmtime's event loop, which asynchronous functions and streams need. A call costs 4 to 6 times as much.
    Concurrent,
}

/// Settings that hold for both ways of allocation.
pub(crate) fn base(calls: Calls) -> Config {
    let mut c = Config::new();
    c.epoch_interruption(true);
    c.concurrency_support(calls == Calls::Concurrent);
    c.wasm_features(WasmFeatures::CM_ASYNC, calls == Calls::Concurrent);
    // Several memories stay allowed: wasmtime needs them to pass a string between the parts of a composed component.
    let unwanted = WasmFeatures::THREADS
        | WasmFeatures::MEMORY64
        | WasmFeatures::EXCEPTIONS
        | WasmFeatures::FUNCTION_REFERENCES
        | WasmFeatures::GC
        | WasmFeatures::CM_ASYNC_STACKFUL
        | WasmFeatures::CM_THREADING;
    c.wasm_features(unwanted, false);
    // A guest's stack never holds what another guest left there.
    c.async_stack_zeroing(true);
    c
}

/// [`base`] for runs that repeat: instructions are counted, no thread interrupts, and what floating point leaves open is
/// closed.
pub(crate) fn deterministic() -> Config {
    let mut c = base(Calls::Direct);
    c.epoch_interruption(false);
    c.consume_fuel(true);
    c.cranelift_nan_canonicalization(true);
    c.relaxed_simd_deterministic(true);
    c
}

/// Bytes that every idle slot may keep of a linear memory, and all slots of everything.
fn resident(instances: u32, memory: u64) -> (u64, u64) {
    let instances = u64::from(instances.max(1));
    let most = if can_scan_pagemap() { RESIDENT } else { RESIDENT_WITHOUT_SCAN };
    let beside = RESIDENT_TABLE + RESIDENT_STACK;
    let each = (memory / KEPT / instances).saturating_sub(beside).min(most);
    (each, (instances * (each + beside)).min(memory / KEPT))
}

/// [`base`] with pooled allocation for this many instances, and what is left of their memory when all of them are idle.
pub(crate) fn pooled(calls: Calls, instances: u32, memory: u64) -> (Config, u64) {
    let (resident, kept) = resident(instances, memory);
    let bytes = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
    // A task that blocks keeps its stack, and the event loop then needs another one.
    let stacks = if calls == Calls::Concurrent { instances.saturating_mul(2) } else { instances };
    let mut p = PoolingAllocationConfig::new();
    p.total_component_instances(instances)
        .total_core_instances(instances.saturating_mul(CORE_INSTANCES))
        .total_memories(instances)
        .total_tables(instances.saturating_mul(TABLES_PER_SLOT))
        .total_stacks(stacks)
        .max_core_instances_per_component(CORE_INSTANCES)
        .max_memories_per_component(4)
        .max_memories_per_module(4)
        .max_tables_per_component(16)
        .max_component_instance_size(INSTANCE_BYTES)
        .max_core_instance_size(INSTANCE_BYTES)
        .table_elements(TABLE_ELEMENTS)
        .linear_memory_keep_resident(bytes(resident))
        .table_keep_resident(bytes(RESIDENT_TABLE))
        .async_stack_keep_resident(bytes(RESIDENT_STACK))
        .pagemap_scan(Enabled::Auto);
    let mut c = base(calls);
    c.allocation_strategy(InstanceAllocationStrategy::Pooling(p));
    (c, memory - kept)
}

/// What [`pooled`] chose, for the start-up report.
pub(crate) fn pooled_report(instances: u32) -> String {
    let reset = if can_scan_pagemap() {
        "with fast reset"
    } else {
        "slower reset, because this kernel has no pagemap scan"
    };
    format!("pooled instances: {instances} slots, {reset}")
}

/// Whether a limit on this process's address space leaves room for that many slots and as much again for everything
/// else. What the machine itself cannot give shows when the engine reserves it.
pub(crate) fn address_space(instances: u32) -> Result<(), String> {
    let bytes = INSTANCE_ADDRESS_SPACE.saturating_mul(u64::from(instances)).saturating_mul(2);
    match numax_os::process::address_limit() {
        Some(limit) if limit < bytes => Err(format!(
            "pooled instances need {} GiB of address space, but the limit is {}; raise `ulimit -v` to use them",
            bytes >> 30,
            limit >> 30
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_slots_keep_a_quarter_of_the_memory_at_most() {
        for (instances, memory) in [(1000, 12 << 30), (1000, 1 << 30), (1000, 64 << 20), (1, 0), (0, 1 << 30)]
        {
            let (each, kept) = resident(instances, memory);
            assert!(kept <= memory / 4 && u64::from(instances) * each <= kept, "{instances} in {memory}");
        }
        assert!(resident(1000, 64 << 30).0 >= RESIDENT_WITHOUT_SCAN);
    }

    #[test]
    fn only_the_concurrent_engine_pays_for_the_event_loop() {
        let has_event_loop = |config| wasmtime::Engine::new(&config).unwrap().get_concurrency_support();
        for config in [base(Calls::Direct), pooled(Calls::Direct, 1, 1 << 30).0, deterministic()] {
            assert!(!has_event_loop(config));
        }
        #[cfg(feature = "concurrent")]
        assert!(has_event_loop(base(Calls::Concurrent)));
    }

    #[test]
    fn few_slots_fit_everywhere() {
        address_space(1).unwrap();
    }

    /// wasmtime 48.0.8 did not reset pages that were in swap. That shows only on a machine that has some.
    #[test]
    fn an_instance_finds_nothing_of_the_one_before_in_its_slot() {
        let engine = wasmtime::Engine::new(&pooled(Calls::Direct, 1, 1 << 30).0).unwrap();
        let [one, other] = ["one", "other"].map(|text| {
            let wat = format!(r#"(module (memory (export "m") 2) (data (i32.const 0) "{text}"))"#);
            (wasmtime::Module::new(&engine, wat::parse_str(wat).unwrap()).unwrap(), text.as_bytes())
        });
        for is_swapped in [false, true] {
            for (module, text) in [&one, &one, &other, &other] {
                let mut store = wasmtime::Store::new(&engine, ());
                store.set_epoch_deadline(1);
                let instance = wasmtime::Instance::new(&mut store, module, &[]).unwrap();
                let memory = instance.get_memory(&mut store, "m").unwrap();
                memory.grow(&mut store, RESIDENT >> 16).unwrap();
                let bytes = memory.data_mut(&mut store);
                let rest = bytes.strip_prefix(*text);
                assert!(rest.is_some_and(|rest| rest.iter().all(|byte| *byte == 0)), "swapped: {is_swapped}");
                bytes.fill(0xff);
                if is_swapped {
                    numax_os::memory::swap_out(bytes);
                }
            }
        }
    }
}
