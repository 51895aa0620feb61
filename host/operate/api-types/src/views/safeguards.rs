//! The wording for a node's copies, its last snapshot and its certificate.

use crate::NodeFacts;
use crate::format::{ago, now_ms, span};

const DAY_MS: u64 = 86_400_000;

impl NodeFacts {
    /// `only one copy of each write` or `2 wanted, 3 available`.
    pub fn copies(&self) -> String {
        match self.copies_available {
            Some(available) => format!("{} wanted, {available} available", self.copies_wanted),
            None => "only one copy of each write".to_owned(),
        }
    }

    /// `4 min ago` or `none found`.
    pub fn last_snapshot(&self) -> String {
        self.last_snapshot_ms.map_or_else(|| "none found".to_owned(), |ms| format!("{} ago", ago(ms)))
    }

    /// `expires in 397 days` or `expired 3 h ago`. None outside a cluster.
    pub fn certificate_expiry(&self) -> Option<String> {
        self.certificate_end_ms.map(|end| expiry(end, now_ms()))
    }

    /// The same three facts, each with its subject, and the last takeover of locks.
    pub(super) fn safeguards(&self) -> Vec<String> {
        let mut all =
            vec![format!("copies: {}", self.copies()), format!("last snapshot: {}", self.last_snapshot())];
        all.extend(self.certificate_expiry().map(|expiry| format!("certificate {expiry}")));
        all.extend(self.last_takeover.iter().map(|takeover| format!("took over {takeover}")));
        all
    }
}

/// Days are rounded up, as in the warning that a certificate expires within some days.
fn expiry(end_ms: u64, now_ms: u64) -> String {
    match end_ms.saturating_sub(now_ms) {
        0 => format!("expired {} ago", span(now_ms - end_ms)),
        left if left <= DAY_MS => format!("expires in {}", span(left)),
        left => format!("expires in {} days", left.div_ceil(DAY_MS)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expiry_is_in_the_past_or_the_future() {
        assert_eq!(
            [0, 4 * DAY_MS + DAY_MS / 8, 13 * DAY_MS - 1].map(|end| expiry(end, 4 * DAY_MS)),
            ["expired 4 d ago", "expires in 3 h", "expires in 9 days"]
        );
    }
}
