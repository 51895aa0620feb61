//! Removes expired rows.
//!
//! The cleaner scans the keys once, and then follows the applied batches. It visits a key after each change and when its first row is
//! due. It scans again only if it has missed batches, or if the keys did not all fit into its [`Schedule`].

use numax_crdt::{Key, Kind, NodeId, Range};
use numax_replica::{Applied, Draft, DraftError, WriterId};

use crate::clock::Trust;
use crate::row;
use crate::schedule::Schedule;

/// The writer id of the cleaner's drafts. Guest instances count from 1, and the operator has the greatest id.
pub const WRITER: WriterId = WriterId::MAX - 1;

/// The prefix of the receipts of `turn.once`.
pub const RECEIPTS: &str = "__nx/once/";

/// The prefix of the marks of finished jobs. They and the [`RECEIPTS`] are the only reserved keys that the cleaner removes.
pub const FINISHED_JOBS: &str = "__nx/jobs-done/";

/// How long after its deadline the writer's node removes a row. A concurrent write that is on its way arrives within that time, and is
/// removed with the row.
pub const WRITER_DELAY_MS: u64 = 1000;

/// How long after its deadline any other node removes a row. It is far above the clock skew that goes unnoticed, and it lets the
/// writer's node restart, so that one node usually does the work.
pub const GRACE_MS: u64 = 10 * 60_000;

/// The memory of the schedule: about 70,000 short keys.
const SCHEDULE_BYTES: usize = 16 << 20;

/// The number of keys that one step visits. Their removals are one batch, which other writers wait for.
const STEP_KEYS: usize = 500;

/// The number of rows that are listed at once. Each can have a megabyte.
const PAGE_ROWS: usize = 16;

/// The pause between two scans is at least a minute, and a millisecond for every ten keys that the last scan left.
const MIN_SCAN_PAUSE_MS: u64 = 60_000;
const KEYS_PER_PAUSE_MS: u64 = 10;

/// A family whose rows can have deadlines.
#[derive(Debug, Clone, Copy)]
pub struct Family {
    /// The kind of its rows.
    pub kind: Kind,
    /// The deadline of a row, from its name and its visible write. `None` if the row never expires.
    pub deadline: fn(&[u8], &[u8]) -> Option<u64>,
}

impl Family {
    /// Expiring values and counters.
    pub const EXPIRING: Self = Self { kind: Kind::EXPIRING, deadline: row::deadline };
}

/// The progress of a scan.
#[derive(Debug, Default)]
struct Scan {
    /// An index into the families.
    family: usize,
    rest: Range,
    /// The keys that it has left in place.
    kept: u64,
}

/// The clean-up of one datastore.
#[derive(Debug)]
pub struct Cleaner {
    node: NodeId,
    families: Vec<Family>,
    schedule: Schedule,
    scan: Option<Scan>,
    /// When the last scan ended, and the pause that follows it.
    last_scan: Option<(u64, u64)>,
}

impl Cleaner {
    /// A cleaner for the datastore of `node`. Its first steps scan all keys.
    #[must_use]
    pub fn new(node: NodeId, families: &[Family]) -> Self {
        Self::with_memory(node, families, SCHEDULE_BYTES)
    }

    /// Like [`new`](Self::new), with another limit for the memory of its schedule.
    #[must_use]
    pub fn with_memory(node: NodeId, families: &[Family], bytes: usize) -> Self {
        Self {
            node,
            families: families.to_vec(),
            schedule: Schedule::new(bytes),
            scan: None,
            last_scan: None,
        }
    }

    /// Schedules a visit to the keys that a batch or a state transfer has changed.
    pub fn note(&mut self, applied: &Applied) {
        if applied.writer == Some(WRITER) {
            return;
        }
        // A state transfer does not list every change.
        if applied.dot.is_none() {
            self.request_scan();
        }
        for change in &applied.changes {
            if self.families.iter().any(|family| family.kind == change.kind) {
                self.schedule.set(change.kind, &change.key, 0);
            }
        }
    }

    /// Call it after missing applied batches, and after a step or its commit has failed.
    pub fn request_scan(&mut self) {
        self.schedule.incomplete_from = Some(0);
    }

    /// Whether a [`step`](Self::step) has something to do.
    #[must_use]
    pub fn has_work(&self, now_ms: u64) -> bool {
        self.scan.is_some() || self.schedule.is_due(now_ms) || self.is_scan_due(now_ms)
    }

    fn is_scan_due(&self, now_ms: u64) -> bool {
        // The difference counts in both directions, because the clock may have been set back.
        self.schedule.incomplete_from.is_some_and(|from| from <= now_ms)
            && self.last_scan.is_none_or(|(ended_ms, pause_ms)| now_ms.abs_diff(ended_ms) >= pause_ms)
    }

    /// Visits some keys, and adds their removals to `draft`, which the caller commits. The draft must load rows inline, and have the
    /// writer id [`WRITER`]. Returns the number of visited keys.
    ///
    /// # Errors
    /// Rows cannot be read.
    pub fn step(&mut self, draft: &mut Draft, now_ms: u64, trust: Trust) -> Result<usize, DraftError> {
        if trust == Trust::Disputed {
            return Ok(0);
        }
        if self.scan.is_none() && self.is_scan_due(now_ms) {
            (self.scan, self.schedule.incomplete_from) = (Some(Scan::default()), None);
        }
        let mut visited = 0;
        // A scan gets half of each step, so that it ends on a busy node.
        let scheduled = if self.scan.is_some() { STEP_KEYS / 2 } else { STEP_KEYS };
        while visited < scheduled
            && !draft.is_nearly_full()
            && let Some((kind, key)) = self.schedule.pop_due(now_ms)
        {
            if let Some(family) = self.families.iter().find(|family| family.kind == kind).copied() {
                self.visit(draft, family, &key, now_ms, trust)?;
            }
            visited += 1;
        }
        match self.scan.take() {
            Some(scan) => Ok(visited + self.continue_scan(scan, draft, now_ms, trust)?),
            None => Ok(visited),
        }
    }

    fn continue_scan(
        &mut self,
        mut scan: Scan,
        draft: &mut Draft,
        now_ms: u64,
        trust: Trust,
    ) -> Result<usize, DraftError> {
        // Set at each step, so that a scan that fails is also followed by a pause.
        self.last_scan = Some((now_ms, MIN_SCAN_PAUSE_MS.max(scan.kept / KEYS_PER_PAUSE_MS)));
        let Some(family) = self.families.get(scan.family).copied() else { return Ok(0) };
        let page = draft.keys_with_reserved(family.kind, &scan.rest, STEP_KEYS / 2)?;
        for key in page.items.iter().filter_map(|key| Key::new(key.clone()).ok()) {
            scan.kept += u64::from(self.visit(draft, family, &key, now_ms, trust)?);
        }
        self.scan = Some(match page.next {
            Some(last) => Scan { rest: scan.rest.behind(&last), ..scan },
            None => Scan { family: scan.family + 1, rest: Range::default(), ..scan },
        });
        Ok(page.items.len())
    }

    /// Removes the rows of a key that are due, and schedules the next visit. Returns whether a row stays.
    fn visit(
        &mut self,
        draft: &mut Draft,
        family: Family,
        key: &Key,
        now_ms: u64,
        trust: Trust,
    ) -> Result<bool, DraftError> {
        if key.is_reserved() && !expires_although_reserved(family.kind, key.as_bytes()) {
            return Ok(true);
        }
        draft.as_system(|draft| self.visit_rows(draft, family, key, now_ms, trust))
    }

    fn visit_rows(
        &mut self,
        draft: &mut Draft,
        Family { kind, deadline }: Family,
        key: &Key,
        now_ms: u64,
        trust: Trust,
    ) -> Result<bool, DraftError> {
        let mut rest = Some(Range::default());
        let mut next_ms = None::<u64>;
        let mut stays = false;
        while let Some(range) = rest {
            let page = draft.named_list(kind, key, &range, PAGE_ROWS)?;
            for (name, _) in &page.items {
                if draft.is_nearly_full() {
                    self.schedule.set(kind, key, 0);
                    return Ok(true);
                }
                // The decision and the removal use the same writes, so a write that arrives meanwhile stays.
                let writes = draft.named_writes(kind, key, name)?;
                let Some(visible) = writes.first() else { continue };
                let is_own = visible.dot.origin.node == self.node;
                let due_ms = deadline(name, &visible.value).map(|deadline_ms| match is_own {
                    true => deadline_ms.saturating_add(WRITER_DELAY_MS),
                    false if trust == Trust::Confirmed => deadline_ms.saturating_add(GRACE_MS),
                    false => deadline_ms.max(now_ms).saturating_add(GRACE_MS),
                });
                let is_due = due_ms.is_some_and(|due_ms| due_ms <= now_ms);
                // A value that lost to a concurrent one goes at once. It would show again if a node that lacks it removed the winner.
                let is_value = kind == Kind::EXPIRING && name == row::VALUE;
                if is_due || is_value {
                    let dots = writes.iter().skip(usize::from(!is_due)).map(|write| write.dot).collect();
                    draft.named_remove_writes(kind, key, name, dots)?;
                }
                if !is_due {
                    (stays, next_ms) = (true, next_ms.into_iter().chain(due_ms).min());
                }
            }
            rest = page.next.map(|last| range.behind(&last));
        }
        if let Some(next_ms) = next_ms {
            self.schedule.set(kind, key, next_ms);
        }
        Ok(stays)
    }
}

fn expires_although_reserved(kind: Kind, key: &[u8]) -> bool {
    kind == Kind::EXPIRING
        && [RECEIPTS, FINISHED_JOBS].iter().any(|prefix| key.starts_with(prefix.as_bytes()))
}
