//! Watches an expiring value for `live.recheck`. No batch announces that a value has expired, so this also waits for its deadline.

use super::changes::{Changes, Notice};
use super::context::Context;
use crate::session::SessionError;
use numax_crdt::{Key, Kind};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

/// The longest wait between two reads. The clock may have been set meanwhile.
const MAX_WAIT: Duration = Duration::from_secs(60);

/// The wait after a read has failed.
const RETRY: Duration = Duration::from_secs(1);

/// Signals `wake` when the value is removed, expires or gets other bytes, until the task is dropped.
///
/// A new deadline or an increment signals nothing. A handler that extends its session would otherwise cause its own next recheck.
pub(super) async fn watch(
    context: Arc<Context>,
    changes: &Changes,
    key: Key,
    wake: Arc<Notify>,
) -> Result<AbortOnDropHandle<()>, SessionError> {
    let written = Arc::new(Notify::new());
    let (on_write, on_removal) = (written.clone(), wake.clone());
    let on_change = move |notice: Option<&Notice<'_>>| {
        // This does not wait for the read, so a logout takes effect before the connection sends later changes.
        if notice.is_none_or(|notice| notice.change.removed) {
            on_removal.notify_one();
        }
        on_write.notify_one();
    };
    let subscription = changes.subscribe(Kind::EXPIRING, key.as_bytes(), false, on_change);
    let (mut known, mut wait) = read(&context, &key).await?;
    Ok(AbortOnDropHandle::new(numax_tasks::spawn(async move {
        let _subscription = subscription;
        loop {
            let _ = timeout(wait, written.notified()).await;
            let current;
            (current, wait) = read(&context, &key).await.unwrap_or((None, RETRY));
            if std::mem::replace(&mut known, current) != current {
                wake.notify_one();
            }
        }
    })))
}

/// The hash of the value, if there is one, and the time until it must be read again.
async fn read(context: &Context, key: &Key) -> Result<(Option<blake3::Hash>, Duration), SessionError> {
    context
        .run(|mut session| async move {
            let now = session.backend().replica().await.map_err(SessionError::Unavailable)?.now_ms();
            let found = session.step(|draft| numax_expiry::get(draft, key, now)).await?;
            Ok(found.map_or((None, MAX_WAIT), |found| {
                (
                    Some(blake3::hash(&found.value)),
                    Duration::from_millis(found.deadline_ms - now).min(MAX_WAIT),
                )
            }))
        })
        .await
}
