//! Modules that are managed through the API: validated, stored in the datastore folder, started and stopped.

mod change;
mod compare;
mod restore;
mod store;
mod validate;
mod voters;

pub use change::{Change, load_command};
pub use restore::start_deployed;
pub use store::has_uploads;
pub(crate) use store::{FromRelease, installed_release, pin_versions, read_files, stored_versions};
pub(crate) use validate::{is_module_name, module_name, not_vulnerable};
pub use voters::needs_voters;
