//! How much memory loaded code keeps. wasmtime does not tell, and estimates from a module's bytes have been wrong by fifty times: so the
//! allocator counts.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

/// One file may keep a sixteenth of what running instances may have, and 12 MiB at least. Python's engine keeps 3 MiB.
const PARTS: u64 = 16;
const LEAST: u64 = 12 << 20;

thread_local! {
    /// Bytes that this thread has allocated, less those that it has freed. It wraps.
    static BALANCE: Cell<usize> = const { Cell::new(0) };
}

/// An allocator by which a [`WasmEngine`](crate::WasmEngine) sees what loaded code keeps. Under any other, only estimates limit that.
#[derive(Debug)]
pub struct CountingAllocator<A>(pub A);

#[inline]
fn count(allocated: usize, freed: usize) {
    BALANCE.set(BALANCE.get().wrapping_add(allocated).wrapping_sub(freed));
}

// SAFETY: every call is passed on as it is, and counting neither allocates nor panics.
unsafe impl<A: GlobalAlloc> GlobalAlloc for CountingAllocator<A> {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller promises the same.
        unsafe { self.0.alloc(layout) }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size(), 0);
        // SAFETY: the caller promises the same.
        unsafe { self.0.alloc_zeroed(layout) }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        count(size, layout.size());
        // SAFETY: the caller promises the same.
        unsafe { self.0.realloc(block, layout, size) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        count(0, layout.size());
        // SAFETY: the caller promises the same.
        unsafe { self.0.dealloc(block, layout) }
    }
}

/// Loads code on this thread, and refuses it if it keeps too much for a node whose guests have so many bytes.
pub(crate) fn bounded<T>(guests: u64, load: impl Fn() -> T) -> wasmtime::Result<T> {
    let most = (guests / PARTS).max(LEAST);
    let attempt = || {
        let before = BALANCE.get();
        let loaded = load();
        let kept = u64::try_from(BALANCE.get().wrapping_sub(before).cast_signed()).unwrap_or(0);
        tracing::trace!(bytes = kept, "memory kept for compiled code");
        wasmtime::ensure!(
            kept <= most,
            "the memory that its loaded code keeps, {} MiB, exceeds the configured maximum of {} MiB, which grows with guests.max_memory",
            kept.div_ceil(1 << 20),
            most >> 20
        );
        Ok(loaded)
    };
    // The first may have doubled a table of the engine that neighbours had filled.
    attempt().or_else(|_| attempt())
}
