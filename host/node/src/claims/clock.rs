//! Refuses a time to live on a node whose clock is wrong. That clock would set the deadline for all nodes.

use std::sync::{Arc, Weak};

use numax_expiry::Trust;
use numax_introspect::views::MAX_CLOCK_SKEW_MS;

use super::ClaimService;
use crate::inspector::Inspector;

impl ClaimService {
    /// A cluster calls this once, when it starts.
    pub(crate) fn compare_clocks_through(&self, inspector: &Arc<Inspector>) {
        self.inspector.get_or_init(|| Arc::downgrade(inspector));
    }

    /// Fails for a claim with a time to live, if half of the nodes or more disagree with this node's clock.
    pub(super) async fn check_clock(&self, ttl_ms: Option<u64>) -> Result<(), String> {
        let Some(inspector) = ttl_ms.and(self.inspector.get()).and_then(Weak::upgrade) else { return Ok(()) };
        let reports = inspector.reports().await;
        check_offsets(&Vec::from_iter(reports.values().filter_map(|report| report.clock_offset_ms)))
    }
}

fn check_offsets(offsets_ms: &[i64]) -> Result<(), String> {
    match Trust::from_offsets(offsets_ms, MAX_CLOCK_SKEW_MS) {
        Trust::Confirmed | Trust::Unconfirmed => Ok(()),
        Trust::Wrong => {
            Err("this node cannot set the deadline of a ttl, because its clock differs from its peers'; \
                 correct the clock that `numax status` names"
                .to_owned())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_node_whose_clock_is_wrong_refuses_a_ttl() {
        const HOURS: i64 = 7_200_000;
        assert!(check_offsets(&[HOURS, HOURS]).unwrap_err().contains("its clock differs"));
        assert_eq!([check_offsets(&[-HOURS, 3]), check_offsets(&[])], [Ok(()), Ok(())]);
    }
}
