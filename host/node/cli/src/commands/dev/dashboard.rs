//! The dashboards of the development nodes. They listen on loopback, with a token that lasts for one run.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};

use numax_admin::{ApiConfig, Token, random_token};
use numax_dashboard::Dashboard;
use numax_node::config::NodeConfig;

use super::node::Site;
use super::screen::Screen;
use crate::commands::run::dashboard;

const USUAL_PORT: u16 = 9101;

/// Gives each node a dashboard, and prints links that sign in.
pub(super) async fn start_all(sites: &mut [Site], config: &NodeConfig, screen: &Screen) -> io::Result<()> {
    let configured = config.dashboard_listen.value;
    if configured.is_none() && !cfg!(feature = "dashboard") {
        return Ok(());
    }
    // The project's settings may name the public address of a deployed node.
    let ip = configured.map(|it| it.ip).filter(|ip| ip.is_loopback()).unwrap_or(Ipv4Addr::LOCALHOST.into());
    let usual = if config.http.value.port() == 0 { 0 } else { USUAL_PORT };
    let mut port = configured.map_or(usual, |address| address.port);
    let token = random_token()?;
    let are_several = sites.len() > 1;
    for (number, site) in (1..).zip(sites) {
        let dashboard = match listen((ip, port).into(), &token).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => {
                if configured.is_some() {
                    screen.say(&format!("  port {port} is in use, so the dashboard takes another"));
                }
                listen((ip, 0).into(), &token).await?
            }
            result => result?,
        };
        // The port after the usual one is the API's.
        port = if configured.is_some() && port != 0 { port.wrapping_add(1) } else { 0 };
        let label = if are_several { format!("dashboard {number}") } else { "dashboard".to_owned() };
        screen.say(&format!("  {label}: {}", dashboard.url().replacen("//", &format!("//dev:{token}@"), 1)));
        site.dashboard = Some(dashboard);
    }
    Ok(())
}

async fn listen(address: SocketAddr, token: &str) -> io::Result<Dashboard> {
    dashboard::start(ApiConfig {
        listen: address,
        token: Token::Value { source: "numax dev", value: token.to_owned() },
        read_token: None,
        tls: None,
        behind_proxy: false,
        hosts: Vec::new(),
    })
    .await
}
