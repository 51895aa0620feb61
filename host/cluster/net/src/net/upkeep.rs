//! What a running network looks at again and again: its files, the ends of certificates, its own address.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    task::spawn_blocking,
    time::{sleep, timeout},
};

use super::{Direction, NetEvent, Problem, shared::Shared};
use crate::{
    PeerAddr,
    ca::days_left,
    discovery::{Announcement, PeerDiscovery},
    trust::Reloader,
};

/// How often a certificate that ends soon is reported.
const WARN_AGAIN: Duration = Duration::from_secs(3_600);

/// Follows the files until the shutdown, and saves once more then.
pub(super) async fn files(shared: Arc<Shared>, mut reloader: Reloader) {
    let mut trust = shared.trust.subscribe();
    loop {
        // A revocation from a peer is saved at once, because that peer may be about to stop for good.
        let pause = timeout(shared.config.timing.upkeep, trust.changed());
        let last = shared.stopping.run_until_cancelled(pause).await.is_none();
        let Ok((errors, back)) = spawn_blocking(move || (reloader.reload(), reloader)).await else { return };
        reloader = back;
        let errors: Vec<_> = errors.iter().map(ToString::to_string).collect();
        shared.lately().files = (!errors.is_empty()).then(|| errors.join("; "));
        if !errors.is_empty() {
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
        let credentials = shared.trust.borrow().credentials.clone();
        let own = Some(credentials.expires()).filter(|_| credentials.out_of_date().is_none());
        if let Some(refusal) = credentials.out_of_date() {
            shared.report_local("this node", refusal.into());
        }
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
pub(super) async fn address(shared: Arc<Shared>, mut told: Vec<PeerAddr>) {
    loop {
        sleep(shared.config.timing.upkeep).await;
        let now = shared.reached_at();
        // Their order follows the links, and is no news.
        if now.iter().any(|address| !told.contains(address)) {
            told.clone_from(&now);
            let _ = shared.events.signal(NetEvent::Moved(now)).await;
        }
    }
}

/// Follows one source of discovery for ever.
pub(super) async fn follow(shared: Arc<Shared>, mut source: Box<dyn PeerDiscovery>) {
    let subject = format!("discovery by {}", source.mode());
    source.announce(&Announcement {
        node: shared.own,
        cluster: shared.config.cluster.clone(),
        cluster_id: shared.cluster_id(),
        listen: shared.transport.local_addr(),
        advertise: shared.config.advertise.clone(),
    });
    let mut told = BTreeSet::new();
    loop {
        match source.discover().await {
            Ok(mut found) => {
                found.sift(shared.own);
                let news: Vec<_> = found.left_out.difference(&told).map(String::as_str).collect();
                // What is held back because another report was made a moment ago stays news.
                if news.is_empty() || shared.report_local(&subject, Problem::LeftOut(news.join("; "))) {
                    told = std::mem::take(&mut found.left_out);
                }
                let _telling = shared.contacts.telling.lock().await;
                if let Some(all) = shared.contacts.replace(source.mode(), found) {
                    let _ = shared.events.signal(NetEvent::Contacts(all)).await;
                }
            }
            Err(error) => _ = shared.report_local(&subject, Problem::Discovery(error.0)),
        }
        source.watch().await;
    }
}
