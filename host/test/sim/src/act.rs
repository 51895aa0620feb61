//! Drives the simulated nodes: it runs their turns and commits, and applies the effects of their protocol and their datastore.

use crate::deeds::Deeds;
use crate::families::{Call, set, with_rows};
use crate::net::{Fate, Pair};
use crate::node::{Asker, Life, Running, is_held_back};
use crate::oracle::TURNS;
use crate::owners::INSPECTION;
use crate::trace::fingerprint;
use crate::what::What;
use crate::world::World;
use bytes::Bytes;
use numax_cluster::{Effect, Event, LinkId, Millis, Report};
use numax_crdt::{Ask, Key, NodeId, Read, Told};
use numax_replica::core::machine::{self as store, Done, Effects, Task};
use numax_replica::{Draft, DraftError, Durability, Health, Request, Response};
use numax_wire::{Message, WireError, decode, encode};

/// A turn that writes node-local values stores its number under this node-local key. That write is in the same batch as the
/// turn's replicated writes, so a crash keeps both or neither.
pub(crate) const TURN_KEY: &[u8] = b"turn";

/// No turn has this many calls, so each call of a run gets a unique number.
const CALL_NUMBERS_PER_TURN: u64 = 1_000;

/// The sender is told its backlog when more than this many bytes are queued on a link.
const BACKLOG_REPORT_BYTES: u64 = 2_000;

impl World<'_> {
    /// Passes an event to a node's protocol, and applies the effects.
    pub(crate) fn step(&mut self, node: usize, event: Event) {
        self.tell_claims(node, &event);
        self.tell_locks(node, &event);
        if matches!(event, Event::Told { request: INSPECTION, .. }) {
            return;
        }
        let now = Millis(self.now / self.plan.slower);
        let mut effects = Vec::new();
        let Some(life) = self.nodes.get_mut(node).and_then(|node| node.life.as_mut()) else { return };
        life.cluster.step(now, event, &mut effects);
        let wake = life.cluster.wake().0.saturating_mul(self.plan.slower).max(self.now);
        if wake < life.timer {
            life.timer = wake;
            self.schedule.put(wake, What::Timer { node, life: life.number });
        }
        for effect in effects {
            self.apply_protocol_effect(node, effect);
        }
    }

    fn apply_protocol_effect(&mut self, node: usize, effect: Effect) {
        let Some(life) = self.life_number(node) else { return };
        if let Effect::Ask { ask: Ask::Ingest(batches), .. } = &effect {
            self.stats.received += batches.len() as u64;
            self.largest_ingest = self.largest_ingest.max(batches.iter().map(Bytes::len).sum());
        }
        match effect {
            Effect::Send { link, message } => self.send(node, link, &message),
            Effect::Close { link, .. } => self.cut(link, None),
            Effect::Ask { request, ask } => self.enqueue(node, Asker::Protocol(request), Request::Peer(ask)),
            Effect::Read { request, read } => self.read(node, life, request, read),
            Effect::Dial { peer: expected, addresses } => {
                for to in addresses.iter().filter_map(|address| address.parse().ok()) {
                    self.schedule.put(self.now, What::Dial { node, life, to, expected, tries: 0 });
                }
            }
            Effect::Copied { request, copies } => {
                if !self.job_wait_ended(node, request, copies, false) {
                    self.copied(node, request, copies);
                }
            }
            Effect::Deliver { module, node: from, topic, payload } => {
                self.delivered((node, life), (from, module), &topic, &payload)
            }
            Effect::CaughtUp => self.joined(node),
            Effect::MemberChanged(_) | Effect::PeerReady { .. } => {}
            Effect::Report(report) => self.check_report(node, &report),
        }
    }

    fn check_report(&mut self, node: usize, report: &Report) {
        self.trace.note((self.now, "report", node, std::mem::discriminant(report)));
        if let Report::RowsDiffer { peer } = report
            && !self.plan.twins
        {
            self.oracle
                .violation("convergence", format!("node {node} has the vector of {peer} and other rows"));
        }
        // Two refusals are expected: of a peer whose hello never arrives, and of a clone of this node.
        if let Report::Refused { error, .. } = report
            && !matches!(error, WireError::NoHello | WireError::SameNode)
        {
            self.oracle.violation("protocol", format!("node {node} refused a good peer: {error}"));
        }
    }

    pub(crate) fn send(&mut self, node: usize, link: LinkId, message: &Message) {
        match message {
            Message::Receipt { stored, .. } => self.inspect_receipt(node, link, stored),
            Message::Ack { last, .. } => self.inspect_ack(node, *last),
            _ => {}
        }
        let frame = encode(message);
        self.stats.frames += 1;
        let before = self.net.bytes;
        self.transmit(node, link, &frame);
        if matches!(message, Message::Members(numax_swim::Message::Updates(_))) {
            self.claim_bytes += self.net.bytes - before;
        }
        let is_piece = matches!(message, Message::Piece { .. });
        if is_piece || self.net.backlog(self.now, node, link) > BACKLOG_REPORT_BYTES {
            self.schedule_backlog_report(node, 0);
        }
    }

    fn transmit(&mut self, node: usize, link: LinkId, frame: &Bytes) {
        let Some(to) = self.net.other_end(link, node) else { return };
        match self.net.send(self.now, node, link, frame) {
            Fate::Arrives(times) => {
                for at in times {
                    self.schedule.put(at, What::Frame { node: to, link, frame: frame.clone() });
                }
            }
            Fate::Breaks => self.cut(link, None),
        }
    }

    /// Ends all partitions, and sends the frames that they held back.
    pub(crate) fn heal(&mut self) {
        self.block_only(Vec::new());
    }

    /// Like [`heal`](Self::heal), but blocks these directions.
    pub(crate) fn block_only(&mut self, directions: Vec<Pair>) {
        let held = self.net.heal();
        self.net.block(directions);
        for (from, link, frame) in held {
            self.transmit(from, link, &frame);
        }
    }

    /// Schedules a report of a node's backlog, unless one is scheduled already.
    fn schedule_backlog_report(&mut self, node: usize, delay_ms: u64) {
        let at = self.now + delay_ms;
        let Some(life) = self.nodes.get_mut(node).and_then(|node| node.life.as_mut()) else { return };
        if !std::mem::replace(&mut life.backlog_due, true) {
            let life = life.number;
            self.schedule.put(at, What::Backlog { node, life });
        }
    }

    /// Tells a node how many bytes are queued on each of its links. The report repeats until all queues are empty.
    pub(crate) fn backlog(&mut self, node: usize, life: u64) {
        if let Some(life) = self.life(node, life) {
            life.backlog_due = false;
        }
        let links = self.net.links_of(node).into_iter();
        let waiting: Vec<(LinkId, u64)> =
            links.map(|link| (link, self.net.backlog(self.now, node, link))).collect();
        let has_backlog = waiting.iter().any(|(_, bytes)| *bytes > 0);
        self.step(node, Event::Backlog(waiting));
        if has_backlog {
            self.schedule_backlog_report(node, 200);
        }
    }

    pub(crate) fn frame(&mut self, node: usize, link: LinkId, frame: Bytes) {
        // A frame is lost if its connection broke while it was in flight.
        if self.net.other_end(link, node).is_none() || self.life_number(node).is_none() {
            return;
        }
        self.trace.note((self.now, "frame", node, link, fingerprint(&frame)));
        match decode(frame) {
            Ok(message) => self.step(node, Event::Frame { link, message }),
            Err(error) => self.step(node, Event::BadFrame { link, error: error.into() }),
        }
    }

    /// Node `a` dials node `b`. Returns whether `b` responded.
    pub(crate) fn dial(&mut self, (a, b): Pair, expected: Option<NodeId>) -> bool {
        let (Some(first), Some(second)) = (self.life_number(a), self.life_number(b)) else { return false };
        let Some(peer) = self.nodes.get(b).filter(|node| node.paused.is_none()).map(|node| node.id) else {
            return false;
        };
        let allowed = self.plan.open || self.plan.contacts(a).any(|other| other == b);
        if !allowed || self.holders.refuse_link(a, b) || !self.net.answers(self.now, (a, b)) {
            return false;
        }
        if a == b || expected.is_some_and(|expected| expected != peer) {
            return true;
        }
        self.step(a, Event::Found { address: b.to_string(), peer });
        if let Some((link, handshake_ms)) = self.net.connect((a, b)) {
            let at = self.now + handshake_ms;
            self.schedule.put(at, What::LinkUp { node: a, life: first, link, peer: b, dialed: true });
            self.schedule.put(at, What::LinkUp { node: b, life: second, link, peer: a, dialed: false });
        }
        true
    }

    /// Closes a connection. Both nodes learn of it after a delay, except a node that is `dead`.
    pub(crate) fn cut(&mut self, link: LinkId, dead: Option<usize>) {
        let Some(ends) = self.net.disconnect(link) else { return };
        for node in [ends.0, ends.1] {
            if dead != Some(node)
                && let Some(life) = self.life_number(node)
            {
                let max_delay_ms = if dead.is_some() { 15_000 } else { 200 };
                let at = self.now + self.net.some_ms(ends, 0, max_delay_ms);
                self.schedule.put(at, What::LinkDown { node, life, link });
            }
        }
    }

    /// Closes all connections of a node.
    pub(crate) fn cut_all(&mut self, node: usize, dead: Option<usize>) {
        for link in self.net.links_of(node) {
            self.cut(link, dead);
        }
    }

    /// Runs a guest's turn, if the node is running.
    pub(crate) fn turn(&mut self, node: usize, calls: &[Call], trap: bool) {
        let life = self.nodes.get(node).and_then(|node| node.life.as_ref());
        if let Some(life) = life.filter(|life| self.plan.flow && is_held_back(life)).map(|life| life.number) {
            self.stats.held_back += 1;
            let at = self.soon(node, 50, 500);
            return self.schedule.put(at, What::Again { node, life, calls: calls.to_vec(), trap });
        }
        self.turns += 1;
        let number = self.turns;
        if self.plan.flow {
            self.publish_for(node, number);
        }
        // A node whose disk has silently lost rows runs no turns. Only what it sends to its peers is checked.
        let Some(life) =
            self.nodes.get(node).filter(|node| !node.storage.rotten).and_then(|node| node.life.as_ref())
        else {
            return;
        };
        let mut draft = Draft::new(life.store.core.reader(), number % 7);
        let seen = life.store.core.rows_vector().clone();
        let life = life.number;
        match run_turn(&mut draft, number, calls) {
            Ok(deeds) => {
                self.stats.operations += 1 + calls.len() as u64;
                if trap {
                    draft.rollback();
                    if !draft.is_empty() || !draft.take().is_empty() {
                        let detail = format!("turn {number} left something after its rollback");
                        self.oracle.violation("turns", detail);
                    }
                    return;
                }
                self.stats.turns += 1;
                self.oracle.attempted(number, deeds, seen);
                let batch = draft.take();
                let at = self.soon(node, 0, 50);
                self.schedule.put(at, What::Submit { node, life, turn: number, batch });
            }
            // Another turn is editing the same document. This turn is dropped, and runs again later.
            Err(DraftError::Busy(_)) => {
                drop(draft);
                let at = self.soon(node, 5, 100);
                self.schedule.put(at, What::Again { node, life, calls: calls.to_vec(), trap });
            }
            Err(error) => {
                if !self.died(node) && !self.suspect(node) {
                    self.oracle.violation("turns", format!("turn {number} on node {node}: {error}"));
                }
            }
        }
    }

    /// Queues a request for a node's committer.
    pub(crate) fn enqueue(&mut self, node: usize, asker: Asker, request: Request) {
        let at = self.soon(node, 0, 8);
        let Some(life) = self.nodes.get_mut(node).and_then(|node| node.life.as_mut()) else { return };
        let prepared = match &request {
            Request::Peer(Ask::TakePage(page)) => life.store.core.prepare_page(page.clone())(),
            _ => None,
        };
        life.queue.push((asker, prepared.map_or(request, Request::Page)));
        if !life.awake {
            life.awake = true;
            let life = life.number;
            self.schedule.put(at, What::Commit { node, life });
        }
    }

    /// Commits all queued requests as one group.
    pub(crate) fn commit(&mut self, node: usize, number: u64) {
        let Some(unix_ms) = self.nodes.get(node).map(|node| node.wall(self.now)) else { return };
        let Some(life) = self.life(node, number) else { return };
        if life.store.is_full() {
            return self.schedule.put(self.now + 20, What::Commit { node, life: number });
        }
        life.awake = false;
        let (askers, requests): (Vec<_>, Vec<_>) = std::mem::take(&mut life.queue).into_iter().unzip();
        // The oracle gets the time first, because the group may reach the log even if the node crashes during the commit.
        self.oracle.wall(node, unix_ms);
        let Some(mut effects) = self.step_store(node, number, store::Event::Requests { requests, unix_ms })
        else {
            return;
        };
        let results = std::mem::take(&mut effects.results);
        let failed = results.iter().any(Result::is_err);
        if failed && self.suspect(node) {
            return;
        }
        let Some(life) = self.life(node, number) else { return };
        let position = life.store.core.position();
        if failed {
            // A failed request may have reached the log, so the process may continue under a new origin.
            life.origin = None;
        }
        self.inspect_group(node, &effects.applied);
        let mut answers = Vec::new();
        for (asker, result) in askers.into_iter().zip(results) {
            match (asker, result) {
                (Asker::Turn(turn), Ok(Response::Committed(ticket))) => {
                    let Some(machine) = self.nodes.get_mut(node) else { return };
                    let local = ticket.dot.filter(|_| self.oracle.is_local(turn));
                    machine.storage.locals.extend(local.map(|dot| (dot, turn)));
                    machine.life.iter_mut().for_each(|life| life.waiting.push_back((position, ticket.dot)));
                }
                // The guest gets an error, and none of the turn's writes may appear.
                (Asker::Turn(_), _) => {}
                (Asker::Claims(number), Ok(Response::Committed(ticket))) => {
                    self.edit_committed(node, number, Ok(ticket.dot))
                }
                (Asker::Claims(number), other) => {
                    self.edit_committed(node, number, Err(format!("{other:?}")))
                }
                (Asker::LockedTurn(turn), Ok(Response::Committed(ticket))) => {
                    self.locked_turn_committed(node, turn, ticket.proposed)
                }
                (Asker::LockedTurn(turn), _) => self.cancel_turn(node, turn),
                (Asker::Upload(turn), result) => self.uploaded(node, turn, result.is_ok()),
                (Asker::Sweep, _) => {}
                (Asker::Jobs(number), Ok(Response::Committed(ticket))) => {
                    self.job_turn_committed(node, number, Ok(ticket.dot))
                }
                (Asker::Jobs(number), other) => {
                    self.job_turn_committed(node, number, Err(format!("{other:?}")))
                }
                (Asker::LockEdit(number, needs_heads), result) => {
                    let result = result.map(|_| needs_heads).map_err(|error| error.to_string());
                    self.lock_edit_committed(node, number, result);
                }
                (Asker::Publication(number), result) => {
                    self.published(node, number, result.map_err(|error| error.to_string()))
                }
                (Asker::Protocol(request), Ok(Response::Partly(done, rest))) => {
                    self.enqueue(node, Asker::Rest(request, done), Request::Peer(Ask::Ingest(rest)));
                }
                (Asker::Rest(request, mut done), Ok(Response::Partly(more, rest))) => {
                    done += more;
                    self.enqueue(node, Asker::Rest(request, done), Request::Peer(Ask::Ingest(rest)));
                }
                (Asker::Rest(request, mut done), Ok(Response::Told(Told::Ingested(more)))) => {
                    done += more;
                    answers.push((request, Ok(Told::Ingested(done))));
                }
                (Asker::Protocol(request), Ok(Response::Told(told))) => answers.push((request, Ok(told))),
                (Asker::Protocol(request) | Asker::Rest(request, _), Ok(other)) => {
                    let detail = format!("an answer to another request than {request}: {other:?}");
                    return self.oracle.violation("turns", detail);
                }
                (Asker::Protocol(request) | Asker::Rest(request, _), Err(error)) => {
                    answers.push((request, Err(error.to_string())))
                }
            }
        }
        self.apply_store_effects(node, number, None, effects);
        for (request, outcome) in answers {
            self.step(node, Event::Told { request, outcome });
        }
        self.inspect_queues(node);
        self.inspect_health(node);
    }

    /// Passes an event to a node's datastore. Returns `None` if the process has ended, before or during this step.
    fn step_store(&mut self, node: usize, number: u64, event: store::Event) -> Option<Effects> {
        let now = self.now;
        let store = &mut self.life(node, number)?.store;
        let before = store.core.log_start_vector();
        let effects = store.step(now, event);
        self.stats.forgotten += u64::from(store.core.log_start_vector() != before);
        (!self.died(node)).then_some(effects)
    }

    /// Applies a datastore's effects. Then it acknowledges the committed turns, and passes the batches that may be sent to the protocol.
    fn apply_store_effects(&mut self, node: usize, number: u64, read: Option<(u64, bool)>, effects: Effects) {
        for (task, at) in effects.times {
            let at = at.max(self.soon(node, 0, 4));
            self.schedule.put(at, What::Task { node, life: number, task });
        }
        if let Some(job) = effects.job {
            let max_delay_ms = if self.slow_jobs && self.soon(node, 0, 3) == self.now { 1_000 } else { 30 };
            let sync_delay_ms = self.nodes.get(node).map_or(0, |node| node.sync_delay(self.now));
            let at = self.soon(node, 0, max_delay_ms) + sync_delay_ms;
            let Some(life) = self.life(node, number) else { return };
            let running = Running { job, read, began: life.store.core.rows_vector().clone() };
            let id = life.jobs.last_key_value().map_or(0, |(id, _)| id + 1);
            life.jobs.insert(id, running);
            self.schedule.put(at, What::Job { node, life: number, id });
        }
        let Some(life) = self.life(node, number) else { return };
        let committed = life.store.core.committed();
        let mut answers = Vec::new();
        while let Some((_, dot)) = life.waiting.pop_front_if(|(position, _)| *position <= committed) {
            answers.push(dot);
        }
        if life.store.core.health() != Health::Ok {
            // Batches that were not synced before the log failed may have been rolled back.
            let vector = life.store.core.rows_vector().clone();
            self.oracle.taken_back(node, &vector);
        }
        for dot in answers {
            self.stats.acknowledged += 1;
            let fsync = self.config.durability == Durability::Fsync;
            dot.into_iter().for_each(|dot| self.oracle.acknowledged(node, dot, fsync));
            dot.into_iter().for_each(|dot| self.await_copies(node, dot));
            if let Some(dot) = dot.filter(|_| self.plan.acks) {
                self.step(node, Event::WantAck(dot));
            }
        }
        self.inspect_leaving(node, &effects.leaving);
        self.tell_jobs(node, &effects.leaving);
        let leaving =
            effects.leaving.iter().filter_map(|applied| Some((applied.dot?, applied.bytes.clone())));
        let leaving: Vec<_> = leaving.collect();
        if !leaving.is_empty() {
            self.step(node, Event::Applied(leaving));
        }
        self.inspect_leaving(node, &effects.syncing);
        let syncing =
            effects.syncing.iter().filter_map(|applied| Some((applied.dot?, applied.bytes.clone())));
        let syncing: Vec<_> = syncing.collect();
        if !syncing.is_empty() {
            self.step(node, Event::Syncing(syncing));
        }
    }

    /// Starts a datastore's task that is due.
    pub(crate) fn task(&mut self, node: usize, number: u64, task: Task) {
        if let Some(effects) = self.step_store(node, number, store::Event::Begin(task)) {
            self.apply_store_effects(node, number, None, effects);
        }
    }

    /// Starts a read for the protocol.
    pub(crate) fn read(&mut self, node: usize, number: u64, request: u64, read: Read) {
        // A disk that is full now fails the read, even if there is room again before its job runs.
        let must_succeed =
            matches!(read, Read::Log { .. }) && self.nodes.get(node).is_some_and(|machine| !machine.bad_disk);
        if let Some(effects) = self.step_store(node, number, store::Event::Read(read)) {
            self.apply_store_effects(node, number, Some((request, must_succeed)), effects);
        }
    }

    /// Runs a datastore's background job. Other events may have happened since the datastore requested it.
    pub(crate) fn job(&mut self, node: usize, number: u64, id: u64) {
        let Some(Running { job, read, began }) =
            self.life(node, number).and_then(|life| life.jobs.remove(&id))
        else {
            return;
        };
        let done = job.run();
        let synced = matches!(done, Done::Sync(Ok(())));
        let Some(mut effects) = self.step_store(node, number, store::Event::Done(done)) else { return };
        let told = effects.told.take();
        let fails = |life: &Life| life.store.core.flush_failure().is_some();
        let failed = self.life(node, number).is_some_and(|life| fails(life)) || matches!(told, Some(Err(_)));
        // The datastore retries after a failure, so the failure is no violation unless it loses data.
        if failed && self.suspect(node) {
            return;
        }
        if synced {
            self.oracle.synced(node, &began);
        }
        self.apply_store_effects(node, number, None, effects);
        if let (Some((request, must_succeed)), Some(mut outcome)) = (read, told) {
            // A real node also updates the vector, because its protocol knows the batches that were applied during the read.
            if let (Ok(Told::Progress { vector, .. }), Some(life)) = (&mut outcome, self.life(node, number)) {
                *vector = life.store.core.vector();
            }
            self.inspect_read(node, &outcome, must_succeed);
            self.step(node, Event::Told { request, outcome });
        }
        self.inspect_health(node);
    }
}

/// Runs a turn's calls. It also writes the turn's number, which identifies its batch.
pub(crate) fn run_turn(draft: &mut Draft, number: u64, calls: &[Call]) -> Result<Deeds, DraftError> {
    let mut deeds = Deeds::default();
    for (index, call) in (0..).zip(calls) {
        call.run(draft, number * CALL_NUMBERS_PER_TURN + index, &mut deeds)?;
    }
    let name = Bytes::from(number.to_string());
    if deeds.local {
        with_rows(draft, |draft| draft.kv_set(TURN_KEY, name.clone()))?;
    }
    let key = Key::new(TURNS).map_err(|error| DraftError::Invalid(error.to_string()))?;
    set::add(draft, &key, name, &mut deeds)?;
    Ok(deeds)
}
