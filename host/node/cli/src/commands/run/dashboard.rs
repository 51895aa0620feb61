//! Reads the dashboard's settings and starts it.

use std::io;

use numax_admin::ApiConfig;
use numax_dashboard::{Dashboard, Libraries};
use numax_node::config::NodeConfig;

use crate::exit::Failure;

/// `build.rs` installs these files.
#[cfg(feature = "dashboard")]
const LIBRARIES: Option<Libraries> = Some(Libraries {
    htmx: include_str!(concat!(env!("OUT_DIR"), "/node_modules/htmx.org/dist/htmx.min.js")),
    htmx_sse: include_str!(concat!(env!("OUT_DIR"), "/node_modules/htmx.org/dist/ext/hx-sse.min.js")),
    pico: include_str!(concat!(
        env!("OUT_DIR"),
        "/node_modules/@picocss/pico/css/pico.fluid.classless.min.css"
    )),
    pico_licence: include_str!(concat!(env!("OUT_DIR"), "/node_modules/@picocss/pico/LICENSE.md")),
});

#[cfg(not(feature = "dashboard"))]
const LIBRARIES: Option<Libraries> = None;

const NOT_BUILT: &str = "this numax was built without the dashboard; build it with `--features dashboard`, \
                         or remove the setting and use `numax top`";

/// Returns the validated settings, or `None` if no address is configured.
pub(crate) fn settings(config: &NodeConfig) -> Result<Option<ApiConfig>, Failure> {
    let listen = &config.dashboard_listen;
    if listen.value.is_some() && LIBRARIES.is_none() {
        return Err(Failure::usage(format!("{}: {NOT_BUILT}", listen.source)));
    }
    super::api::listener_settings(config, "the dashboard", listen)
}

pub(crate) async fn start(config: ApiConfig) -> io::Result<Dashboard> {
    match LIBRARIES {
        Some(libraries) => Dashboard::start(config, libraries).await,
        None => Err(io::Error::other(NOT_BUILT)),
    }
}
