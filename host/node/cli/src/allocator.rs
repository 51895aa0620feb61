//! The program's allocator.

use numax_runtime::CountingAllocator;

#[cfg(not(feature = "heap-profile"))]
#[global_allocator]
static ALLOCATOR: CountingAllocator<numax_allocator::Allocator> =
    CountingAllocator(numax_allocator::Allocator);

#[cfg(feature = "heap-profile")]
#[global_allocator]
static ALLOCATOR: CountingAllocator<dhat::Alloc> = CountingAllocator(dhat::Alloc);

/// Adapts the allocator to a machine with so many bytes of memory. Call it before other threads start.
pub(crate) fn fit(memory: u64) {
    // The allocator does not ask for huge pages, but many kernels give them unasked.
    numax_os::memory::refuse_huge_pages();
    numax_allocator::fit(memory);
}
