//! The memory limits of the control groups (cgroups) that contain this process.
//!
//! When a group reaches its limit, the kernel may kill every process in it. Kubernetes asks for that on cgroup v2.

use std::fs;
use std::path::{Path, PathBuf};

/// cgroup v1 reports "no limit" as a number above this one.
const UNLIMITED: u64 = 1 << 62;

/// The counters of `memory.stat` for memory that the kernel cannot reclaim without swap. Each includes the child groups.
const UNRECLAIMABLE_V1: &[&str] = &["total_rss", "total_shmem"];
const UNRECLAIMABLE_V2: &[&str] =
    &["anon", "shmem", "sock", "kernel_stack", "pagetables", "slab_unreclaimable"];

/// The hard memory limit of one group.
#[derive(Debug)]
pub struct MemoryLimit {
    /// The limit in bytes.
    pub bytes: u64,
    stat: PathBuf,
    counters: &'static [&'static str],
}

impl MemoryLimit {
    /// The limits of this process's group and of its ancestors. Only Linux has any.
    #[must_use]
    pub fn all() -> Vec<MemoryLimit> {
        let groups = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
        crate::memory::limit_files(&groups).iter().filter_map(|file| Self::read(file)).collect()
    }

    fn read(file: &Path) -> Option<MemoryLimit> {
        let counters = match file.file_name()?.to_str()? {
            "memory.max" => UNRECLAIMABLE_V2,
            "memory.limit_in_bytes" => UNRECLAIMABLE_V1,
            // `memory.high` throttles a group, but kills nothing.
            _ => return None,
        };
        let bytes = fs::read_to_string(file).ok()?.trim().parse().ok().filter(|bytes| *bytes < UNLIMITED)?;
        Some(MemoryLimit { bytes, stat: file.with_file_name("memory.stat"), counters })
    }

    /// Bytes that the group's processes can still allocate. The page cache counts as free, because the kernel reclaims it.
    /// Without a readable `memory.stat`, only this process counts as used.
    #[must_use]
    pub fn free(&self) -> u64 {
        let used = fs::read_to_string(&self.stat)
            .map_or_else(|_| crate::memory::resident(), |stat| self.unreclaimable(&stat));
        self.bytes.saturating_sub(used)
    }

    fn unreclaimable(&self, stat: &str) -> u64 {
        stat.lines()
            .filter_map(|line| line.split_once(' '))
            .filter(|(name, _)| self.counters.contains(name))
            .filter_map(|(_, bytes)| bytes.parse().ok())
            .fold(0, u64::saturating_add)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn free(file: &str, limit: &str, stat: &str) -> Option<u64> {
        let group = tempfile::tempdir().unwrap();
        fs::write(group.path().join(file), limit).unwrap();
        fs::write(group.path().join("memory.stat"), stat).unwrap();
        MemoryLimit::read(&group.path().join(file)).map(|limit| limit.free())
    }

    #[test]
    fn the_page_cache_counts_as_free_in_both_versions() {
        let v2 = "anon 300\nfile 600\nshmem 20\nsock 4\nanon_thp 200\nslab_reclaimable 50\n";
        assert_eq!(free("memory.max", "1000\n", v2), Some(676));
        assert_eq!(free("memory.max", "100\n", v2), Some(0));
        let v1 = "rss 100\nshmem 20\ntotal_cache 600\ntotal_rss 300\ntotal_rss_huge 200\ntotal_shmem 20\n";
        assert_eq!(free("memory.limit_in_bytes", "1000\n", v1), Some(680));
    }

    #[test]
    fn only_hard_limits_count() {
        assert_eq!(free("memory.max", "max\n", ""), None);
        assert_eq!(free("memory.limit_in_bytes", "9223372036854771712\n", ""), None);
        assert_eq!(free("memory.high", "1000\n", ""), None);
    }
}
