//! A limit on handshakes that have begun and not ended.
//!
//! A handshake costs signatures and memory before anybody has shown who he is, so strangers may have only so many of them
//! at a time, and one network only half of those. When all are taken, the network that has most gives up its oldest, so
//! that strangers cannot keep members out; and so does a full network for an address in it that has none.

use parking_lot::Mutex;
use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use numax_os::ports::client_at;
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
        let mut counts = self.counts.lock();
        let mut by_network = BTreeMap::<IpAddr, usize>::new();
        counts.open.values().for_each(|(ip, _)| *by_network.entry(client_at(*ip)).or_default() += 1);
        let own = by_network.get(&client_at(ip)).copied().unwrap_or(0);
        let gives_way = if own >= self.limit / 2 {
            if counts.open.values().any(|(other, _)| *other == ip) {
                return None;
            }
            Some(client_at(ip))
        } else if counts.open.len() >= self.limit {
            let most = by_network.values().max().filter(|most| own == 0 || **most > own + 1)?;
            counts.open.values().map(|(ip, _)| client_at(*ip)).find(|it| by_network.get(it) == Some(most))
        } else {
            None
        };
        let oldest =
            counts.open.iter().find(|(_, (ip, _))| Some(client_at(*ip)) == gives_way).map(|(at, _)| *at);
        if let Some((_, displaced)) = oldest.and_then(|oldest| counts.open.remove(&oldest)) {
            displaced.cancel();
        }
        counts.next += 1;
        let number = counts.next;
        let displaced = CancellationToken::new();
        counts.open.insert(number, (ip, displaced.clone()));
        Some(HalfOpenPermit { number, displaced, counts: Arc::clone(&self.counts) })
    }

    /// Whether so many are unfinished that newcomers should first prove that they can receive at their address.
    pub(crate) fn is_busy(&self) -> bool {
        self.counts.lock().open.len() > self.limit / 4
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
        self.counts.lock().open.remove(&self.number);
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
        let host = |host| half_open.enter([0x2001, 0xdb8, 0, 0, 0, 0, 0, host].into());
        let of_network: Vec<_> = (0..9).filter_map(host).collect();
        assert_eq!(of_network.iter().filter(|permit| !permit.displaced.is_cancelled()).count(), 4);
        drop(of_network);
        let of_stranger: Vec<_> = std::iter::from_fn(|| host(1)).collect();
        assert!(host(2).is_some() && of_stranger[0].displaced.is_cancelled(), "a member in his network");
    }

    #[test]
    fn two_addresses_cannot_keep_a_third_out() {
        let half_open = HalfOpen::new(8);
        let a = IpAddr::from([10, 0, 0, 1]);
        let b = IpAddr::from([10, 0, 0, 2]);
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
        assert!(half_open.counts.lock().open.is_empty());
    }
}
