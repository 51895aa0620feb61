//! The number of threads that compile. By default wasmtime uses every core, even in a small container on a large machine.

use std::num::NonZeroUsize;
use std::sync::Once;

/// Bytes of the machine's or cgroup's memory for each thread. Compiling Python's engine takes 388 MiB with 2 threads and 721 MiB
/// with 64, so a node with the recommended minimum of 512 MiB gets two.
const MEMORY_PER_THREAD: u64 = 256 << 20;

/// Sizes rayon's global pool, on which wasmtime compiles. The first call starts the threads.
pub(crate) fn limit() {
    static LIMITED: Once = Once::new();
    LIMITED.call_once(|| {
        let requested = std::env::var("RAYON_NUM_THREADS").ok().and_then(|count| count.parse().ok());
        let wanted = requested.or_else(|| std::thread::available_parallelism().ok());
        let threads = count(wanted.map_or(1, NonZeroUsize::get), numax_os::memory::available());
        // This fails if the program has already started the pool, which then keeps its size.
        let _ = rayon::ThreadPoolBuilder::new().num_threads(threads).build_global();
    });
}

fn count(wanted: usize, memory: u64) -> usize {
    wanted.min(usize::try_from(memory / MEMORY_PER_THREAD).unwrap_or(usize::MAX)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_limits_the_threads_of_a_large_machine() {
        assert_eq!([128, 512, 2048, 65_536].map(|mib| count(64, mib << 20)), [1, 2, 8, 64]);
    }
}
