//! The task that removes expired rows. [`Cleaner`] decides which; this task gives it the time and the applied batches, and commits.

mod clock;

use std::sync::Arc;
use std::time::Duration;

use numax_crdt::{Kind, Range};
use numax_expiry::{Cleaner, Family, Now, Uptime, WRITER};
use numax_peer_reports::Inspector;
use numax_replica::{Draft, Replica};
use numax_tasks::spawn_blocking;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use crate::datastore::Datastore;
use clock::{ClockCheck, UptimeClock};

/// The families whose rows have deadlines.
const FAMILIES: [Family; 2] =
    [Family::EXPIRING, Family { kind: Kind::CLAIMS, deadline: numax_claims::rows::deadline }];

/// How often the task looks for work. Changes of one key within this time cost one visit.
const TICK: Duration = Duration::from_secs(1);

/// The pause between two steps, in which the task reads the applied batches.
const STEP_PAUSE: Duration = Duration::from_millis(2);

/// The pause after a failure, such as a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(30);

/// The running task. It ends when this is dropped.
pub(crate) struct Expiry {
    task: AbortOnDropHandle<()>,
    uptime: UptimeClock,
}

impl Expiry {
    /// The task waits until somebody opens the datastore. `inspector` is `None` outside a cluster.
    pub(crate) fn start(datastore: Arc<Datastore>, inspector: Option<Arc<Inspector>>) -> Arc<Self> {
        let uptime = UptimeClock::start();
        let task = numax_tasks::spawn(async move {
            datastore.wait().await;
            if let Some(open) = datastore.opened() {
                run(&open.replica, inspector, uptime).await;
            }
        });
        Arc::new(Self { task: AbortOnDropHandle::new(task), uptime })
    }

    /// The monotonic clock by which this node starts and ends timers.
    pub(crate) fn uptime(&self) -> Uptime {
        self.uptime.read()
    }

    pub(crate) fn stop(&self) {
        self.task.abort();
    }
}

async fn run(replica: &Replica, inspector: Option<Arc<Inspector>>, uptime: UptimeClock) {
    let mut clock = ClockCheck::new(inspector);
    // A node without such rows does not pay for following every batch.
    while !has_rows(replica).await {
        sleep(TICK).await;
    }
    let mut applied = replica.applied();
    let mut cleaner = Cleaner::new(replica.node(), &FAMILIES);
    let mut next = Instant::now();
    let mut has_failed = false;
    while !replica.is_closed() {
        tokio::select! {
            biased;
            () = sleep_until(next) => {}
            notice = applied.recv() => {
                match notice {
                    Ok(notice) => cleaner.note(&notice),
                    Err(RecvError::Lagged(_)) => cleaner.request_scan(),
                    Err(RecvError::Closed) => return,
                }
                continue;
            }
        }
        let (ms, trust) = clock.time(replica).await;
        let now = Now { ms, trust, uptime: uptime.read() };
        cleaner.note_time(now);
        if !cleaner.has_work(now.ms) {
            next = Instant::now() + TICK;
            continue;
        }
        let mut draft = draft(replica);
        let step = spawn_blocking(move || (cleaner.step(&mut draft, now).map(|_| draft.take()), cleaner));
        let Ok((batch, returned)) = step.await else { return };
        cleaner = returned;
        let committed = match batch {
            Ok(batch) => replica.commit(batch).await.map(drop).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let pause = match &committed {
            Ok(()) if cleaner.has_work(now.ms) => STEP_PAUSE,
            Ok(()) => TICK,
            Err(error) => {
                if !has_failed && !replica.is_closed() {
                    tracing::warn!(%error, "cannot remove expired values; the node keeps trying");
                }
                cleaner.request_scan();
                RETRY_PAUSE
            }
        };
        (next, has_failed) = (Instant::now() + pause, committed.is_err());
    }
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), WRITER);
    draft.load_inline(true);
    draft
}

async fn has_rows(replica: &Replica) -> bool {
    let mut draft = draft(replica);
    let has_keys = move |family: &Family| {
        // The receipts of `once` and the marks of finished jobs have reserved keys. So do locks, but those never expire.
        let page = match family.kind == Kind::EXPIRING {
            true => draft.keys_with_reserved(family.kind, &Range::default(), 1),
            false => draft.keys(family.kind, &Range::default(), 1),
        };
        // After an error, the first scan reports it.
        !page.is_ok_and(|page| page.items.is_empty())
    };
    spawn_blocking(move || FAMILIES.iter().any(has_keys)).await.unwrap_or(true)
}
