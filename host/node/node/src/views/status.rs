//! The problems that `numax status` shows about the node as a whole.

use numax_api_types::Trouble;
use numax_api_types::views::{ClusterFacts, MAX_CLOCK_SKEW_MS, skew};
use numax_config::NodeConfig;
use numax_replica::Replica;

/// Reports a clock that was set back, which comparing clocks cannot find.
pub(crate) fn misdated_writes(replica: &Replica, cluster: &ClusterFacts) -> Option<Trouble> {
    let lead_ms = replica.clock_lead_ms();
    // A measured difference explains this symptom, and names the node better.
    (lead_ms > MAX_CLOCK_SKEW_MS && cluster.wrong_clocks().is_empty()).then(|| Trouble {
        what: format!("its clock was set back: its last write is dated {} in the future", skew(lead_ms)),
        next: "check the clock; until it passes that time, this node wins concurrent writes".to_owned(),
    })
}

/// One problem for each change of the settings file that has not taken effect.
pub(crate) fn pending_settings(config: &NodeConfig) -> Vec<Trouble> {
    let trouble = |what: &String| Trouble {
        // An error goes on to quote the file, which may hold secrets.
        what: what.lines().next().unwrap_or_default().to_owned(),
        next: "run `numax config validate`, then restart the node".to_owned(),
    };
    config.pending.iter().map(trouble).collect()
}

pub(crate) fn no_running_module() -> Trouble {
    Trouble {
        what: "none of its modules is running".to_owned(),
        next: "`numax modules` shows why; `numax start` starts a stopped module".to_owned(),
    }
}
