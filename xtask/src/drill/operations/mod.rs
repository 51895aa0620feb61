//! What the guides tell operators to do. To add an operation, write a function and list it in [`ALL`].
//!
//! An operation starts on a running cluster with at least two members, and leaves one. It tells the model which writes
//! the guides allow it to lose. It must take its choices from the seed, and not from what the nodes happen to respond.

mod backups;
mod locks;
mod members;
mod releases;
mod restores;
mod trust;
mod undo;

pub use backups::note_time;

use super::Drill;
use crate::random::Random;
use anyhow::Result;

#[derive(Clone, Copy)]
pub struct Operation {
    pub name: &'static str,
    /// How often it is chosen, relative to the others.
    weight: u64,
    pub(super) run: fn(&mut Drill) -> Result<()>,
}

const fn operation(name: &'static str, weight: u64, run: fn(&mut Drill) -> Result<()>) -> Operation {
    Operation { name, weight, run }
}

/// The first step of every seed.
pub const START: Operation = operation("start", 0, members::start_cluster);

/// The last two steps of every seed.
pub const LOCK_ALL: Operation = operation("lock-all", 0, locks::lock_all);
pub const RUN_JOBS: Operation = operation("run-jobs", 0, Drill::require_single_runs);

/// The step after the random ones, which shows whether the backups have survived all other steps.
pub const LOSE_ALL: Operation = operation("lose-all", 2, restores::lose_all);

const ALL: &[Operation] = &[
    operation("add", 2, members::add),
    operation("retire", 2, members::retire),
    operation("lose-disk", 2, members::lose_disk),
    operation("revoke", 2, members::revoke),
    operation("change-voters", 2, members::change_voters),
    operation("replace-ca", 1, trust::replace_ca),
    operation("snapshot", 2, backups::snapshot),
    operation("prune", 1, backups::prune),
    operation("prune-empty", 1, backups::prune_on_empty_node),
    operation("add-from-snapshot", 1, backups::add_from_snapshot),
    operation("restore-node", 2, restores::restore_node),
    operation("restore-past", 2, restores::restore_past),
    LOSE_ALL,
    operation("undo", 2, undo::undo),
    operation("kill-holder", 3, locks::kill_holder),
    operation("restore-hold", 2, locks::restore_hold),
    operation("deploy", 2, releases::deploy),
    operation("rollback", 2, releases::rollback),
    operation("replace-key", 1, trust::replace_key),
];

impl Operation {
    pub fn named(name: &str) -> Result<Self, String> {
        let names = || Vec::from_iter(ALL.iter().map(|operation| operation.name)).join(", ");
        ALL.iter().copied().find(|it| it.name == name).ok_or_else(|| format!("use one of {}", names()))
    }

    pub fn choose(random: &mut Random) -> Self {
        let tickets = Vec::from_iter(ALL.iter().flat_map(|it| std::iter::repeat_n(*it, it.weight as usize)));
        tickets[random.up_to(tickets.len() as u64 - 1) as usize]
    }
}
