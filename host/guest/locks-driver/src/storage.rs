//! Reads and writes the rows of claims and locks. The protocol's task never waits for these functions.

use numax_claims::{Edit, Findings, Inspection};
use numax_crdt::{Dot, Read, Told, VersionVector};
use numax_replica::{Draft, DraftError, LocalBatch, Replica};

use crate::STOPPED;

/// Runs `work` with a new draft, on a thread that may block.
pub(crate) async fn with_draft<T: Send + 'static>(
    replica: &Replica,
    work: impl FnOnce(&Replica, &mut Draft) -> Result<T, DraftError> + Send + 'static,
) -> Result<T, String> {
    let replica = replica.clone();
    let done = numax_tasks::spawn_blocking(move || {
        let mut draft = Draft::new(replica.reader(), 0);
        draft.load_inline(true);
        work(&replica, &mut draft)
    });
    done.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
}

pub(crate) async fn write(replica: &Replica, edit: Edit) -> Result<Option<Dot>, String> {
    let batch = with_draft(replica, move |replica, draft| {
        edit.apply(&replica.reader(), draft).map(|()| draft.take())
    })
    .await?;
    Ok(replica.commit(batch).await.map_err(|error| error.to_string())?.dot)
}

pub(crate) async fn inspect(
    replica: &Replica,
    inspection: Inspection,
) -> Result<(Findings, VersionVector), String> {
    let findings = with_draft(replica, move |replica, draft| {
        match replica.read(Read::Stored { origins: inspection.batches(), synced: true }) {
            Ok(Told::Stored(Some(stored))) => inspection.read(&stored, draft),
            Ok(_) => Err(DraftError::Unavailable("the datastore is full, read-only or damaged".to_owned())),
            Err(why) => Err(DraftError::Unavailable(why)),
        }
    });
    Ok((findings.await?, replica.heads().await.ok_or(STOPPED)?))
}

/// Commits a batch, and waits until it has the configured durability.
pub(crate) async fn commit_durably(replica: &Replica, batch: LocalBatch) -> Result<(), String> {
    let position = replica.commit(batch).await.map_err(|error| error.to_string())?.position;
    let mut durable = replica.durable();
    let durable = durable.wait_for(|durable| durable.position >= position || durable.failed.is_some()).await;
    durable.map_err(|_| STOPPED)?.failed.clone().map_or(Ok(()), Err)
}
