//! Loopback addresses for servers.

use anyhow::{Context, Result};
use std::fs::File;
use std::net::{SocketAddr, TcpListener, UdpSocket};

/// Returns a TCP address that was free a moment ago, for a server that starts at once and only once.
pub fn free_address() -> Result<SocketAddr> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?)
}

/// Reserves a TCP and UDP address until the returned lock file is closed, so that a server can restart on it.
///
/// The system never assigns ports this low by itself, and other test runs respect the lock.
pub fn reserve_address() -> Result<(SocketAddr, File)> {
    let reserve = |port: u16| {
        let lock = File::create(std::env::temp_dir().join(format!("numax-port-{port}.lock"))).ok()?;
        lock.try_lock().ok()?;
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        (TcpListener::bind(address).is_ok() && UdpSocket::bind(address).is_ok()).then_some((address, lock))
    };
    (20_000..30_000).find_map(reserve).context("no port from 20000 to 29999 is free")
}
