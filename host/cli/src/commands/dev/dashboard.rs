//! The dashboards of the development nodes. They listen on loopback, with a token that lasts for one run.

use std::io;
use std::net::Ipv4Addr;

use numax_admin::{ApiConfig, Token, random_token};
use numax_dashboard::Dashboard;
use numax_node::config::NodeConfig;

use super::node::Site;
use super::screen::Screen;
use crate::commands::run::dashboard;

const USUAL_PORT: u16 = 9101;

/// Gives each node a dashboard, and prints links that sign in.
pub(super) async fn start_all(sites: &mut [Site], config: &NodeConfig, screen: &Screen) -> io::Result<()> {
    let configured = config.dashboard_listen.value.map(|address| address.port);
    if configured.is_none() && !cfg!(feature = "dashboard") {
        return Ok(());
    }
    let port = configured.unwrap_or(if config.http.value.port() == 0 { 0 } else { USUAL_PORT });
    let (token, are_several) = (random_token()?, sites.len() > 1);
    for (number, site) in (1..).zip(sites) {
        let dashboard = match listen(port, &token).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => listen(0, &token).await?,
            result => result?,
        };
        let label = if are_several { format!("dashboard {number}") } else { "dashboard".to_owned() };
        screen.say(&format!("  {label}: {}", dashboard.url().replacen("//", &format!("//dev:{token}@"), 1)));
        site.dashboard = Some(dashboard);
    }
    Ok(())
}

async fn listen(port: u16, token: &str) -> io::Result<Dashboard> {
    dashboard::start(ApiConfig {
        listen: (Ipv4Addr::LOCALHOST, port).into(),
        token: Token::Value { source: "numax dev", value: token.to_owned() },
        read_token: None,
        tls: None,
        behind_proxy: false,
        hosts: Vec::new(),
    })
    .await
}
