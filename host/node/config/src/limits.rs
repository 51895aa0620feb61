//! Applies the `[limits]` settings to the cluster protocol and its transport.

use std::time::Duration;

use numax_net::TransportSettings;
use numax_swim::ReconnectDelays;

use crate::{NodeConfig, Setting, Timeout};

/// Shorter intervals would keep a core busy.
const MIN_INTERVAL_MS: u64 = 50;

/// The reconnection delays if only the other one is set.
const INITIAL_DELAY_MS: u64 = 1_000;
const MAX_DELAY_MS: u64 = 30_000;

/// Longer settings are treated as this, so that no timer overflows.
const YEAR: Duration = Duration::from_secs(365 * 86_400);

impl NodeConfig {
    /// The protocol's defaults with the limits that are set.
    pub fn cluster_limits(&self) -> numax_cluster::Config {
        let mut config = numax_cluster::Config::default();
        if let Some(interval) = millis(&self.anti_entropy_interval) {
            // Rounds also run timeouts, so a longer interval skips the comparison in some of them.
            config.sync_interval_ms = config.sync_interval_ms.min(interval);
            config.digest_pause_ms = interval - config.sync_interval_ms;
        }
        let initial = millis(&self.reconnect_initial_delay);
        let max = millis(&self.reconnect_max_delay);
        config.reconnect = initial.or(max).map(|given| {
            let max_ms = max.unwrap_or(given.max(MAX_DELAY_MS));
            ReconnectDelays { initial_ms: initial.unwrap_or(INITIAL_DELAY_MS).min(max_ms), max_ms }
        });
        config
    }

    /// The transport's defaults with the limits that are set.
    pub fn transport_limits(&self) -> TransportSettings {
        let mut settings = TransportSettings::default();
        if let Some(seconds) = self.socket_timeout_secs.value {
            settings.idle = Duration::from_secs(seconds.get().into()).min(YEAR);
            // A live link survives two lost keep-alives.
            settings.keep_alive = settings.keep_alive.min(settings.idle / 3);
        }
        settings
    }
}

fn millis(setting: &Setting<Option<Timeout>>) -> Option<u64> {
    let millis = u64::try_from(setting.value?.0.min(YEAR).as_millis());
    millis.ok().map(|millis| millis.max(MIN_INTERVAL_MS))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Inputs, load};

    fn config(flags: &[(&'static str, &str)]) -> NodeConfig {
        let flags = flags.iter().map(|(flag, value)| (*flag, vec![(*value).to_owned()])).collect();
        load(&Inputs { flags, ..Inputs::default() }).unwrap()
    }

    #[test]
    fn limits_reach_the_protocol_and_the_transport() {
        for (interval, expected) in [("45s", (1_000, 44_000)), ("200ms", (200, 0)), ("1ms", (50, 0))] {
            let limits = config(&[("--anti-entropy-interval", interval)]).cluster_limits();
            assert_eq!((limits.sync_interval_ms, limits.digest_pause_ms), expected);
        }
        let initial = "--reconnect-initial-delay";
        let max = "--reconnect-max-delay";
        for (flags, expected) in [
            (&[][..], None),
            (&[(initial, "200ms"), (max, "20s")], Some((200, 20_000))),
            (&[(initial, "1m")], Some((60_000, 60_000))),
            (&[(max, "500ms")], Some((500, 500))),
        ] {
            let delays = config(flags).cluster_limits().reconnect;
            assert_eq!(delays.map(|delays| (delays.initial_ms, delays.max_ms)), expected);
        }
        let transport = config(&[("--socket-timeout-secs", "6")]).transport_limits();
        assert_eq!((transport.idle.as_secs(), transport.keep_alive.as_secs()), (6, 2));
    }
}
