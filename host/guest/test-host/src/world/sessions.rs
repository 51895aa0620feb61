//! The requests that act on a session, and when its turns are committed.

use super::World;
use crate::claims;
use crate::exchange::{self, encode_response};
use crate::guest::Guest;
use crate::protocol::{Failure, Flag, Headers, Id, Kind, Reply, RequestHead, Wait};
use numax_jobs::JobId;
use numax_policy::Capability;
use numax_runtime::native::{Exchange, Session, end_attempt};
use serde_json::{Value, json};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;
use std::time::Duration;

/// The response header with the token of `blobs.serve`.
const FILE_HEADER: &str = "numax-blob";

/// How far a request has come.
pub(crate) enum Progress {
    Done(Reply),
    /// It waits for a lock or a document that another turn holds.
    Blocked(Parked),
}

/// A call that is under way. It owns its guest until it ends.
pub(crate) struct Parked {
    session: Id,
    enqueues: bool,
    call: Pin<Box<dyn Future<Output = (Guest, Reply)>>>,
}

impl World {
    /// A session that can go on, under its node's current grant.
    fn guest(&mut self, session: Id) -> Result<&mut Guest, Failure> {
        let guest = self.guests.get_mut(&session).ok_or_else(|| no_session(session))?;
        let node = self.nodes.get_mut(&guest.node).ok_or_else(|| no_session(session))?;
        if let Some(stop) = &guest.stop {
            if session != guest.node {
                return Err(Failure::Stopped(stop.clone()));
            }
            *guest = node.begin(Kind::Test);
        }
        guest.session.set_grant(node.grants.of(guest.kind));
        // Timestamps have milliseconds, and the write that a test makes later must win.
        if let Some((_, time)) = self.last_write.take_if(|(writer, _)| *writer != guest.node) {
            std::thread::sleep(Duration::from_millis(1).saturating_sub(time.elapsed()));
        }
        Ok(guest)
    }

    pub(super) async fn begin(
        &mut self,
        node: Id,
        kind: Kind,
        request: Option<RequestHead>,
        is_lazy: bool,
    ) -> Reply {
        let mut guest = self.node(node)?.begin(kind);
        guest.is_lazy = is_lazy;
        if let Some(head) = request {
            let request = exchange::request(&head)?;
            match Exchange::begin(&mut guest.session, &request, head.length, head.max_body).await {
                Ok(exchange) => guest.exchange = Some(exchange),
                Err(refusal) => {
                    return Ok(json!({ "session": null, "response": encode_response((*refusal).map(Some)) }));
                }
            }
        }
        Ok(json!({ "session": self.add_guest(guest), "response": null }))
    }

    pub(super) async fn call(&mut self, session: Id, name: String, arguments: Vec<Value>) -> Progress {
        if name == "turn.commit" {
            return Progress::Done(self.commit(session).await.map(|()| Value::Null));
        }
        let mut guest = match self.prepare_call(session, &name, &arguments).await {
            Ok(guest) => guest,
            Err(failure) => return Progress::Done(Err(failure)),
        };
        let enqueues = name == "jobs.enqueue";
        let call = Box::pin(async move {
            let reply = guest.call(&name, arguments).await;
            (guest, reply)
        });
        self.resume(Parked { session, enqueues, call }, false).await
    }

    /// Does what must precede a call, and takes its guest.
    async fn prepare_call(&mut self, session: Id, name: &str, arguments: &[Value]) -> Result<Guest, Failure> {
        self.flush(session).await?;
        let number = self.guest(session)?.node;
        let interface = name.split('.').next().unwrap_or_default();
        // A query sees what the test has written outside a turn.
        if matches!(interface, "sql" | "database") && !self.guest(session)?.session.is_in_transaction() {
            self.commit_own_turns().await?;
        }
        let node = self.node(number)?;
        match (interface, arguments.first().and_then(Value::as_str)) {
            ("jobs", Some(queue)) => node.grants.use_queue(queue),
            ("claims", Some(key)) if let Ok(key) = Session::key(key) => {
                claims::remove_expired(&node.replica, &key).await?
            }
            _ => {}
        }
        if session == number {
            self.own_turns.insert(number);
        }
        self.guest(session)?;
        Ok(self.guests.remove(&session).ok_or_else(|| no_session(session))?)
    }

    /// Continues a call until it ends or waits for a lock. If it `must_time_out`, that wait fails.
    pub(crate) async fn resume(&mut self, mut parked: Parked, must_time_out: bool) -> Progress {
        self.shared.must_time_out.store(must_time_out, Relaxed);
        let ended = poll_fn(|cx| {
            self.shared.is_blocked.store(false, Relaxed);
            match parked.call.as_mut().poll(cx) {
                Poll::Pending if self.shared.is_blocked.load(Relaxed) => Poll::Ready(None),
                polled => polled.map(Some),
            }
        });
        let Some((guest, reply)) = ended.await else { return Progress::Blocked(parked) };
        if let (true, Ok(Value::String(id))) = (parked.enqueues, &reply)
            && let Some((node, id)) = self.nodes.get_mut(&guest.node).zip(JobId::parse(id))
        {
            node.jobs.note_enqueued(id);
        }
        self.guests.insert(parked.session, guest);
        Progress::Done(reply)
    }

    pub(super) fn check(&mut self, session: Id, grants: &[Flag]) -> Result<(), Failure> {
        let guest = self.guest(session)?;
        grants.iter().try_for_each(|grant| match grant {
            Flag::Time => guest.check_grant(Capability::Time, ""),
            Flag::Random => guest.check_grant(Capability::Random, ""),
        })
    }

    /// The commit point before a guest waits.
    pub(super) async fn wait(
        &mut self,
        session: Id,
        reason: Wait,
        url: Option<String>,
    ) -> Result<(), Failure> {
        if !self.postponed.contains(&session) {
            self.guest(session)?.check_wait(reason).await?;
        }
        self.commit(session).await?;
        if matches!(reason, Wait::Fetch | Wait::Socket)
            && let Some(guest) = self.guests.get_mut(&session)
        {
            guest.session.note_output();
        }
        let Guest { node, kind, .. } = *self.guest(session)?;
        match url {
            Some(url) if self.node(node)?.grants.binds(kind) => self.guest(session)?.check_url(&url),
            _ => Ok(()),
        }
    }

    /// The commit point before the head of a response. The result is null if the client gets that response as it is.
    pub(super) async fn respond(&mut self, session: Id, status: u16, headers: Headers) -> Reply {
        let head = exchange::response_head(status, &headers)?;
        let names_file = head.headers().contains_key(FILE_HEADER);
        if status >= 500 {
            self.roll_back(session).await?;
        }
        self.commit(session).await?;
        if names_file {
            self.flush(session).await?;
        }
        let guest = self.guest(session)?;
        let exchange =
            guest.exchange.take().ok_or_else(|| format!("session {session} has no request to answer"))?;
        let response = exchange.respond(&mut guest.session, head).await;
        Ok(if names_file || response.status() != status { encode_response(response) } else { Value::Null })
    }

    /// Ends a call, and closes its session. The result is an error only if the last commit fails.
    pub(super) async fn end(
        &mut self,
        session: Id,
        has_failed: bool,
        outcome: Option<Value>,
    ) -> Result<(), Failure> {
        let guest = self.guests.get_mut(&session).filter(|guest| guest.node != session);
        let guest = guest.ok_or_else(|| no_session(session))?;
        let mut committed = Ok(());
        if guest.attempt.is_some() {
            self.end_job(session, outcome.filter(|_| !has_failed)).await?;
        } else if guest.stop.is_none() {
            committed = self.end_turn(session, has_failed).await;
        }
        match self.guests.get_mut(&session) {
            Some(guest) if self.postponed.contains(&session) => guest.has_ended = true,
            _ => self.close_session(session).await,
        }
        committed
    }

    async fn end_turn(&mut self, session: Id, has_failed: bool) -> Result<(), Failure> {
        if has_failed {
            self.roll_back(session).await?;
        }
        self.commit(session).await
    }

    async fn end_job(&mut self, session: Id, outcome: Option<Value>) -> Result<(), String> {
        let guest = self.guests.get_mut(&session).ok_or_else(|| no_session(session))?;
        let returned = guest.job_outcome(outcome)?;
        let Some(attempt) = guest.attempt.take() else { return Ok(()) };
        let outcome = end_attempt(&mut guest.session, &attempt, returned).await;
        let node = guest.node;
        self.node(node)?.jobs.note_ended(attempt, outcome);
        Ok(())
    }

    async fn close_session(&mut self, session: Id) {
        let Some(mut guest) = self.guests.remove(&session) else { return };
        guest.session.end_call().await;
        if let Some(node) = self.nodes.get(&guest.node).filter(|_| guest.kind == Kind::Init) {
            node.events.end_init(&mut guest.session);
        }
    }

    async fn roll_back(&mut self, session: Id) -> Result<(), Failure> {
        self.flush(session).await?;
        self.guest(session)?.session.rollback();
        Ok(())
    }

    /// Commits the turn, or postpones that if the session is lazy.
    async fn commit(&mut self, session: Id) -> Result<(), Failure> {
        let guest = self.guest(session)?;
        if !guest.is_lazy {
            return guest.commit().await;
        }
        if !self.postponed.contains(&session) {
            self.postponed.push_back(session);
        }
        Ok(())
    }

    /// Makes the commit that a session owes, if any.
    async fn flush(&mut self, session: Id) -> Result<(), Failure> {
        let Some(index) = self.postponed.iter().position(|other| *other == session) else { return Ok(()) };
        self.postponed.remove(index);
        let guest = self.guest(session)?;
        let committed = guest.commit().await;
        if guest.has_ended {
            self.close_session(session).await;
        }
        self.settle().await?;
        committed
    }

    /// Makes the oldest postponed commit. Returns false if there is none.
    pub(crate) async fn flush_oldest(&mut self) -> Result<bool, Failure> {
        let Some(&session) = self.postponed.front() else { return Ok(false) };
        self.flush(session).await.map(|()| true)
    }

    /// Commits what the test has written outside a turn.
    pub(super) async fn commit_own_turns(&mut self) -> Result<(), Failure> {
        while let Some(session) = self.own_turns.pop_first() {
            self.commit(session).await?;
            self.settle().await?;
        }
        Ok(())
    }
}

fn no_session(session: Id) -> String {
    format!("session {session} has ended, or waits for a lock; a call may have outlived its handler")
}
