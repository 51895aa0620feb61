//! Letting peers in.

use std::{net::SocketAddr, sync::Arc};

use tokio::time::timeout;

use super::{Direction, Problem, carry, ready, shared::Shared};
use crate::{
    close::{CloseCode, Closed},
    tls::{Refusal, WITHDRAWN},
    transport::{Arrival, Handshake},
};

/// Takes everybody who comes, each in a task of its own, until the shutdown.
pub(super) async fn run(shared: Arc<Shared>) {
    loop {
        let arrival = tokio::select! {
            arrival = shared.transport.accept() => arrival,
            () = shared.stopping.cancelled() => return,
        };
        match arrival {
            Some(Arrival::Handshake { addr, handshake, permit }) => {
                shared.tasks.spawn(permit.hold(admit(Arc::clone(&shared), addr, handshake)));
            }
            Some(Arrival::Overloaded { addr }) => report(&shared, addr, Problem::Overloaded),
            None => return,
        }
    }
}

/// From the first packet to a link. The place among the unfinished handshakes is held until then.
async fn admit(shared: Arc<Shared>, addr: SocketAddr, handshake: Handshake) {
    let limit = shared.config.timing.handshake;
    let connection = tokio::select! {
        result = timeout(limit, handshake) => match result {
            Ok(Ok(connection)) => connection,
            Ok(Err(Refusal::Handshake(why))) if why == WITHDRAWN => return,
            Ok(Err(refusal)) => return report(&shared, addr, Problem::Refused(refusal)),
            Err(_) => return report(&shared, addr, Problem::Refused(Refusal::Timeout)),
        },
        () = shared.stopping.cancelled() => return,
    };
    let heard = tokio::select! {
        heard = timeout(limit, ready::hear(&connection)) => heard,
        () = shared.stopping.cancelled() => return connection.close(Closed::here(CloseCode::SHUTDOWN, "shutting down")),
    };
    match heard {
        Ok(Ok(ready)) if shared.is_this_process(&connection, ready.instance) => {
            // Whoever dialled, which is this very node, reports it.
            connection.close(Closed::here(CloseCode::REFUSED, Refusal::SelfConnection.kind()));
        }
        Ok(Ok(ready)) => match shared.same_cluster(&connection, &ready.cluster) {
            Ok(()) => carry::start(&shared, connection, ready, None),
            Err(refusal) => report(&shared, addr, refusal.into()),
        },
        Ok(Err(closed)) => match closed.code() {
            // The dialler has a link already, or leaves again: both are everyday.
            Some(CloseCode::DUPLICATE | CloseCode::SHUTDOWN) => {}
            _ => report_link(&shared, addr, &connection, closed),
        },
        Err(_) => {
            connection.close(Closed::here(
                CloseCode::TIMEOUT,
                "the peer did not finish connecting within the timeout",
            ));
            report(&shared, addr, Problem::Refused(Refusal::Timeout));
        }
    }
}

fn report(shared: &Shared, addr: SocketAddr, problem: Problem) {
    shared.report(Direction::Incoming, addr.to_string(), Some(addr), None, problem);
}

fn report_link(
    shared: &Shared,
    addr: SocketAddr,
    connection: &Arc<dyn crate::transport::Connection>,
    closed: Closed,
) {
    let peer = Some(connection.peer());
    shared.report(Direction::Incoming, addr.to_string(), Some(addr), peer, Problem::Link(closed));
}
