//! The machine's memory.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// A folder in memory, which ends with the machine. Where the system has none, nothing can be written there.
pub const FOLDER: &str = "/dev/shm";

/// Whether a writable mapping counts against the system's commit limit in full, even if it is never touched. It does on Windows.
pub const COMMITS_MAPPINGS: bool = cfg!(windows);

/// Bytes of memory that this process can have: the machine's, or less if a control group around it says so. Read once.
#[must_use]
pub fn available() -> u64 {
    static AVAILABLE: LazyLock<u64> = LazyLock::new(read_available);
    *AVAILABLE
}

fn read_available() -> u64 {
    let read = |path: PathBuf| std::fs::read_to_string(path).ok();
    let installed = || {
        let text = read("/proc/meminfo".into())?;
        let kib = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?.split_whitespace().next()?;
        Some(kib.parse::<u64>().ok()?.saturating_mul(1024))
    };
    let groups = read("/proc/self/cgroup".into()).unwrap_or_default();
    // Without a limit there is a word, and in the older groups a huge number.
    let limits = limit_files(&groups).into_iter().filter_map(|path| read(path)?.trim().parse().ok());
    // Systems that say nothing have at least this.
    limits.chain(installed()).min().unwrap_or(4 << 30)
}

/// The files with the limits of these control groups of either version, and of those around them. In a container the outermost is its own.
pub(crate) fn limit_files(groups: &str) -> Vec<PathBuf> {
    // Above `memory.high` the kernel throttles a process so hard that it is a limit in effect.
    let versions = [
        ("0::/", "", "memory.max"),
        ("0::/", "", "memory.high"),
        (":memory:/", "memory", "memory.limit_in_bytes"),
    ];
    let files = versions.into_iter().flat_map(|(mark, folder, file)| {
        let group = groups.lines().find_map(|line| Some(line.split_once(mark)?.1)).unwrap_or_default();
        Path::new(group)
            .ancestors()
            .map(move |group| Path::new("/sys/fs/cgroup").join(folder).join(group).join(file))
    });
    files.collect()
}

/// What a cache or buffer of storage may take here. They are made for a quarter of 2 GiB, and shrink with a smaller machine: the rest is
/// for guests and connections.
#[must_use]
pub fn for_storage(bytes: u64) -> u64 {
    shrunk(bytes, available())
}

fn shrunk(bytes: u64, available: u64) -> u64 {
    const MADE_FOR_MIB: u64 = 2048;
    bytes / MADE_FOR_MIB * (available >> 20).clamp(MADE_FOR_MIB / 8, MADE_FOR_MIB)
}

/// Keeps Linux from giving this process and its children transparent huge pages: each is resident as a whole for one byte that is in use.
#[cfg_attr(
    target_os = "linux",
    expect(unsafe_code, reason = "rustix has it only with all of its calls for threads")
)]
pub fn refuse_huge_pages() {
    #[cfg(target_os = "linux")]
    // SAFETY: this option takes numbers, and touches no memory.
    unsafe {
        libc::prctl(libc::PR_SET_THP_DISABLE, 1_usize, 0_usize, 0_usize, 0_usize);
    }
}

/// Asks Linux to move these pages to swap, as it does when memory is short. Without swap, and elsewhere, they stay.
#[cfg_attr(target_os = "linux", expect(unsafe_code, reason = "no library has it as a safe call"))]
#[cfg_attr(not(target_os = "linux"), expect(unused_variables, reason = "only Linux has the call"))]
pub fn swap_out(pages: &[u8]) {
    #[cfg(target_os = "linux")]
    // SAFETY: this advice changes where bytes are kept, and none of them.
    unsafe {
        libc::madvise(pages.as_ptr().cast_mut().cast(), pages.len(), libc::MADV_PAGEOUT);
    }
}

/// Bytes of memory that this process has now. Only Linux tells; elsewhere it is zero.
#[must_use]
pub fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let kib =
        status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next()?.parse().ok());
    kib.unwrap_or(0_u64).saturating_mul(1024)
}

/// Whether the kernel can find the dirty pages of a range by itself: PAGEMAP_SCAN, Linux 6.7, with
/// `/proc/self/pagemap` readable (some containers hide it). wasmtime decides for itself in the same way.
#[must_use]
pub fn can_scan_pagemap() -> bool {
    let Ok(release) = std::fs::read_to_string("/proc/sys/kernel/osrelease") else { return false };
    kernel_at_least(&release, 6, 7) && std::fs::File::open("/proc/self/pagemap").is_ok()
}

fn kernel_at_least(release: &str, major: u32, minor: u32) -> bool {
    let mut parts = release.split(|c: char| !c.is_ascii_digit()).map(|p| p.parse::<u32>().unwrap_or(0));
    let found = (parts.next().unwrap_or(0), parts.next().unwrap_or(0));
    found >= (major, minor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kernel_releases_are_compared_by_number() {
        assert!(kernel_at_least("6.18.44-fc-v657\n", 6, 7));
        assert!(kernel_at_least("7.0.0", 6, 7));
        assert!(!kernel_at_least("6.6.99", 6, 7));
        assert!(!kernel_at_least("5.15.0-generic", 6, 7));
        assert!(!kernel_at_least("", 6, 7));
    }

    #[test]
    fn storage_shrinks_with_the_machine_down_to_an_eighth() {
        let sizes = [64 << 30, 2 << 30, 512 << 20, 0].map(|available| shrunk(64 << 20, available) >> 20);
        assert_eq!(sizes, [64, 64, 16, 8]);
    }

    #[test]
    fn limits_are_looked_for_in_groups_of_both_versions_and_around_them() {
        let files = limit_files("4:memory:/old\n0::/new\n");
        let wanted = [
            "new/memory.max",
            "memory.max",
            "new/memory.high",
            "memory.high",
            "memory/old/memory.limit_in_bytes",
            "memory/memory.limit_in_bytes",
        ];
        assert_eq!(files, wanted.map(|file| Path::new("/sys/fs/cgroup").join(file)));
    }
}
