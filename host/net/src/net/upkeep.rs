//! What a running network looks at again and again: its files, the ends of certificates, its own address.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{task::spawn_blocking, time::sleep};

use super::{Direction, NetEvent, Problem, shared::Shared};
use crate::{PeerAddr, ca::days_left, trust::Reloader};

/// How often a certificate that ends soon is reported.
const WARN_AGAIN: Duration = Duration::from_secs(3_600);

/// Follows the files until the shutdown, and saves once more then.
pub(super) async fn files(shared: Arc<Shared>, mut reloader: Reloader) {
    loop {
        let last = shared.stopping.run_until_cancelled(sleep(shared.config.timing.upkeep)).await.is_none();
        let Ok((errors, back)) = spawn_blocking(move || (reloader.reload(), reloader)).await else { return };
        reloader = back;
        if !errors.is_empty() {
            let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
            shared.report_local("this node", Problem::Files(errors.join("; ")));
        }
        if last {
            return;
        }
    }
}

/// Says in time that the node's certificate ends, or that of a linked peer.
pub(super) async fn certificates(shared: Arc<Shared>) {
    let mut warned = BTreeMap::new();
    loop {
        warned.retain(|_, when: &mut Instant| when.elapsed() < WARN_AGAIN);
        let own = Some(shared.trust.borrow().credentials.expires());
        let peers = shared.links().into_iter().map(|link| (link.peer, *link.valid_until.borrow()));
        for (node, ends) in std::iter::once((shared.own, own)).chain(peers) {
            let Some(days) = ends.and_then(days_left).filter(|_| !warned.contains_key(&node)) else {
                continue;
            };
            warned.insert(node, Instant::now());
            let problem = Problem::CertificateEnds { days };
            match node == shared.own {
                true => _ = shared.report_local("this node", problem),
                false => {
                    shared.report(Direction::Outgoing, node.short().to_string(), None, Some(node), problem)
                }
            }
        }
        sleep(shared.config.timing.upkeep).await;
    }
}

/// Tells the owner when the node is reached at another address than before.
pub(super) async fn address(shared: Arc<Shared>, mut told: Option<PeerAddr>) {
    loop {
        sleep(shared.config.timing.upkeep).await;
        if let Some(now) = shared.reached_at().filter(|now| Some(now) != told.as_ref()) {
            told = Some(now.clone());
            let _ = shared.events.signal(NetEvent::Moved(now)).await;
        }
    }
}
