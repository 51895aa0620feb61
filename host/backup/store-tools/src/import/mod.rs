//! Imports the JSON lines that an export writes, and sets and deletes keys for an operator.
//! Functions that are not async block, and need a tokio runtime.
//!
//! The writes are ordinary commits: they replicate, merge with concurrent writes and notify watchers.

mod check;
mod claims;
mod database;
mod document;
mod extended;
mod files;
mod lines;
mod list;
mod no_restore;
mod parse;
mod run;
mod writer;

use numax_api_types::{KeyWrite, Problem};
use numax_replica::Replica;
use parking_lot::Mutex;

use check::Checker;
pub use claims::{Ballot, vote};
pub use database::is_id_field;
pub use files::OpenFiles;
pub use no_restore::{NO_RESTORE, remove_no_restore_maps};
use parse::Target;
pub use run::{Import, import_offline};
use writer::Writer;

/// Setting a value reads it first, so two requests must not interleave.
static ONE_WRITER: Mutex<()> = Mutex::new(());

/// Replaces the value of a key.
pub fn set(replica: &Replica, write: &KeyWrite) -> Result<(), Problem> {
    let _exclusive = ONE_WRITER.lock();
    let mut writer = Writer::new(replica);
    let mut checker = Checker::new(replica);
    let target = checker.check(write)?;
    if let Some(file) = checker.open_file {
        return Err(file.incomplete());
    }
    writer.write(target)?;
    writer.finish()
}

/// Deletes a key in these families.
pub fn delete(replica: &Replica, key: &str, families: &[&str]) -> Result<(), Problem> {
    let _exclusive = ONE_WRITER.lock();
    let targets: Result<Vec<Target>, _> =
        families.iter().map(|family| parse::deletion(family, key)).collect();
    let mut writer = Writer::new(replica);
    targets.map_err(Problem::invalid)?.into_iter().try_for_each(|target| writer.write(target).map(drop))?;
    writer.finish()
}

/// Whether other nodes receive the values of a family.
pub fn is_replicated(family: &str) -> bool {
    family != "local"
}
