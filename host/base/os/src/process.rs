//! What this process may use, and has used.

use std::{io, time::Duration};

/// The folder in which the system shows the memory and the variables of processes, where it has one.
pub const PROCESSES: &str = "/proc";

/// Raises this process's own limit of open files as far as the system lets it, and returns what it is then: connections are
/// some of them, and storage must always get another one.
pub fn raise_open_files() -> u64 {
    #[cfg(unix)]
    {
        use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
        /// What systems that name no limit allow all the same.
        const WITHOUT_LIMIT: u64 = 10_240;
        let limit = getrlimit(Resource::Nofile);
        let current = limit.current.unwrap_or(u64::MAX);
        for wanted in [limit.maximum, Some(WITHOUT_LIMIT)] {
            if current < wanted.unwrap_or(u64::MAX)
                && setrlimit(Resource::Nofile, Rlimit { current: wanted, maximum: limit.maximum }).is_ok()
            {
                return wanted.unwrap_or(u64::MAX);
            }
        }
        current
    }
    #[cfg(not(unix))]
    u64::MAX
}

/// Lets a write beyond the limit on the size of files (`ulimit -f`) fail, instead of ending the process: a guest can ask for one.
#[cfg_attr(unix, expect(unsafe_code, reason = "rustix has no stable call for it"))]
pub fn survive_large_files() {
    #[cfg(unix)]
    // SAFETY: no handler is installed, so no code runs because of it.
    unsafe {
        libc::signal(libc::SIGXFSZ, libc::SIG_IGN);
    }
}

/// Whether a short write to standard error would return at once, as far as the system tells.
#[must_use]
pub fn stderr_has_room() -> bool {
    #[cfg(unix)]
    {
        use rustix::event::{PollFd, PollFlags, Timespec, poll};
        poll(&mut [PollFd::new(&io::stderr(), PollFlags::OUT)], Some(&Timespec::default())) != Ok(0)
    }
    #[cfg(not(unix))]
    true
}

/// The program that this process runs, also if its file has been replaced since.
#[must_use]
pub fn own_program() -> Option<std::path::PathBuf> {
    if cfg!(target_os = "linux") { Some("/proc/self/exe".into()) } else { std::env::current_exe().ok() }
}

/// Lets other processes have more of the processors, and makes this the one that is ended when memory runs out; as far as the
/// system allows. It counts for threads that are started afterwards.
pub fn give_way() {
    // Half the weight of others. With a tenth, busy guests starve a neighbour's compiler, and short requests gain next to nothing.
    #[cfg(unix)]
    let _ = rustix::process::nice(3);
    let _ = std::fs::write("/proc/self/oom_score_adj", "1000");
}

/// Whether a file could not be opened because too many are.
#[must_use]
pub fn is_out_of_files(error: &io::Error) -> bool {
    #[cfg(unix)]
    {
        use rustix::io::Errno;
        matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
    }
    #[cfg(not(unix))]
    {
        /// `ERROR_TOO_MANY_OPEN_FILES`
        const TOO_MANY: i32 = 4;
        error.raw_os_error() == Some(TOO_MANY)
    }
}

/// The limit on this process's address space, in bytes, if there is one.
#[must_use]
pub fn address_limit() -> Option<u64> {
    #[cfg(unix)]
    return rustix::process::getrlimit(rustix::process::Resource::As).current;
    #[cfg(not(unix))]
    None
}

/// The CPU time of this thread. Where a thread has no clock of its own the time of day stands in: a quota is stricter then,
/// never laxer.
#[must_use]
pub fn thread_time() -> Duration {
    #[cfg(unix)]
    {
        let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
        Duration::new(u64::try_from(time.tv_sec).unwrap_or(0), u32::try_from(time.tv_nsec).unwrap_or(0))
    }
    #[cfg(not(unix))]
    {
        static START: std::sync::OnceLock<std::time::Instant> = std::sync::OnceLock::new();
        START.get_or_init(std::time::Instant::now).elapsed()
    }
}

/// What this process uses. A field is `None` where the system does not report it.
#[derive(Debug, Default, Clone, Copy)]
pub struct Resources {
    /// CPU time of all threads.
    pub cpu: Option<Duration>,
    /// Open file descriptors.
    pub open_files: Option<u64>,
    /// The limit on open file descriptors.
    pub max_files: Option<u64>,
}

/// Reads the resource usage of this process.
#[must_use]
pub fn resources() -> Resources {
    #[cfg(unix)]
    {
        Resources {
            cpu: rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime).try_into().ok(),
            open_files: std::fs::read_dir("/dev/fd").ok().map(|files| files.count() as u64),
            max_files: rustix::process::getrlimit(rustix::process::Resource::Nofile).current,
        }
    }
    #[cfg(not(unix))]
    Resources::default()
}
