//! The subscriber of a build with the feature `console`. `xtask/console` compiles this file alone, to test it.

use tracing::Subscriber;
use tracing_subscriber::layer::{Filter, SubscriberExt};
use tracing_subscriber::{Layer, Registry};

/// Logs to `output`, and serves tokio-console on the address in `TOKIO_CONSOLE_BIND`, if that is set.
pub(super) fn subscriber(
    filter: impl Filter<Registry> + Send + Sync + 'static,
    output: impl Layer<Registry> + Send + Sync,
) -> impl Subscriber + Send + Sync {
    let console = std::env::var_os("TOKIO_CONSOLE_BIND").map(|_| console_subscriber::spawn());
    // The console needs tokio's trace events, so the level applies only to the output.
    tracing_subscriber::registry().with(output.with_filter(filter)).with(console)
}
