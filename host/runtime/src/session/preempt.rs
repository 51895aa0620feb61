//! The CPU quota inside of the host's functions. wasmtime looks at the epoch where a function or a loop of the guest begins,
//! so a guest that makes thousands of costly calls in a row, without either, would never be interrupted.

use super::{Quota, Session};
use crate::error::RunError;
use std::time::Duration;

impl Session {
    /// Lets others go first if the guest has let a tick pass.
    ///
    /// # Errors
    /// If it has used up its quota.
    pub(crate) async fn preempt(&mut self) -> Result<(), RunError> {
        if self.cpu.is_overdue() {
            self.cpu.tick().map_err(|quota| self.out_of_cpu(quota))?.await;
        }
        Ok(())
    }

    /// The same for functions that cannot wait, and for every call that fails: only the quota is looked at.
    pub(crate) fn check_cpu(&self) -> Result<(), RunError> {
        if self.cpu.is_overdue() { self.cpu.check().map_err(|quota| self.out_of_cpu(quota)) } else { Ok(()) }
    }

    pub(crate) fn out_of_cpu(&self, quota: Duration) -> RunError {
        self.grant.exceeded(Quota::Cpu);
        RunError::CpuQuota { quota }
    }
}
