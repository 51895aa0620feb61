//! The audit log: one JSON line for each host call that a policy allowed or denied.
//!
//! A call never waits for the disk. Records collect in memory, and a thread appends them at intervals. Each module has room
//! of its own for allowed and for denied calls, so that a flood displaces neither a neighbour's records nor its own denials;
//! what does not fit is counted. A full file is renamed to `<name>.1`, which replaces the one before. Of that, each
//! module's latest records stay in `<name>.2`, or a flood would push a neighbour's out within seconds.

use numax_os::replace::{Access, Temporary, replace_file};
use numax_policy::Capability;
use numax_replica::Seldom;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

/// How often records are written, and so how many a crash can lose.
const INTERVAL: Duration = Duration::from_millis(100);

/// A write that takes so long is reported: a pipe may have lost its reader.
const HUNG: Duration = Duration::from_secs(2);

/// Allowed calls of one module that can wait, and as many denied ones: 10,000 a second.
const MAX_WAITING: usize = 1000;

/// Bytes of a subject that are recorded. A key may have 8 KiB.
const MAX_SUBJECT: usize = 256;

/// Bytes of older records that stay, at most.
const MAX_KEPT: u64 = 8 << 20;

/// An open audit log, shared by all modules of a node.
#[derive(Debug)]
pub struct AuditLog {
    /// Locked while the file is written.
    path: Mutex<PathBuf>,
    max_bytes: u64,
    waiting: Mutex<BTreeMap<String, Waiting>>,
    failures: Seldom,
    /// Why the last write has failed.
    failure: Mutex<Option<String>>,
    /// When the write began that is under way.
    writing: Mutex<Option<Instant>>,
    /// The thread that runs [`keep_latest`], which takes longer than new records can wait.
    keeper: Mutex<Option<JoinHandle<()>>>,
}

/// One module's calls since the last write.
#[derive(Debug, Default)]
struct Waiting {
    records: Vec<Record>,
    allowed: usize,
    denied: usize,
    /// Earlier ones whose write has failed.
    lost: usize,
}

#[derive(Debug)]
struct Record {
    unix_ms: u64,
    capability: Capability,
    subject: String,
    allowed: bool,
}

fn unix_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().try_into().unwrap_or(u64::MAX)
}

fn append(path: &Path) -> io::Result<BufWriter<File>> {
    numax_os::owner::private_file().create(true).append(true).open(path).map(BufWriter::new)
}

/// Any other failure must not pass for a file without records, which would be replaced.
fn open_if_there(path: &Path) -> io::Result<Option<File>> {
    match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

impl AuditLog {
    /// Appends to this file, which grows to at most so many bytes. Blocking.
    ///
    /// # Errors
    /// If the file cannot be opened.
    pub fn open(path: PathBuf, max_bytes: u64) -> io::Result<Arc<AuditLog>> {
        append(&path)?;
        let log = Arc::new(AuditLog::new(path, max_bytes));
        let weak = Arc::downgrade(&log);
        std::thread::Builder::new().name("numax-audit".to_owned()).spawn(move || {
            loop {
                std::thread::sleep(INTERVAL);
                let Some(log) = weak.upgrade() else { return };
                log.write_waiting();
            }
        })?;
        Ok(log)
    }

    fn new(path: PathBuf, max_bytes: u64) -> AuditLog {
        AuditLog {
            path: Mutex::new(path),
            max_bytes,
            waiting: Mutex::default(),
            failures: Seldom::default(),
            failure: Mutex::default(),
            writing: Mutex::default(),
            keeper: Mutex::default(),
        }
    }

    pub(crate) fn record(&self, module: &str, capability: Capability, subject: &str, allowed: bool) {
        let mut modules = self.waiting.lock();
        let waiting = modules.entry(module.to_owned()).or_default();
        let count = if allowed { &mut waiting.allowed } else { &mut waiting.denied };
        *count += 1;
        if *count <= MAX_WAITING {
            let (kept, cut) = subject.split_at(subject.floor_char_boundary(MAX_SUBJECT));
            let subject = [kept, if cut.is_empty() { "" } else { "…" }].concat();
            waiting.records.push(Record { unix_ms: unix_ms(), capability, subject, allowed });
        }
    }

    /// Writes the records that wait: to be called before the process ends. Blocking.
    pub fn flush(&self) {
        self.write_waiting();
        self.wait_for_keeper();
    }

    /// Why records cannot be written, for as long as that is so.
    pub fn failure(&self) -> Option<String> {
        match self.writing.lock().map(|since| since.elapsed()) {
            Some(time) if time >= HUNG => Some(format!("a write has been blocked for {} s", time.as_secs())),
            _ => self.failure.lock().clone(),
        }
    }

    fn write_waiting(&self) {
        let path = self.path.lock();
        let modules = std::mem::take(&mut *self.waiting.lock());
        if modules.is_empty() {
            return;
        }
        *self.writing.lock() = Some(Instant::now());
        let written = self.write(&path, modules.iter().flat_map(|(module, waiting)| waiting.lines(module)));
        *self.writing.lock() = None;
        *self.failure.lock() = written.as_ref().err().map(|error| format!("{}: {error}", path.display()));
        if let Err(error) = written {
            for (module, waiting) in modules {
                self.waiting.lock().entry(module).or_default().lost += waiting.calls();
            }
            if let Some(times) = self.failures.due(Instant::now()) {
                tracing::error!(file = %path.display(), %error, times, "cannot write the audit log; its records are lost");
            }
        }
    }

    /// Begins to keep what it can of the file that has been replaced.
    fn keep_older(&self, replaced: File, path: &Path) {
        self.wait_for_keeper();
        let path = path.to_owned();
        let max = MAX_KEPT.min(self.max_bytes / 2);
        let failed =
            |error: io::Error| tracing::warn!(%error, "older records of the audit log were not kept");
        let keep = move || keep_latest(replaced, &path, max).unwrap_or_else(failed);
        *self.keeper.lock() =
            std::thread::Builder::new().name("numax-audit".to_owned()).spawn(keep).map_err(failed).ok();
    }

    fn wait_for_keeper(&self) {
        // It tells of its own failures.
        let _ = self.keeper.lock().take().map(JoinHandle::join);
    }

    /// Opens the file each time, so that a collector may move it away.
    fn write(&self, path: &Path, lines: impl Iterator<Item = String>) -> io::Result<()> {
        let mut file = append(path)?;
        let about = file.get_ref().metadata()?;
        let mut bytes = about.len();
        for line in lines {
            // A pipe or a device is not renamed.
            if about.is_file() && bytes + line.len() as u64 > self.max_bytes {
                file.flush()?;
                let replaced = open_if_there(&path.with_added_extension("1"))?;
                fs::rename(path, path.with_added_extension("1"))?;
                if let Some(replaced) = replaced {
                    self.keep_older(replaced, path);
                }
                (file, bytes) = (append(path)?, 0);
            }
            file.write_all(line.as_bytes())?;
            bytes += line.len() as u64;
        }
        file.flush()
    }
}

/// Adds `newer` records to `<path>.2`, and leaves so many bytes of both: the module that has most loses its oldest records first, of allowed
/// and of denied calls apart.
fn keep_latest(newer: File, path: &Path, max: u64) -> io::Result<()> {
    let older = path.with_added_extension("2");
    let mut kept = BTreeMap::<_, (u64, VecDeque<(usize, Vec<u8>)>)>::new();
    let mut all = 0;
    let files = open_if_there(&older)?.into_iter().chain([newer]);
    for (number, line) in files.flat_map(|file| BufReader::new(file).split(b'\n')).enumerate() {
        let line = line?;
        let (bytes, lines) = kept.entry(origin(&line)).or_default();
        *bytes += line.len() as u64;
        all += line.len() as u64;
        lines.push_back((number, line));
        while all > max
            && let Some((bytes, lines)) = kept.values_mut().max_by_key(|(bytes, _)| *bytes)
        {
            let freed = lines.pop_front().map_or(0, |(_, line)| line.len() as u64);
            *bytes -= freed;
            all -= freed;
        }
    }
    let mut content = Vec::new();
    for line in BTreeMap::from_iter(kept.into_values().flat_map(|(_, lines)| lines)).into_values() {
        content.extend(line);
        content.push(b'\n');
    }
    Ok(replace_file(&older, &content, Access::Owner, Temporary::Fixed)?)
}

/// The module of a record, and whether it is of a denial. Within a subject all quotes are escaped.
fn origin(line: &[u8]) -> Option<(String, bool)> {
    let line = str::from_utf8(line).ok()?;
    let (module, _) = line.split_once(r#""module":""#)?.1.split_once('"')?;
    Some((module.to_owned(), line.contains(r#""allowed":false"#)))
}

impl Waiting {
    fn calls(&self) -> usize {
        self.allowed + self.denied + self.lost
    }

    fn lines(&self, module: &str) -> impl Iterator<Item = String> {
        let calls = self.records.iter().map(move |Record { unix_ms, capability, subject, allowed }| {
            let grant = capability.to_string();
            json!({ "unix_ms": unix_ms, "module": module, "grant": grant, "subject": subject, "allowed": allowed })
        });
        let dropped = self.calls() - self.records.len();
        let gap =
            (dropped > 0).then(|| json!({ "unix_ms": unix_ms(), "module": module, "dropped": dropped }));
        calls.chain(gap).map(|line| format!("{line}\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_is_counted_and_hides_no_denial() {
        let folder = tempfile::tempdir().unwrap();
        let log = AuditLog::new(folder.path().join("audit"), 10_000);
        for _ in 0..MAX_WAITING + 7 {
            log.record("flood", Capability::Env, &"€".repeat(9000), true);
        }
        log.record("flood", Capability::Env, "a\n\"", false);
        log.record("neighbour", Capability::Time, "", true);
        log.flush();

        let files = ["audit.1", "audit"].map(|name| fs::read_to_string(folder.path().join(name)).unwrap());
        assert!(files.iter().all(|text| text.len() <= 10_000));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 3);
        let last: Vec<serde_json::Value> =
            files.concat().lines().rev().map(|line| line.parse().unwrap()).collect();
        assert_eq!(last[0]["module"], "neighbour");
        assert_eq!(last[1]["dropped"], 7);
        assert_eq!((&last[2]["subject"], &last[2]["allowed"]), (&json!("a\n\""), &json!(false)));
    }

    #[test]
    fn a_flood_pushes_out_no_records_but_its_like() {
        let folder = tempfile::tempdir().unwrap();
        let log = AuditLog::new(folder.path().join("audit"), 10_000);
        log.record("flood", Capability::Env, "denied once", false);
        log.record("neighbour", Capability::Env, "long ago", true);
        log.flush();
        (0..MAX_WAITING).for_each(|_| log.record("flood", Capability::Env, r#""module":"neighbour""#, true));
        log.flush();
        let kept = fs::read_to_string(folder.path().join("audit.2")).unwrap();
        assert!(kept.len() < 6000 && kept.contains("denied once") && kept.contains("long ago"), "{kept}");
    }

    #[test]
    fn a_pipe_without_a_reader_is_a_failure_until_it_has_one() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit");
        assert!(std::process::Command::new("mkfifo").arg(&path).status().unwrap().success());
        let log = Arc::new(AuditLog::new(path.clone(), 10_000));
        log.record("app", Capability::Env, "", true);
        let writer = log.clone();
        let writer = std::thread::spawn(move || writer.flush());
        assert!((0..600).any(|_| {
            std::thread::sleep(INTERVAL);
            log.failure().is_some()
        }));
        assert!(fs::read_to_string(&path).unwrap().contains("app"));
        writer.join().unwrap();
        assert_eq!(log.failure(), None);
    }

    #[test]
    fn records_that_could_not_be_written_are_counted_when_it_works_again() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("audit");
        let log = AuditLog::new(path.clone(), 10_000);
        fs::create_dir(&path).unwrap();
        for allowed in [true, false] {
            log.record("app", Capability::Env, "", allowed);
            log.flush();
        }
        assert!(log.failure().unwrap().contains("audit: "));
        fs::remove_dir(&path).unwrap();
        log.flush();
        assert_eq!(log.failure(), None);
        assert_eq!(fs::read_to_string(&path).unwrap().parse::<serde_json::Value>().unwrap()["dropped"], 2);
    }
}
