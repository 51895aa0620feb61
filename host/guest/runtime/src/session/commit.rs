//! How a turn's batch gets to the committer.

use super::accounting::SMALL_BATCH;
use super::confirmation::Ending;
use super::jobs::TurnJobs;
use super::{Session, SessionError};
use crate::bus::Pace;
use crate::error::RunError;
use crate::grant::Quota;
use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, Op};
use numax_limits::Size;
use numax_replica::{CommitTicket, Draft, LocalBatch, Reader};
use numax_traces::Span;
use std::sync::Once;
use std::time::Instant;
use tokio::sync::oneshot;

/// Bytes that a write counts at least while modules are slowed: a peer takes far longer for many small ones than for a large one.
const PACED_WRITE: usize = 128;

/// The same for a batch, while its module [crawls](Pace::Crawl): it costs a peer as much as several writes.
const PACED_BATCH: usize = 512;

/// The size of a batch, by each of the measures that limit it.
#[derive(Clone, Copy)]
struct Measures {
    /// In the log or in the rows, whichever is more.
    bytes: usize,
    /// Bytes that go to peers at most.
    sent: usize,
    writes: usize,
    /// See [`Draft::weight`].
    weight: usize,
    /// What it had stored before its last addition, if it adds anything.
    added_at: Option<usize>,
}

impl Session {
    /// A commit point: what was written since the last one gets its place in the log. Returns when it has; output waits
    /// for more, see [`Gate`]. A turn that holds cluster locks also waits here for their confirmation.
    ///
    /// Dropping the future does not take the batch back once it was handed over.
    ///
    /// # Errors
    /// The batch could not be appended. The instance must then be dropped: it may not run on.
    pub async fn commit(&mut self) -> Result<(), RunError> {
        self.commit_holding(()).await
    }

    /// The same; `held` is kept until the next turn under the same locks sees the batch. A client that hangs up ends this call and not the
    /// commit: whoever got a lock then would read what was there before.
    pub(crate) async fn commit_holding(&mut self, held: impl Send + 'static) -> Result<(), RunError> {
        self.forbid_requests_under_lock()?;
        self.forbid_open_transaction()?;
        self.leave_locked_section();
        if self.discards_writes {
            self.rollback();
        }
        let has_written = self.open.as_ref().is_some_and(|open| !open.draft.is_empty());
        self.database.end_turn(has_written || !self.outbox.is_empty());
        let (turn, sweep) = self.blobs.start_sweep();
        match self.holds_cluster_lock() {
            // Boxed, since every commit point holds this future and few turns lock.
            true => Box::pin(self.commit_locked(held, turn)).await?,
            false => self.commit_batch(held, turn, None).await?,
        }
        self.gate.settle();
        if !self.outbox.is_empty() {
            // Boxed, since every commit point holds this future and few turns publish.
            Box::pin(self.send_outbox()).await;
        }
        if let Some(sweep) = sweep {
            // The storage of replaced files is free when the commit returns. The task logs its own failures.
            let _ = sweep.await;
        }
        Ok(())
    }

    /// `kept` is kept, like the turn's local locks, until all turns see the batch. Under a cluster lock, that is later than for `held`.
    pub(super) async fn commit_batch(
        &mut self,
        held: impl Send + 'static,
        kept: impl Send + 'static,
        ending: Option<Ending>,
    ) -> Result<(), RunError> {
        let locks = std::mem::take(&mut self.locks);
        self.memory.holds_lock = false;
        self.grant.flush_calls(&mut self.calls);
        let charged = self.settle();
        self.answer.0.resize(0);
        let Some(open) = &mut self.open else {
            self.keep_outbox_memory();
            finish(ending, None);
            return Ok(());
        };
        // It has written or read what a failed sync has lost.
        if self.gate.failed() {
            return Err(
                self.stopped("the log failed before the data that the guest wrote or read was durable")
            );
        }
        if let Some(why) = self.lost {
            return Err(self.stopped(&why.to_string()));
        }
        // The usual case: most calls that could end a turn end an empty one.
        if open.draft.is_empty() {
            // It may hold documents all the same, and pages that it has read.
            open.draft.rollback();
            self.jobs = TurnJobs::default();
            self.keep_outbox_memory();
            finish(ending, None);
            return Ok(());
        }
        // Boxed, since every commit point holds this future and most have nothing to commit.
        Box::pin(self.append(charged, (held, (locks, kept)), ending)).await
    }

    /// Charges what its batch has beyond what the guest has passed in. Were that left to the commit, any number of turns could grow at once.
    pub(crate) fn charge_batch(&mut self) {
        let charged = self.charged.get_mut();
        let more = self.open.as_ref().map_or(0, |open| open.draft.bytes()).saturating_sub(*charged);
        self.grant.owe(more);
        *charged += more;
    }

    /// Makes final what the turn has been charged, so that no rollback gives it back. Says how many bytes that is.
    pub(super) fn settle(&mut self) -> usize {
        *self.writes.get_mut() = 0;
        std::mem::take(self.charged.get_mut())
    }

    async fn append(
        &mut self,
        charged: usize,
        held: (impl Send + 'static, impl Send + 'static),
        ending: Option<Ending>,
    ) -> Result<(), RunError> {
        let mut span = Span::child("commit");
        let appended = self.append_in(&mut span, charged, held, ending).await;
        span.end(&appended);
        appended
    }

    async fn append_in(
        &mut self,
        span: &mut Span,
        charged: usize,
        (held, kept): (impl Send + 'static, impl Send + 'static),
        mut ending: Option<Ending>,
    ) -> Result<(), RunError> {
        let Some(open) = &mut self.open else { return Ok(()) };
        let stored = open.draft.stored();
        let weight = open.draft.weight();
        let handler_writes = std::mem::take(&mut self.jobs).handler_writes;
        let added_at = handler_writes.map_or(open.draft.stored_at_last_addition(), |writes| writes.added_at);
        let mut batch = match open.draft.holds_texts() {
            true => {
                let reader = open.reader.clone();
                self.take_with_texts(reader).await?
            }
            false => open.draft.take(),
        };
        if ending.is_some() && batch.is_empty() {
            // Edits can cancel each other out, and the committer is not told of an empty batch.
            self.keep_outbox_memory();
            finish(ending, None);
            return Ok(());
        }
        span.set("numax.writes", batch.len());
        self.grant.owe(batch.bytes().saturating_sub(charged));
        let sent = if batch.is_local() { 0 } else { batch.bytes() };
        let measures =
            Measures { bytes: stored.max(batch.bytes()), sent, writes: batch.len(), weight, added_at };
        // Only now, or all commits of the module would wait for this one's turn on another thread.
        let room = self.room_to_commit(measures).await;
        let room = room.map_err(|error| self.stopped(&error.to_string()))?;
        self.keep_outbox_memory();
        if let Some(ending) = &mut ending {
            std::mem::take(&mut ending.guards).add_to(&mut batch);
        }
        let Some(open) = &mut self.open else { return Ok(()) };
        let increments = open.increments.submit();
        let mut visible = Some(move || {
            if let Some(increments) = increments {
                increments.committed();
            }
            drop(kept);
        });
        if let Some(visible) = visible.take_if(|_| ending.as_ref().and_then(Ending::session).is_some()) {
            let (published, decision) = oneshot::channel();
            self.decision = Some(decision);
            batch.on_published(move || {
                visible();
                // Only a job waits for this.
                let _ = published.send(());
            });
        }
        let then = move |ticket: &CommitTicket| {
            room(ticket);
            finish(ending, ticket.proposed);
            visible.into_iter().for_each(|visible| visible());
        };
        let committed = open.replica.commit_then(batch, holding(held, then)).await;
        match committed {
            Ok(ticket) => {
                self.note_commit(span, &ticket);
                self.grant.committed();
                Ok(())
            }
            Err(e) => Err(self.stopped(&e.to_string())),
        }
    }

    /// Makes the output wait for a batch. That of a proposal counts only once it is confirmed.
    fn note_commit(&self, span: &mut Span, ticket: &CommitTicket) {
        self.gate.reach(ticket.position);
        if let Some(batch) = ticket.dot.filter(|_| ticket.proposed.is_none()) {
            self.gate.wrote(batch);
        }
        if let Some(batch) = ticket.proposed.or(ticket.dot) {
            self.trace_write(span, batch);
        }
    }

    /// Names a batch in the span of its commit, and has the cluster announce that span to the other nodes.
    fn trace_write(&self, span: &mut Span, batch: Dot) {
        if let Some(commit) = span.sampled() {
            span.set_text("numax.batch", || batch.to_string());
            span.set_text("numax.node", || batch.origin.node.short());
            self.backend.bus().traced_writes().add((batch, commit));
        }
    }

    /// Takes the batch of a turn that holds documents: places its edits, and makes the folds that they bring about.
    async fn take_with_texts(&mut self, reader: Reader) -> Result<LocalBatch, RunError> {
        let take = move |draft: &mut Draft| {
            let size = Size::of_document(draft.texts_memory());
            let batch = draft.take();
            (batch.has_folds(&reader).then_some(size), batch, reader)
        };
        let (folds, batch, reader) =
            self.apart(Size::Small, take).await.map_err(|error| self.stopped(&error.to_string()))?;
        // What took longer than a call may would do so wherever the document is loaded.
        self.cpu.check().map_err(|quota| self.out_of_cpu(quota))?;
        let Some(size) = folds else { return Ok(batch) };
        // Not out of the call's quota: each next edit would meet the same fold, and fail too.
        let folding = self.cpu.offload_unpaid(size, move || batch.with_folds(&reader));
        Ok(folding.await.map_err(|error| self.stopped(&error.to_string()))?.0)
    }

    /// Gives back the memory of the batch and the locks.
    fn keep_outbox_memory(&mut self) {
        let bytes = self.outbox_memory();
        // The count lags by one message, for which there may be no room. Then it stays as it is.
        self.turn_memory.resize((bytes - bytes % SMALL_BATCH) as u64);
    }

    /// Waits until a batch may go to the committer, and counts it as stored. One that adds something is held against the quota as it
    /// was before that, since others may have filled it meanwhile. Gives what the
    /// committer is to call, which holds the room.
    async fn room_to_commit(
        &mut self,
        Measures { bytes, sent, writes, weight, added_at }: Measures,
    ) -> Result<impl FnOnce(&CommitTicket) + Send + use<>, SessionError> {
        let reader = self.open().await?.reader.clone();
        let bus = self.backend.bus();
        let module = self.grant.identity();
        let scarcity = reader.scarcity();
        // What it owes for a short disk can be minutes, which must end with that.
        let is_relieved = || scarcity > 1 && reader.scarcity() <= 1;
        let load = bytes.max(writes * PACED_WRITE);
        let paced = bytes.saturating_mul(scarcity).max(load);
        let grant = &self.grant;
        let crawls = Once::new();
        // Of a short disk and a slow peer the dearer counts.
        let price = || match bus.flow().pace(module, sent, Instant::now) {
            _ if is_relieved() => 0,
            Pace::Free => (reader.is_crowded() || bus.is_lagging()).into(),
            Pace::Slow => 1,
            Pace::Crawl(times) => {
                crawls.call_once(|| grant.exceeded(Quota::Window));
                (load.max(PACED_BATCH) * times).div_ceil(paced.max(1))
            }
        };
        let room = self.grant.room_to_commit(paced, weight, price).await;
        if let Some(stored) = added_at {
            self.may_add_to(stored).await?;
        }
        let charge = self.grant.storage().map(|storage| storage.charge(bytes));
        let sending = self.backend.bus().flow().send(module, sent);
        Ok(holding((room, charge), |ticket| sending.committed(ticket, Instant::now)))
    }

    /// Paces the module and charges its storage for rows that the node is about to write on its behalf.
    pub(super) async fn charge_node_write(&mut self, bytes: usize) -> Result<(), SessionError> {
        let measures = Measures { bytes, sent: bytes, writes: 1, weight: bytes, added_at: Some(0) };
        self.room_to_commit(measures).await.map(drop)
    }

    /// Waits until all is durable that it has committed or seen: for output that the host cannot hold back.
    ///
    /// # Errors
    /// As [`Session::commit`].
    pub(crate) async fn wait_durable(&mut self) -> Result<(), RunError> {
        match self.gate.wait(self.gate.tag()).await {
            true => Ok(()),
            false => {
                Err(self.stopped("the log failed before the data that the guest wrote or read was durable"))
            }
        }
    }

    /// Writes a register or a map's field as a batch of its own, if the committer finds what is expected there. The turn must be empty, and
    /// must have read that value. `held` is kept as in [`Session::commit_holding`]. The write ends the cluster locks, as a commit does.
    ///
    /// # Errors
    /// The outer one as [`Session::commit`]; the inner one if the module may not store it.
    pub(crate) async fn compare_and_set(
        &mut self,
        (kind, key, field): (Kind, Key, Bytes),
        expected: Option<Bytes>,
        value: Bytes,
        held: impl Send + 'static,
    ) -> Result<Result<bool, SessionError>, RunError> {
        self.note_output();
        let bytes = key.as_bytes().len() + field.len() + value.len();
        let weight = bytes + expected.as_ref().map_or(0, Bytes::len);
        let measures = Measures { bytes, sent: bytes, writes: 1, weight, added_at: Some(0) };
        let mut span = Span::child("commit");
        let room = match self.room_to_commit(measures).await {
            Ok(room) => room,
            Err(refused) => {
                span.fail("failed");
                return Ok(Err(refused));
            }
        };
        let (ending, finished) = self.end_cluster_locks().unzip();
        self.settle();
        self.grant.owe(Op::bound(key.as_bytes().len(), 0, 1, 0));
        let Some(open) = &mut self.open else { return Ok(Ok(false)) };
        // Rows that were loaded for the turn are out of date after this.
        open.draft.rollback();
        let row = (kind, key, field);
        let session = ending.as_ref().and_then(Ending::session);
        let then = holding(held, move |ticket: &CommitTicket| {
            room(ticket);
            finish(ending, ticket.proposed);
        });
        let compared = open.replica.compare_and_set(row, expected, value, self.writer, session, then).await;
        let compared = compared.inspect_err(|_| span.fail("failed"));
        let (written, ticket) = compared.map_err(|e| self.stopped(&e.to_string()))?;
        self.note_commit(&mut span, &ticket);
        if ticket.dot.is_some() {
            self.grant.committed();
        }
        self.wait_for_majority(finished).await?;
        Ok(Ok(written))
    }

    /// A commit that did not succeed.
    pub(super) fn stopped(&self, error: &str) -> RunError {
        if let Some(times) = self.grant.commit_failed() {
            tracing::error!(module = %self.grant.name(), times, error, "a commit failed; the guest is stopped");
        }
        RunError::Commit(error.to_owned())
    }
}

fn finish(ending: Option<Ending>, proposed: Option<Dot>) {
    if let Some(ending) = ending {
        ending.finish(proposed);
    }
}

/// Keeps something until this has been called or dropped.
fn holding(held: impl Send, then: impl FnOnce(&CommitTicket) + Send) -> impl FnOnce(&CommitTicket) + Send {
    |ticket| {
        then(ticket);
        drop(held);
    }
}
