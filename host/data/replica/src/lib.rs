//! The replicated keyspace of one node: an append-only log of batches, rows in an engine, and the turn's open draft.
//!
//! - [`Draft`] is what a guest's turn writes; [`Reader`] is what it reads from.
//! - [`Core`] is the datastore without threads, clock or sockets, and [`Machine`](core::machine::Machine) says what happens when:
//!   group commit, syncing, moving rows to the engine. The simulator runs it.
//! - [`Replica`] puts threads around it.
//!
//! Below the datastore's directory: `log/` (segments of the log), `rows/` (the engine), `meta.json` (whose datastore it
//! is), `lock`.
//!
//! **The log is the truth.** A commit is an append. Rows in the engine carry the log position that they include and
//! may lag; opening replays the log from there. The log is synced up to a position before the engine may carry it.

#![forbid(unsafe_code)]

mod applied;
pub mod at_rest;
mod config;
pub mod core;
mod draft;
mod error;
mod layout;
mod log;
mod meta;
mod places;
mod planted;
mod proposals;
mod random;
mod reader;
mod replica;
mod rows;
mod seldom;
mod texts;
mod uploads;

pub use self::core::{
    Ask, Clocks, CommitTicket, Core, GroupOutcome, Health, Ingested, LogPage, PageRequest, Read, Request,
    Response, Told, TransferState, Trouble,
};
pub use applied::{Applied, Change, OpKinds};
pub use config::{CoreConfig, Durability, Given, ReplicaConfig};
pub use draft::{
    Draft, DraftError, ListPage, Loaded, LocalBatch, Miss, Page, Place, SavedMap, Scanned, WriteMark,
    WriterId, read_content,
};
pub use error::{CommitError, LogError, OpenError, StateError};
pub use layout::check_dir;
pub use log::LogStats;
pub use meta::{Meta, SCHEMA};
pub use numax_store::{Engine, Table};
#[cfg(feature = "planted-bugs")]
pub use planted::Planted;
pub use proposals::{BrokenSession, Proposal, is_proposal_key, parse_session, session_name};
pub use random::Random;
pub use reader::{Mark, Reader};
pub use replica::{AppliedMeters, DirLock, Durable, Meters, Moment, Paused, Replica, engine_of, lock};
pub use rows::stored::Keys;
pub use seldom::Seldom;
pub use texts::{Busy, Permit};
pub use uploads::{UploadGuard, UploadId, UploadMarker};
