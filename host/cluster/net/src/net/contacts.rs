//! The addresses that discovery gives, of all sources together, and which of them lead to no member.

use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use crate::{PeerAddr, discovery::Found};

/// How long a discovered address is not dialled after a stranger answered there. Addresses pass to other machines.
const LEFT_OUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Contacts {
    pub(super) refused: super::refused::Refused,
    state: Mutex<State>,
    /// Held from a change until its event is queued, so that the last event has the latest list.
    pub(super) telling: tokio::sync::Mutex<()>,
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
    /// Whether the operator should hear that nobody answers at an address.
    pub(super) fn is_missed(&self, address: &PeerAddr, alone: bool) -> bool {
        self.state.lock().required(address).is_some_and(|required| required || alone)
    }

    /// Notes that an address leads to this node or out of the cluster; whether the operator should hear of it.
    pub(super) fn leave_out(&self, address: &PeerAddr) -> bool {
        let mut state = self.state.lock();
        state.required(address) != Some(false)
            || state.left_out.insert(address.clone(), Instant::now()).is_none()
    }

    pub(super) fn is_left_out(&self, address: &PeerAddr) -> bool {
        self.state.lock().left_out.get(address).is_some_and(|since| since.elapsed() < LEFT_OUT)
    }

    /// Takes what a source says now; the addresses of all sources, if they have changed.
    pub(super) fn replace(&self, source: &'static str, found: Found) -> Option<Vec<PeerAddr>> {
        let mut state = self.state.lock();
        let before = state.all();
        state.by_source.insert(source, found);
        let all = state.all();
        state.left_out.retain(|address, _| all.contains(address));
        (all != before).then(|| all.into_iter().collect())
    }
}
