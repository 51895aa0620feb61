//! What a node reports about the version of each of its modules.

use std::collections::BTreeMap;

use numax_api_types::format::clip;
use numax_api_types::views::{ModuleVersion, PendingRelease};
use numax_crdt::CopyCount;
use numax_runtime::{Module, Quota};

use super::Releases;
use crate::modules::State;

/// Characters of a failure in a report. A load error can have a megabyte, and peers ask once a second.
const MAX_TROUBLE: usize = 500;

impl Releases {
    /// The version of each module that this node has or waits for, by module name.
    #[must_use]
    pub fn versions(&self) -> BTreeMap<String, ModuleVersion> {
        let shorten = |trouble: &String| clip(trouble, MAX_TROUBLE);
        let mut versions = BTreeMap::new();
        for (name, status) in self.supervisor.all() {
            let failure = status.trouble.as_ref().filter(|_| status.state != State::Running);
            let version = ModuleVersion {
                sha256: self.supervisor.sha256(&status),
                version: status.config.as_ref().and_then(|config| config.version.clone()),
                release: status.config.as_ref().and_then(|config| config.release),
                state: status.state.name().to_owned(),
                trouble: failure.or(status.refused.as_ref()).map(shorten),
                traffic: status.traffic(),
                unavailable_calls: status.module.as_ref().map_or(0, |module| self.unavailable_calls(module)),
                pending: None,
            };
            versions.insert(name, version);
        }
        let mut all_pending = self.shared.pending.lock().clone();
        all_pending.extend(self.pending_ignored_releases());
        for (name, pending) in all_pending {
            let absent = || ModuleVersion { state: "absent".to_owned(), ..ModuleVersion::default() };
            versions.entry(name).or_insert_with(absent).pending =
                Some(PendingRelease { trouble: pending.trouble.as_ref().map(shorten), ..pending });
        }
        versions
    }

    /// Counts the causes, because an app may turn such a failure into any response. Claims and copies are counted for the whole node.
    fn unavailable_calls(&self, module: &Module) -> u64 {
        let locks = module.grant().lock_metrics();
        let copies = self.host().bus().copies();
        let failed_writes = match copies.wanted(module.grant().policy()) {
            CopyCount::Nodes(2..) => {
                let [_confirmed, (_, unconfirmed), (_, refused)] = copies.results();
                unconfirmed + refused
            }
            // Such a write succeeds with one copy.
            CopyCount::Nodes(_) | CopyCount::Auto => 0,
        };
        // Requests that wait for a lock can occupy all instances or connections.
        let quotas = module.quotas().into_iter();
        let capacity = quotas.filter(|it| matches!(it.quota, Quota::Instances | Quota::Connections));
        locks.unavailable.get()
            + locks.unconfirmed.get()
            + self.host().unavailable_claims()
            + failed_writes
            + capacity.map(|it| it.exceeded).sum::<u64>()
    }
}
