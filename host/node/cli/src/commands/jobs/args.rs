//! The arguments of `numax jobs`.

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args, Subcommand};

use crate::target::TargetArgs;

#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct JobsArgs {
    #[command(subcommand)]
    pub(super) command: Option<JobsCommand>,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

#[derive(Debug, Subcommand)]
pub(super) enum JobsCommand {
    /// List the jobs of a queue, or else the queues
    ///
    /// TIME is when a waiting job is due, when a running job started, or when a job failed. The last error follows each job.
    #[command(after_help = "Examples:\n  \
        numax jobs list mail --state failed\n  \
        numax jobs list mail --limit 1000 --json")]
    List(ListArgs),
    /// Show a job with its payload and its last error
    #[command(after_help = "Example:\n  numax jobs show 5f2a81c0d9e44b7a9c01e6d2b8a37f10")]
    Show(ShowArgs),
    /// Start a new job, such as a backfill or last night's report
    ///
    /// It returns when the job is stored, and does not wait for the job to finish. The node must run the queue's module.
    #[command(after_help = "Examples:\n  \
        numax jobs run backfill '{\"from\": \"2026-03-01\"}'\n  \
        numax jobs run report")]
    Run(RunArgs),
    /// Run a stored job now, or all failed jobs of a queue
    ///
    /// A failed job gets all its attempts again. A waiting job becomes due now. Exits with 1 if no job was changed.
    #[command(after_help = "Examples:\n  \
        numax jobs retry 5f2a81c0d9e44b7a9c01e6d2b8a37f10\n  \
        numax jobs retry --failed --queue mail")]
    Retry(ChangeArgs),
    /// Remove a job, or all failed jobs of a queue
    ///
    /// A cancelled job cannot be brought back, and a running job cannot be cancelled. Exits with 1 if no job was removed.
    #[command(after_help = "Examples:\n  \
        numax jobs cancel 5f2a81c0d9e44b7a9c01e6d2b8a37f10\n  \
        numax jobs cancel --failed --queue mail --yes")]
    Cancel(ChangeArgs),
    /// Stop starting the jobs of a queue, on all nodes
    ///
    /// Running attempts continue, and modules can still enqueue. The pause lasts across restarts and deployments.
    #[command(after_help = "Example:\n  numax jobs pause mail")]
    Pause(PauseArgs),
    /// Resume a paused queue, or a node after a restore
    ///
    /// Without a queue, it lets a restored node run jobs. Jobs that finished after the backup then run again.
    #[command(after_help = "Examples:\n  \
        numax jobs resume mail\n  \
        numax jobs resume --data ./restored")]
    Resume(ResumeArgs),
}

#[derive(Debug, Args)]
pub(super) struct CommonArgs {
    /// Only the queues of this module
    #[arg(long, value_name = "MODULE")]
    pub module: Option<String>,
    #[command(flatten)]
    pub target: TargetArgs,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// The queue
    #[arg(value_name = "QUEUE")]
    pub queue: Option<String>,
    /// Only jobs in this state
    #[arg(long, value_name = "STATE", value_parser = ["waiting", "running", "failed"], requires = "queue")]
    pub state: Option<String>,
    /// The most jobs to list
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..))]
    pub limit: u32,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Debug, Args)]
pub(super) struct ShowArgs {
    /// The job's id, as listed by `numax jobs list QUEUE`
    #[arg(value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub id: String,
    /// The job's queue [default: search all]
    #[arg(long, value_name = "QUEUE")]
    pub queue: Option<String>,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Debug, Args)]
pub(super) struct RunArgs {
    /// The queue
    #[arg(value_name = "QUEUE")]
    pub queue: String,
    /// The payload [default: the time of the schedule's latest occurrence, or null without a schedule]
    #[arg(value_name = "JSON", value_parser = NonEmptyStringValueParser::new(), allow_negative_numbers = true)]
    pub payload: Option<String>,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("selection").required(true).args(["id", "failed", "waiting"])))]
pub(super) struct ChangeArgs {
    /// The job's id, as listed by `numax jobs list QUEUE`
    #[arg(value_name = "ID", value_parser = NonEmptyStringValueParser::new())]
    pub id: Option<String>,
    /// All failed jobs of the queue
    #[arg(long, requires = "queue")]
    pub failed: bool,
    /// All waiting jobs of the queue, also those with a delay
    #[arg(long, requires = "queue")]
    pub waiting: bool,
    /// The queue; with an ID, the default is to search all
    #[arg(long, value_name = "QUEUE")]
    pub queue: Option<String>,
    /// Confirm an action on all waiting jobs, or the removal of all failed jobs
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Debug, Args)]
pub(super) struct PauseArgs {
    /// The queue
    #[arg(value_name = "QUEUE")]
    pub queue: String,
    #[command(flatten)]
    pub common: CommonArgs,
}

#[derive(Debug, Args)]
#[command(mut_arg("module", |module| module.requires("queue")))]
pub(super) struct ResumeArgs {
    /// The queue
    #[arg(value_name = "QUEUE")]
    pub queue: Option<String>,
    #[command(flatten)]
    pub common: CommonArgs,
}
