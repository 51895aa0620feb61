//! Modules that are managed through the API: validated, stored in the datastore folder, started and stopped.

mod change;
mod restore;
mod store;
mod validate;

pub(crate) use change::{Change, load_command};
pub use store::has_uploads;
