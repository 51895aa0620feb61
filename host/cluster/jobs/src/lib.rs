//! Durable jobs: their rows, and the scheduler that decides when and where they run.
//!
//! A job is a map under a reserved key. [`enqueue`] and [`cancel`] change it in a guest's turn, and an [`Attempt`] ends it in the
//! handler's last turn.
//!
//! [`Scheduler::step`] takes the time and an [`Event`], and gives [`Effect`]s. It reads no clock, disk or socket, so a node and the
//! simulator run the same code. [`Work::run`] carries out the effect that needs a datastore. The scheduler's index only suggests
//! what to do: each piece of work reads the job's rows again, and they decide.
//!
//! docs/guides/jobs.md gives the reasons.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod announcement;
mod attempt;
mod calls;
mod changes;
mod config;
mod event;
mod homes;
mod limits;
mod names;
mod rows;
mod scheduler;
mod scope;
mod status;
mod work;

pub use announcement::Announcement;
pub use attempt::{Attempt, Outcome};
pub use calls::{NewJob, cancel, enqueue, has_rows, is_paused, retry, set_paused};
pub use changes::{Changes, WRITER};
pub use config::{Config, Need, QueueConfig};
pub use event::{Effect, Event, Facts, Now, Report};
pub use limits::{MAX_DELAY_MS, MAX_KEY_BYTES, MAX_PAYLOAD_BYTES, MAX_QUEUES, MAX_STORED_JOBS};
pub use names::{FINISHED, JOBS, JobId, JobName, PAUSED, QueueName, is_job_key};
pub use rows::{Job, Progress, State, Stored, Trace};
pub use scheduler::Scheduler;
pub use scope::{Scope, find, id_of};
pub use status::{Counters, QueueStatus, Status};
pub use work::{Findings, LOST_ATTEMPT, Work, retry_pause_ms};
