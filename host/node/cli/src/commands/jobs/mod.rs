//! `numax jobs`.

mod args;

use std::collections::BTreeMap;

use futures_util::future::join_all;
use numax_admin::{Client, ClientError};
use numax_api_types::format::{count, counted, printable};
use numax_api_types::{
    JobAction, JobDetail, JobFacts, JobQuery, JobSelection, JobState, QueueFacts, QueueList, Trouble, Upload,
};
use numax_policy::Policy;
use serde::Serialize;

use super::print_checked;
use crate::exit::Failure;
use crate::target::{Running, failure};
pub(crate) use args::JobsArgs;
use args::{ChangeArgs, CommonArgs, JobsCommand, ListArgs, RunArgs};

/// The most jobs that the API lists at once.
const PAGE: usize = 1000;

pub(crate) fn run(args: &JobsArgs) -> Result<(), Failure> {
    match &args.command {
        None => Session::open(&args.common)?.list_queues(),
        Some(JobsCommand::List(args)) => {
            let session = Session::open(&args.common)?;
            args.queue
                .as_deref()
                .map_or_else(|| session.list_queues(), |queue| session.list_jobs(queue, args))
        }
        Some(JobsCommand::Show(args)) => {
            let session = Session::open(&args.common)?;
            let (_, job) = session.find_job(args.queue.as_deref(), &args.id)?;
            session.print(&job, &job.to_string())
        }
        Some(JobsCommand::Run(args)) => Session::open(&args.common)?.enqueue(args),
        Some(JobsCommand::Retry(args)) => Session::open(&args.common)?.change(JobAction::Retry, args),
        Some(JobsCommand::Cancel(args)) => Session::open(&args.common)?.change(JobAction::Cancel, args),
        Some(JobsCommand::Pause(args)) => Session::open(&args.common)?.set_paused(&args.queue, true),
        Some(JobsCommand::Resume(args)) => {
            let session = Session::open(&args.common)?;
            args.queue
                .as_deref()
                .map_or_else(|| session.resume_node(), |queue| session.set_paused(queue, false))
        }
    }
}

/// A node, and those of its queues that `--module` selects.
struct Session {
    node: Running,
    list: QueueList,
    json: bool,
}

impl Session {
    fn open(args: &CommonArgs) -> Result<Self, Failure> {
        let node = args.target.connect()?;
        let mut list = node.block_on(async |client| client.queues().await).map_err(failure)?;
        if let Some(module) = &args.module {
            list.queues.retain(|queue| queue.module == *module);
            if list.queues.is_empty() {
                let absent = format!("the module {module} has no queues; `numax jobs` lists the queues");
                return Err(Failure::failed(printable(&absent)));
            }
        }
        Ok(Self { node, list, json: args.json })
    }

    fn print(&self, value: &impl Serialize, text: &str) -> Result<(), Failure> {
        match self.json {
            true => print_checked(&(serde_json::to_string_pretty(value).map_err(Failure::failed)? + "\n")),
            false => print_checked(text),
        }
    }

    fn find_queue(&self, name: &str) -> Result<&QueueFacts, Failure> {
        match Vec::from_iter(self.list.queues.iter().filter(|queue| queue.queue == name))[..] {
            [] => Err(Failure::failed(printable(&format!(
                "there is no queue {name}; `numax jobs` lists the queues"
            )))),
            [queue] => Ok(queue),
            ref several => Err(ambiguous("this queue", several.iter().copied())),
        }
    }

    /// Searches one queue, or all. Jobs that 0.2.2 enqueued have the same id in two modules, for the same queue and key.
    fn find_job(&self, queue: Option<&str>, id: &str) -> Result<(&QueueFacts, JobDetail), Failure> {
        let queues = match queue {
            Some(name) => vec![self.find_queue(name)?],
            None => self.list.queues.iter().collect(),
        };
        let mut found = Vec::new();
        for queue in queues {
            match self.node.block_on(async |client| client.job(queue, id).await) {
                Ok(job) => found.push((queue, job)),
                Err(ClientError::Problem(problem)) if problem.status == 404 => {}
                Err(error) => return Err(failure(error)),
            }
        }
        if found.len() > 1 {
            return Err(ambiguous("a job with this id", found.iter().map(|(queue, _)| *queue)));
        }
        let absent = format!("there is no job {id}; it may have finished");
        found.pop().ok_or_else(|| Failure::failed(printable(&absent)))
    }

    fn list_queues(&self) -> Result<(), Failure> {
        self.print(&self.list, &QueueFacts::table(&self.list.queues))?;
        warn(self.list.warnings());
        Ok(())
    }

    fn list_jobs(&self, name: &str, args: &ListArgs) -> Result<(), Failure> {
        let queue = self.find_queue(name)?;
        let limit = args.limit as usize;
        let state = JobState::ALL.into_iter().find(|state| args.state.as_deref() == Some(state.name()));
        let mut jobs = Vec::new();
        let mut cursor = None;
        loop {
            let query = JobQuery { state, cursor, limit: Some(PAGE.min(limit - jobs.len())) };
            let page = self.node.call(async |client| client.jobs(queue, &query).await)?;
            jobs.extend(page.jobs);
            cursor = page.next;
            if cursor.is_none() || jobs.len() >= limit {
                break;
            }
        }
        self.print(&jobs, &JobFacts::table(&jobs))?;
        if cursor.is_some() {
            let all = state.map_or(queue.stored(), |state| queue.count(state));
            eprintln!(
                "listed {} of {} jobs; to list more, raise --limit",
                count(jobs.len() as u64),
                count(all)
            );
        }
        Ok(())
    }

    fn enqueue(&self, args: &RunArgs) -> Result<(), Failure> {
        let queue = self.find_queue(&args.queue)?;
        let payload = args.payload.as_deref();
        let stored = self.node.call(async |client| client.enqueue_job(queue, payload).await)?;
        let occurrence = match (payload, stored.payload.parse()) {
            (None, Ok(time_ms)) => format!(", for the occurrence at {}", numax_crdt::names::time(time_ms)),
            _ => String::new(),
        };
        let id = printable(&stored.job.id);
        self.print(&stored, &format!("enqueued the job {id} in {}{occurrence}\n", queue.subject()))?;
        // A new job needs no majority.
        warn(queue.warning());
        warn(self.list.restore_warning());
        Ok(())
    }

    fn change(&self, action: JobAction, args: &ChangeArgs) -> Result<(), Failure> {
        let state = if args.failed { JobState::Failed } else { JobState::Waiting };
        let jobs =
            |number| counted(number, &format!("{} job", state.name()), &format!("{} jobs", state.name()));
        let queue = match &args.id {
            Some(id) => self.find_job(args.queue.as_deref(), id)?.0,
            None => self.find_queue(args.queue.as_deref().unwrap_or_default())?,
        };
        // A retry of failed jobs only does what they were enqueued for. The other actions on a whole queue cannot be taken back.
        let is_risky = args.id.is_none() && (action, state) != (JobAction::Retry, JobState::Failed);
        if is_risky && !args.yes && queue.count(state) > 0 {
            let verb = if action == JobAction::Retry { "run now" } else { "be removed" };
            eprintln!("{} in {} would {verb}", jobs(queue.count(state)), queue.subject());
            return Err(Failure::failed(
                "nothing was changed; this cannot be undone, so confirm it with --yes",
            ));
        }
        let selection = JobSelection { id: args.id.clone(), state: args.id.is_none().then_some(state) };
        let changed = self.node.call(async |client| client.change_jobs(queue, action, &selection).await)?;
        let what = if args.id.is_some() { "1 job".to_owned() } else { jobs(changed.jobs) };
        self.print(&changed, &format!("{} {what} in {}\n", action.done(), queue.subject()))?;
        if action == JobAction::Retry {
            warn(queue.warning());
            warn(self.list.warnings());
        }
        Ok(())
    }

    fn set_paused(&self, name: &str, paused: bool) -> Result<(), Failure> {
        let queue = self.find_queue(name)?;
        if !paused {
            warn(self.list.warnings());
        }
        let queue = self.node.call(async |client| client.set_queue_paused(queue, paused).await)?;
        let (done, rest) = match paused {
            true => ("paused", counted(queue.running, "job is running", "jobs are running")),
            false => ("resumed", counted(queue.waiting, "job is waiting", "jobs are waiting")),
        };
        self.print(&queue, &format!("{done} {}; {rest}\n", queue.subject()))?;
        if !paused {
            warn(queue.warning());
        }
        Ok(())
    }

    fn resume_node(&self) -> Result<(), Failure> {
        let list = self.node.call(async |client| client.resume_jobs_after_restore().await)?;
        self.print(&list, "ended this node's pause after the restore\n")?;
        warn(list.warnings());
        for queue in list.queues.iter().filter(|queue| queue.paused) {
            eprintln!("warning: {} stays paused", queue.subject());
        }
        Ok(())
    }
}

fn warn(warnings: impl IntoIterator<Item = Trouble>) {
    for Trouble { what, next } in warnings {
        eprintln!("warning: {what}\n  next: {next}");
    }
}

/// Says that a removed module has left jobs behind.
pub(crate) async fn note_stored(client: &Client, module: &str) {
    let queues = client.queues().await.unwrap_or_default().queues;
    let stored = queues.iter().filter(|queue| queue.module == module).map(QueueFacts::stored).sum();
    if stored > 0 {
        eprintln!(
            "warning: {} stored; jobs run only on nodes that have the module\n  \
            next: see `numax jobs`, and cancel those that must not run",
            counted(stored, "job of the module stays", "jobs of the module stay")
        );
    }
}

/// Warns of each queue that has stored jobs, and that the new version of a module does not declare.
pub(crate) async fn note_dropped(clients: &[&Client], module: &str, upload: &Upload) {
    // The node reports a policy that is invalid.
    let Ok(policy) = Policy::parse(&String::from_utf8_lossy(&upload.policy), module) else { return };
    let lists = join_all(clients.iter().map(|client| client.queues())).await;
    let queues = lists.into_iter().flatten().flat_map(|list| list.queues);
    let dropped =
        queues.filter(|it| it.module == module && it.stored() > 0 && policy.queue(&it.queue).is_none());
    for queue in BTreeMap::from_iter(dropped.map(|it| (it.queue.clone(), it))).values() {
        eprintln!(
            "warning: this version does not declare {}, which has {}\n  \
            next: keep the queue until it is empty, or cancel its jobs with `numax jobs cancel`",
            queue.subject(),
            counted(queue.stored(), "stored job", "stored jobs")
        );
    }
}

fn ambiguous<'a>(what: &str, queues: impl Iterator<Item = &'a QueueFacts>) -> Failure {
    let modules = Vec::from_iter(queues.map(|queue| queue.module.as_str())).join(", ");
    Failure::usage(printable(&format!("several modules have {what}; choose one of {modules} with --module")))
}
