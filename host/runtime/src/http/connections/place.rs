//! A place in a module's share of the connections.

use super::client::Client;
use super::state::State;
use crate::grant::ModuleGrant;
use crate::supply::Supply;
use std::sync::Arc;

/// It counts as a request of its client, and is given back when it is dropped.
pub(super) struct Place {
    quiet: Arc<Supply>,
    grant: Arc<ModuleGrant>,
    client: Arc<Client>,
    weight: u64,
}

impl Place {
    /// Takes one of the `quiet` connections for an entry, if the module may have more.
    pub(super) fn take(quiet: &Arc<Supply>, grant: &Arc<ModuleGrant>, state: &State) -> Option<Place> {
        let weight = state.kind.weight();
        quiet.take(grant, &grant.held().connections, weight).then(|| {
            state.client.count(grant.identity(), |has| has.requests += 1);
            Place { quiet: quiet.clone(), grant: grant.clone(), client: state.client.clone(), weight }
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
        self.quiet.give_back(&self.grant, &self.grant.held().connections, weight);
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
