//! A child process, its log, and the CPU time and memory that it uses. The measurements need Linux.

use crate::{PATIENCE, wait_until};
use anyhow::{Context, Result, anyhow, bail, ensure};
use std::collections::HashMap;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// A child process that is killed when this value is dropped.
pub struct Process(pub Child);

impl Process {
    /// Starts a command without input. Its output is appended to `log`, or else discarded.
    pub fn start(command: &mut Command, log: Option<&Path>) -> Result<Self> {
        match log {
            Some(path) => {
                let file = File::options().create(true).append(true).open(path);
                let file = file.with_context(|| format!("cannot open {}", path.display()))?;
                command.stdout(file.try_clone()?).stderr(file)
            }
            None => command.stdout(Stdio::null()).stderr(Stdio::null()),
        };
        let child = command.stdin(Stdio::null()).spawn();
        child.map(Self).with_context(|| format!("cannot start {}", command.get_program().display()))
    }

    /// Polls `is_ready`. Fails if the process exits first, or after five minutes. The error quotes the end of `log`.
    pub fn wait_until_ready(&mut self, log: Option<&Path>, mut is_ready: impl FnMut() -> bool) -> Result<()> {
        let waited = wait_until("the process is ready", PATIENCE, || {
            if is_ready() {
                return Ok(true);
            }
            match self.0.try_wait()? {
                Some(status) => bail!("the process ended with {status} before it was ready"),
                None => Ok(false),
            }
        });
        waited.map_err(|error| match log {
            Some(log) => anyhow!("{error}; its log:\n{}", log_tail(log)),
            None => error,
        })
    }

    /// Sends a signal such as `TERM`.
    pub fn signal(&self, name: &str) -> Result<()> {
        let status = Command::new("kill").args([format!("-{name}"), self.0.id().to_string()]).status()?;
        ensure!(status.success(), "cannot send {name} to the process {}", self.0.id());
        Ok(())
    }

    /// The user and system CPU time so far, in microseconds. The resolution is 10 ms.
    pub fn cpu_micros(&self) -> Result<f64> {
        cpu_micros(self.0.id())
    }

    /// The ids of the processes that it has started, such as the workers of a server.
    pub fn children(&self) -> Result<Vec<u32>> {
        let ids = fs::read_dir("/proc")?.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        let own = self.0.id().to_string();
        Ok(ids.filter(|id| stat(*id).is_ok_and(|fields| fields.get(1) == Some(&own))).collect())
    }

    /// The resident memory that no file backs, in KiB.
    pub fn anonymous_kib(&self) -> Result<f64> {
        Ok(read_kib(self.0.id(), "status", "RssAnon")? as f64)
    }

    /// The resident memory in KiB. A part of a file counts once, however often the process maps it.
    ///
    /// The proportional set size would divide the program's pages among all servers that run it.
    pub fn resident_kib(&self) -> Result<u64> {
        resident_kib(&fs::read_to_string(format!("/proc/{}/smaps", self.0.id()))?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The fields of `/proc/PID/stat` from the state on.
fn stat(pid: u32) -> Result<Vec<String>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name, which may contain spaces, ends at the last parenthesis.
    Ok(stat.rsplit(')').next().unwrap_or_default().split_whitespace().map(str::to_owned).collect())
}

/// As [`Process::cpu_micros`], for any process.
pub fn cpu_micros(pid: u32) -> Result<f64> {
    let ticks =
        stat(pid)?.iter().skip(11).take(2).map(|field| field.parse::<u64>()).sum::<Result<u64, _>>()?;
    Ok(ticks as f64 * 10_000.0)
}

/// A size from `/proc/PID/status`, such as `VmRSS`, in bytes.
pub fn memory(pid: u32, field: &str) -> Result<u64> {
    Ok(read_kib(pid, "status", field)? << 10)
}

fn read_kib(pid: u32, file: &str, field: &str) -> Result<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/{file}"))?;
    let kib = text.split_whitespace().skip_while(|word| word.strip_suffix(':') != Some(field)).nth(1);
    Ok(kib.with_context(|| format!("the kernel reports no {field}"))?.parse()?)
}

/// The anonymous pages of all mappings, and the other pages of the largest mapping at each place of a file.
fn resident_kib(smaps: &str) -> Result<u64> {
    let mut anonymous = 0;
    let mut files = HashMap::new();
    let mut place = None;
    let mut resident = 0_u64;
    for line in smaps.lines() {
        match Vec::from_iter(line.split_whitespace())[..] {
            ["Rss:", kib, _] => resident = kib.parse()?,
            ["Anonymous:", kib, _] => {
                let kib: u64 = kib.parse()?;
                anonymous += kib;
                let largest: &mut u64 = files.entry(place).or_default();
                *largest = resident.saturating_sub(kib).max(*largest);
            }
            [addresses, _, offset, device, inode, ..] if !addresses.ends_with(':') => {
                place = Some((device, inode, offset));
            }
            _ => {}
        }
    }
    Ok(anonymous + files.values().sum::<u64>())
}

/// The last 30 lines of a log file, indented for an error message.
pub fn log_tail(log: &Path) -> String {
    let text = fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<_> = text.lines().collect();
    lines.iter().skip(lines.len().saturating_sub(30)).map(|line| format!("  | {line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_measured_and_killed_when_dropped() {
        let process = Process::start(Command::new("sleep").arg("600"), None).unwrap();
        let pid = process.0.id();
        assert!(memory(pid, "VmSize").unwrap() > 0);
        assert!(memory(pid, "Missing").unwrap_err().to_string().contains("Missing"));
        drop(process);
        assert!(memory(pid, "VmSize").is_err());
    }

    #[test]
    fn a_part_of_a_file_counts_once_but_its_private_copies_add_up() {
        let mapping = |place: &str, resident: u64, anonymous: u64| {
            format!(
                "1000-9000 rw-p {place}\nRss: {resident} kB\nAnonymous: {anonymous} kB\nVmFlags: rd wr mr mw me\n"
            )
        };
        let smaps = [
            mapping("0 08:01 7 /image", 30, 10),
            mapping("0 08:01 7 /image", 12, 4),
            mapping("8000 08:01 7 /image", 100, 0),
            mapping("0 00:00 0", 1000, 1000),
        ];
        assert_eq!(resident_kib(&smaps.concat()).unwrap(), 20 + 10 + 4 + 100 + 1000);
    }

    #[test]
    fn an_early_exit_is_reported_with_the_log() {
        let log = std::env::temp_dir().join(format!("numax-harness-{}.log", std::process::id()));
        let mut command = Command::new("sh");
        let mut process =
            Process::start(command.args(["-c", "echo no disk >&2; exit 7"]), Some(&log)).unwrap();
        let error = process.wait_until_ready(Some(&log), || false).unwrap_err().to_string();
        fs::remove_file(log).unwrap();
        assert!(error.contains("status: 7") && error.contains("| no disk"), "{error}");
    }
}
