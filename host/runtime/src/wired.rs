//! Wired memory never gives way: that of an instance with a module's handlers, or of a command beside other modules. Requests end, or can be
//! ended, when a neighbour lacks memory; these keep theirs for good. So beyond its module's guarantee each may wire half of the common memory
//! while a quarter stays unwired, and else as much as it leaves.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The host may hold an eighth of what is unwired for an instance of any size, or a neighbour's growth would fail all its calls.
const PARTS_ANYWAY: u64 = 8;

/// What one instance wires.
#[derive(Debug)]
struct Account {
    /// These two are of the node.
    common: u64,
    unwired: Arc<AtomicU64>,
    guaranteed: u64,
    /// Its bytes, and those of them that the host holds.
    all: u64,
    host: u64,
}

impl Account {
    fn excess(&self, more: u64) -> u64 {
        self.all.saturating_add(more).saturating_sub(self.guaranteed)
    }

    fn room(&self, is_host: bool, unwired: u64) -> u64 {
        let has = self.excess(0);
        let anyway = if is_host { (unwired / PARTS_ANYWAY).saturating_sub(self.host) } else { 0 };
        let half = (self.common / 2).saturating_sub(has).min(unwired.saturating_sub(self.common / 4));
        self.guaranteed.saturating_sub(self.all) + anyway.max(half).max(unwired.saturating_sub(has) / 2)
    }

    fn take(&mut self, is_host: bool, more: u64) -> bool {
        let left =
            |unwired| (more <= self.room(is_host, unwired)).then(|| unwired - self.excess(more).min(more));
        let taken = self.unwired.fetch_update(Relaxed, Relaxed, left).is_ok();
        if taken {
            self.all += more;
            self.host += if is_host { more } else { 0 };
        }
        taken
    }

    fn give_back(&mut self, is_host: bool, less: u64) {
        self.unwired.fetch_add(self.excess(0).min(less), Relaxed);
        self.all -= less;
        self.host -= if is_host { less } else { 0 };
    }
}

fn locked(account: &Mutex<Account>) -> MutexGuard<'_, Account> {
    account.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Bytes that are wired until this is dropped. The default is for a request, and takes any number.
#[derive(Debug, Default)]
pub(crate) struct Wired {
    account: Option<Arc<Mutex<Account>>>,
    is_host: bool,
    bytes: u64,
}

impl Wired {
    /// For the memories and tables of a new instance.
    pub(crate) fn of(common: u64, unwired: Arc<AtomicU64>, guaranteed: u64) -> Wired {
        let account = Mutex::new(Account { common, unwired, guaranteed, all: 0, host: 0 });
        Wired { account: Some(Arc::new(account)), is_host: false, bytes: 0 }
    }

    /// For something that the host holds for the same instance.
    pub(crate) fn for_host(&self) -> Wired {
        Wired { account: self.account.clone(), is_host: true, bytes: 0 }
    }

    /// The most bytes that it could have now.
    pub(crate) fn most(&self) -> u64 {
        let account = self.account.as_deref().map(locked);
        account.map_or(u64::MAX, |it| self.bytes + it.room(self.is_host, it.unwired.load(Relaxed)))
    }

    /// Has so many bytes from now on, if it may wire them and can then `take` them. False, and as before, if not.
    pub(crate) fn grow(&mut self, bytes: u64, take: impl FnOnce() -> bool) -> bool {
        let Some(account) = &self.account else { return take() };
        let (before, more) = (self.bytes, bytes.saturating_sub(self.bytes));
        if !locked(account).take(self.is_host, more) {
            return false;
        }
        self.bytes += more;
        let taken = take();
        if !taken {
            self.shrink(before);
        }
        taken
    }

    pub(crate) fn shrink(&mut self, bytes: u64) {
        let Some(account) = &self.account else { return };
        let less = self.bytes.saturating_sub(bytes);
        locked(account).give_back(self.is_host, less);
        self.bytes -= less;
    }
}

/// A copy is for the same instance, and has no bytes yet.
impl Clone for Wired {
    fn clone(&self) -> Wired {
        Wired { account: self.account.clone(), is_host: self.is_host, bytes: 0 }
    }
}

impl Drop for Wired {
    fn drop(&mut self) {
        self.shrink(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(mut wired: Wired) -> Wired {
        while wired.grow(wired.bytes + 1, || true) {}
        wired
    }

    #[test]
    fn each_leaves_as_much_as_it_has_however_it_holds_that() {
        let node = Arc::new(AtomicU64::new(1000));
        let new = || Wired::of(1000, node.clone(), 0);
        let (first, second) = (filled(new()), filled(new().for_host()));
        assert_eq!((first.bytes, second.bytes, filled(first.for_host()).bytes), (500, 250, 27));
        let mut refused = new();
        assert!(!refused.grow(10, || false));
        drop((first, second));
        assert_eq!(node.load(Relaxed), 1000);
        let (mut old, mut next) = (new(), new());
        assert!(old.grow(370, || true) && next.grow(370, || true), "a reload");
    }

    #[test]
    fn a_guarantee_comes_on_top() {
        let node = Arc::new(AtomicU64::new(8));
        let all = [(); 4].map(|()| filled(Wired::of(8, node.clone(), 100)));
        assert_eq!(all.each_ref().map(|it| it.bytes), [104, 102, 101, 100]);
        drop(all);
        assert_eq!(node.load(Relaxed), 8);
    }
}
