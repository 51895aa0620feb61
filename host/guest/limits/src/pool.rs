//! A resource pool with per-module limits.
//!
//! A module gets its guarantee, plus four fifths of the shared capacity that other modules leave, up to its `share_percent`.

use crate::account::Account;
use crate::guarantee::Guarantee;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Four fifths of `capacity`, rounded up so that the last unit can be used.
pub fn largest_share(capacity: u64) -> u64 {
    capacity - capacity / 5
}

/// What a module gets of a pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Whatever other modules do.
    pub guaranteed: u64,
    /// While other modules are idle.
    pub max: u64,
}

#[derive(Debug)]
pub(crate) struct Pool {
    total: u64,
    /// The capacity outside all guarantees, and the free part of it.
    shared: u64,
    free: AtomicU64,
}

impl Pool {
    pub(crate) fn new(total: u64, guarantees: &[Guarantee]) -> Pool {
        let shared = guarantees.iter().fold(total, |left, it| left.saturating_sub(it.of(total)));
        Pool { total, shared, free: shared.into() }
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    pub(crate) fn bounds(&self, account: &Account) -> Bounds {
        let max = self.limit(account, 0, self.shared);
        Bounds { guaranteed: self.guaranteed(account).min(max), max }
    }

    fn guaranteed(&self, account: &Account) -> u64 {
        if self.shared < self.total { account.guarantee().of(self.total) } else { 0 }
    }

    /// The part of `used` that is beyond the module's guarantee.
    pub(crate) fn shared_part(&self, account: &Account, used: u64) -> u64 {
        used.saturating_sub(self.guaranteed(account))
    }

    /// The most that a module may hold while it has `used`, and `free` is left of the shared capacity.
    fn limit(&self, account: &Account, used: u64, free: u64) -> u64 {
        let left_by_others = free.saturating_add(self.shared_part(account, used));
        (self.guaranteed(account) + largest_share(left_by_others)).min(account.cap(self.total))
    }

    /// The most that a module which has `used` could acquire now.
    pub(crate) fn available(&self, account: &Account, used: u64) -> u64 {
        self.limit(account, used, self.free.load(Relaxed)).saturating_sub(used)
    }

    /// Adds `amount` to a module's `used` counter, if that is within its limit.
    pub(crate) fn acquire(&self, account: &Account, used: &AtomicU64, amount: u64) -> bool {
        let fits = |before: u64, free| before.saturating_add(amount) <= self.limit(account, before, free);
        amount == 0 || self.acquire_if(account, used, amount, fits)
    }

    /// Adds `amount` to a module's `used` counter, if the pool has that much free.
    pub(crate) fn acquire_beyond_share(&self, account: &Account, used: &AtomicU64, amount: u64) -> bool {
        self.acquire_if(account, used, amount, |_, _| true)
    }

    fn acquire_if(
        &self,
        account: &Account,
        used: &AtomicU64,
        amount: u64,
        fits: impl Fn(u64, u64) -> bool,
    ) -> bool {
        loop {
            let before = used.load(Relaxed);
            let after = before.saturating_add(amount);
            let shared = self.shared_part(account, after).min(amount);
            let take = |free: u64| free.checked_sub(shared).filter(|_| fits(before, free));
            if self.free.fetch_update(Relaxed, Relaxed, take).is_err() {
                return false;
            }
            // If the module's usage has changed meanwhile, a different part of `amount` may be shared.
            if used.compare_exchange(before, after, Relaxed, Relaxed).is_ok() {
                return true;
            }
            self.free.fetch_add(shared, Relaxed);
        }
    }

    pub(crate) fn release(&self, account: &Account, used: &AtomicU64, amount: u64) {
        let before = used.fetch_sub(amount, Relaxed);
        self.free.fetch_add(self.shared_part(account, before).min(amount), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How much a new module gets, one unit at a time.
    fn fill(pool: &Pool) -> usize {
        let account = Account::new(None, Guarantee::NONE);
        let used = AtomicU64::new(0);
        (0..).take_while(|_| pool.acquire(&account, &used, 1)).count()
    }

    #[test]
    fn every_module_finds_something_left() {
        assert_eq!([&Pool::new(1000, &[]); 3].map(fill), [800, 160, 32]);
    }

    #[test]
    fn the_last_one_can_be_taken_and_no_more() {
        assert_eq!([&Pool::new(2, &[]); 2].map(fill), [2, 0]);
    }

    #[test]
    fn the_last_of_many_full_modules_has_its_guarantee() {
        let guarantees = Guarantee::of_all(&[Some(5); 8]);
        let pool = Pool::new(1000, &guarantees);
        let account = Account::new(None, guarantees[0]);
        let got = [0; 8].map(AtomicU64::new).map(|used| {
            let available = pool.available(&account, 0);
            assert!(
                !pool.acquire(&account, &used, available + 1) && pool.acquire(&account, &used, available)
            );
            available
        });
        assert_eq!(got, [530, 146, 70, 54, 50, 50, 50, 50]);
    }

    #[test]
    fn nothing_is_lost_when_threads_cross_a_guarantee() {
        let guarantees = Guarantee::of_all(&[Some(1)]);
        let pool = Pool::new(1000, &guarantees);
        let account = Account::new(None, guarantees[0]);
        let used = AtomicU64::new(0);
        std::thread::scope(|threads| {
            for _ in 0..4 {
                threads.spawn(|| {
                    for amount in (1..12).cycle().take(100_000) {
                        assert!(pool.acquire(&account, &used, amount));
                        pool.release(&account, &used, amount);
                    }
                });
            }
        });
        assert_eq!((pool.free.into_inner(), used.into_inner()), (990, 0));
    }
}
