//! What the supervisor needs from its node.

use std::error::Error;
use std::path::Path;

use numax_api_types::Problem;
use numax_api_types::views::KnownMember;
use numax_config::Setting;
use numax_crdt::NodeId;
use numax_jobs_driver::Jobs;
use numax_releases::Hash;
use numax_replica::Replica;
use numax_runtime::Backend;

/// The node on which modules run. Guests reach it as a [`Backend`]; the supervisor needs these methods too.
#[async_trait::async_trait]
pub trait Host: Backend {
    /// The datastore's folder.
    fn datastore(&self) -> &Path;

    /// Opens the datastore, without waiting for peers.
    async fn open(&self) -> Result<Replica, HostError>;

    /// The replica, if the datastore is open.
    fn opened_replica(&self) -> Option<&Replica>;

    /// The driver that runs the modules' jobs.
    fn jobs(&self) -> &Jobs;

    /// False while a node that began empty fetches the data of its peers.
    fn is_caught_up(&self) -> bool;

    /// Whether a restarted node still waits for what its peers wrote meanwhile.
    fn is_behind_after_restart(&self) -> bool;

    /// The keys that may sign policies and releases. They can change while the node runs.
    fn trusted_keys(&self) -> Setting<Vec<NodeId>>;

    /// The id that releases are signed for.
    async fn cluster_id(&self) -> Result<Hash, Problem>;

    /// Every node that has been a member. The member list lacks those that have been down since this node started, or for a day.
    fn known_members(&self) -> Vec<KnownMember>;

    /// Whether claims and cluster locks fail on this node, because it has no voter list.
    fn lacks_voters(&self) -> bool;

    /// The names of the linked peers that report the same.
    async fn peers_without_voters(&self) -> Vec<String>;

    /// How many claims of this node were unavailable since it started.
    fn unavailable_claims(&self) -> u64;

    /// Whether a linked peer runs a numax that reads the files of releases only if they are stored whole.
    fn has_peer_without_pieces(&self) -> bool;

    /// Whether a linked peer has not yet said if it reads pieces.
    fn is_asking_about_pieces(&self) -> bool;

    /// A module's recent requests per second, and its share of a core.
    fn rates_of(&self, module: &str) -> (f64, f64);
}

/// A failure of the node or of its settings, for which no module is at fault.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub struct HostError(Box<dyn Error + Send + Sync>);

impl HostError {
    /// Wraps an error or a message.
    pub fn new(error: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        Self(error.into())
    }
}
