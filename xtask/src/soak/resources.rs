//! Samples the memory, file descriptors and disk use of the nodes, and checks their growth.

use super::nemesis::Victim;
use crate::shell;
use crate::statistics::median;
use anyhow::{Result, bail, ensure};
use serde_json::json;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The nodes' `op_log_budget` in bytes. The load writes this much in less than a minute.
pub const LOG_BUDGET: u64 = 4 << 20;
/// How long a log may exceed its budget. Trimming waits for state transfers and for a checkpoint, which is retried
/// after a minute.
const TRIM_TIMEOUT: Duration = Duration::from_secs(180);
/// In a shorter run, the caches are still filling.
const MIN_DURATION_FOR_GROWTH: Duration = Duration::from_secs(20 * 60);
const MIB: f64 = (1 << 20) as f64;

/// A row of the report.
struct Resource {
    name: &'static str,
    read: fn(&Sample) -> f64,
    /// The growth allowed on the first node in addition to 10 %, if the resource is checked.
    slack: Option<f64>,
}

const RESOURCES: [Resource; 4] = [
    Resource { name: "memory, MiB", read: |sample| sample.memory as f64 / MIB, slack: Some(4.0) },
    Resource { name: "descriptors", read: |sample| sample.descriptors as f64, slack: Some(4.0) },
    Resource { name: "disk, MiB", read: |sample| sample.disk.total as f64 / MIB, slack: None },
    Resource { name: "log, MiB", read: |sample| sample.disk.log as f64 / MIB, slack: None },
];

struct Sample {
    memory: u64,
    descriptors: usize,
    disk: Disk,
}

/// Sizes in a datastore, in bytes.
pub struct Disk {
    total: u64,
    log: u64,
    rows: u64,
    /// How much of the log has been deleted so far.
    trimmed: u64,
}

impl Disk {
    /// Measures a datastore. Files that vanish meanwhile count as empty.
    pub fn of(data: &Path) -> Self {
        let log = data.join("log");
        // A segment is named after its position in the log.
        let position = |segment: PathBuf| u64::from_str_radix(segment.file_stem()?.to_str()?, 16).ok();
        Self {
            total: size(data),
            log: size(&log),
            rows: entries(&data.join("rows")).map(|generation| size(&generation)).max().unwrap_or(0),
            trimmed: entries(&log).filter_map(position).min().unwrap_or(0),
        }
    }

    /// A node raises the budget to the size of its rows, and allows one more segment: see docs/design/storage.md.
    pub fn is_over_budget(&self) -> bool {
        self.log > LOG_BUDGET.max(self.rows) + LOG_BUDGET / 8
    }
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn size(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(metadata) if metadata.is_dir() => entries(path).map(|entry| size(&entry)).sum(),
        Ok(metadata) => metadata.len(),
        Err(_) => 0,
    }
}

/// The samples of one node.
#[derive(Default)]
struct Series {
    samples: Vec<Sample>,
    over_budget_since: Option<Instant>,
}

/// Collects samples, and writes them to `target/soak/samples.jsonl`.
pub struct Monitor {
    start: Instant,
    nodes: Vec<Series>,
    file: File,
}

impl Monitor {
    /// Starts an empty record for this many nodes.
    pub fn new(nodes: usize) -> Result<Self> {
        let folder = shell::target_dir().join("soak");
        fs::create_dir_all(&folder)?;
        let path = folder.join("samples.jsonl");
        eprintln!("   writing samples to {}", path.display());
        let nodes = (0..nodes).map(|_| Series::default()).collect();
        Ok(Self { start: Instant::now(), nodes, file: File::create(path)? })
    }

    /// Samples all nodes. Fails if one has exited or does not trim its log.
    pub fn sample(&mut self, victims: &mut [Victim]) -> Result<()> {
        for (Victim { node, .. }, series) in victims.iter_mut().zip(&mut self.nodes) {
            if let Some(status) = node.ended()? {
                bail!("{} exited with {status}; its log:\n{}", node.name, node.tail());
            }
            let memory = node.memory("RssAnon")?;
            let descriptors = fs::read_dir(format!("/proc/{}/fd", node.pid()?))?.count();
            let disk = Disk::of(&node.data);
            let line = json!({
                "seconds": self.start.elapsed().as_secs(),
                "node": node.name,
                "memory_bytes": memory,
                "descriptors": descriptors,
                "disk_bytes": disk.total,
                "log_bytes": disk.log,
                "rows_bytes": disk.rows,
            });
            self.file.write_all(format!("{line}\n").as_bytes())?;
            if disk.is_over_budget() {
                let duration = series.over_budget_since.get_or_insert_with(Instant::now).elapsed();
                ensure!(duration < TRIM_TIMEOUT, "a log has been over its budget for {duration:.0?}: {line}");
            } else {
                series.over_budget_since = None;
            }
            series.samples.push(Sample { memory, descriptors, disk });
        }
        Ok(())
    }

    /// Prints the growth of each resource. Fails if the first node leaks.
    pub fn report(&self, victims: &[Victim]) -> Result<()> {
        let mut leaks = Vec::new();
        println!(
            "\n{:<13}{:<6}{:>14}{:>9}{:>9}{:>9}",
            "", "node", "after warm-up", "at end", "growth", "peak"
        );
        for Resource { name, read, slack } in RESOURCES {
            for (index, (Victim { node, .. }, series)) in victims.iter().zip(&self.nodes).enumerate() {
                let values: Vec<f64> = series.samples.iter().map(read).collect();
                let growth = Growth::of(&values);
                let Growth { early, late } = growth;
                let peak = values.iter().copied().fold(0.0, f64::max);
                println!(
                    "{name:<13}{:<6}{early:>14.1}{late:>9.1}{:>+9.1}{peak:>9.1}",
                    node.name,
                    late - early
                );
                if index == 0 && slack.is_some_and(|slack| growth.is_leak(slack)) {
                    leaks.push(format!("{name}: from {early:.1} to {late:.1}"));
                }
            }
        }
        let latest = self.nodes.iter().filter_map(|series| series.samples.last());
        let trimmed = latest.map(|sample| sample.disk.trimmed).min().unwrap_or(0);
        println!("\nlog trimmed on every node: at least {:.1} MiB", trimmed as f64 / MIB);
        if self.start.elapsed() < MIN_DURATION_FOR_GROWTH {
            eprintln!("   skipped: the growth check (it needs 20 minutes)");
            return Ok(());
        }
        ensure!(trimmed > 0, "a node never trimmed its log");
        ensure!(leaks.is_empty(), "the first node kept growing after the warm-up ({})", leaks.join("; "));
        Ok(())
    }
}

/// The medians of the second and the last quarter of a series. The first quarter is the warm-up.
#[derive(Clone, Copy)]
struct Growth {
    early: f64,
    late: f64,
}

impl Growth {
    fn of(values: &[f64]) -> Self {
        let count = values.len();
        Self { early: median(&values[count / 4..count / 2]), late: median(&values[count * 3 / 4..]) }
    }

    fn is_leak(self, slack: f64) -> bool {
        self.late > self.early * 1.1 + slack
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_growth_is_a_leak_but_warm_up_and_spikes_are_not() {
        let is_leak =
            |at: fn(u32) -> u32| Growth::of(&Vec::from_iter((0..100).map(at).map(f64::from))).is_leak(4.0);
        assert!(is_leak(|time| 50 + time / 3));
        assert!(!is_leak(|time| 4 * time.min(25)));
        assert!(!is_leak(|time| if time > 92 { 500 } else { 50 }));
    }

    #[test]
    fn the_log_budget_rises_with_the_rows() {
        let data = tempfile::tempdir().unwrap();
        let create = |name: &str, bytes| {
            let path = data.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            File::create(path).unwrap().set_len(bytes).unwrap();
            Disk::of(data.path())
        };
        assert!(!create("log/0000000000000100.seg", LOG_BUDGET).is_over_budget());
        assert!(create("log/0000000000400100.seg", LOG_BUDGET).is_over_budget());
        let disk = create("rows/1/data", 2 * LOG_BUDGET);
        assert!(!disk.is_over_budget());
        assert_eq!((disk.trimmed, disk.total), (256, 4 * LOG_BUDGET));
    }
}
