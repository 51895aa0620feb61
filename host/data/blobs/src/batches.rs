//! Batches that the host commits by itself, outside a guest's turn.

use numax_replica::{CommitError, Draft, DraftError, LocalBatch, Replica, UploadMarker};

/// Runs a step on a new draft, on a blocking thread. The step may name reserved keys.
pub(crate) async fn prepare<T: Send + 'static>(
    replica: &Replica,
    step: impl FnOnce(&mut Draft) -> Result<T, DraftError> + Send + 'static,
) -> Result<(T, LocalBatch), DraftError> {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    let prepared = numax_tasks::spawn_blocking(move || Ok((draft.as_system(step)?, draft.take())));
    prepared.await.unwrap_or_else(|error| Err(DraftError::Unavailable(error.to_string())))
}

/// Like [`prepare`], and commits what the step wrote.
pub(crate) async fn run<T: Send + 'static>(
    replica: &Replica,
    step: impl FnOnce(&mut Draft) -> Result<T, DraftError> + Send + 'static,
) -> Result<T, DraftError> {
    let (result, batch) = prepare(replica, step).await?;
    replica.commit(batch).await.map_err(refused)?;
    Ok(result)
}

pub(crate) fn refused(error: CommitError) -> DraftError {
    DraftError::Unavailable(error.to_string())
}

/// Removes all content rows of an upload, and its marker last. The marker lets clean-up finish the job after a crash.
pub(crate) async fn remove_upload(replica: &Replica, marker: &UploadMarker) -> Result<(), DraftError> {
    loop {
        let marker = marker.clone();
        if run(replica, move |draft| draft.upload_remove_some(&marker)).await? {
            return Ok(());
        }
    }
}
