//! Child processes and folders that do not outlive this process, even if it is killed.
//!
//! A killed process cannot clean up. So a small shell waits on a pipe from this process, and cleans up when the pipe closes.
//! Systems other than Unix return an error.

use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitStatus};

/// A child in a process group of its own. Dropping it kills the whole group. A descendant that leaves the group survives.
#[derive(Debug)]
pub struct Group {
    child: Child,
    _leader: Watchdog,
}

impl Group {
    /// Starts `command`. It is not in the terminal's foreground, so it must not read from the terminal.
    ///
    /// # Errors
    /// The program cannot be started.
    pub fn spawn(command: &mut Command) -> io::Result<Self> {
        let leader = Watchdog::start("kill -s KILL 0", Path::new(""))?;
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(command, leader.0.id().cast_signed());
        Ok(Self { child: command.spawn()?, _leader: leader })
    }

    /// The child's exit status, if it has ended.
    ///
    /// # Errors
    /// The system's.
    pub fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Suspends the child, or lets it continue. Its descendants keep running.
    ///
    /// # Errors
    /// The child has ended.
    pub fn set_paused(&mut self, paused: bool) -> io::Result<()> {
        // The id of a child that has been waited for may belong to another process.
        if self.try_wait()?.is_some() {
            return Err(io::Error::other("the process has ended"));
        }
        #[cfg(unix)]
        {
            use rustix::process::{Pid, Signal, kill_process};
            kill_process(Pid::from_child(&self.child), if paused { Signal::STOP } else { Signal::CONT })?;
        }
        #[cfg(not(unix))]
        let _ = paused;
        Ok(())
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Deletes a folder if this process ends without dropping the guard. Dropping it deletes nothing.
#[derive(Debug)]
pub struct FolderGuard {
    _watchdog: Watchdog,
}

impl FolderGuard {
    /// Guards a folder that this process has created.
    ///
    /// # Errors
    /// The shell cannot be started.
    pub fn new(folder: &Path) -> io::Result<Self> {
        // The delay lets the groups that write into the folder end first.
        Ok(Self { _watchdog: Watchdog::start("sleep 1; rm -rf -- \"$1\"", folder)? })
    }
}

/// A shell that leads a new process group, and runs a script when this process has ended. Dropping it kills the group.
#[derive(Debug)]
struct Watchdog(Child);

impl Watchdog {
    #[cfg(unix)]
    fn start(script: &str, argument: &Path) -> io::Result<Self> {
        use std::os::unix::process::CommandExt;
        use std::process::Stdio;
        // The system sends SIGHUP to an orphaned group that has a suspended member.
        let script = format!("trap '' HUP INT TERM; read line; {script}");
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", &script, "numax-watchdog"]).arg(argument).process_group(0);
        shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        shell.spawn().map(Self).map_err(|error| io::Error::other(format!("cannot start /bin/sh: {error}")))
    }

    #[cfg(not(unix))]
    fn start(_script: &str, _argument: &Path) -> io::Result<Self> {
        Err(io::Error::new(io::ErrorKind::Unsupported, "this needs Linux or macOS; on Windows, use WSL"))
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        #[cfg(unix)]
        {
            use rustix::process::{Pid, Signal, kill_process_group};
            let _ = kill_process_group(Pid::from_child(&self.0), Signal::KILL);
        }
        let _ = self.0.wait();
    }
}
