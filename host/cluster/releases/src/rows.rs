//! Reads and writes the reserved rows of releases.

use bytes::Bytes;
use numax_crdt::{Key, Kind, Range};
use numax_replica::{CommitTicket, Draft, DraftError, Reader, Replica};

/// The family of pieces, of their lists and of the markers of transfers. A node keeps the large rows of this family out of its
/// row cache. They belong to no upload, so the clean-up of uploads never finds them.
pub(crate) const KIND: Kind = Kind::BLOB_CHUNKS;

/// Rows that one read returns at most.
pub(crate) const PAGE: usize = 256;

/// A draft for a thread that may block.
pub(crate) fn draft(reader: Reader) -> Draft {
    let mut draft = Draft::new(reader, 0);
    draft.load_inline(true);
    draft
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DraftError> + Send + 'static,
) -> Result<T, DraftError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| DraftError::Unavailable(error.to_string()))?
}

pub(crate) fn key(text: String) -> Result<Key, DraftError> {
    Key::new(text).map_err(|error| DraftError::Invalid(error.to_string()))
}

/// Runs a step on a blocking thread, and commits what it has written.
pub(crate) async fn commit<T: Send + 'static>(
    replica: &Replica,
    step: impl FnOnce(&mut Draft) -> Result<T, DraftError> + Send + 'static,
) -> Result<(T, CommitTicket), DraftError> {
    let mut draft = draft(replica.reader());
    let (result, batch) = blocking(move || Ok((draft.as_system(step)?, draft.take()))).await?;
    let ticket = replica.commit(batch).await.map_err(|error| DraftError::Unavailable(error.to_string()))?;
    Ok((result, ticket))
}

/// Reads a row of [`KIND`]. Blocks.
pub(crate) fn get(replica: &Replica, key: &Key, name: &[u8]) -> Result<Option<Bytes>, DraftError> {
    draft(replica.reader()).as_system(|draft| draft.named_get(KIND, key, name))
}

/// Visits the name and the value of each row of [`KIND`] under a key. Blocks.
pub(crate) fn for_each(
    replica: &Replica,
    key: &Key,
    mut visit: impl FnMut(&[u8], &[u8]),
) -> Result<(), DraftError> {
    let mut rest = Some(Range::default());
    while let Some(range) = rest {
        let page = draft(replica.reader()).as_system(|draft| draft.named_list(KIND, key, &range, PAGE))?;
        for (name, value) in &page.items {
            visit(name, value);
        }
        rest = page.next.map(|last| range.behind(&last));
    }
    Ok(())
}
