//! The addresses that discovery gives, of all sources together, and which of them lead to no member.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use super::{NetEvent, Problem, shared::Shared};
use crate::{
    PeerAddr,
    discovery::{Announcement, Found, PeerDiscovery},
};

/// How long a discovered address is not dialled after a stranger answered there. Addresses pass to other machines.
const LEFT_OUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Contacts {
    pub(super) refused: super::refused::Refused,
    state: Mutex<State>,
    /// Held from a change until its event is queued, so that the last event has the latest list.
    telling: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    by_source: BTreeMap<&'static str, Found>,
    left_out: BTreeMap<PeerAddr, Instant>,
}

impl State {
    /// Whether a member has to be at an address; `None` if no source gives it.
    fn required(&self, address: &PeerAddr) -> Option<bool> {
        self.by_source
            .values()
            .filter(|found| found.peers.contains(address))
            .map(|found| found.required)
            .max()
    }

    fn all(&self) -> BTreeSet<PeerAddr> {
        self.by_source.values().flat_map(|found| &found.peers).cloned().collect()
    }
}

impl Contacts {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the operator should hear that nobody answers at an address.
    pub(super) fn is_missed(&self, address: &PeerAddr, alone: bool) -> bool {
        self.state().required(address).is_some_and(|required| required || alone)
    }

    /// Notes that an address leads to this node or out of the cluster; whether the operator should hear of it.
    pub(super) fn leave_out(&self, address: &PeerAddr) -> bool {
        let mut state = self.state();
        state.required(address) != Some(false)
            || state.left_out.insert(address.clone(), Instant::now()).is_none()
    }

    pub(super) fn is_left_out(&self, address: &PeerAddr) -> bool {
        self.state().left_out.get(address).is_some_and(|since| since.elapsed() < LEFT_OUT)
    }

    /// Takes what a source says now; the addresses of all sources, if they have changed.
    fn replace(&self, source: &'static str, found: Found) -> Option<Vec<PeerAddr>> {
        let mut state = self.state();
        let before = state.all();
        state.by_source.insert(source, found);
        let all = state.all();
        state.left_out.retain(|address, _| all.contains(address));
        (all != before).then(|| all.into_iter().collect())
    }
}

/// Follows one source for ever.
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
