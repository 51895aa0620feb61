//! The allocator of the program: mimalloc, compiled by `build.rs` with settings that keep a node small.
//!
//! The commit path allocates and frees small buffers on different threads, which mimalloc is made for.

use std::alloc::{GlobalAlloc, Layout};
use std::ffi::{c_int, c_long};

/// The option for how many milliseconds mimalloc keeps free pages.
const PURGE_DELAY: c_int = 15;

/// A machine with this many bytes can afford the default delay of one second. In that second, one thread that merges
/// documents frees 200 MiB.
const LARGE_MACHINE: u64 = 4 << 30;

// SAFETY: these are the signatures of mimalloc.h. The functions marked safe accept any number.
unsafe extern "C" {
    safe fn mi_malloc(size: usize) -> *mut u8;
    fn mi_malloc_aligned(size: usize, alignment: usize) -> *mut u8;
    fn mi_zalloc_aligned(size: usize, alignment: usize) -> *mut u8;
    fn mi_realloc_aligned(block: *mut u8, size: usize, alignment: usize) -> *mut u8;
    fn mi_free(block: *mut u8);
    safe fn mi_option_set(option: c_int, value: c_long);
    #[cfg(test)]
    safe fn mi_option_get(option: c_int) -> c_long;
    #[cfg(test)]
    safe fn mi_good_size(size: usize) -> usize;
}

/// The type to use as `#[global_allocator]`.
#[derive(Debug)]
pub struct Allocator;

// SAFETY: mimalloc returns null or a block of the requested size and alignment, and any thread may free that block.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // Every block has the alignment of a word, and this function is faster.
        if layout.align() <= align_of::<usize>() {
            return mi_malloc(layout.size());
        }
        // SAFETY: the alignment of a layout is a power of two.
        unsafe { mi_malloc_aligned(layout.size(), layout.align()) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the alignment of a layout is a power of two.
        unsafe { mi_zalloc_aligned(layout.size(), layout.align()) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller passes a live block of this allocator.
        unsafe { mi_realloc_aligned(block, size, layout.align()) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        // SAFETY: the caller passes a live block of this allocator.
        unsafe { mi_free(block) }
    }
}

/// Makes the allocator return free pages sooner if the machine has few bytes of `memory`, unless the user has set
/// `MIMALLOC_PURGE_DELAY`. Call it before other threads start.
pub fn fit(memory: u64) {
    if memory < LARGE_MACHINE && std::env::var_os("MIMALLOC_PURGE_DELAY").is_none() {
        mi_option_set(PURGE_DELAY, 10);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[global_allocator]
    static ALLOCATOR: Allocator = Allocator;

    #[test]
    fn a_small_machine_gets_its_pages_back_sooner() {
        fit(LARGE_MACHINE);
        assert_eq!(mi_option_get(PURGE_DELAY), 1000, "the option has another number now");
        fit(512 << 20);
        assert_eq!(mi_option_get(PURGE_DELAY), 10);
    }

    #[test]
    fn large_blocks_share_no_pages() {
        // A block that shares a page is rounded up to a size class.
        assert_ne!(mi_good_size(129 << 10), 160 << 10, "mimalloc was built with MI_ENABLE_LARGE_PAGES");
    }

    #[test]
    fn a_block_keeps_its_alignment_and_content_when_it_grows() {
        #[repr(align(256))]
        struct Aligned(usize);
        let mut items = Vec::new();
        for number in 0..10_000 {
            items.push(Aligned(number));
            assert_eq!(items.as_ptr().addr() % 256, 0);
        }
        assert!(items.iter().map(|item| item.0).eq(0..10_000));
    }
}
