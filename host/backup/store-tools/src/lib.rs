//! Tools for datastores. Opening one needs none of them; a running node answers `keys` and `get` through [`look`].
//!
//! - [`store`]: a datastore, opened without changing it; [`look`], [`value`], [`inspect`](mod@inspect): what is in it;
//!   [`extended`]: expiring values, claims and files;
//! - [`listing`]: the pages of an export; [`import`]: writes such lines to an open replica;
//! - [`diff`](mod@diff): two of them beside each other;
//! - [`log`]: a log as lines of JSON, and back; [`replay`](mod@replay): a datastore from a log;
//! - [`put`](mod@put): replaces a datastore's rows in one step, for snapshots and [`repair`](mod@repair);
//!   [`migrate`](mod@migrate): moves the rows to another engine.

#![forbid(unsafe_code)]

pub mod diff;
pub mod extended;
pub mod import;
pub mod inspect;
pub mod listing;
pub mod log;
pub mod look;
pub mod migrate;
pub mod put;
pub mod repair;
pub mod replay;
pub mod scratch;
pub mod store;
pub mod summary;
pub mod value;

mod apply;
mod error;
mod pieces;

pub use error::DatastoreError;
