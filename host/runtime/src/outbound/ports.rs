//! A machine has some 28,000 ports for its connections to one server, and who closes first loses one for a minute. Modules have shares of them.

use crate::grant::{ModuleGrant, Quota};
use crate::in_use::InUse;
use crate::supply::Supply;
use numax_os::tcp::ports_for_one_server;
use std::net::SocketAddr;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

/// So many are counted at most for all servers together: each is a task.
const MOST: u64 = 1 << 16;

/// Those of the node, by server and under none for all.
#[derive(Default)]
pub(crate) struct Ports {
    each: OnceLock<Option<u64>>,
    all: InUse<Option<SocketAddr>, Supply>,
    /// By the identity of the module too.
    held: InUse<(usize, Option<SocketAddr>), AtomicU64>,
}

/// One that a connection has, if they are counted; free again when it is dropped.
#[derive(Default)]
pub(crate) struct Port(Vec<(Arc<Supply>, Arc<ModuleGrant>, Arc<AtomicU64>)>);

impl Ports {
    /// None if the module has its share. Over loopback the system takes the ports of closed connections again.
    pub(crate) fn take(&self, grant: &Arc<ModuleGrant>, server: SocketAddr) -> Option<Port> {
        let server = SocketAddr::new(server.ip().to_canonical(), server.port());
        let Some(each) = self.each.get_or_init(ports_for_one_server).filter(|_| !server.ip().is_loopback())
        else {
            return Some(Port::default());
        };
        let mut port = Port::default();
        for (server, total) in [(Some(server), each), (None, MOST)] {
            let all = self.all.get(server, || Supply::new(total));
            let held = self.held.get((grant.identity(), server), AtomicU64::default);
            if !all.take(grant, &held, 1) {
                grant.exceeded(Quota::Open);
                return None;
            }
            port.0.push((all, grant.clone(), held));
        }
        Some(port)
    }
}

impl Port {
    pub(super) fn is_counted(&self) -> bool {
        !self.0.is_empty()
    }
}

impl Drop for Port {
    fn drop(&mut self) {
        self.0.iter().for_each(|(all, grant, held)| all.give_back(grant, held, 1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outbound::Lingering;
    use crate::shares::Shares;
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    #[tokio::test]
    async fn a_module_whose_closed_connections_keep_their_ports_leaves_some_to_its_neighbour() {
        let (ports, shares) =
            (Ports { each: Some(10).into(), ..Ports::default() }, Arc::new(Shares::new(1, 1 << 30, 100)));
        let [hasty, neighbour] = [(); 2].map(|()| {
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None))
        });
        let (listener, server) = (TcpListener::bind("127.0.0.1:0").unwrap(), ([10, 0, 0, 1], 80).into());
        let call = |grant: &Arc<ModuleGrant>, closes_first: bool| {
            let port = ports.take(grant, server)?;
            let mut lingering =
                Lingering::new(shares.open(grant, Default::default(), &Default::default(), 0).unwrap(), port);
            let own = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
            lingering.connected(own.local_addr().ok().zip(own.peer_addr().ok()));
            let (other, _) = listener.accept().unwrap();
            let (first, last) = if closes_first { (own, other) } else { (other, own) };
            drop(first);
            last.peek(&mut [0]).ok()
        };
        assert_eq!((0..20).filter_map(|_| call(&hasty, true)).count(), 8);
        for _ in 0..20 {
            while call(&neighbour, false).is_none() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
        assert!(
            ports.take(&hasty, server).is_none() && ports.take(&hasty, ([10, 0, 0, 2], 80).into()).is_some()
        );
    }
}
