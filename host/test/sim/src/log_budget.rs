//! The check of the invariant `budget`: a node trims its log to `op_log_budget`.
//!
//! The simulated engine has no files, so the size of the rows never raises the target.

use crate::world::World;

/// How long a log may stay over its budget. Trimming waits for a checkpoint, which is retried after a minute, and for
/// state transfers. Only the scenario `week` runs for longer than this.
const TRIM_TIMEOUT_MS: u64 = 30 * 60_000;

impl World<'_> {
    /// A log must return to its budget plus one segment. The newest segment does not count, because it cannot be deleted.
    pub(crate) fn inspect_log_budget(&mut self, node: usize) {
        let Some(machine) = self.nodes.get_mut(node).filter(|_| self.now > TRIM_TIMEOUT_MS) else { return };
        let (bytes, Some(life)) = (machine.storage.closed_segment_bytes(), &mut machine.life) else { return };
        let most = self.plan.op_log_budget.saturating_add(self.plan.segment_bytes);
        life.over_budget_since = (bytes > most).then(|| life.over_budget_since.unwrap_or(self.now));
        if let Some(since) = life.over_budget_since.filter(|since| self.now - since > TRIM_TIMEOUT_MS) {
            let detail =
                format!("the log of node {node} has been over {most} bytes since {since} ms; it has {bytes}");
            self.oracle.violation("budget", detail);
        }
    }
}
