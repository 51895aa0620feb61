//! The compiler process, which [`compiler`](crate::compiler) starts.

use crate::cache::{Code, CodeCache, MAX_UNMAPPED};
use crate::compiler::{CONCURRENT, EXCEEDS, PAUSE, TIME, TOO_MUCH};
use crate::config::WasmConfig;
use crate::engine::WasmEngine;
use crate::pool::Calls;
use crate::source::Source;
use numax_os::cgroup::MemoryLimit;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Instant;

/// Bytes that are kept of its error, in which the module chooses names. They fit into a pipe that is read only at the end.
const MAX_ERROR: usize = 2000;

/// Bytes of memory that compiling may take if the cache has no room, because the node then compiles the module once more.
const MAX_UNCACHED_PEAK: u64 = 768 << 20;

/// The compiler leaves a sixteenth of a cgroup's memory limit free, and at least 32 MiB. That covers the kernel's own memory, and
/// what the compiler's threads allocate between two checks.
const RESERVE_DIVISOR: u64 = 16;
const MIN_RESERVE: u64 = 32 << 20;

/// Compiles the module that a node sends on standard input into its cache, and ends this process if that takes too much.
///
/// # Errors
/// Why it cannot be compiled, which is for standard output.
pub fn compile_for_parent(memory: u64, cache: Option<&Path>) -> Result<(), String> {
    compile_input(memory, cache).map_err(|error| {
        let why = format!("{error:#}");
        why[..why.floor_char_boundary(MAX_ERROR)].to_owned()
    })
}

/// Ends this process before a cgroup runs out of memory, because the kernel may then kill the node too. The usage of the whole
/// group counts: the node keeps serving meanwhile, and a second compiler may be running.
fn stop_before_cgroup_limit() {
    let limits = MemoryLimit::all();
    if limits.is_empty() {
        return;
    }
    thread::spawn(move || {
        let is_near = |limit: &&MemoryLimit| limit.free() < (limit.bytes / RESERVE_DIVISOR).max(MIN_RESERVE);
        loop {
            if let Some(limit) = limits.iter().find(is_near) {
                // The node reports what a failed compiler has written here.
                let _ = writeln!(
                    io::stdout(),
                    "{EXCEEDS} of {} MiB, the memory limit of the node's container or cgroup, which you can raise",
                    limit.bytes >> 20
                );
                std::process::exit(1);
            }
            thread::sleep(PAUSE);
        }
    });
}

fn compile_input(memory: u64, cache: Option<&Path>) -> wasmtime::Result<()> {
    // First, so that the watching thread keeps its normal priority.
    stop_before_cgroup_limit();
    numax_os::process::give_way();
    let mut header = [0; 8];
    let mut wasm = Vec::new();
    io::stdin().read_exact(&mut header)?;
    let header = u64::from_le_bytes(header);
    let calls = if header & CONCURRENT == 0 { Calls::Direct } else { Calls::Concurrent };
    io::stdin().take(header & !CONCURRENT).read_to_end(&mut wasm)?;
    let began = Instant::now();
    let parent = thread::spawn(|| io::stdin().read(&mut [0]));
    let peak = Arc::new(AtomicU64::new(0));
    let seen = peak.clone();
    thread::spawn(move || {
        while !parent.is_finished() && began.elapsed() < TIME && seen.load(Ordering::Relaxed) < memory {
            thread::sleep(PAUSE);
            seen.fetch_max(numax_os::memory::resident(), Ordering::Relaxed);
        }
        std::process::exit(TOO_MUCH);
    });
    // With a pool, so that what does not fit into its places is found out here.
    let cache_dir = cache.map(Path::to_owned);
    let config = WasmConfig { cache_dir, max_instances: 4, ..WasmConfig::default() };
    let engine = WasmEngine::with(config, calls, None)?;
    let is_core = wasmparser::Parser::is_core_wasm(&wasm);
    let source = &mut Source::from(wasm);
    let bytes =
        if is_core { engine.compile_core(source)?.0.bytes() } else { engine.compile(source)?.bytes() };
    let has_it = |cache: &CodeCache| match is_core {
        true => cache.find::<wasmtime::Module>(engine.wasmtime(), &source.hash).is_some(),
        false => WasmEngine::known(cache, engine.wasmtime(), &source.hash).is_some(),
    };
    let is_large = bytes > MAX_UNMAPPED || peak.load(Ordering::Relaxed) > MAX_UNCACHED_PEAK;
    if let Some(folder) = cache.filter(|_| is_large && !engine.cache.iter().all(has_it)) {
        wasmtime::bail!(
            "its code of {} MiB exceeds the configured maximum, an eighth of the free disk space for {}; free some space there",
            bytes >> 20,
            folder.display()
        );
    }
    Ok(())
}
