//! Runs a node under valgrind's callgrind, and reads its instruction counters from outside.
//!
//! Nothing is compiled into the node, so this works for old revisions and for stripped, static executables.

use crate::{shell, tools};
use anyhow::{Context, Result, ensure};
use numax_harness::Node;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// A timer drives these threads, so their work for each operation depends on the speed of the machine.
const TIMER_THREADS: [&str; 3] = ["numax-epoch", "numax-flush", "numax-sync"];

/// The memory limit of the compiler, in bytes. It includes valgrind's own memory.
const COMPILER_MEMORY: u64 = 8 << 30;

/// Instructions so far, by valgrind's number for each thread.
type Counters = BTreeMap<u32, u64>;

/// The first program that is needed and not installed.
pub fn missing_tool() -> Option<&'static str> {
    ["valgrind", "vgdb", "cc"].into_iter().find(|program| tools::on_path(program).is_none())
}

/// Compiles `launcher.c` into `folder`, and returns the executable.
pub fn build_launcher(folder: &Path) -> Result<PathBuf> {
    let launcher = folder.join("launcher");
    shell::run(shell::program("cc").args(["-O", "xtask/src/gate/launcher.c", "-o"]).arg(&launcher))?;
    Ok(launcher)
}

/// A running node whose instructions are counted.
pub struct CountedNode {
    pub node: Node,
    /// Tells valgrind and vgdb where their pipes are.
    vgdb_prefix: String,
    timer_threads: BTreeSet<u32>,
    last: Counters,
}

impl CountedNode {
    /// Starts a node that accepts peers, and starts counting once it serves the guest.
    pub fn start(launcher: &Path, program: &Path, guest: &Path, home: &Path) -> Result<Self> {
        let cache = shell::target_dir().join("gate/cache");
        precompile(launcher, program, guest, &cache.join("numax/code"))?;

        let mut node = Node::new(program, home, "counted", guest)?;
        let vgdb_prefix = format!("--vgdb-prefix={}", home.join("vgdb").display());
        let mut callgrind = valgrind(launcher, "callgrind");
        node.run_under(callgrind.args(["--instr-atstart=no", &vgdb_prefix]));
        node.variable("XDG_CACHE_HOME", &cache);
        // Idle workers would steal tasks at random.
        node.variable("TOKIO_WORKER_THREADS", Path::new("1"));
        // Each slot of the instance pool takes 4 GiB of address space, of which valgrind has little.
        node.flag("--max-instances", 4);
        node.join(&[]);
        node.launch()?;

        let mut counted = Self { node, vgdb_prefix, timer_threads: BTreeSet::new(), last: Counters::new() };
        counted.timer_threads = counted.find_timer_threads()?;
        counted.set_counting(true)?;
        Ok(counted)
    }

    /// Switches counting on or off. The node is several times faster while it is off.
    pub fn set_counting(&mut self, is_on: bool) -> Result<()> {
        // Switching resets the counters.
        self.last.clear();
        self.monitor(if is_on { "instrumentation on" } else { "instrumentation off" }).map(drop)
    }

    /// Returns the instructions since the last call, without those of the timer threads.
    pub fn take_count(&mut self) -> Result<u64> {
        let mut counters = parse_counters(&self.monitor("status internal")?)?;
        counters.retain(|thread, _| !self.timer_threads.contains(thread));
        let added =
            |(thread, count): (&u32, &u64)| count.saturating_sub(*self.last.get(thread).unwrap_or(&0));
        let total = counters.iter().map(added).sum();
        self.last.extend(counters);
        Ok(total)
    }

    fn find_timer_threads(&self) -> Result<BTreeSet<u32>> {
        let pid = self.node.pid()?;
        let mut found = BTreeSet::new();
        for (thread, kernel_id) in parse_threads(&self.monitor("v.info scheduler")?) {
            // A thread of the blocking pool may have exited since.
            let name = fs::read_to_string(format!("/proc/{pid}/task/{kernel_id}/comm")).unwrap_or_default();
            if TIMER_THREADS.contains(&name.trim()) {
                found.insert(thread);
            }
        }
        ensure!(
            found.len() == TIMER_THREADS.len(),
            "the node does not have one thread for each of {TIMER_THREADS:?}; update TIMER_THREADS in {}",
            file!()
        );
        Ok(found)
    }

    /// Sends a monitor command to valgrind, and returns the reply.
    fn monitor(&self, command: &str) -> Result<String> {
        let mut vgdb = Command::new("vgdb");
        vgdb.args([&self.vgdb_prefix, "--cmd-time-out=120"]).arg(format!("--pid={}", self.node.pid()?));
        let output =
            vgdb.args(command.split(' ')).stdin(Stdio::null()).output().context("cannot start vgdb")?;
        ensure!(
            output.status.success(),
            "`vgdb {command}` failed: {}\nthe node's log:\n{}",
            String::from_utf8_lossy(&output.stderr).trim(),
            self.node.tail()
        );
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

fn valgrind(launcher: &Path, tool: &str) -> Command {
    let mut command = Command::new(launcher);
    // Following children lets the program be a script that ends in `exec`.
    command.args(["valgrind", "--quiet", "--trace-children=yes", &format!("--tool={tool}")]);
    command
}

/// Puts the guest's machine code into the cache, as a node's compiler process does.
///
/// The node cannot start that process, because its `/proc/self/exe` is valgrind. Code that was compiled outside valgrind
/// does not help: the cache key includes the CPU features, and valgrind hides some.
fn precompile(launcher: &Path, program: &Path, guest: &Path, cache: &Path) -> Result<()> {
    let wasm = fs::read(guest)?;
    let mut command = valgrind(launcher, "none");
    command.arg(program).args(["compile", &COMPILER_MEMORY.to_string()]).arg(cache);
    let mut compiler = command.stdin(Stdio::piped()).spawn().context("cannot start valgrind")?;
    // The compiler gives up when its input is closed, so the pipe stays open until it has exited.
    let mut input = compiler.stdin.take().context("no standard input")?;
    let written = input.write_all(&(wasm.len() as u64).to_le_bytes()).and_then(|()| input.write_all(&wasm));
    let status = compiler.wait()?;
    ensure!(status.success(), "`numax compile` failed under valgrind: {status}");
    Ok(written?)
}

/// Reads the lines `events-THREAD: COUNT`. The lines `events-THREAD-FRAME: COUNT` repeat parts of those counts.
fn parse_counters(status: &str) -> Result<Counters> {
    let counter = |line: &str| {
        let (thread, count) = line.strip_prefix("events-")?.split_once(':')?;
        Some((thread.parse::<u32>().ok()?, count.trim().parse::<u64>().ok()?))
    };
    let counters: Counters = status.lines().filter_map(counter).collect();
    ensure!(!counters.is_empty(), "callgrind reported no instruction counts: {status:.200}");
    Ok(counters)
}

/// Returns valgrind's number and the kernel's id of each thread.
fn parse_threads(scheduler: &str) -> Vec<(u32, u32)> {
    let thread = |line: &str| {
        let (number, rest) = line.strip_prefix("Thread ")?.split_once(':')?;
        let (kernel_id, _) = rest.split_once("(lwpid ")?.1.split_once(')')?;
        Some((number.parse::<u32>().ok()?, kernel_id.parse::<u32>().ok()?))
    };
    scheduler.lines().filter_map(thread).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_total_of_each_thread_is_read() {
        let status =
            "events: Ir\nthreads: 1 10\nevents-1: 0\nevents-10: 7522\nframes-10: 1\nevents-10-0: 7000\n";
        assert_eq!(parse_counters(status).unwrap(), Counters::from([(1, 0), (10, 7522)]));
        assert!(parse_counters("instrumentation: off\n").is_err());
    }

    #[test]
    fn threads_are_matched_with_their_kernel_ids() {
        let scheduler = "sched status:\nThread 1: status = VgTs_WaitSys syscall 202 (lwpid 478)\n\
                         ==478==    at 0x4F: syscall\nThread 12: status = VgTs_Runnable (lwpid 577)\n";
        assert_eq!(parse_threads(scheduler), [(1, 478), (12, 577)]);
    }
}
