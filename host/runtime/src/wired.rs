//! Wired memory never gives way: that of an instance with a module's handlers, or of a command beside other modules. Requests end, or can be
//! ended, when a neighbour lacks memory; these keep theirs for good. So beyond its module's guarantee each may wire half of the common memory
//! while a quarter stays unwired, and else as much as it leaves.

use crate::grant::ModuleGrant;
use crate::supply::Supply;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The host may hold an eighth of what is unwired for an instance of any size, or a neighbour's growth would fail all its calls.
const PARTS_ANYWAY: u64 = 8;

/// What one instance wires.
#[derive(Debug)]
struct Account {
    /// All memory of the node; what is free of it is not wired.
    node: Arc<Supply>,
    grant: Arc<ModuleGrant>,
    guest: AtomicU64,
    host: AtomicU64,
}

/// Bytes that are wired until this is dropped. The default is for a request, and takes any number.
#[derive(Debug, Default)]
pub(crate) struct Wired {
    account: Option<Arc<Account>>,
    is_host: bool,
    bytes: u64,
}

impl Wired {
    /// For the memories and tables of a new instance.
    pub(crate) fn of(node: Arc<Supply>, grant: Arc<ModuleGrant>) -> Wired {
        let account = Account { node, grant, guest: 0.into(), host: 0.into() };
        Wired { account: Some(Arc::new(account)), is_host: false, bytes: 0 }
    }

    /// For something that the host holds for the same instance.
    pub(crate) fn for_host(&self) -> Wired {
        Wired { account: self.account.clone(), is_host: true, bytes: 0 }
    }

    /// The most bytes that it could have now.
    pub(crate) fn most(&self) -> u64 {
        let Some(account) = &self.account else { return u64::MAX };
        self.bytes + self.room(account, account.grant.held().wired.load(Relaxed), account.node.free())
    }

    fn room(&self, Account { node, grant, guest, host }: &Account, of_module: u64, unwired: u64) -> u64 {
        let host = host.load(Relaxed);
        let own = guest.load(Relaxed) + host;
        // In a reload the older version may have all of the guarantee.
        let (least, most) = (node.excess(grant, own), node.excess(grant, of_module).min(own));
        let anyway = if self.is_host { (unwired / PARTS_ANYWAY).saturating_sub(host) } else { 0 };
        let half = (node.common() / 2).saturating_sub(least).min(unwired.saturating_sub(node.common() / 4));
        node.guaranteed(grant).saturating_sub(of_module)
            + anyway.max(half).max(unwired.saturating_sub(most) / 2)
    }

    /// Has so many bytes from now on, if it may wire them and can then `take` them. False, and as before, if not.
    pub(crate) fn grow(&mut self, bytes: u64, take: impl FnOnce() -> bool) -> bool {
        let Some(account) = &self.account else { return take() };
        let (before, more) = (self.bytes, bytes.saturating_sub(self.bytes));
        let may = |of_module, unwired| more <= self.room(account, of_module, unwired);
        if !account.node.take_if(&account.grant, &account.grant.held().wired, more, may) {
            return false;
        }
        self.part(account).fetch_add(more, Relaxed);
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
        self.part(account).fetch_sub(less, Relaxed);
        account.node.give_back(&account.grant, &account.grant.held().wired, less);
        self.bytes -= less;
    }

    fn part<'a>(&self, account: &'a Account) -> &'a AtomicU64 {
        if self.is_host { &account.host } else { &account.guest }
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
    use crate::guarantee::Guarantee;
    use crate::supply::tests::{module, sure_of};

    fn filled(mut wired: Wired) -> Wired {
        while wired.grow(wired.bytes + 1, || true) {}
        wired
    }

    #[test]
    fn each_leaves_as_much_as_it_has_however_it_holds_that() {
        let node = Arc::new(Supply::new(1000));
        let new = || Wired::of(node.clone(), module(""));
        let (first, second) = (filled(new()), filled(new().for_host()));
        assert_eq!((first.bytes, second.bytes, filled(first.for_host()).bytes), (500, 250, 27));
        let mut refused = new();
        assert!(!refused.grow(10, || false));
        drop((first, second));
        assert_eq!(node.free(), 1000);
        let (mut old, mut next) = (new(), new());
        assert!(old.grow(370, || true) && next.grow(370, || true), "a reload");
    }

    #[test]
    fn a_guarantee_comes_on_top_once_for_each_module() {
        let guarantees = Guarantee::of_all(&[Some(30); 2]);
        let (node, [one, other]) =
            (Arc::new(Supply::with(1000, &guarantees)), [guarantees[0]; 2].map(sure_of));
        let all = [one.clone(), one, other].map(|grant| filled(Wired::of(node.clone(), grant)));
        assert_eq!(all.each_ref().map(|it| it.bytes), [500, 100, 350]);
        drop(all);
        assert_eq!(node.free(), 400);
        let grant = sure_of(guarantees[0]);
        let mut old = Wired::of(node.clone(), grant.clone());
        assert!(old.grow(300, || true) && filled(Wired::of(node, grant)).bytes == 300, "a reload");
    }
}
