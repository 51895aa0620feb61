//! The program's allocator.

// The C functions below need the crate to be linked.
#[cfg(feature = "heap-profile")]
use mimalloc as _;
use numax_runtime::CountingAllocator;
use std::ffi::{c_int, c_long};

/// The commit path allocates and frees small buffers on different threads, which this allocator is made for.
#[cfg(not(feature = "heap-profile"))]
#[global_allocator]
static ALLOCATOR: CountingAllocator<mimalloc::MiMalloc> = CountingAllocator(mimalloc::MiMalloc);

#[cfg(feature = "heap-profile")]
#[global_allocator]
static ALLOCATOR: CountingAllocator<dhat::Alloc> = CountingAllocator(dhat::Alloc);

/// Its option for the milliseconds for which it keeps free pages, for which the bindings have no name.
const PURGE_DELAY: c_int = 15;

/// Bytes of a machine that can afford the second which that is by default: one thread that merges documents frees 200 MiB in it.
const LARGE_MACHINE: u64 = 4 << 30;

#[expect(unsafe_code, reason = "the allocator's crate has no call for its options")]
// SAFETY: these are the signatures of mimalloc.h, and the functions take any number.
unsafe extern "C" {
    safe fn mi_option_set(option: c_int, value: c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: c_int) -> c_long;
    #[cfg(test)]
    safe fn mi_good_size(size: usize) -> usize;
}

/// Makes it give free pages back soon on a machine with so little memory. To be called before there are other threads.
pub(crate) fn fit(memory: u64) {
    // Its feature `no_thp` only keeps it from asking for them, and many kernels give them unasked.
    numax_os::memory::refuse_huge_pages();
    if memory < LARGE_MACHINE && std::env::var_os("MIMALLOC_PURGE_DELAY").is_none() {
        mi_option_set(PURGE_DELAY, 10);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_small_machine_gets_its_pages_back_sooner() {
        fit(LARGE_MACHINE);
        assert_eq!(mi_option_get(PURGE_DELAY), 1000, "the option has another number now");
        fit(512 << 20);
        assert_eq!(mi_option_get(PURGE_DELAY), 10);
    }

    #[test]
    fn large_blocks_share_no_pages() {
        // Those that do are rounded up to a size class.
        assert_ne!(mi_good_size(129 << 10), 160 << 10, "the C flags of .cargo/config.toml were not used");
    }
}
