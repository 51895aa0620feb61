//! What one version of a module has done since it took traffic. A deployment compares these counts between versions.

use super::ModuleGrant;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[derive(Debug, Default)]
pub(super) struct Traffic {
    responses: AtomicU64,
    errors: AtomicU64,
    denials: AtomicU64,
}

impl Traffic {
    pub(super) fn count_response(&self, status: u16) {
        self.responses.fetch_add(1, Relaxed);
        if status >= 500 {
            self.errors.fetch_add(1, Relaxed);
        }
    }

    pub(super) fn count_denial(&self) {
        self.denials.fetch_add(1, Relaxed);
    }
}

impl ModuleGrant {
    /// The HTTP responses of this version.
    pub fn version_responses(&self) -> u64 {
        self.traffic.responses.load(Relaxed)
    }

    /// The 5xx responses of this version.
    pub fn version_errors(&self) -> u64 {
        self.traffic.errors.load(Relaxed)
    }

    /// The calls of this version that the policy denied.
    pub fn version_denials(&self) -> u64 {
        self.traffic.denials.load(Relaxed)
    }

    /// Forgets the denials of `init`. They happen once, so they say nothing about how the version handles requests.
    pub(crate) fn begin_traffic(&self) {
        self.traffic.denials.store(0, Relaxed);
    }
}
