//! Removes expired rows.
//!
//! The cleaner scans the keys once, and then follows the applied batches. It visits a key after each change and when its first row is
//! due. It scans again only if it has missed batches, or if the keys did not all fit into its [`Schedule`].

use numax_crdt::{Key, Kind, NodeId, Range, Write};
use numax_replica::{Applied, Draft, DraftError, Scanned, WriterId};

use crate::clock::Trust;
use crate::row::{self, Window};
use crate::schedule::Schedule;
use crate::timer::{Ages, Timer, Uptime};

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

/// How far the time must fall back against the monotonic clock before the cleaner schedules all keys again.
const SETBACK_MS: i128 = 1000;

/// The memory of the schedule: about 70,000 short keys.
const SCHEDULE_BYTES: usize = 16 << 20;

/// The number of keys that one step visits. Their removals are one batch, which other writers wait for.
const STEP_KEYS: usize = 500;

/// The number of rows that one step of a scan reads.
const SCAN_ROWS: usize = 2048;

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

/// The present moment, as the cleaner needs it.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// The cluster's time in Unix milliseconds.
    pub ms: u64,
    /// What the peers say about it. Timers do not depend on that.
    pub trust: Trust,
    /// This node's monotonic clock.
    pub uptime: Uptime,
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
    ages: Ages,
    /// The trust in the last time that was noted.
    trust: Trust,
    /// The greatest difference between the time and the uptime since all keys were last scheduled.
    lead_ms: i128,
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
            ages: Ages::default(),
            trust: Trust::Disputed,
            lead_ms: 0,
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

    /// Call it before [`has_work`](Self::has_work). Rows can be due earlier than scheduled if the time has gained trust, or was set back.
    pub fn note_time(&mut self, now: Now) {
        let lead_ms = i128::from(now.ms) - i128::from(now.uptime.ms);
        let is_newly_trusted = now.trust != self.trust && now.trust != Trust::Disputed;
        if is_newly_trusted || lead_ms + SETBACK_MS < self.lead_ms {
            self.schedule.make_all_due();
            self.lead_ms = lead_ms;
        }
        self.lead_ms = self.lead_ms.max(lead_ms);
        self.trust = now.trust;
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
    pub fn step(&mut self, draft: &mut Draft, now: Now) -> Result<usize, DraftError> {
        if self.scan.is_none() && self.is_scan_due(now.ms) {
            (self.scan, self.schedule.incomplete_from) = (Some(Scan::default()), None);
        }
        let mut visited = 0;
        // A scan gets half of each step, so that it ends on a busy node.
        let scheduled = if self.scan.is_some() { STEP_KEYS / 2 } else { STEP_KEYS };
        while visited < scheduled
            && !draft.is_nearly_full()
            && let Some((kind, key)) = self.schedule.pop_due(now.ms)
        {
            if let Some(family) = self.families.iter().find(|family| family.kind == kind).copied() {
                self.visit(draft, family, &key, now)?;
            }
            visited += 1;
        }
        match self.scan.take() {
            Some(scan) => Ok(visited + self.continue_scan(scan, draft, now)?),
            None => Ok(visited),
        }
    }

    fn continue_scan(&mut self, mut scan: Scan, draft: &mut Draft, now: Now) -> Result<usize, DraftError> {
        // Set at each step, so that a scan that fails is also followed by a pause.
        self.last_scan = Some((now.ms, MIN_SCAN_PAUSE_MS.max(scan.kept / KEYS_PER_PAUSE_MS)));
        let Some(family) = self.families.get(scan.family).copied() else { return Ok(0) };
        let mut page = draft.scan(family.kind, &scan.rest, SCAN_ROWS)?;
        let mut keys = 0;
        let mut visits = 0;
        for value in &page.items {
            keys += 1;
            if let Some(due_ms) = self.due_later(family, value, now) {
                self.schedule.set(family.kind, &value.key, due_ms);
                scan.kept += 1;
                continue;
            }
            scan.kept += u64::from(self.visit(draft, family, &value.key, now)?);
            visits += 1;
            if visits == STEP_KEYS / 2 {
                page.next = Some(value.key.bytes().clone());
                break;
            }
        }
        self.scan = Some(match page.next {
            Some(last) => Scan { rest: scan.rest.behind(&last), ..scan },
            None => Scan { family: scan.family + 1, rest: Range::default(), ..scan },
        });
        Ok(keys)
    }

    /// When a key is due, if it needs no visit before: it has one write and no timer, as most keys do.
    fn due_later(&self, family: Family, value: &Scanned, now: Now) -> Option<u64> {
        let [(name, writes)] = value.rows.as_deref()? else { return None };
        let [write] = &writes[..] else { return None };
        let due_ms = self.due_by_deadline(write, (family.deadline)(name, &write.value)?, now);
        (due_ms > now.ms && may_expire(family.kind, &value.key)).then_some(due_ms)
    }

    /// Removes the rows of a key that are due, and schedules the next visit. Returns whether a row stays.
    fn visit(&mut self, draft: &mut Draft, family: Family, key: &Key, now: Now) -> Result<bool, DraftError> {
        if !may_expire(family.kind, key) {
            return Ok(true);
        }
        draft.as_system(|draft| self.visit_rows(draft, family, key, now))
    }

    fn visit_rows(
        &mut self,
        draft: &mut Draft,
        family: Family,
        key: &Key,
        now: Now,
    ) -> Result<bool, DraftError> {
        let kind = family.kind;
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
                if kind == Kind::EXPIRING
                    && let Some(target) = Timer::target(name)
                {
                    remove_timers_without_row(draft, key, target)?;
                } else if let Visited::Stays { due_ms } = self.visit_row(draft, family, key, name, now)? {
                    stays = true;
                    next_ms = next_ms.into_iter().chain(due_ms).min();
                }
            }
            rest = page.next.map(|last| range.behind(&last));
        }
        if let Some(next_ms) = next_ms {
            self.schedule.set(kind, key, next_ms);
        }
        Ok(stays)
    }

    /// Removes a row and its timers if it is due.
    fn visit_row(
        &mut self,
        draft: &mut Draft,
        Family { kind, deadline }: Family,
        key: &Key,
        name: &[u8],
        now: Now,
    ) -> Result<Visited, DraftError> {
        // The timers are read first. One that arrived after the row was read would seem to belong to no write.
        let timer_name = Timer::name(name);
        let timers =
            if kind == Kind::EXPIRING { draft.named_writes(kind, key, &timer_name)? } else { Vec::new() };
        // The decision and the removal use the same writes, so a write that arrives meanwhile stays.
        let writes = draft.named_writes(kind, key, name)?;
        let Some(visible) = writes.first() else { return Ok(Visited::Gone) };
        let Some(deadline_ms) = deadline(name, &visible.value) else {
            return Ok(Visited::Stays { due_ms: None });
        };
        let timer =
            |write: &Write| Timer::decode(&write.value).filter(|timer| timer.deadline_ms == deadline_ms);
        let by_deadline_ms = self.due_by_deadline(visible, deadline_ms, now);
        let by_timers_ms =
            timers.iter().filter_map(timer).filter_map(|timer| self.due_by_timer(name, timer, now));
        let due_ms = by_timers_ms.fold(by_deadline_ms, u64::min);
        let is_due = due_ms <= now.ms;
        // A value that lost to a concurrent one goes at once. It would show again if a node that lacks it removed the winner.
        let is_value = kind == Kind::EXPIRING && name == row::VALUE;
        if is_due || is_value {
            let dots = writes.iter().skip(usize::from(!is_due)).map(|write| write.dot).collect();
            draft.named_remove_writes(kind, key, name, dots)?;
        }
        let ended: Vec<_> =
            timers.iter().filter(|write| is_due || timer(write).is_none()).map(|write| write.dot).collect();
        if !ended.is_empty() {
            draft.named_remove_writes(kind, key, &timer_name, ended)?;
        }
        Ok(if is_due { Visited::Gone } else { Visited::Stays { due_ms: Some(due_ms) } })
    }

    /// When this node removes a write by its deadline. If the time is not trusted enough for that, the result is always in the future.
    fn due_by_deadline(&self, write: &Write, deadline_ms: u64, now: Now) -> u64 {
        let is_own = write.dot.origin.node == self.node;
        match now.trust {
            Trust::Confirmed | Trust::Unconfirmed if is_own => deadline_ms.saturating_add(WRITER_DELAY_MS),
            Trust::Confirmed => deadline_ms.saturating_add(GRACE_MS),
            Trust::Unconfirmed | Trust::Disputed => deadline_ms.max(now.ms).saturating_add(GRACE_MS),
        }
    }

    /// When this node removes a row by its timer.
    fn due_by_timer(&mut self, name: &[u8], timer: Timer, now: Now) -> Option<u64> {
        let delayed = Timer { duration_ms: timer.duration_ms.saturating_add(WRITER_DELAY_MS), ..timer };
        let due_ms = now.ms.saturating_add(self.ages.remaining_ms(delayed, now.uptime));
        // A window that has begun by then can also hold the increments of correct clocks. It ends by its deadline.
        Window::parse(name).is_none_or(|window| due_ms < window.start_ms()).then_some(due_ms)
    }
}

/// What a visit has left of a row.
enum Visited {
    Gone,
    /// A row without a deadline is never due.
    Stays {
        due_ms: Option<u64>,
    },
}

/// Removes the timers of a row that a guest or an older node has removed.
fn remove_timers_without_row(draft: &mut Draft, key: &Key, row: &[u8]) -> Result<(), DraftError> {
    let name = Timer::name(row);
    let timers = draft.named_writes(Kind::EXPIRING, key, &name)?;
    if !draft.named_writes(Kind::EXPIRING, key, row)?.is_empty() {
        return Ok(());
    }
    draft.named_remove_writes(Kind::EXPIRING, key, &name, timers.iter().map(|write| write.dot).collect())
}

fn may_expire(kind: Kind, key: &Key) -> bool {
    let has_prefix = |prefix: &str| key.as_bytes().starts_with(prefix.as_bytes());
    !key.is_reserved() || kind == Kind::EXPIRING && [RECEIPTS, FINISHED_JOBS].into_iter().any(has_prefix)
}
