//! What a module may do: the policy file beside it, read strictly, deny by default.
//!
//! `inventory.policy.toml` stands beside `inventory.wasm`. What it does not list is denied, a key
//! it does not know is an error, and a module without a policy does not start. This crate turns
//! the text into typed capabilities ([`Policy`]), says which line would lift a denial
//! ([`denial::line`]), reads what a component imports and exports ([`Surface`]), and writes the
//! least policy for it ([`init::least_policy`]).
//!
//! It decides and does no I/O beyond reading the one file. Enforcement is the runtime's.
//!
//! [`toml_report`] and [`toml_reader`] are the one way in which numax reads a TOML file and
//! complains about it; the node's `numax.toml` goes through them too.

mod capability;
mod checks;
mod cover;
pub mod database;
pub mod denial;
mod diff;
pub mod frozen;
mod grants;
mod handler;
pub mod init;
pub mod legacy;
mod load;
mod nesting;
pub mod network;
mod not_wasm;
mod parse;
mod pattern;
mod policy;
mod queues;
mod schema;
pub mod signature;
mod surface;
pub mod tables;
pub mod text;
pub mod toml_reader;
pub mod toml_report;
mod variants;
mod wasi_version;

pub use capability::{Access, Capability, FsGrant, Subject, Values};
pub use checks::Check;
pub use diff::Diff;
pub use handler::Handler;
pub use load::{PolicyError, in_project, path_for};
pub use not_wasm::NotWasm;
pub use pattern::{KeyPattern, KeyPatterns, PatternError, TopicPattern};
pub use policy::{BUILT, Http, MAX_COPIES, OUTPUT, Policy, Quotas, Reuse, TRAP_IMPORTS};
pub use queues::{MAX_QUEUES, Queue};
pub use schema::schema;
pub use surface::Surface;
pub use wasi_version::WasiVersion;
