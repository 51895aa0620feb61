//! Clients, told apart by their address: one who has far more open than another makes room for that one.
//!
//! It decides only who gives way when there is no room. So a proxy, from which all come, may have all there is.

use super::NEW;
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

/// Sockets of a client that are [given grace](Client::gives_grace) at once.
const GRACES: u64 = 6;

/// Everybody at one address of IPv4, or in one network of IPv6.
pub(super) struct Client {
    /// The same whenever it comes.
    pub(super) id: ClientId,
    /// Its connections, its streams with the [`Queued`] ones, and guests that go on after answering it.
    pub(super) open: AtomicUsize,
    /// Its connections alone.
    pub(super) sockets: AtomicUsize,
    /// Its requests that modules have taken, and those guests.
    pub(super) requests: AtomicUsize,
    /// The same by the identity of each module that has any.
    by_module: Mutex<Vec<(usize, usize)>>,
    /// Instances that run for it.
    pub(super) guests: AtomicUsize,
    /// Bytes of memory that those have, in all modules.
    pub(super) memory: AtomicU64,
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
        self.open.load(Ordering::Relaxed)
    }

    pub(super) fn requests(&self) -> usize {
        self.requests.load(Ordering::Relaxed)
    }

    /// Those of one module. What a slow neighbour holds of a proxy's must not count against it here.
    pub(super) fn requests_in(&self, grant: &ModuleGrant) -> usize {
        let modules = self.by_module.lock().unwrap_or_else(PoisonError::into_inner);
        modules.iter().find(|(module, _)| *module == grant.identity()).map_or(0, |(_, count)| *count)
    }

    /// A module has taken one of its requests, or has one less.
    pub(super) fn count_request(&self, grant: &ModuleGrant, change: isize) {
        let mut modules = self.by_module.lock().unwrap_or_else(PoisonError::into_inner);
        match modules.iter_mut().find(|(module, _)| *module == grant.identity()) {
            Some((_, count)) => *count = count.saturating_add_signed(change),
            None => modules.push((grant.identity(), 1)),
        }
        modules.retain(|(_, count)| *count > 0);
        self.requests.store(self.requests().saturating_add_signed(change), Ordering::Relaxed);
    }

    pub(super) fn guests(&self) -> usize {
        self.guests.load(Ordering::Relaxed)
    }

    pub(super) fn memory(&self) -> u64 {
        self.memory.load(Ordering::Relaxed)
    }

    /// Whether its connections give way to the other's, whatever they are doing. The two do not change places by that.
    pub(super) fn outweighs(&self, other: &Client) -> bool {
        is_far_more(self.open(), other.open())
    }

    /// The same by their sockets. Streams take none, and a browser whose connection is cut sends its requests again.
    pub(super) fn has_far_more_sockets(&self, other: &Client) -> bool {
        is_far_more(self.sockets.load(Ordering::Relaxed), other.sockets.load(Ordering::Relaxed))
    }

    /// The same for the room of a module, by their requests; so many more make no difference.
    pub(super) fn crowds(&self, other: &Client, slack: usize) -> bool {
        self.has_more_requests(other, FEW + slack)
    }

    /// The same without slack, in a module that is full with so many requests. That may be fewer than a browser makes.
    pub(super) fn fills(&self, other: &Client, requests: usize) -> bool {
        self.has_more_requests(other, FEW.min(requests / 4))
    }

    /// The same by their instances, in a module that is full with so many.
    pub(super) fn fills_places(&self, other: &Client, places: usize) -> bool {
        self.guests() > 2 * other.guests() + FEW.min(places / 4)
    }

    /// Whether its instances have more memory than the other's will with what it `wants`, and are far more; or have far more memory, and
    /// a large part of `all` that a module has. So the two do not change places, and nobody ends small guests for a large one.
    pub(super) fn has_far_more_than(&self, other: &Client, wants: u64, all: u64) -> bool {
        let (own, wanted) = (self.memory(), other.memory().saturating_add(wants));
        own > wanted
            && (self.guests() >= 2 * other.guests() + FEW / 2
                || own - wanted > other.memory() + wants / 2 && own >= all / FEW as u64)
    }

    fn has_more_requests(&self, other: &Client, margin: usize) -> bool {
        self.requests() > 2 * other.requests() + margin
    }

    /// Whether a socket that gets in now is one of the few that have their time to ask, however large their client is.
    pub(super) fn gives_grace(&self, now: u64) -> bool {
        let next = |from: u64| (from < now + NEW).then_some(from.max(now) + NEW.div_ceil(GRACES));
        self.next_grace.fetch_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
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
            sockets: 0.into(),
            requests: 0.into(),
            by_module: Mutex::default(),
            guests: 0.into(),
            memory: 0.into(),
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
