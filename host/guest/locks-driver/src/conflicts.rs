//! The task that looks for claimed keys with more than one owner, for `numax status` and the metrics. Neither reads any rows.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;

use numax_api_types::Trouble;
use numax_api_types::format::{clip, count};
use numax_claims::{Conflicts, rows};
use numax_crdt::{Kind, Range};
use numax_replica::{Draft, DraftError, Replica};
use numax_tasks::spawn_blocking;
use numax_text::escape::escape;
use tokio::sync::broadcast::error::RecvError;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use crate::host::Host;

/// How often the task looks for work. Changes of one key within this time cost one read.
const TICK: Duration = Duration::from_millis(500);

/// The pause between two steps, in which the task reads the applied batches.
const STEP_PAUSE: Duration = Duration::from_millis(5);

/// The pause after a scan of all keys is this many times as long as the scan, so scans use at most 2 % of a core.
const SCAN_PAUSE_FACTOR: u32 = 50;

/// The number of keys, and of owners for each, that the status names.
const LISTED: usize = 3;

/// Characters of a key or an owner in the status.
const SHOWN_CHARS: usize = 120;

#[derive(Default)]
struct Found {
    keys: u64,
    troubles: Vec<Trouble>,
}

/// The running task. It ends when this is dropped.
pub struct ConflictWatch {
    found: Arc<Mutex<Found>>,
    _task: AbortOnDropHandle<()>,
}

impl ConflictWatch {
    /// The task waits until somebody opens the datastore.
    pub(crate) fn start(host: Arc<dyn Host>) -> Arc<Self> {
        let found = Arc::<Mutex<Found>>::default();
        let shared = found.clone();
        let task = numax_tasks::spawn(async move {
            host.wait_until_open().await;
            if let Some(replica) = host.replica() {
                run(replica, &shared).await;
            }
        });
        Arc::new(Self { found, _task: AbortOnDropHandle::new(task) })
    }

    /// The number of keys with more than one owner.
    pub fn keys(&self) -> u64 {
        self.found.lock().keys
    }

    /// The problems that name these keys and their owners.
    pub fn troubles(&self) -> Vec<Trouble> {
        self.found.lock().troubles.clone()
    }
}

async fn run(replica: &Replica, found: &Mutex<Found>) {
    // A node without claims does not pay for following every batch.
    while !has_claims(replica).await {
        sleep(2 * TICK).await;
    }
    let mut applied = replica.applied();
    let mut conflicts = Conflicts::default();
    let mut next_step = Instant::now();
    let mut next_scan = Instant::now();
    while !replica.is_closed() {
        tokio::select! {
            biased;
            () = sleep_until(next_step) => {}
            notice = applied.recv() => {
                match notice {
                    Ok(notice) => conflicts.note(&notice),
                    Err(RecvError::Lagged(_)) => conflicts.request_scan(),
                    Err(RecvError::Closed) => return,
                }
                continue;
            }
        }
        let began = Instant::now();
        if next_scan <= began {
            conflicts.start_scan_if_needed();
        }
        if conflicts.has_work() {
            let mut draft = draft(replica);
            let is_scanning = conflicts.is_scanning();
            let step =
                move || (conflicts.step(&mut draft).and_then(|()| describe(&conflicts, &draft)), conflicts);
            let Ok((result, returned)) = spawn_blocking(step).await else { return };
            conflicts = returned;
            match result {
                Ok(described) => *found.lock() = described,
                // The replica reports a failing engine by itself.
                Err(_) => conflicts.request_scan(),
            }
            if is_scanning {
                next_scan = next_scan.max(began) + began.elapsed() * SCAN_PAUSE_FACTOR;
            }
        }
        next_step = Instant::now() + if conflicts.has_work() { STEP_PAUSE } else { TICK };
    }
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    draft
}

async fn has_claims(replica: &Replica) -> bool {
    let mut draft = draft(replica);
    let is_empty =
        move || draft.keys(Kind::CLAIMS, &Range::default(), 1).is_ok_and(|page| page.items.is_empty());
    !spawn_blocking(is_empty).await.unwrap_or(false)
}

fn describe(conflicts: &Conflicts, draft: &Draft) -> Result<Found, DraftError> {
    let shown = |bytes: &[u8]| clip(&escape(bytes), SHOWN_CHARS);
    let mut troubles = Vec::new();
    for key in conflicts.keys().iter().take(LISTED) {
        let entries = rows::read(draft, key)?;
        let key = shown(key.as_bytes());
        let owners = rows::owners(&entries);
        let names = Vec::from_iter(owners.iter().take(LISTED).map(|owner| shown(owner.as_bytes())));
        let number = if owners.len() == 2 { "two".to_owned() } else { owners.len().to_string() };
        troubles.push(Trouble {
            what: format!("the claimed key {key} has {number} owners: {}", names.join(", ")),
            next: "choose one, and run `numax claims release KEY OWNER` for each other owner".to_owned(),
        });
    }
    let keys = conflicts.keys().len() as u64;
    troubles.extend((keys > LISTED as u64).then(|| Trouble {
        what: format!("in all, {} claimed keys have more than one owner", count(keys)),
        next: "`numax claims` lists such a key once for each owner".to_owned(),
    }));
    Ok(Found { keys, troubles })
}
