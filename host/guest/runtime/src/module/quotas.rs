//! How much of each quota a module has.

use super::Module;
use crate::bus::INBOX_BYTES;
use crate::instance::{FREE_HANDLES, MAX_HANDLES};
use crate::session::DEFAULT_MEMORY;
use numax_limits::{Quota, QuotaUse};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Values that can wait.
pub(crate) const MAX_WAITING_CHANGES: usize = 10_000;

impl Module {
    /// How it stands with each quota.
    pub fn quotas(&self) -> [QuotaUse; Quota::ALL.len()] {
        let grant = self.grant();
        let engine = self.engine();
        let account = grant.account();
        let gauges = grant.gauges();
        let policy = grant.policy().quotas();
        let usage = account.usage();
        let pools = engine.new_pools();
        let count = |gauge: &AtomicU64| Some(gauge.load(Ordering::Relaxed));
        let mib = |bytes: u64| Some(bytes.div_ceil(1 << 20));
        let ms = |time: Duration| u64::try_from(time.as_micros().div_ceil(1000)).ok();
        let [instances, memory, open] =
            [pools.instance_bounds(account), pools.memory_bounds(account), pools.open_file_bounds(account)];
        let is_called = self.kind().http || self.kind().reactive() || self.kind().job;
        Quota::ALL.map(|quota| {
            let (used, limit) = match quota {
                Quota::Cpu => {
                    let usual = ms(engine.config().call_cpu).filter(|_| is_called);
                    (ms(grant.processors().longest()), policy.cpu_ms_per_run.or(usual))
                }
                Quota::Memory => {
                    (mib(account.largest_instance()), policy.memory_max_mb.or(Some(DEFAULT_MEMORY >> 20)))
                }
                Quota::Ops | Quota::Bytes | Quota::Log | Quota::Sent => grant.rate(quota).unzip(),
                Quota::Storage => {
                    let (used, limit) = grant.storage().map(|storage| storage.standing()).unwrap_or_default();
                    (used, policy.storage_max_mb.or(limit))
                }
                Quota::Handles => {
                    (count(&gauges.handles).max(Some(FREE_HANDLES.into())), Some(MAX_HANDLES as u64))
                }
                Quota::Changes => (count(&gauges.waiting_changes), Some(MAX_WAITING_CHANGES as u64)),
                Quota::Messages => (
                    count(&gauges.waiting_message_bytes).map(|bytes| bytes.div_ceil(1 << 10)),
                    Some(INBOX_BYTES as u64 >> 10),
                ),
                Quota::Instances => (Some(usage.instances), Some(instances.max)),
                Quota::NodeMemory => (mib(usage.memory), Some(memory.max >> 20)),
                Quota::Open => (Some(usage.open_files), Some(open.max)),
                Quota::Connections => (Some(usage.requests), None),
                Quota::Disk | Quota::Window | Quota::Flows => (None, None),
            };
            let guaranteed = match quota {
                Quota::Instances => Some(instances.guaranteed),
                Quota::NodeMemory => Some(memory.guaranteed >> 20),
                Quota::Open => Some(open.guaranteed),
                _ => None,
            };
            QuotaUse { quota, used, limit, guaranteed, exceeded: grant.times_exceeded(quota) }
        })
    }
}
