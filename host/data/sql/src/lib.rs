//! SQL tables that a node derives from its merged rows.
//!
//! A [`Database`] is one SQLite file with the tables that one policy declares. It is a cache: only its follower thread commits to
//! it, and it is rebuilt from the rows whenever it cannot be trusted. This crate knows nothing of WebAssembly.
//!
//! - Writing: `follower` opens or rebuilds the file. `tracker` brings it up to date: `changes` lists the rows to read, `source`
//!   reads them, `columns` converts them, and `writer` stores them with the statements of `schema`. `wal` bounds SQLite's log.
//! - Searching: `words` splits texts and search terms into tokens.
//! - Reading: `pool` lends a `connection`, which runs a statement after `guard` has accepted it.
//! - Reading in a turn that has written: `write_lock` lends the `scratch` connection, into which `tracker` loads the turn's `view`.
//! - Writing from a turn: `stored` has the tables of `[database]`, and `environment` the clock and random numbers of their statements.
//!
//! docs/guides/sql.md gives the reasons.

#![deny(unsafe_code)]

mod changes;
mod clock;
mod columns;
mod connection;
mod database;
mod dry_run;
mod environment;
mod error;
mod files;
mod follower;
#[doc(hidden)]
pub mod fuzz;
mod guard;
mod json;
mod layout;
mod math_functions;
mod pool;
mod query;
mod row;
mod schema;
mod scratch;
mod shared;
mod source;
#[allow(unsafe_code, reason = "rusqlite has no safe interface to SQLite's allocator and clock")]
mod sqlite;
mod statement;
mod stored;
mod tables;
mod text_functions;
#[allow(unsafe_code, reason = "rusqlite has no safe interface to the tokenizers of FTS5")]
mod tokenizer;
mod tracker;
mod view;
mod wal;
mod words;
mod write_lock;
mod writer;

pub use database::Database;
pub use dry_run::dry_run;
pub use error::Error;
pub use files::remove;
pub use layout::Layout;
pub use query::{Answer, Environment, MAX_BYTES, MAX_ROWS, Query, Value};
pub use shared::{CATCH_UP_TIMEOUT, Rebuild, Status};
pub use stored::{
    execute::Executed,
    format::{PRESENCE, decode_cell, decode_key, encode_cell, encode_key, literal},
    ids::{IdClock, IdSource, SLOTS, counter_field, find_slot, take_slot},
    loader::aside::SetAside,
    planner::{Control, Plan, Write},
    transfer::{Fields, Transfer},
};
pub use view::View;
