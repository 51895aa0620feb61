//! How much of each quota a module has.

use super::Module;
use crate::bus::INBOX_BYTES;
use crate::grant::{Quota, QuotaUse};
use crate::instance::{DEFAULT_MEMORY, FREE_HANDLES, MAX_HANDLES};
use crate::reactive::MAX_WAITING;
use crate::shares::Shares;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

impl Module {
    /// How it stands with each quota.
    pub fn quotas(&self) -> [QuotaUse; Quota::ALL.len()] {
        let (grant, engine) = (self.grant(), self.engine());
        let (held, policy) = (grant.held(), grant.policy().quotas());
        let count = |held: &AtomicU64| Some(held.load(Ordering::Relaxed));
        let mib = |bytes: &AtomicU64| count(bytes).map(|bytes| bytes.div_ceil(1 << 20));
        let ms = |time: Duration| u64::try_from(time.as_micros().div_ceil(1000)).ok();
        let [instances, memory, open] = Shares::of(engine).bounds(grant);
        let is_called = self.kind().http || self.kind().reactive();
        Quota::ALL.map(|quota| {
            let (used, limit) = match quota {
                Quota::Cpu => {
                    let usual = ms(engine.call_cpu()).filter(|_| is_called);
                    (ms(grant.processors().longest()), policy.cpu_ms_per_run.or(usual))
                }
                Quota::Memory => (mib(&held.largest), policy.memory_max_mb.or(Some(DEFAULT_MEMORY >> 20))),
                Quota::Ops | Quota::Bytes | Quota::Log | Quota::Sent => grant.rate(quota).unzip(),
                Quota::Storage => {
                    let (used, limit) = grant.storage().map(|storage| storage.standing()).unwrap_or_default();
                    (used, policy.storage_max_mb.or(limit))
                }
                Quota::Handles => {
                    (count(&held.handles).max(Some(FREE_HANDLES.into())), Some(MAX_HANDLES as u64))
                }
                Quota::Changes => (count(&held.changes), Some(MAX_WAITING as u64)),
                Quota::Messages => (
                    count(&held.messages).map(|bytes| bytes.div_ceil(1 << 10)),
                    Some(INBOX_BYTES as u64 >> 10),
                ),
                Quota::Instances => (count(&held.places), Some(instances.most)),
                Quota::NodeMemory => (mib(&held.memory), Some(memory.most >> 20)),
                Quota::Open => (count(&held.open), Some(open.most)),
                Quota::Connections => (count(&held.connections), None),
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
