//! Gathers the facts for the views of the dashboard and of `numax top`.

pub(crate) mod claims;
pub(crate) mod cluster;
pub(crate) mod jobs;
pub(crate) mod locks;
pub(crate) mod members;
pub(crate) mod operations;
pub(crate) mod sql;
pub(crate) mod status;
pub(crate) mod values;

use numax_api_types::Problem;
use numax_api_types::views::FAMILIES;
use numax_crdt::Kind;

/// The family with this name; `None` for an empty name.
fn family(name: &str) -> Result<Option<Kind>, Problem> {
    let unknown = || Problem::usage(format!("{name:?} is not a family; use one of: {}", FAMILIES.join(", ")));
    let extended = || Kind::EXTENDED.into_iter().find(|kind| kind.config_name() == name);
    (!name.is_empty()).then(|| Kind::from_config_name(name).or_else(extended).ok_or_else(unknown)).transpose()
}
