//! One test, in its phases: start, a quiet time, faults, healing, one more run of the command, and the final checks.
//!
//! The command, the faults and the checks are futures of one task, so they share plain cells. The first failure drops them all.

mod checks;
mod command;
mod coverage;
mod exceptions;
mod faults;
mod history;
mod jobs;
mod locks;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use numax_api_types::format::{counted, now_ms};
use numax_os::children::FolderGuard;
use numax_policy::Policy;
use tokio::net::TcpListener;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, NodeProgram};
use crate::proxy::Proxy;
use crate::report::{Failure, FailureKind, Injected, Outcome, Report};
use crate::schedule::FaultKind;

const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// The hint for a failure that is not the app's fault.
const REPORT_BUG: &str =
    "An app cannot cause this. Please report it as a bug in numax, with the kept folder.";

/// What to test, and how.
#[derive(Debug)]
pub struct Options {
    /// Runs one node with the module.
    pub program: NodeProgram,
    /// The module's name on the nodes.
    pub module: String,
    /// The module's policy.
    pub policy: Policy,
    /// The tables that each check reads, by the check's name.
    pub check_tables: BTreeMap<String, Vec<String>>,
    /// The folder of the module's static files.
    pub files: Option<PathBuf>,
    /// The number of nodes, at least 2.
    pub nodes: usize,
    /// The time from the start of the load to healing. [`FaultKind::Destroy`] can add to it.
    pub duration: Duration,
    /// Decides the schedule of faults.
    pub seed: u64,
    /// The kinds of fault to inject. Each needs its [`FaultKind::min_nodes`].
    pub faults: Vec<FaultKind>,
    /// The program that sends requests, and its arguments. If it is empty, the test waits for a person to send some.
    pub command: Vec<OsString>,
    /// The time limit of one run of the command.
    pub command_timeout: Duration,
    /// The command line that repeats the test, for the report.
    pub repeat: String,
}

/// The state of a running test.
#[derive(Debug)]
pub struct Progress {
    /// The time until healing, once the schedule has begun.
    pub left: Option<Duration>,
    /// The present fault or phase, such as `node-2 cut off`.
    pub activity: String,
    /// The responses by status, such as `200×1,204 503×2`.
    pub responses: String,
}

#[derive(Clone, Copy, PartialEq)]
enum Phase {
    Starting,
    /// No fault has begun.
    Quiet,
    /// From the start of the first fault to the end of the last.
    Faults,
    /// The cluster is recovering, so that a node can be destroyed. The load goes on.
    CatchingUp,
    /// The cluster is recovering from the last fault.
    Healing,
    /// The cluster has recovered, and the command runs once more.
    Healed,
    Checking,
}

struct Test<'a> {
    options: &'a Options,
    url: String,
    cluster: Cluster,
    proxy: Proxy,
    phase: Cell<Phase>,
    /// Signals the start of a phase or a fault.
    entered: Notify,
    /// When the cluster was ready. The times in the report count from here.
    began: Cell<Instant>,
    /// When the schedule ends, once it has begun.
    deadline: Cell<Option<Instant>>,
    /// Whether the module has committed anything on any node.
    has_written: Cell<bool>,
    /// The tables of the checks in which no node has had a row so far.
    empty_tables: RefCell<BTreeSet<String>>,
    /// The module's successful responses when the cluster had recovered.
    successes_at_healing: Cell<u64>,
    /// By node: the finished and the retried attempts of its present process that the report includes.
    seen_attempts: RefCell<BTreeMap<usize, (u64, u64)>>,
    /// The output of the command's last run.
    output: RefCell<String>,
    report: RefCell<Report>,
}

/// Runs a test, with the proxy on `listener`. `interrupt` ends it early. `show` is called ten times a second, and when a phase
/// or a fault begins.
///
/// No process is left when it returns. The temporary folder is left only if the report names it.
pub async fn run(
    options: &Options,
    listener: TcpListener,
    interrupt: impl Future<Output = ()>,
    show: impl FnMut(Progress),
) -> Report {
    in_new_folder(options, listener, interrupt, show).await.unwrap_or_else(|error| {
        Failure::new(FailureKind::Setup, format!("cannot prepare the cluster: {error}")).into()
    })
}

async fn in_new_folder(
    options: &Options,
    listener: TcpListener,
    interrupt: impl Future<Output = ()>,
    mut show: impl FnMut(Progress),
) -> io::Result<Report> {
    let folder = tempfile::Builder::new().prefix("numax-chaos-").tempdir()?;
    // The data and the logs may contain secrets.
    numax_os::owner::set_mode(folder.path(), 0o700)?;
    let path = std::path::absolute(folder.path())?;
    let _guard = FolderGuard::new(&path)?;
    let test = Test::new(options, format!("http://{}", listener.local_addr()?), &path).await?;
    let mut server = JoinSet::new();
    server.spawn(test.proxy.clone().serve(listener));
    let progress = async {
        loop {
            show(test.progress());
            let _ = timeout(PROGRESS_INTERVAL, test.entered.notified()).await;
        }
    };
    let result = tokio::select! {
        biased;
        () = interrupt => None,
        result = test.all_phases() => Some(result),
        never = progress => never,
    };
    let output = test.output.take();
    let mut report = test.finish(result);
    let kind = report.failure.as_ref().map(|failure| failure.kind);
    let needs_logs = kind == Some(FailureKind::NoRequests) && report.requests.server_errors() > 0;
    if report.outcome == Outcome::Failed || kind == Some(FailureKind::Cluster) || needs_logs {
        // The report has the end of the output, even if the disk is full.
        let _ = fs::write(path.join("command.log"), output);
        let _ = folder.keep();
        report.kept = Some(path);
    } else if let Err(error) = folder.close() {
        report.notes.push(format!("cannot delete {}: {error}", path.display()));
    }
    Ok(report)
}

impl<'a> Test<'a> {
    async fn new(options: &'a Options, url: String, folder: &Path) -> io::Result<Self> {
        let mut report = Report {
            module: options.module.clone(),
            nodes: options.nodes,
            seed: options.seed,
            repeat: options.repeat.clone(),
            ..Report::default()
        };
        report.checks.declared = options.policy.checks().len();
        report.checks.settled = options.policy.checks().iter().filter(|check| check.settled).count();
        Ok(Self {
            options,
            url,
            cluster: Cluster::new(options.program.clone(), options.nodes, folder).await?,
            proxy: Proxy::new(options.nodes).with_files(options.files.clone()),
            phase: Cell::new(Phase::Starting),
            entered: Notify::new(),
            began: Cell::new(Instant::now()),
            deadline: Cell::new(None),
            has_written: Cell::new(false),
            empty_tables: RefCell::new(options.check_tables.values().flatten().cloned().collect()),
            successes_at_healing: Cell::new(0),
            seen_attempts: RefCell::default(),
            output: RefCell::default(),
            report: RefCell::new(report),
        })
    }

    async fn all_phases(&self) -> Result<(), Failure> {
        try_join_all(self.cluster.indexes().map(|node| self.start_node(node, FailureKind::Setup))).await?;
        self.cluster.recover().await.map_err(|why| Failure::new(FailureKind::Cluster, why))?;
        self.began.set(Instant::now());
        self.report.borrow_mut().started_ms = Some(now_ms());
        self.enter(Phase::Quiet);
        let exercise = async { tokio::try_join!(self.repeat_command(), self.inject_faults()).map(drop) };
        let result = tokio::select! {
            result = exercise => result,
            result = try_join_all(self.cluster.indexes().map(|node| self.watch(node))) => result.map(drop),
        };
        if let Err(failure) = result {
            return Err(self.with_cause(failure).await);
        }
        self.enter(Phase::Checking);
        self.final_checks().await?;
        self.check_jobs().await?;
        if !self.has_met_fault() {
            return Err(Failure::new(FailureKind::NoFaults, "no request met a fault")
                .hint("Send requests all the time, or test for longer with --for."));
        }
        if !self.has_succeeded_since_healing() {
            return Err(self.no_success("after the cluster had healed"));
        }
        self.require_rows()
    }

    /// Begins a phase, and has the progress shown at once. A phase or a fault may end before the next regular update.
    fn enter(&self, phase: Phase) {
        self.phase.set(phase);
        self.entered.notify_one();
    }

    fn has_met_fault(&self) -> bool {
        self.report.borrow().faults.iter().any(|fault| fault.requests > 0)
    }

    fn has_succeeded_since_healing(&self) -> bool {
        self.proxy.requests().module_successes > self.successes_at_healing.get()
    }

    async fn start_node(&self, node: usize, kind: FailureKind) -> Result<(), Failure> {
        self.seen_attempts.borrow_mut().remove(&node);
        let started = self.cluster.start(node).await;
        self.proxy.attach(node, Some(started.map_err(|why| self.node_failure(kind, node, why))?));
        Ok(())
    }

    /// A failure with the errors at the end of the node's log.
    fn node_failure(&self, kind: FailureKind, node: usize, message: String) -> Failure {
        let log = self.cluster.log(node);
        let lines =
            log.lines().filter(|line| !line.contains(" INFO ") && !line.starts_with("cluster listening"));
        Failure::new(kind, message).on(node).output(&Vec::from_iter(lines).join("\n"))
    }

    fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.began.get().elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn progress(&self) -> Progress {
        let report = self.report.borrow();
        let is_active = |fault: &&Injected| fault.end_ms.is_none() && self.phase.get() == Phase::Faults;
        let fault = report.faults.last().filter(is_active);
        let activity = match self.phase.get() {
            Phase::Starting => "starting the nodes",
            Phase::Quiet if self.deadline.get().is_some() => "no fault",
            Phase::Quiet if self.options.command.is_empty() => "waiting for your first request to the module",
            Phase::Quiet => "waiting for the command's first run to end",
            Phase::Faults => "no fault",
            Phase::CatchingUp => "waiting for the nodes to catch up",
            Phase::Healing => "healing",
            Phase::Healed if self.options.command.is_empty() => "healed; waiting for one more request",
            Phase::Healed => "running the command after healing",
            Phase::Checking => "comparing the nodes",
        };
        let is_scheduled = matches!(self.phase.get(), Phase::Quiet | Phase::Faults);
        let deadline = self.deadline.get().filter(|_| is_scheduled);
        Progress {
            left: deadline.map(|deadline| deadline.saturating_duration_since(Instant::now())),
            activity: fault.map_or_else(|| activity.to_owned(), |fault| fault.describe()),
            responses: self.proxy.requests().statuses(" "),
        }
    }

    /// Kills the nodes, and completes the report. `result` is `None` after an interrupt.
    fn finish(self, result: Option<Result<(), Failure>>) -> Report {
        let mut report = self.report.take();
        report.elapsed_ms = if report.started_ms.is_some() { self.elapsed_ms() } else { 0 };
        report.requests = self.proxy.requests();
        (report.outcome, report.failure) = match result {
            None => (Outcome::Interrupted, None),
            Some(Ok(())) => (Outcome::Passed, None),
            Some(Err(failure)) => (failure.kind.outcome(), Some(failure)),
        };
        if report.outcome == Outcome::Passed {
            let notes = self.notes(&report);
            report.notes.extend(notes);
        }
        report
    }

    /// What a passed test has not shown.
    fn notes(&self, report: &Report) -> Vec<String> {
        let mut notes = Vec::new();
        if report.checks.declared == 0 {
            notes.push(
                "the policy has no [checks], so only the nodes were compared. Add a query for each rule of the app."
                    .to_owned(),
            );
        }
        if !self.has_written.get() {
            notes.push("the app wrote no data. Send requests that write.".to_owned());
        }
        if !report.checks.empty_tables.is_empty() {
            notes.push(format!(
                "these tables of the checks never had a row: {}. Check their key patterns, or send requests that write them.",
                report.checks.empty_tables.join(", ")
            ));
        }
        let has_struck = |kind| report.faults.iter().any(|fault| fault.kind == kind && fault.requests > 0);
        let missed = FaultKind::ALL
            .into_iter()
            .filter(|kind| self.options.faults.contains(kind) && !has_struck(*kind));
        let missed = Vec::from_iter(missed.map(FaultKind::name));
        if !missed.is_empty() {
            notes.push(format!(
                "no request met these faults: {}. Test for longer with --for.",
                missed.join(", ")
            ));
        }
        if let Some(&errors) = report.requests.by_status.get(&500) {
            let example = self.cluster.indexes().find_map(|node| self.logged_error(node, |_| true));
            let example = example
                .map(|error| format!(" A node logged: {}", numax_api_types::format::clip(&error, 300)));
            let errors = counted(errors, "response", "responses");
            notes.push(format!("{errors} had the status 500.{}", example.unwrap_or_default()));
        }
        notes.extend(report.jobs.and_then(|jobs| self.note_on_retries(jobs)));
        notes
    }

    /// The last error of the module in a node's log that `is_wanted` accepts.
    fn logged_error(&self, node: usize, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
        let log = self.cluster.log(node);
        let lines = log.lines().rev().filter(|line| line.contains(" module=") && line.contains(" error="));
        lines.filter(|line| is_wanted(line)).find_map(error_of)
    }
}

/// The error in a line of a node's log, after the path of its request.
fn error_of(line: &str) -> Option<String> {
    let (fields, error) = line.split_once(" error=")?;
    let path = fields.split_once(" path=").map(|(_, path)| format!("{}: ", path.trim_matches('"')));
    Some(path.unwrap_or_default() + error)
}

/// Waits until a condition on the test's cells holds.
async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(Duration::from_millis(10)).await;
    }
}
