//! The rule by which modules share anything that is limited.

use crate::grant::ModuleGrant;
use std::sync::atomic::{AtomicU64, Ordering};

/// How many times as much as it leaves free a module may have. So one alone gets four fifths, and the next four fifths of
/// the rest.
pub(crate) const SHARE: u64 = 4;

/// All of the node, where parts of it are compared.
pub(crate) const WHOLE: u64 = 1024;

/// What a module gets of so much when it is alone.
pub(crate) fn largest_share(total: u64) -> u64 {
    total - total / (SHARE + 1)
}

/// What a module's `share_percent` allows it of so much. Two at least, which one stream of HTTP/2 takes of the connections.
pub(crate) fn quota_of(grant: &ModuleGrant, total: u64) -> u64 {
    grant
        .policy()
        .quotas()
        .share_percent
        .map_or(u64::MAX, |percent| (total.saturating_mul(percent) / 100).max(2))
}

/// One thing that there is a limited number of.
#[derive(Debug)]
pub(crate) struct Supply {
    total: u64,
    free: AtomicU64,
    /// What a module has that does not count against what it leaves free.
    exempt: fn(&ModuleGrant) -> u64,
}

impl Supply {
    pub(crate) fn new(total: u64) -> Supply {
        Supply { total, free: AtomicU64::new(total), exempt: |_| 0 }
    }

    pub(crate) fn exempting(self, exempt: fn(&ModuleGrant) -> u64) -> Supply {
        Supply { exempt, ..self }
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// Takes some for a module that has `held` of it.
    pub(crate) fn take(&self, grant: &ModuleGrant, held: &AtomicU64, more: u64) -> bool {
        let has = held.load(Ordering::Relaxed).saturating_add(more);
        if more > 0 && !self.allows(grant, has) {
            return false;
        }
        let taken = self.free.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |free| {
            left(self.counted(grant, has), free, more)
        });
        if taken.is_ok() {
            held.fetch_add(more, Ordering::Relaxed);
        }
        taken.is_ok()
    }

    /// What counts against what it leaves free. Nothing is exempt beyond the largest share.
    fn counted(&self, grant: &ModuleGrant, has: u64) -> u64 {
        if has > largest_share(self.total) { has } else { has.saturating_sub((self.exempt)(grant)) }
    }

    /// What a module can have alone.
    pub(crate) fn most(&self, grant: &ModuleGrant) -> u64 {
        largest_share(self.total).min(quota_of(grant, self.total))
    }

    /// Whether so much is within a module's quota.
    pub(crate) fn allows(&self, grant: &ModuleGrant, has: u64) -> bool {
        has <= quota_of(grant, self.total)
    }

    pub(crate) fn free(&self) -> u64 {
        self.free.load(Ordering::Relaxed)
    }

    /// Whether less than an eighth is free.
    pub(crate) fn is_short(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.total / 8
    }

    /// What a module holds, as a part of [`WHOLE`].
    pub(crate) fn part(&self, held: &AtomicU64) -> u64 {
        held.load(Ordering::Relaxed).saturating_mul(WHOLE) / self.total.max(1)
    }

    /// The same for what is free.
    pub(crate) fn free_part(&self) -> u64 {
        self.part(&self.free)
    }

    pub(crate) fn is_mostly_taken(&self) -> bool {
        self.free.load(Ordering::Relaxed) < self.total / 2
    }

    /// Whether [`Supply::take`] would.
    pub(crate) fn has_room(&self, grant: &ModuleGrant, held: u64, more: u64) -> bool {
        let has = held.saturating_add(more);
        (more == 0 || self.allows(grant, has)) && left(self.counted(grant, has), self.free(), more).is_some()
    }

    /// The most that [`Supply::take`] would.
    pub(crate) fn room(&self, grant: &ModuleGrant, held: u64) -> u64 {
        let free = self.free();
        let share = free.saturating_add(1).saturating_mul(SHARE).saturating_sub(self.counted(grant, held))
            / (SHARE + 1);
        share.min(free).min(self.most(grant).saturating_sub(held))
    }

    pub(crate) fn give_back(&self, held: &AtomicU64, amount: u64) {
        held.fetch_sub(amount, Ordering::Relaxed);
        self.free.fetch_add(amount, Ordering::Relaxed);
    }
}

/// What is left of `free` if a module may take `more` of it, with which it `has` so much.
fn left(has: u64, free: u64, more: u64) -> Option<u64> {
    free.checked_sub(more).filter(|left| more == 0 || has <= left.saturating_add(1).saturating_mul(SHARE))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::sync::Arc;

    pub(crate) fn module(quotas: &str) -> Arc<ModuleGrant> {
        let policy =
            numax_policy::Policy::parse(&format!("version = 1\n[quotas]\n{quotas}"), "test").unwrap();
        Arc::new(ModuleGrant::new("test".to_owned(), policy, None))
    }

    fn fill(supply: &Supply) -> (AtomicU64, u64) {
        let held = AtomicU64::new(0);
        let room = supply.room(&module(""), 0);
        let count = (0..).take_while(|_| supply.take(&module(""), &held, 1)).count();
        assert_eq!(room, count as u64);
        (held, u64::try_from(count).unwrap())
    }

    #[test]
    fn every_module_finds_something_left() {
        let supply = Supply::new(1000);
        let (first, count) = fill(&supply);
        assert_eq!(count, 800);
        let (_, second) = fill(&supply);
        let (_, third) = fill(&supply);
        assert_eq!((second, third), (160, 32));
        supply.give_back(&first, 800);
        assert_eq!(supply.free.load(Ordering::Relaxed), 808);
    }

    #[test]
    fn a_share_is_the_same_when_it_is_taken_at_once() {
        let (supply, held) = (Supply::new(1000), AtomicU64::new(0));
        assert!(
            !supply.take(&module(""), &held, 801) && supply.take(&module(""), &held, largest_share(1000))
        );
    }

    #[test]
    fn the_last_one_can_be_taken_and_no_more() {
        for total in [1, 2] {
            let supply = Supply::new(total);
            assert_eq!(fill(&supply).1, total);
            assert!(!supply.take(&module(""), &AtomicU64::new(0), 1));
        }
    }
}
