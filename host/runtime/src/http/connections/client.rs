//! Clients, told apart by their address: one who has far more open than another makes room for that one.
//!
//! It decides only who gives way when there is no room. So a proxy, from which all come, may have all there is.

use super::NEW;
use super::tally::Tally;
use crate::fair::ClientId;
use crate::grant::ModuleGrant;
use crate::in_use::InUse;
use numax_os::ports::client_at;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;
use tokio::sync::Semaphore;

/// Connections and streams that tell no client from another: a browser opens six.
pub(super) const FEW: usize = 8;

/// Requests from which on a client is no single page: a connection of HTTP/2 carries a hundred.
pub(super) const PAGE: usize = 120;

/// Sockets of a client that are [given grace](Client::gives_grace) at once.
const GRACES: u64 = 6;

/// Everybody at one address of IPv4, or in one network of IPv6.
pub(super) struct Client {
    /// The same whenever it comes.
    pub(super) id: ClientId,
    /// Its connections, its streams with the [`Queued`] ones, and guests that go on after answering it.
    pub(super) open: AtomicUsize,
    /// Those of its streams that have [extra](super::extra) room. They make it no larger.
    pub(super) extra: AtomicUsize,
    /// Bytes of its [deferred](super::deferred) streams.
    pub(super) deferred: AtomicU64,
    /// Its connections alone.
    pub(super) sockets: AtomicUsize,
    /// Those of them of which a module has taken a request.
    pub(super) used_sockets: AtomicUsize,
    /// Its requests that modules have taken, and those guests.
    pub(super) requests: AtomicUsize,
    /// By the identity of each module of which it has anything.
    tallies: Mutex<Vec<(usize, Tally)>>,
    /// Its connections in the lobby.
    pub(super) waiting: AtomicUsize,
    /// When the last of those is due.
    pub(super) due: AtomicU64,
    /// Until when it has used up the [grace](Client::gives_grace) for its sockets.
    next_grace: AtomicU64,
    /// One of its connections was evicted since its last turn in the lobby.
    pub(super) was_evicted: AtomicBool,
    /// A module has taken one of its requests.
    pub(super) has_asked: AtomicBool,
    /// Its part of what connections may borrow.
    pub(super) spare: Arc<Semaphore>,
    /// The module that turns it away, and until when.
    held_back: Mutex<Option<(Arc<ModuleGrant>, Instant)>>,
}

impl Client {
    pub(super) fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed).saturating_sub(self.extra.load(Ordering::Relaxed))
    }

    pub(super) fn requests(&self) -> usize {
        self.requests.load(Ordering::Relaxed)
    }

    /// Its requests to this module, and to all of which it asks no more. Behind a proxy a rush on one module so does not count against
    /// the few requests to another, and nobody gains by spreading his over many.
    pub(super) fn requests_up_to(&self, grant: &ModuleGrant) -> usize {
        let own = self.tally(grant).requests;
        let tallies = self.tallies.lock().unwrap_or_else(PoisonError::into_inner);
        tallies.iter().map(|(_, tally)| tally.requests).filter(|requests| *requests <= own).sum()
    }

    /// Bytes of memory that its guests have in all modules.
    pub(super) fn memory(&self) -> u64 {
        self.tallies
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .map(|(_, tally)| tally.memory)
            .sum()
    }

    /// What it has of a module.
    pub(super) fn tally(&self, grant: &ModuleGrant) -> Tally {
        let tallies = self.tallies.lock().unwrap_or_else(PoisonError::into_inner);
        tallies
            .iter()
            .find(|(module, _)| *module == grant.identity())
            .map(|(_, tally)| *tally)
            .unwrap_or_default()
    }

    /// Changes that, for the module with this identity.
    pub(super) fn count(&self, module: usize, change: impl FnOnce(&mut Tally)) {
        let mut tallies = self.tallies.lock().unwrap_or_else(PoisonError::into_inner);
        let at = tallies.iter().position(|(of, _)| *of == module);
        let mut tally = at.map(|at| tallies.swap_remove(at).1).unwrap_or_default();
        let elsewhere = self.requests() - tally.requests;
        change(&mut tally);
        self.requests.store(elsewhere + tally.requests, Ordering::Relaxed);
        tallies.extend((tally != Tally::default()).then_some((module, tally)));
    }

    /// Whether its connections give way to the other's, whatever they are doing. The two do not change places by that.
    pub(super) fn outweighs(&self, other: &Client) -> bool {
        is_far_more(self.open(), other.open())
    }

    /// The same by their sockets. Streams take none, and a browser whose connection is cut sends its requests again.
    pub(super) fn has_far_more_sockets(&self, other: &Client) -> bool {
        is_far_more(self.sockets.load(Ordering::Relaxed), other.sockets.load(Ordering::Relaxed))
    }

    /// The same for the room of all modules, by their requests; so many more make no difference.
    pub(super) fn crowds(&self, other: &Client, slack: usize) -> bool {
        is_far_more(self.requests().saturating_sub(slack), other.requests())
    }

    /// Whether a socket that gets in now is one of the few that have their time to ask, however large their client is.
    pub(super) fn gives_grace(&self, now: u64) -> bool {
        let next = |from: u64| (from < now + NEW).then_some(from.max(now) + NEW.div_ceil(GRACES));
        self.next_grace.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
    }

    /// Whether half of its sockets have asked, as those of a proxy or an office have.
    pub(super) fn uses_its_sockets(&self) -> bool {
        2 * self.used_sockets.load(Ordering::Relaxed) >= self.sockets.load(Ordering::Relaxed)
    }

    pub(super) fn hold_back(&self, from: &Arc<ModuleGrant>, until: Instant) {
        *self.held_back.lock().unwrap_or_else(PoisonError::into_inner) = Some((from.clone(), until));
    }

    pub(super) fn is_held_back(&self, from: &ModuleGrant) -> bool {
        let mut held_back = self.held_back.lock().unwrap_or_else(PoisonError::into_inner);
        held_back.take_if(|(_, until)| *until <= Instant::now());
        held_back.as_ref().is_some_and(|(module, _)| module.is_of(from))
    }

    /// Larger for one that has much more open.
    pub(super) fn size(&self) -> u32 {
        size(self.open())
    }

    /// The same by its requests.
    pub(super) fn size_by_requests(&self) -> u32 {
        size(self.requests())
    }

    /// The same if those in the lobby were open too.
    pub(super) fn size_with_waiting(&self) -> u32 {
        size(self.open() + self.waiting.load(Ordering::Relaxed))
    }
}

/// A stream that waits for room. It counts already, or a client would push out a hundred streams of others as one that has none.
pub(in crate::http) struct Queued(Arc<Client>);

impl Queued {
    pub(super) fn of(client: &Arc<Client>) -> Queued {
        client.open.fetch_add(1, Ordering::Relaxed);
        Queued(client.clone())
    }
}

impl Drop for Queued {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(super) fn is_far_more(these: usize, those: usize) -> bool {
    these > 2 * those + FEW
}

/// Zero for a browser, and one more for about twice as many.
pub(super) fn size(connections: usize) -> u32 {
    (connections / FEW + 1).ilog2()
}

/// The clients that are there.
pub(super) struct Clients {
    known: InUse<IpAddr, Client>,
    spare: usize,
    ids: RandomState,
}

impl Clients {
    /// Each may borrow so much.
    pub(super) fn new(spare: usize) -> Clients {
        Clients { known: InUse::default(), spare, ids: RandomState::new() }
    }

    pub(super) fn at(&self, address: IpAddr) -> Arc<Client> {
        let address = client_at(address);
        self.known.get(address, || Client {
            id: ClientId::of_hash(self.ids.hash_one(address)),
            open: 0.into(),
            extra: 0.into(),
            deferred: 0.into(),
            sockets: 0.into(),
            used_sockets: 0.into(),
            requests: 0.into(),
            tallies: Mutex::default(),
            waiting: 0.into(),
            due: 0.into(),
            next_grace: 0.into(),
            was_evicted: false.into(),
            has_asked: false.into(),
            held_back: Mutex::default(),
            spare: Arc::new(Semaphore::new(self.spare)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_of_ipv6_is_one_client() {
        let clients = Clients::new(0);
        let same =
            |a: &str, b: &str| Arc::ptr_eq(&clients.at(a.parse().unwrap()), &clients.at(b.parse().unwrap()));
        assert!(same("2001:db8::1", "2001:db8::2") && same("::ffff:10.0.0.1", "10.0.0.1"));
        assert!(!same("2001:db8::1", "2001:db8:0:1::1") && !same("::ffff:10.0.0.1", "::ffff:10.0.0.2"));
    }
}
