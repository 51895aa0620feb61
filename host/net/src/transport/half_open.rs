//! A limit on handshakes that have begun and not ended.
//!
//! A handshake costs signatures and memory before anybody has shown who he is, so strangers may have only so many of them
//! at a time, and one address only half of those. When all are taken, the address that has most gives up its oldest, so
//! that strangers cannot keep members out.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, PoisonError},
};

use tokio_util::sync::CancellationToken;

/// Counts unfinished handshakes. Clones count together.
#[derive(Debug, Clone)]
pub(crate) struct HalfOpen {
    limit: usize,
    counts: Arc<Mutex<Counts>>,
}

#[derive(Debug, Default)]
struct Counts {
    next: u64,
    /// The oldest first.
    open: BTreeMap<u64, (IpAddr, CancellationToken)>,
}

/// One unfinished handshake; dropping it makes room for another.
#[derive(Debug)]
pub struct HalfOpenPermit {
    number: u64,
    displaced: CancellationToken,
    counts: Arc<Mutex<Counts>>,
}

impl HalfOpen {
    pub(crate) fn new(limit: usize) -> Self {
        Self { limit: limit.max(2), counts: Arc::default() }
    }

    /// A place for a handshake with this address, if there is one.
    pub(crate) fn enter(&self, ip: IpAddr) -> Option<HalfOpenPermit> {
        // Who has one IPv6 address has its whole network.
        let ip = match ip.to_canonical() {
            IpAddr::V6(ip) => IpAddr::V6((ip.to_bits() >> 64 << 64).into()),
            ip @ IpAddr::V4(_) => ip,
        };
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        let mut by_ip = BTreeMap::<IpAddr, usize>::new();
        counts.open.values().for_each(|(ip, _)| *by_ip.entry(*ip).or_default() += 1);
        let own = by_ip.get(&ip).copied().unwrap_or(0);
        if own >= self.limit / 2 {
            return None;
        }
        if counts.open.len() >= self.limit {
            let most = by_ip.values().max().filter(|most| own == 0 || **most > own + 1)?;
            let oldest = *counts.open.iter().find(|(_, (ip, _))| by_ip.get(ip) == Some(most))?.0;
            counts.open.remove(&oldest)?.1.cancel();
        }
        counts.next += 1;
        let (number, displaced) = (counts.next, CancellationToken::new());
        counts.open.insert(number, (ip, displaced.clone()));
        Some(HalfOpenPermit { number, displaced, counts: Arc::clone(&self.counts) })
    }

    /// Whether so many are unfinished that newcomers should first prove that they can receive at their address.
    pub(crate) fn is_busy(&self) -> bool {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).open.len() > self.limit / 4
    }
}

impl HalfOpenPermit {
    /// Runs a handshake in this place; `None` if it had to give way to another.
    pub(crate) async fn hold<T>(self, handshake: impl Future<Output = T>) -> Option<T> {
        self.displaced.run_until_cancelled(handshake).await
    }
}

impl Drop for HalfOpenPermit {
    fn drop(&mut self) {
        self.counts.lock().unwrap_or_else(PoisonError::into_inner).open.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_addresses_cannot_keep_another_out_and_an_ipv6_network_is_one() {
        let half_open = HalfOpen::new(8);
        let all: Vec<_> = (0..9).map(|host| half_open.enter([10, 0, 0, host].into()).unwrap()).collect();
        assert!(all[0].displaced.is_cancelled() && !all[1].displaced.is_cancelled());
        drop(all);
        let of_network =
            (0..9).filter_map(|host| half_open.enter([0x2001, 0xdb8, 0, 0, 0, 0, 0, host].into()));
        assert_eq!(of_network.collect::<Vec<_>>().len(), 4);
    }

    #[test]
    fn two_addresses_cannot_keep_a_third_out() {
        let half_open = HalfOpen::new(8);
        let (a, b) = (IpAddr::from([10, 0, 0, 1]), IpAddr::from([10, 0, 0, 2]));
        let of_a: Vec<_> = std::iter::from_fn(|| half_open.enter(a)).collect();
        assert_eq!(of_a.len(), 4);
        let of_b: Vec<_> = std::iter::from_fn(|| half_open.enter(b)).collect();
        assert_eq!(of_b.len(), 4);
        assert!(half_open.is_busy());
        let member = half_open.enter(IpAddr::from([10, 0, 0, 3])).unwrap();
        assert!(of_a[0].displaced.is_cancelled() && !of_a[1].displaced.is_cancelled());
        assert!(half_open.enter(a).is_none() && !member.displaced.is_cancelled());
        drop((of_a, of_b, member));
        assert!(!half_open.is_busy() && half_open.enter(a).is_some());
        assert!(half_open.counts.lock().unwrap().open.is_empty());
    }
}
