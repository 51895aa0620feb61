//! Peer addresses that were added through the API. They are stored in the datastore folder and feed discovery.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use numax_net::PeerAddr;
use numax_net::discovery::{DiscoveryError, Found, PeerDiscovery};
use numax_store::state_file;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::NodeError;

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    addresses: BTreeSet<String>,
}

pub(crate) struct AddedPeers {
    /// Locked while the file is written.
    file: Mutex<PathBuf>,
    addresses: watch::Sender<BTreeSet<String>>,
}

impl AddedPeers {
    pub(crate) fn load(datastore: &Path) -> Result<Self, NodeError> {
        let file = datastore.join("added-peers.json");
        let stored = state_file::read(&file).map_err(|error| {
            NodeError::Setting(format!("{error}; repair the file, or delete it and add the peers again"))
        })?;
        let Stored { addresses } = stored.unwrap_or_default();
        Ok(Self { file: Mutex::new(file), addresses: watch::Sender::new(addresses) })
    }

    pub(crate) fn list(&self) -> Vec<String> {
        self.addresses.borrow().iter().cloned().collect()
    }

    /// Applies `change`, which returns whether it changed the set. Blocking.
    pub(crate) fn update(&self, change: impl FnOnce(&mut BTreeSet<String>) -> bool) -> io::Result<bool> {
        let file = self.file.lock();
        let mut stored = Stored { addresses: self.addresses.borrow().clone() };
        let changed = change(&mut stored.addresses);
        if changed {
            state_file::write(&file, &stored)?;
            self.addresses.send_replace(stored.addresses);
        }
        Ok(changed)
    }

    pub(crate) fn discovery(&self) -> Box<dyn PeerDiscovery> {
        Box::new(Discovery(self.addresses.subscribe()))
    }
}

struct Discovery(watch::Receiver<BTreeSet<String>>);

#[async_trait::async_trait]
impl PeerDiscovery for Discovery {
    fn mode(&self) -> &'static str {
        "api"
    }

    async fn discover(&mut self) -> Result<Found, DiscoveryError> {
        let peers =
            self.0.borrow_and_update().iter().map(|text| text.parse::<PeerAddr>()).collect::<Result<_, _>>();
        let peers = peers.map_err(|error| DiscoveryError(error.to_string()))?;
        Ok(Found { peers, required: true, ..Found::default() })
    }

    async fn watch(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending().await
        }
    }
}
