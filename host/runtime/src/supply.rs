//! The rule by which modules share anything that is limited.

use crate::grant::ModuleGrant;
use crate::guarantee::Guarantee;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// How many times as much as it leaves free a module may have. So one alone gets four fifths, and the next four fifths of
/// the rest.
pub(crate) const SHARE: u64 = 4;

/// All that is common, where parts of it are compared.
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
    /// What is in no [`Guarantee`], and what is free of that.
    common: u64,
    free: AtomicU64,
    /// What a module has that does not count against what it leaves free.
    exempt: fn(&ModuleGrant) -> u64,
}

impl Supply {
    /// One of which nothing is guaranteed.
    pub(crate) fn new(total: u64) -> Supply {
        Supply::with(total, &[])
    }

    pub(crate) fn with(total: u64, guarantees: &[Guarantee]) -> Supply {
        let common = guarantees.iter().fold(total, |left, it| left.saturating_sub(it.of(total)));
        Supply { total, common, free: AtomicU64::new(common), exempt: |_| 0 }
    }

    pub(crate) fn exempting(self, exempt: fn(&ModuleGrant) -> u64) -> Supply {
        Supply { exempt, ..self }
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    pub(crate) fn common(&self) -> u64 {
        self.common
    }

    pub(crate) fn has_guarantees(&self) -> bool {
        self.common < self.total
    }

    pub(crate) fn guaranteed(&self, grant: &ModuleGrant) -> u64 {
        if self.has_guarantees() { grant.guarantee().of(self.total) } else { 0 }
    }

    /// What is common of so much that a module `has`.
    pub(crate) fn excess(&self, grant: &ModuleGrant, has: u64) -> u64 {
        has.saturating_sub(self.guaranteed(grant))
    }

    /// Takes some for a module that has `held` of it.
    pub(crate) fn take(&self, grant: &ModuleGrant, held: &AtomicU64, more: u64) -> bool {
        self.take_if(grant, held, more, |before, free| self.may_take(grant, before, more, free))
    }

    /// The same, also beyond its share.
    pub(crate) fn take_any(&self, grant: &ModuleGrant, held: &AtomicU64, more: u64) -> bool {
        self.take_if(grant, held, more, |_, _| true)
    }

    /// The same if it `may`, by what it has and what is free.
    pub(crate) fn take_if(
        &self,
        grant: &ModuleGrant,
        held: &AtomicU64,
        more: u64,
        may: impl Fn(u64, u64) -> bool,
    ) -> bool {
        loop {
            let before = held.load(Relaxed);
            let has = before.saturating_add(more);
            let needed = self.excess(grant, has).min(more);
            let left = |free: u64| free.checked_sub(needed).filter(|_| may(before, free));
            if self.free.fetch_update(Relaxed, Relaxed, left).is_err() {
                return false;
            }
            // If the module has taken or freed some meanwhile, another part of this may be common.
            if held.compare_exchange(before, has, Relaxed, Relaxed).is_ok() {
                return true;
            }
            self.free.fetch_add(needed, Relaxed);
        }
    }

    fn may_take(&self, grant: &ModuleGrant, held: u64, more: u64, free: u64) -> bool {
        let has = held.saturating_add(more);
        let is_enough = |left: u64| self.counted(grant, has) <= left.saturating_add(1).saturating_mul(SHARE);
        more == 0
            || self.allows(grant, has)
                && free.checked_sub(self.excess(grant, has).min(more)).is_some_and(is_enough)
    }

    /// What counts against what it leaves free. Nothing is exempt beyond the largest share.
    fn counted(&self, grant: &ModuleGrant, has: u64) -> u64 {
        match self.excess(grant, has) {
            excess if excess > largest_share(self.common) => excess,
            excess => excess.min(has.saturating_sub((self.exempt)(grant))),
        }
    }

    /// What a module can have while its neighbours are idle.
    pub(crate) fn most(&self, grant: &ModuleGrant) -> u64 {
        (self.guaranteed(grant) + largest_share(self.common)).min(quota_of(grant, self.total))
    }

    /// Whether so much is within a module's quota.
    pub(crate) fn allows(&self, grant: &ModuleGrant, has: u64) -> bool {
        has <= quota_of(grant, self.total)
    }

    pub(crate) fn free(&self) -> u64 {
        self.free.load(Relaxed)
    }

    /// Whether less than an eighth is free.
    pub(crate) fn is_short(&self) -> bool {
        self.free.load(Relaxed) < self.common / 8
    }

    /// So much of what is common, as a part of [`WHOLE`].
    pub(crate) fn part(&self, held: u64) -> u64 {
        held.saturating_mul(WHOLE) / self.common.max(1)
    }

    /// The same for what is free.
    pub(crate) fn free_part(&self) -> u64 {
        self.part(self.free())
    }

    /// Whether [`Supply::take`] would.
    pub(crate) fn has_room(&self, grant: &ModuleGrant, held: u64, more: u64) -> bool {
        self.may_take(grant, held, more, self.free())
    }

    /// The most that [`Supply::take`] would.
    pub(crate) fn room(&self, grant: &ModuleGrant, held: u64) -> u64 {
        let free = self.free();
        let share = free.saturating_add(1).saturating_mul(SHARE).saturating_sub(self.counted(grant, held))
            / (SHARE + 1);
        (self.guaranteed(grant).saturating_sub(held) + share.min(free))
            .min(self.most(grant).saturating_sub(held))
    }

    pub(crate) fn give_back(&self, grant: &ModuleGrant, held: &AtomicU64, amount: u64) {
        let before = held.fetch_sub(amount, Relaxed);
        self.free.fetch_add(self.excess(grant, before).min(amount), Relaxed);
    }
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

    pub(crate) fn sure_of(guarantee: Guarantee) -> Arc<ModuleGrant> {
        Arc::new(Arc::into_inner(module("")).unwrap().sure_of(guarantee))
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
        supply.give_back(&module(""), &first, 800);
        assert_eq!(supply.free.load(Relaxed), 808);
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

    #[test]
    fn the_last_of_many_full_modules_has_its_guarantee() {
        let guarantees = Guarantee::of_all(&[Some(5); 8]);
        let (supply, grant) = (Supply::with(1000, &guarantees), sure_of(guarantees[0]));
        let got = [0; 8].map(AtomicU64::new).map(|held| {
            let room = supply.room(&grant, 0);
            assert!(!supply.take(&grant, &held, room + 1) && supply.take(&grant, &held, room));
            room
        });
        assert_eq!(got, [530, 146, 70, 54, 50, 50, 50, 50]);
    }

    #[test]
    fn nothing_is_lost_when_threads_cross_a_guarantee() {
        let guarantees = Guarantee::of_all(&[Some(1)]);
        let (supply, grant, held) =
            (Supply::with(1000, &guarantees), sure_of(guarantees[0]), AtomicU64::new(0));
        std::thread::scope(|threads| {
            for _ in 0..4 {
                threads.spawn(|| {
                    for amount in (1..12).cycle().take(100_000) {
                        assert!(supply.take(&grant, &held, amount));
                        supply.give_back(&grant, &held, amount);
                    }
                });
            }
        });
        assert_eq!((supply.free(), held.into_inner()), (990, 0));
    }
}
