//! Addresses in a file that somebody else keeps up to date.

use std::{path::PathBuf, time::Duration};

use async_trait::async_trait;

use super::{DiscoveryError, Found, PeerDiscovery};
use crate::files;

/// The file is read by its name this often. Notifications would miss a symbolic link that is exchanged above it, as
/// Kubernetes does, and changes on network file systems.
const READ_AGAIN: Duration = Duration::from_secs(1);

/// A file with one `[NODEID@]HOST:PORT` a line; `#` begins a comment.
#[derive(Debug)]
pub struct FileWatchDiscovery(pub PathBuf);

#[async_trait]
impl PeerDiscovery for FileWatchDiscovery {
    fn mode(&self) -> &'static str {
        "file"
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        let path = self.0.clone();
        let name = self.0.display();
        let read = tokio::task::spawn_blocking(move || files::read(&path).map_err(|e| e.to_string())).await;
        let text = read.map_err(|e| e.to_string()).flatten().map_err(DiscoveryError)?;
        let text = text.ok_or_else(|| DiscoveryError(format!("{name} does not exist")))?;
        let mut found = Found::default();
        for (number, line) in files::lines(&text) {
            match line.parse() {
                Ok(peer) => found.peers.insert(peer),
                Err(error) => found.left_out.insert(format!("{name}:{number}: {error}")),
            };
        }
        Ok(found)
    }

    async fn watch(&mut self) {
        tokio::time::sleep(READ_AGAIN).await;
    }
}
