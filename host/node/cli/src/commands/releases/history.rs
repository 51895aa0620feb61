//! The verified and the ignored releases of a module as one sequence, which spans changes of the key and of the cluster id.

use std::cmp::Reverse;

use numax_api_types::{ModuleReleases, ReleaseFacts};

/// All releases, with the highest first.
pub(crate) fn all(module: &ModuleReleases) -> Vec<&ReleaseFacts> {
    let mut all = Vec::from_iter(module.releases.iter().chain(&module.ignored));
    all.sort_by_key(|it| Reverse((it.number, it.created_ms)));
    all
}

/// The release that a rollback or a deployment replaces, and then the earlier ones.
///
/// An ignored release above the verified ones may be junk. It counts only if the node runs it, or has no other.
pub(crate) fn from_current(module: &ModuleReleases) -> Vec<&ReleaseFacts> {
    let mut all = all(module);
    let current = all.iter().position(|it| !is_ignored(module, it) || is_active(module, it));
    all.split_off(current.unwrap_or(0))
}

/// Whether the node follows this release, and ignores no higher one.
pub(crate) fn is_settled(module: &ModuleReleases, release: &ReleaseFacts) -> bool {
    !is_ignored(module, release) && all(module).first().is_some_and(|highest| highest.id == release.id)
}

pub(crate) fn is_ignored(module: &ModuleReleases, release: &ReleaseFacts) -> bool {
    module.ignored.iter().any(|ignored| ignored.id == release.id)
}

pub(crate) fn is_active(module: &ModuleReleases, release: &ReleaseFacts) -> bool {
    module.running.as_ref().is_some_and(|running| running.id == release.id)
}
