//! Runs an undo: catches up with the peers, reads both ends of the period, and streams what [`numax_undo`] reports.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use numax_api_types::format::{count, size};
use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, UndoEntry, UndoEvent, UndoRequest, UndoSummary};
use numax_crdt::names::time;
use numax_history::{HistoryError, Past, Progress, Scope, parse_zoned_time};
use numax_replica::Replica;
use numax_text::escape::escape;
use numax_undo::{Claim, Host, Options, Prefixes, Undo, UndoError};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::mpsc::{Receiver, Sender, channel};

use crate::Node;
use crate::past::problem;

/// Events that wait for the client. A slower client slows the undo down.
const QUEUED_EVENTS: usize = 256;

const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);

/// A checked request.
struct Job {
    node: Node,
    replica: Replica,
    /// The period includes both moments.
    from_ms: u64,
    to_ms: u64,
    options: Options,
    events: Events,
}

/// Checks a request and starts the undo. It ends early if the receiver is dropped.
pub(crate) async fn start(
    node: &Node,
    replica: Replica,
    request: UndoRequest,
) -> Result<Receiver<UndoEvent>, Problem> {
    let prefixes = Prefixes::parse(request.prefix.iter().chain(&request.prefixes).map(String::as_str));
    let prefixes = prefixes.map_err(Problem::usage)?;
    let owner = node.clone();
    let period = numax_tasks::spawn_blocking(move || period(&owner, &request.from, request.to.as_deref()));
    let (from_ms, to_ms) = period.await.map_err(unavailable)??;
    let (sender, receiver) = channel(QUEUED_EVENTS);
    let job = Job {
        node: node.clone(),
        replica,
        from_ms,
        to_ms,
        options: Options { prefixes, write: request.write, counters_blocked: None },
        events: Events {
            sender: sender.clone(),
            last_progress: Mutex::new(Instant::now()),
            is_abandoned: Arc::default(),
        },
    };
    numax_tasks::spawn(async move {
        // A closed channel ends the job at its first report.
        let _ = sender.send(UndoEvent::Started { from: time(from_ms), to: time(to_ms) }).await;
        let last = match job.run(request.ignore_unreachable).await {
            Ok(summary) => UndoEvent::Finished(summary),
            Err(Problem { status, detail }) => UndoEvent::Failed { status, detail },
        };
        let _ = sender.send(last).await;
    });
    Ok(receiver)
}

/// Parses the times to Unix milliseconds, and checks that the history has them. Blocks.
fn period(node: &Node, from: &str, to: Option<&str>) -> Result<(u64, u64), Problem> {
    let timeline = node.past().timeline()?;
    let parse = |text| parse_zoned_time(text, timeline.latest_ms()).map_err(Problem::usage);
    let from_ms = parse(from)?;
    let to_ms = parse(to.unwrap_or("now"))?;
    if to_ms < from_ms && from_ms <= timeline.latest_ms() {
        return Err(Problem::usage(format!(
            "the period starts at {}, after its end at {}; swap the times",
            time(from_ms),
            time(to_ms)
        )));
    }
    timeline.check(from_ms).and_then(|()| timeline.check(to_ms)).map_err(problem)?;
    // The state that is restored is one millisecond older than the period.
    timeline.check(from_ms.saturating_sub(1)).map_err(|error| match error {
        HistoryError::BeforeHistory { .. } => Problem::conflict(format!(
            "the history starts at {}, and undo needs the state before the period; choose a later start",
            time(from_ms)
        )),
        other => problem(other),
    })?;
    Ok((from_ms, to_ms))
}

impl Job {
    async fn run(mut self, ignore_unreachable: bool) -> Result<UndoSummary, Problem> {
        let node = self.node.clone();
        let replica = self.replica.clone();
        let write = self.options.write;
        // Two undos that wrote at once could both take a counter back.
        let _only_undo = match write {
            true => Some(self.events.during("waiting for another undo", node.undo_lock.lock()).await),
            false => None,
        };
        let unreachable = match node.inspector() {
            Some(peers) => {
                self.events.during("catching up with the peers", peers.catch_up_with_reachable()).await
            }
            None => Vec::new(),
        };
        if let Some((name, _)) = unreachable.first().filter(|_| !ignore_unreachable) {
            self.options.counters_blocked = Some(format!(
                "the unreachable node {name} may have taken this counter back already; if it has not, add --ignore-unreachable"
            ));
        }
        for (node, reason) in unreachable {
            let _ = self.events.sender.send(UndoEvent::Unreachable { node, reason }).await;
        }
        crate::api::copies::write(&node, replica, write, move |_| self.undo()).await
    }

    /// Blocks.
    fn undo(self) -> Result<UndoSummary, Problem> {
        let timeline = self.node.past().timeline()?.cancelled_by(self.events.is_abandoned.clone());
        let scope = Scope::Prefix(self.options.prefixes.common());
        let start_ms = self.from_ms.saturating_sub(1);
        let before = self.state("start", |progress| timeline.state_at(start_ms, &scope, progress))?;
        // The writes that arrived in a gap have no known time. Some of them may be older than the period.
        if let Some(gap) = before.transfer_after_ms().filter(|ms| *ms < self.to_ms).map(time) {
            return Err(Problem::conflict(format!(
                "this node's history has a gap after {gap}, as after a state transfer, so it cannot tell which changes belong \
                 to the period; run the undo on another node, or end the period at that time"
            )));
        }
        let after = self.state("end", |progress| timeline.state_after(&before, self.to_ms, progress))?;
        let notes = before.notes().iter().filter(|note| !after.notes().contains(note)).chain(after.notes());
        for text in notes.cloned() {
            self.events.send(UndoEvent::Note { text }).map_err(unavailable)?;
        }
        let mut undo = Undo::new(&self.replica, before.rows(), after.rows(), self.options.clone());
        let progress = |done, total| self.events.reading("the changes after the period", done, total);
        let noted = timeline.batches_after(&after, &scope, &progress, &mut |batch| {
            let noted = batch.ops.iter().try_for_each(|op| undo.note_later(op));
            noted.map_err(|error| HistoryError::Source(error.to_string()))
        });
        noted.map_err(problem)?;
        let result = undo.run(&mut &self);
        if self.options.write {
            self.log(&result);
        }
        result.map_err(unavailable)
    }

    fn state(
        &self,
        end: &str,
        build: impl FnOnce(Progress<'_>) -> Result<Past, HistoryError>,
    ) -> Result<Past, Problem> {
        self.events.check_open().map_err(unavailable)?;
        let what = format!("the state at the period's {end}");
        build(&|done, total| self.events.reading(&what, done, total)).map_err(problem)
    }

    fn log(&self, result: &Result<UndoSummary, UndoError>) {
        let prefix = Vec::from_iter(self.options.prefixes.iter().map(|prefix| escape(prefix))).join(" ");
        let from = time(self.from_ms);
        let to = time(self.to_ms);
        match result {
            Ok(UndoSummary { restored, changed_again, not_restored, .. }) => {
                tracing::info!(
                    prefix,
                    from,
                    to,
                    restored,
                    changed_again,
                    not_restored,
                    "an undo has finished"
                );
            }
            Err(error) => tracing::warn!(prefix, from, to, %error, "an undo ended early; run it again"),
        }
    }
}

impl Host for &Job {
    fn report(&mut self, entry: UndoEntry) -> Result<(), UndoError> {
        self.events.send(UndoEvent::Entry(entry))
    }

    fn progress(&mut self, compared: u64) -> Result<(), UndoError> {
        self.events.progress(|| format!("comparing keys and entries: {}", count(compared)));
        self.events.check_open()
    }

    fn check_voters(&mut self) -> Result<(), String> {
        let voters = self.node.voters();
        match (voters.has_majority, voters.why_unavailable) {
            (Some(true), _) => Ok(()),
            (_, Some(reason)) => Err(reason),
            (_, None) => {
                Err("this node cannot decide claims now; run the undo on a node that reaches the voters"
                    .to_owned())
            }
        }
    }

    fn vote(&mut self, claims: &[Claim]) -> Vec<Result<bool, String>> {
        let votes =
            claims.iter().map(|claim| self.node.claim(claim.key.clone(), claim.owner.clone(), claim.ttl_ms));
        Handle::current().block_on(join_all(votes))
    }
}

/// The stream to the client.
struct Events {
    sender: Sender<UndoEvent>,
    last_progress: Mutex<Instant>,
    /// Set when the client has gone. It ends the reading of the history.
    is_abandoned: Arc<AtomicBool>,
}

impl Events {
    /// Blocks.
    fn send(&self, event: UndoEvent) -> Result<(), UndoError> {
        self.sender.blocking_send(event).map_err(|_| UndoError::Interrupted)
    }

    fn check_open(&self) -> Result<(), UndoError> {
        if self.sender.is_closed() { Err(UndoError::Interrupted) } else { Ok(()) }
    }

    /// Reports progress if a report is due and the client keeps up.
    fn progress(&self, activity: impl FnOnce() -> String) {
        let mut last = self.last_progress.lock();
        if last.elapsed() >= PROGRESS_INTERVAL {
            *last = Instant::now();
            let _ = self.sender.try_send(UndoEvent::Progress { activity: activity() });
        }
    }

    fn reading(&self, what: &str, done: u64, total: u64) {
        self.is_abandoned.store(self.sender.is_closed(), Ordering::Relaxed);
        self.progress(|| match total {
            0 => format!("reading {what}: {}", size(done)),
            _ => format!("reading {what}: {} of {}", size(done), size(total)),
        });
    }

    /// Awaits `work`, and reports the activity meanwhile.
    async fn during<T>(&self, activity: &str, work: impl Future<Output = T>) -> T {
        let mut work = std::pin::pin!(work);
        loop {
            match tokio::time::timeout(PROGRESS_INTERVAL, &mut work).await {
                Ok(result) => return result,
                Err(_) => self.progress(|| activity.to_owned()),
            }
        }
    }
}
