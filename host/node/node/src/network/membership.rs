//! What a datastore records about its cluster, so that its node never runs as if it were alone. All functions block.

use numax_config::NodeConfig;
use numax_net::identity::{FOLDER, KEY_FILE};
use numax_net::{Credentials, NodeKey, PeerAddr, join};
use numax_peer_reports::KnownNodes;

use super::added_peers::AddedPeers;
use crate::NodeError;
use crate::identity::is_certified;

/// Whether the datastore of this configuration belongs to a cluster. That is the value for [`NodeConfig::is_member`].
#[must_use]
pub fn is_member(config: &NodeConfig) -> bool {
    // The start of the cluster reports a file that cannot be read.
    Membership::read(config).ok().is_none_or(|membership| membership.has_others())
}

pub(crate) struct Membership {
    has_joined: bool,
    /// The addresses that came with `numax join`.
    invited: Vec<PeerAddr>,
    /// Whether the API has added addresses.
    has_added: bool,
    /// Whether the node has recorded members that are neither retired nor revoked.
    has_members: bool,
    /// The addresses of those members. Each has its member's id, because another cluster may use that port by now.
    remembered: Vec<PeerAddr>,
    /// Whether the node has recorded members, and all of them are retired or revoked.
    is_last: bool,
}

impl Membership {
    pub(crate) fn read(config: &NodeConfig) -> Result<Self, NodeError> {
        let datastore = &config.datastore.value;
        let known = KnownNodes::load(datastore);
        let mut members = known.all();
        let key = NodeKey::from_file(&datastore.join(FOLDER).join(KEY_FILE));
        let has_run_in_cluster = key.is_ok_and(|key| members.remove(&key.id()).is_some());
        // A backup that was restored only to look at it has members too, but no certificate.
        if !has_run_in_cluster && config.tls_cert.value.is_none() && !Credentials::present(datastore) {
            members.clear();
        }
        members.retain(|_, entry| entry.serves());
        let had_members = !members.is_empty();
        members.retain(|id, _| !known.was_revoked(*id));
        let mut remembered = Vec::new();
        for (id, entry) in &members {
            let addresses = entry.addresses.iter().filter_map(|address| address.parse::<PeerAddr>().ok());
            remembered.extend(addresses.map(|address| PeerAddr { node: Some(*id), ..address }));
        }
        Ok(Self {
            has_joined: join::has_joined(datastore),
            invited: join::first_peers(datastore)?,
            has_added: !AddedPeers::load(datastore)?.list().is_empty(),
            has_members: !members.is_empty(),
            remembered,
            is_last: had_members && members.is_empty(),
        })
    }

    fn has_others(&self) -> bool {
        !self.is_last && (self.has_joined || self.has_added || self.has_members)
    }

    /// Whether an operator has said that a cluster exists, so that an empty node must wait for it however long that takes.
    /// Discovery does not say so, because the first node of a cluster finds nobody.
    pub(crate) fn expects_peer(&self, config: &NodeConfig) -> bool {
        !self.is_last && (self.has_joined || self.has_added || !config.peers.value.is_empty())
    }

    /// The stored addresses to dial. Settings that look for peers replace the remembered ones.
    pub(crate) fn addresses(&self, config: &NodeConfig) -> Vec<PeerAddr> {
        let remembered = self.remembered.iter().filter(|_| !config.seeks_peers());
        self.invited.iter().chain(remembered).cloned().collect()
    }

    /// Refuses a server that has only these records to find its cluster by, if they cannot lead to it.
    pub(crate) fn check_way_back(&self, config: &NodeConfig) -> Result<(), NodeError> {
        // The node of a command's datastore replicates the command's writes at its next start.
        if !config.is_server || config.listen.value.is_some() || config.seeks_peers() {
            return Ok(());
        }
        let datastore = &config.datastore.value;
        let mut dialling = config.clone();
        dialling.peers.value = self.addresses(config);
        if dialling.peers.value.is_empty() && !self.has_added {
            return Err(NodeError::Setting(format!(
                "{} belongs to a cluster, but has the address of no other member; name one with --peer, or start the \
                 node with the --listen address that the others dial",
                datastore.display()
            )));
        }
        is_certified(&dialling, datastore).map(drop)
    }
}
