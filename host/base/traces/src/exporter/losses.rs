//! Reports lost spans once for each outage of the collector.

use parking_lot::Mutex;
use std::time::{Duration, Instant};

/// An outage ends after this time without a loss. Otherwise a collector that fails every second export would fill the log.
const RECOVERY: Duration = Duration::from_secs(60);

pub(super) struct Losses {
    collector: String,
    outage: Mutex<Option<Outage>>,
}

struct Outage {
    spans: usize,
    last_loss: Instant,
}

impl Losses {
    pub(super) fn new(collector: String) -> Losses {
        Losses { collector, outage: Mutex::default() }
    }

    /// Counts lost spans. The first loss of an outage is logged with its `reason`.
    pub(super) fn add(&self, spans: usize, now: Instant, reason: impl FnOnce() -> String) {
        let mut outage = self.outage.lock();
        let before = outage.as_ref().map(|outage| outage.spans);
        *outage = Some(Outage { spans: before.unwrap_or(0) + spans, last_loss: now });
        // Requests take this lock, and finding the reason can take a second.
        drop(outage);
        if before.is_none() {
            let reason = reason();
            tracing::warn!(collector = %self.collector, "cannot export traces, so spans are dropped: {reason}");
        }
    }

    /// Notes that the collector has taken some spans.
    pub(super) fn note_success(&self, now: Instant) {
        let ended = self.outage.lock().take_if(|outage| now.duration_since(outage.last_loss) >= RECOVERY);
        if let Some(Outage { spans, .. }) = ended {
            tracing::info!(collector = %self.collector, dropped_spans = spans, "traces are exported again");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_is_reported_once_even_if_some_exports_succeed() {
        let losses = Losses::new("c".to_owned());
        let start = Instant::now();
        let mut reported = Vec::new();
        for (second, fails) in [(0, true), (5, false), (10, true), (500, true), (560, false), (565, true)] {
            let now = start + Duration::from_secs(second);
            match fails {
                true => losses.add(1, now, || {
                    reported.push(second);
                    String::new()
                }),
                false => losses.note_success(now),
            }
        }
        assert_eq!(reported, [0, 565]);
    }
}
