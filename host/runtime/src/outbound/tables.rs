//! A module's part of [the system's tables](numax_os::flows). An entry outlives its socket, by seconds or minutes, so no limit on sockets bounds them.

use super::Network;
use super::recent::Recent;
use crate::fair::ClientId;
use crate::grant::{ModuleGrant, Rate};
use numax_os::flows::{Tracked, is_near, tracked};
use numax_policy::network::is_public;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// For how long Linux tracks a flow that has ended.
const TRACKED: Duration = Duration::from_secs(120);

/// A module's least share of the flows in that time.
const LEAST_FLOWS: u32 = 512;

/// Addresses of the local network that all modules together may turn to in a second. One that does not answer stays for some seconds in a table of 1024.
const NEAR_PER_SECOND: u64 = 100;

/// The addresses that were used last, which have their entries already.
#[derive(Debug)]
pub(super) struct Latest<A>(VecDeque<A>);

impl<A> Default for Latest<A> {
    fn default() -> Self {
        Latest(VecDeque::new())
    }
}

impl<A: PartialEq> Latest<A> {
    const MOST: usize = 64;

    /// Makes this the latest, and says whether it was among them.
    pub(super) fn touch(&mut self, address: A) -> bool {
        let before = self.0.iter().position(|it| *it == address).and_then(|at| self.0.remove(at));
        self.0.truncate(Self::MOST - 1);
        self.0.push_front(address);
        before.is_some()
    }
}

/// The node's rates, at which its modules take turns.
pub(crate) struct Tables {
    /// Of local addresses.
    near: Rate,
    /// Of flows while their table is nearly full, in microseconds: the shares of many modules would add up to all of it.
    reserve: Rate,
}

impl Default for Tables {
    fn default() -> Self {
        Tables {
            near: Rate::new(NEAR_PER_SECOND, Instant::now()),
            reserve: Rate::new(1_000_000, Instant::now()),
        }
    }
}

impl Tables {
    async fn wait_for_address(&self, grant: &ModuleGrant, address: IpAddr) {
        let near = || grant.tables().near.lock().unwrap_or_else(PoisonError::into_inner);
        let far = || grant.tables().far.lock().unwrap_or_else(PoisonError::into_inner);
        if address.is_loopback() || far().0.contains(&address) {
            return;
        }
        let is_new = || !near().0.contains(&address);
        if is_new() {
            if is_public(address) && !is_near(address) {
                far().touch(address);
                return;
            }
            if !self.near.bucket().has(1, Instant::now()) {
                grant.flow_waits("the module's calls wait: beyond the latest 64 of each module, a node turns to 100 addresses of its local network a second");
            }
            self.near.wait(ClientId(grant.identity()), 1, || is_new().into()).await;
        }
        near().touch(address);
    }
}

/// What one module has in the tables.
#[derive(Debug)]
pub(crate) struct TableShare {
    flows: Recent,
    near: Mutex<Latest<IpAddr>>,
    /// So that the system is not asked for every datagram.
    far: Mutex<Latest<IpAddr>>,
}

impl Default for TableShare {
    fn default() -> Self {
        TableShare { flows: Recent::new(TRACKED), near: Mutex::default(), far: Mutex::default() }
    }
}

/// The flows that a module may have: once the table is half full, half of what is free.
fn most_flows(flows: f64, table: impl FnOnce() -> Option<Tracked>) -> u32 {
    let crowded = (flows >= LEAST_FLOWS.into()).then(table).flatten().filter(|it| it.used >= it.free);
    crowded.map_or(u32::MAX, |it| LEAST_FLOWS.max(it.free / 2))
}

/// Microseconds between two flows of the node. With an eighth of the table left, they take a tenth before the first of them is forgotten.
fn spacing(table: Tracked) -> usize {
    let size = table.used + table.free;
    if table.free < size / 8 {
        usize::try_from((10 * TRACKED / size).as_micros()).unwrap_or(usize::MAX)
    } else {
        0
    }
}

impl Network {
    /// Waits until a connection, a look-up or datagrams between two new ends may begin.
    pub(super) async fn room_for_flow(&self) {
        const WAITS: &str = "the module's connections wait: it has its share of those that the system's firewall tracks; raise net.netfilter.nf_conntrack_max";
        self.grant
            .tables()
            .flows
            .wait(self.cpu.client(), |flows| most_flows(flows, tracked), || self.grant.flow_waits(WAITS))
            .await;
        let price = || tracked().map_or(0, spacing);
        if price() > 0 {
            self.grant.flow_waits("the connections of all modules wait: the table in which the system's firewall tracks them is nearly full; raise net.netfilter.nf_conntrack_max");
            self.uplink.tables.reserve.wait(ClientId(self.grant.identity()), 1, price).await;
        }
    }

    /// Waits until something may be sent to this address.
    pub(super) async fn room_for_address(&self, address: IpAddr) {
        self.uplink.tables.wait_for_address(&self.grant, address.to_canonical()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    #[test]
    fn floods_of_flows_leave_room_in_the_table_and_to_a_neighbour() {
        let ([one, two, neighbour], start) = ([(); 3].map(|()| TableShare::default()), Instant::now());
        let mut table = VecDeque::new();
        for now in (0..6000).map(|step| start + step * Duration::from_millis(200)) {
            table.drain(..table.partition_point(|began| *began + TRACKED < now));
            let mut connects = |module: &TableShare| {
                let used = u32::try_from(table.len()).unwrap();
                assert!(used < 8192 / 10 * 9);
                let may = module
                    .flows
                    .take(now, |flows| most_flows(flows, || Some(Tracked { used, free: 8192 - used })));
                table.extend(may.then_some(now));
                may
            };
            while connects(&one) | connects(&two) {}
            assert!(connects(&neighbour));
        }
    }

    #[test]
    fn all_modules_together_do_not_fill_the_reserve() {
        for size in [4096, 8192, 1 << 18] {
            let at = |free| spacing(Tracked { used: size - free, free }) as u128;
            let left = (0..size).rfind(|free| at(*free) > 0).unwrap();
            assert!(TRACKED.as_micros() / at(left) < left.into());
        }
    }

    #[test]
    fn flows_that_left_no_entries_are_no_debt_when_others_fill_the_table() {
        let (module, start) = (TableShare::default(), Instant::now());
        let connects = |now, used| {
            module.flows.take(now, |flows| most_flows(flows, || Some(Tracked { used, free: 8192 - used })))
        };
        assert!((0..100_000).all(|_| connects(start, 0)));
        assert!(!connects(start, 5000));
        assert!(connects(start + Duration::from_millis(100), 5000));
    }

    #[tokio::test]
    async fn a_scan_of_the_local_network_waits_and_calls_of_a_few_servers_do_not() {
        for (servers, waits) in [(60_000, true), (20, false)] {
            let grant = ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None);
            let calls = std::pin::pin!(tokio::task::unconstrained(async {
                let near = Tables::default();
                for number in 0..60_000 {
                    near.wait_for_address(&grant, IpAddr::V4(((10 << 24) + number % servers).into())).await;
                }
            }));
            assert_eq!(calls.poll(&mut Context::from_waker(Waker::noop())).is_pending(), waits);
        }
    }
}
