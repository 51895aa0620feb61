//! Sends the files of a release at the pace of the peers, and reports how much each of them has.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_api_types::views::TransferProgress;
use numax_crdt::Dot;
use numax_releases::{Hash, Layout, Peers, Progress, Release};
use numax_replica::Replica;

use super::Releases;

/// How often a transfer checks that it is still wanted.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// How long a deployment waits for a new peer to say whether it reads pieces.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What a transfer has written so far.
#[derive(Default)]
pub(super) struct Sent {
    /// The bytes up to each of its batches. The key counts all batches of this node, as the reports of peers do.
    bytes: BTreeMap<u64, u64>,
    total: u64,
    has_ended: bool,
}

/// A running transfer. After it is dropped, it is reported only for the nodes that lack a part of it.
struct Transfer<'a> {
    releases: &'a Releases,
    replica: &'a Replica,
    id: Hash,
}

impl Peers for Transfer<'_> {
    fn ask(&self, Progress { batch, bytes, total }: Progress) {
        self.releases.host().bus().flow().ask(batch);
        let vector = self.replica.vector();
        let earlier = vector.iter().filter(|(it, _)| it.node == batch.origin.node && **it != batch.origin);
        let batches = earlier.fold(batch.seq, |sum, (_, batches)| sum.saturating_add(batches));
        let mut transfers = self.releases.shared.transfers.lock();
        let sent = transfers.entry(self.id).or_default();
        if sent.has_ended {
            *sent = Sent::default();
        }
        sent.bytes.insert(batches, bytes);
        sent.total = total;
    }

    async fn acknowledged(&self, batch: Dot) {
        self.releases.host().bus().flow().wait_for(batch).await;
    }
}

impl Drop for Transfer<'_> {
    fn drop(&mut self) {
        let mut transfers = self.releases.shared.transfers.lock();
        if let Some(sent) = transfers.remove(&self.id) {
            transfers.retain(|_, other| !other.has_ended);
            transfers.insert(self.id, Sent { has_ended: true, ..sent });
        }
    }
}

impl Releases {
    /// How much a node has of each release that this node is sending, if it has applied so many batches of this node.
    /// The last transfer that has ended counts too, while that node lacks a part of it.
    #[must_use]
    pub fn transfers(&self, batches: u64) -> Vec<TransferProgress> {
        let progress = |(id, sent): (&Hash, &Sent)| TransferProgress {
            release: id.to_string(),
            received_bytes: sent.bytes.range(..=batches).next_back().map_or(0, |(_, bytes)| *bytes),
            total_bytes: sent.total,
        };
        let is_under_way = |sent: &Sent| {
            !sent.has_ended || sent.bytes.keys().next_back().is_some_and(|last| batches < *last)
        };
        self.shared.transfers.lock().iter().filter(|(_, sent)| is_under_way(sent)).map(progress).collect()
    }

    /// The layout that all linked peers can read.
    pub(super) fn layout(&self) -> Layout {
        if self.host().has_peer_without_pieces() { Layout::Whole } else { Layout::Pieces }
    }

    /// The same, once the peers of new links have had time to say what they read.
    pub(super) async fn await_layout(&self) -> Layout {
        let answered = async {
            while self.host().is_asking_about_pieces() {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        // If a peer stays silent and cannot read pieces, the repair stores the release whole.
        let _ = tokio::time::timeout(ANSWER_TIMEOUT, answered).await;
        self.layout()
    }

    /// Stores files of a release, and returns when the reachable peers have them. The caller then publishes or abandons it.
    pub(super) async fn send_files(
        &self,
        replica: &Replica,
        release: &Release,
        files: &BTreeMap<Hash, Bytes>,
        layout: Layout,
    ) -> Result<(), Problem> {
        let peers = Transfer { releases: self, replica, id: release.id() };
        let bytes = tokio::select! {
            sent = numax_releases::transfer(replica, release, files, layout, &peers) => sent.map_err(not_stored)?,
            problem = self.interruption(release) => return Err(problem),
        };
        tracing::info!(module = release.statement().module, bytes, "sent the files of a release");
        Ok(())
    }

    /// Lets the clean-up go on after a release that was not published.
    pub(super) async fn abandon(&self, replica: &Replica, release: &Release) {
        if let Err(error) = numax_releases::abandon(replica, release).await {
            let module = &release.statement().module;
            tracing::warn!(module, %error, "cannot end a transfer; old files stay for at least a day");
        }
    }

    /// Lets the clean-up go on after a crash of this node during a transfer.
    pub(super) async fn abandon_interrupted(&self, module: &str) {
        let Some(replica) = self.host().opened_replica().filter(|_| self.has_current_data()) else { return };
        if let Err(error) = numax_releases::abandon_interrupted(replica, module, self.shared.started_ms).await
        {
            tracing::warn!(module, %error, "cannot end an interrupted transfer; old files stay for up to a day");
        }
    }

    /// Returns when the files of a release are no longer worth sending.
    async fn interruption(&self, release: &Release) -> Problem {
        let name = &release.statement().module;
        let number = release.statement().number;
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            if self.supervisor.is_stopping() {
                return unavailable("the node is shutting down");
            }
            if let Some(current) = self.progress().remove(name).map(|progress| progress.wanted)
                && current.number >= number
                && current.id != release.id().to_string()
            {
                return Problem::conflict(format!(
                    "release {current} of {name} was published while these files were being sent; \
                     deploy again to replace it"
                ));
            }
        }
    }
}

pub(super) fn not_stored(error: impl std::fmt::Display) -> Problem {
    unavailable(format!("cannot store the release: {error}"))
}
