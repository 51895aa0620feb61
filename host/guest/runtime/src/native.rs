//! The runtime for a guest that runs natively, in another process. `numax_test_host` runs the SDKs' unit tests on it.
//!
//! Such a guest has no store and no linker. Its calls go to the same [`Session`], through the traits of [`wit`]. The caller takes
//! the steps that WASI and the server would take around them.

pub use crate::api::bindings::host as wit;
pub use crate::api::bindings::job::Returned as JobOutcome;
pub use crate::grant::SessionError;
pub use crate::jobs::{end_attempt, queue_configs};
pub use crate::reactive::native::{Event, Events};
pub use crate::serve::native::{Exchange, failure_response};
pub use crate::session::Session;

use crate::backend::Backend;
use crate::error::RunError;
use crate::grant::{Cost, ModuleGrant};
use crate::module::EngineConfig;
use crate::session::NodeState;
use numax_limits::{Capacity, CpuMeter, Pools, Role};
use numax_policy::{Capability, Policy};
use std::sync::Arc;
use std::time::Duration;

/// The pools of a node. Its guests' own memory is in their process, so only turns count.
const CAPACITY: Capacity = Capacity { instances: 1000, memory: 4 << 30, open_files: 0 };

/// Creates the sessions of one node.
pub struct Sessions {
    backend: Arc<dyn Backend>,
    node: Arc<NodeState>,
    call_cpu: Duration,
}

impl Sessions {
    /// The sessions of the node behind this backend.
    pub fn new(backend: Arc<dyn Backend>) -> Sessions {
        let node = NodeState::new(Pools::new(CAPACITY, &[]));
        Sessions { backend, node, call_cpu: EngineConfig::default().call_cpu }
    }

    /// A session that has done nothing yet. Poll each of its calls under [its meter](Session::cpu).
    pub fn open(&self, grant: Arc<ModuleGrant>) -> Session {
        let cpu = CpuMeter::new(Some(self.call_cpu), grant.processors().clone(), Arc::default());
        Session::new(grant, self.backend.clone(), self.node.clone(), Arc::new(cpu), Role::Request)
    }
}

impl ModuleGrant {
    /// The grant of the same module under another policy. The two share their locks.
    #[must_use]
    pub fn with_policy(&self, policy: Policy) -> ModuleGrant {
        ModuleGrant::new(self.name().to_owned(), policy, None).after(self)
    }
}

impl Session {
    /// Authorises a call that WASI would carry out, such as reading the clock.
    ///
    /// # Errors
    /// Denied, with the policy line that would allow it.
    pub fn check_grant(&self, capability: Capability, subject: &str) -> Result<(), SessionError> {
        self.authorise(capability, subject, Cost::Free)
    }

    /// Called before the commit of a guest that is about to wait. `action` completes "the guest …", and `call` is the function of WASI.
    ///
    /// # Errors
    /// If the turn holds a cluster lock. The guest must then be stopped.
    pub fn check_wait(&mut self, action: &'static str, call: &str) -> Result<(), RunError> {
        self.forbid_under_lock(action, call)
    }

    /// Ends a call of one of the guest's exports, after its last commit.
    pub async fn end_call(&mut self) {
        self.end_uploads().await;
    }
}
