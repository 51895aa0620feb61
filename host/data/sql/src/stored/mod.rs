//! The tables of a `[database]`, whose rows are stored in replicated maps.
//!
//! SQLite stays a cache. A statement that writes runs on the scratch connection, and the rows that it has changed are copied to the
//! turn's draft at once. From then on they are ordinary writes of that turn. docs/guides/database.md gives the reasons.
//!
//! - The declaration: `compile` turns the text of a schema into a `schema`, `merge` checks what may merge, and `evolution` and
//!   `trial` compare two versions. `tokens` splits SQL text.
//! - From maps to tables: `format` decodes a row, and `loader` stores it in the tables of `cache`, or sets it aside.
//! - For operators: `transfer` reads and writes ordinary SQLite files.
//! - From statements to maps: `planner` says what a statement needs, `execute` runs it, `notes` lists the rows that it has changed, and
//!   `ids` decides which ids it generates.

pub(crate) mod cache;
pub(crate) mod compile;
pub(crate) mod evolution;
pub(crate) mod execute;
pub(crate) mod format;
pub(crate) mod ids;
pub(crate) mod loader;
mod merge;
pub(crate) mod notes;
pub(crate) mod planner;
pub(crate) mod schema;
mod tokens;
pub(crate) mod transfer;
pub(crate) mod trial;
