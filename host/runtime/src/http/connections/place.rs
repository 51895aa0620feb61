//! A place in a module's share of the connections.

use super::client::Client;
use super::state::State;
use crate::grant::ModuleGrant;
use crate::supply::{Supply, WHOLE};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The connections that requests may keep busy. What a module does not use of its guarantee is room for new and idle ones.
pub(super) struct Places {
    pub(super) supply: Supply,
    /// Within guarantees or not.
    taken: AtomicU64,
}

impl Places {
    pub(super) fn new(supply: Supply) -> Places {
        Places { supply, taken: 0.into() }
    }

    pub(super) fn unused(&self) -> u64 {
        self.supply.total().saturating_sub(self.taken.load(Relaxed))
    }

    /// So many as a part of [`WHOLE`], guarantees included.
    pub(super) fn part_of_all(&self, places: u64) -> u64 {
        places.saturating_mul(WHOLE) / self.supply.total().max(1)
    }

    /// How many a module has beyond its guarantee.
    pub(super) fn excess(&self, grant: &ModuleGrant) -> u64 {
        self.supply.excess(grant, grant.held().connections.load(Relaxed))
    }
}

/// It counts as a request of its client, and is given back when it is dropped.
pub(super) struct Place {
    all: Arc<Places>,
    grant: Arc<ModuleGrant>,
    client: Arc<Client>,
    weight: u64,
}

impl Place {
    /// Takes one for an entry, if the module may have more.
    pub(super) fn take(all: &Arc<Places>, grant: &Arc<ModuleGrant>, state: &State) -> Option<Place> {
        let weight = state.kind.weight();
        all.supply.take(grant, &grant.held().connections, weight).then(|| {
            all.taken.fetch_add(weight, Relaxed);
            state.client.count(grant.identity(), |has| has.requests += 1);
            Place { all: all.clone(), grant: grant.clone(), client: state.client.clone(), weight }
        })
    }

    pub(super) fn grant(&self) -> &Arc<ModuleGrant> {
        &self.grant
    }

    /// The same place for an entry that weighs less.
    pub(super) fn left_to(mut self, heir: &State) -> Place {
        self.give_back(self.weight.saturating_sub(heir.kind.weight()));
        self
    }

    fn give_back(&mut self, weight: u64) {
        self.all.taken.fetch_sub(weight, Relaxed);
        self.all.supply.give_back(&self.grant, &self.grant.held().connections, weight);
        self.weight -= weight;
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.give_back(self.weight);
        self.client.count(self.grant.identity(), |has| has.requests -= 1);
    }
}

/// The place of a request that is ending, which counts as its heir's already. Else a hundred requests at once would each end another, as
/// those of a client that has nothing.
pub(super) struct Promised<'a> {
    client: &'a Client,
    module: usize,
}

impl<'a> Promised<'a> {
    pub(super) fn to(client: &'a Client, grant: &ModuleGrant) -> Self {
        client.count(grant.identity(), |has| has.requests += 1);
        Promised { client, module: grant.identity() }
    }
}

impl Drop for Promised<'_> {
    fn drop(&mut self) {
        self.client.count(self.module, |has| has.requests -= 1);
    }
}
