//! User-defined replicated types, a prototype: docs/design/user-defined-crdts.md.
//!
//! A value is a map of concurrent states, each under its hash. Readers merge them, and a writer replaces those that it has
//! merged. So replication knows nothing of this, and no guest runs where batches are applied.

mod guest;
mod laws;
mod values;

pub(crate) use guest::EXPORT;
pub(crate) use laws::check;
pub(crate) use values::add_to_linker;
