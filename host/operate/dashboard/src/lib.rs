//! The web dashboard. It knows the node only through the traits of `numax-api-types`; `numax-admin` provides the
//! listener and checks each request's token.
//!
//! The server renders every page, including its SVG charts. A page then opens one stream of server-sent events, and
//! htmx merges each new rendering into it. Nothing runs while no page is open.
//!
//! All URLs are relative, so a reverse proxy can serve the dashboard under any path. The content security policy
//! forbids inline scripts and `style` attributes.

#![forbid(unsafe_code)]

mod actions;
mod assets;
mod chart;
mod layout;
mod live;
mod location;
mod problems;
mod routes;
mod topology;
mod views;
mod widgets;

use std::io;
use std::sync::Arc;

use numax_admin::{ApiConfig, ApiListener};
use numax_api_types::RuntimeControl;
use tokio::sync::watch;

pub use assets::Libraries;

/// Serves the dashboard until it is dropped. Its pages return 503 while no node is attached.
pub struct Dashboard {
    listener: ApiListener,
    node: watch::Sender<Option<Arc<dyn RuntimeControl>>>,
}

impl Dashboard {
    /// Validates the settings and starts to listen.
    ///
    /// # Errors
    /// The settings are invalid, or the address is not available.
    pub async fn start(config: ApiConfig, libraries: Libraries) -> io::Result<Self> {
        let (node, attached) = watch::channel(None);
        let listener = ApiListener::for_browsers(config, routes::router(attached, libraries)).await?;
        Ok(Self { listener, node })
    }

    /// The URL of the first page.
    #[must_use]
    pub fn url(&self) -> &str {
        self.listener.url()
    }

    /// Shows this node from now on.
    pub fn attach(&self, node: Arc<dyn RuntimeControl>) {
        self.node.send_replace(Some(node));
    }

    /// Releases the node. Open pages reconnect when another is attached.
    pub fn detach(&self) {
        self.node.send_replace(None);
    }
}

impl Drop for Dashboard {
    fn drop(&mut self) {
        self.detach();
    }
}
