//! The task of one live connection. Rare steps are boxed, so that an idle task stays small.
//!
//! A change of anything that the handler has read raises the connection's [`Doubt`]. Messages in both directions then wait for a
//! check. It began after they were read, so it covers them even if the doubt is raised again meanwhile. A value that never stops
//! changing therefore delays a connection, but neither stops it nor lets anything through unchecked.

use super::guest::Guest;
use crate::live::{Backlog, Cause, Close, Doubt, Editor, Follower, Hub, Transport, Watches};
use crate::serve::instances::InstancePool;
use crate::session::live::Plan;
use bytes::Bytes;
use futures_util::future::OptionFuture;
use numax_yjs_protocols::hocuspocus::Request;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

/// The longest silence, before it is rounded up to 15 s. y-websocket gives up after 30 s, and `@numax/client` after 35 s.
const KEEP_ALIVE: Duration = Duration::from_secs(14);

/// How often the guest is asked again, and how soon after it has failed to decide.
const RECHECK_INTERVAL: Duration = Duration::from_secs(600);
const RECHECK_RETRY: Duration = Duration::from_secs(5);

/// Retries of a routine recheck. One that a change has caused gets none: the change may be why the guest fails.
const MAX_RETRIES: u8 = 12;

/// Rechecks after a reload are spread over this time for each connection: a minute for 20,000.
const RELOAD_SPREAD: Duration = Duration::from_millis(3);

pub(super) struct Connection {
    guest: Guest,
    hub: Arc<Hub>,
    plan: Plan,
    /// The latest version of the module that the connection knows of.
    version: Weak<InstancePool>,
    recheck_at: Instant,
    failed_rechecks: u8,
    /// Runs beside the connection, so that a slow guest or backend does not hold up its data.
    routine_recheck: Option<AbortOnDropHandle<Result<Option<Plan>, Close>>>,
    watched: Watches,
    /// The earliest time for the next check that a change causes.
    check_at: Instant,
    /// The client's messages that wait for that check.
    unchecked: Backlog<Bytes>,
}

enum Role {
    Follower(Follower),
    Editor(Editor),
}

impl Connection {
    pub(super) fn new(guest: Guest, hub: Arc<Hub>, plan: Plan, version: &Arc<InstancePool>) -> Connection {
        let version = Arc::downgrade(version);
        let recheck_at = Instant::now() + RECHECK_INTERVAL;
        Connection {
            guest,
            hub,
            plan,
            version,
            recheck_at,
            failed_rechecks: 0,
            routine_recheck: None,
            watched: Watches::default(),
            check_at: Instant::now(),
            unchecked: Backlog::new(),
        }
    }

    /// Serves the client until there is a reason to close.
    pub(super) async fn run(
        &mut self,
        client: &mut Transport,
        body: Bytes,
        last_id: Option<String>,
    ) -> Result<Infallible, Close> {
        let mut reloads = self.guest.worker.routes.changes();
        let mut role = Box::pin(self.open(client, body, last_id)).await?;
        let doubt = client.doubt.clone();
        let mut timer = pin!(sleep_until(self.deadline(client)));
        loop {
            let has_room = !client.is_full() && !self.unchecked.is_full();
            tokio::select! {
                // Revoked access takes effect before more data is sent.
                biased;
                () = doubt.raised() => {}
                Ok(()) = reloads.changed() => self.notice_reload(&doubt)?,
                Some(ended) = OptionFuture::from(self.routine_recheck.as_mut()) => {
                    self.routine_recheck = None;
                    Box::pin(self.apply(ended.unwrap_or(Ok(None))?, &mut role, client, MAX_RETRIES)).await?;
                    // A table may have changed while the guest ran, and was then checked with the previous queries.
                    if !self.plan.reads.queries.is_empty() {
                        doubt.raise(Cause::Tables);
                    }
                }
                () = &mut timer => Box::pin(self.do_what_is_due(&mut role, client)).await?,
                message = role.wait(client), if has_room => {
                    match (message, &mut role) {
                        (Err(close), role) => return Box::pin(self.end(close, role, client)).await,
                        (Ok(Some(message)), _) if doubt.is_raised() => self.postpone(message)?,
                        (Ok(Some(message)), role) => Box::pin(self.receive(role, message, client)).await?,
                        (Ok(None), Role::Follower(follower)) => follower.send_next(&self.hub, &self.plan, client).await?,
                        (Ok(None), Role::Editor(editor)) => editor.send_next(&self.hub, client).await?,
                    }
                    // A new token can have moved the expiry.
                    if self.plan.reads.expires.is_none() {
                        continue;
                    }
                }
            }
            timer.as_mut().reset(self.deadline(client));
        }
    }

    async fn open(
        &mut self,
        client: &mut Transport,
        body: Bytes,
        last_id: Option<String>,
    ) -> Result<Role, Close> {
        self.notice_reload(&client.doubt)?;
        self.hub.watch(&mut self.watched, &self.plan.reads, &client.doubt).await?;
        let mut role = match &self.plan.edit {
            Some(edit) => Role::Editor(Editor::join(&self.hub, edit.clone(), client).await?),
            None => {
                if !body.is_empty() {
                    client.send_body(body).await?;
                }
                Role::Follower(Follower::new(&self.hub, &self.plan, last_id.as_deref()).await?)
            }
        };
        // This check does not count, so that many new connections do not delay each other's data.
        self.check(&mut role, client).await?;
        Ok(role)
    }

    /// Keep-alives are due at whole seconds, so that one wake-up serves many connections.
    fn deadline(&self, client: &Transport) -> Instant {
        static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);
        let seconds = (client.last_sent + KEEP_ALIVE).duration_since(*EPOCH).as_secs() + 1;
        let routine = self.recheck_at.min(*EPOCH + Duration::from_secs(seconds));
        let check = client.doubt.is_raised().then_some(self.check_at);
        let expiry = self.plan.reads.expires.map(Instant::from_std);
        check.into_iter().chain(expiry).fold(routine, Instant::min)
    }

    async fn do_what_is_due(&mut self, role: &mut Role, client: &mut Transport) -> Result<(), Close> {
        let now = Instant::now();
        if self.plan.reads.expires.take_if(|expires| *expires <= now.into_std()).is_some() {
            client.doubt.raise(Cause::Values);
        }
        if self.check_at <= now
            && let Some(checked) = self.check(role, client).await?
        {
            self.check_at = self.hub.count_check(&self.plan.reads, checked);
        }
        if self.recheck_at <= Instant::now() {
            self.routine_recheck = Some(AbortOnDropHandle::new(tokio::spawn(self.ask_guest(false))));
        }
        if client.last_sent.elapsed() >= KEEP_ALIVE {
            client.keep_alive(self.plan.edit.is_some()).await?;
        }
        Ok(())
    }

    /// Confirms the access if it is in doubt, and then passes on the messages that have waited. Returns what it had to check.
    async fn check(&mut self, role: &mut Role, client: &mut Transport) -> Result<Option<Cause>, Close> {
        let Some(mut cause) = client.doubt.take() else { return Ok(None) };
        if cause == Cause::Values || !self.hub.has_same_results(&self.plan.reads).await {
            cause = Cause::Values;
            // It takes the place of a routine recheck that is still running.
            let discards_writes = self.routine_recheck.is_none();
            let plan = self.ask_guest(discards_writes).await?;
            self.apply(plan, role, client, 0).await?;
        }
        let released = client.release().await;
        for message in self.unchecked.take() {
            self.receive(role, message, client).await?;
        }
        match role {
            Role::Editor(editor) => editor.drain_if_gone(released, &self.hub, client).await?,
            Role::Follower(_) => released?,
        }
        Ok(Some(cause))
    }

    fn postpone(&mut self, message: Bytes) -> Result<(), Close> {
        let bytes = message.len();
        self.unchecked.push(self.hub.counted(message)?, bytes);
        Ok(())
    }

    /// Handles the last messages of a client that has left.
    async fn end(
        &mut self,
        close: Close,
        role: &mut Role,
        client: &mut Transport,
    ) -> Result<Infallible, Close> {
        if !self.unchecked.is_empty() {
            self.check(role, client).await?;
        }
        Err(close)
    }

    async fn receive(
        &mut self,
        role: &mut Role,
        message: Bytes,
        client: &mut Transport,
    ) -> Result<(), Close> {
        if client.is_hocuspocus()
            && let Ok(Request::Token(token)) = Request::decode(&message)
        {
            self.guest.set_token(&token)?;
            let plan = self.ask_guest(false).await?;
            return self.apply(plan, role, client, MAX_RETRIES).await;
        }
        if let Role::Follower(follower) = role
            && follower.receive(&self.hub, &message)?
        {
            return Ok(());
        }
        match role {
            Role::Editor(editor) => editor.receive(&self.hub, message, client).await,
            Role::Follower(_) if self.plan.send => {
                client.send_event(self.guest.post(message).await?, None).await
            }
            Role::Follower(_) => Err(Close::new(Close::FORBIDDEN, "this connection takes no messages")),
        }
    }

    fn notice_reload(&mut self, doubt: &Doubt) -> Result<(), Close> {
        let latest = self.guest.version()?;
        self.hub.set_grant(latest.module.grant());
        if self.version.as_ptr() != Arc::as_ptr(&latest) {
            self.version = Arc::downgrade(&latest);
            let connections = Arc::strong_count(&self.hub) as f64;
            let delay = RELOAD_SPREAD.mul_f64(connections * rand::random::<f64>());
            self.recheck_at = self.recheck_at.min(Instant::now() + delay);
            if !self.plan.is_allowed(latest.module.grant().policy()) {
                doubt.raise(Cause::Values);
            }
        }
        Ok(())
    }

    /// Repeats the request. A routine recheck that is still running is outdated by that.
    fn ask_guest(
        &mut self,
        discards_writes: bool,
    ) -> impl Future<Output = Result<Option<Plan>, Close>> + use<> {
        self.routine_recheck = None;
        // A handler may extend its session, which only a request that keeps its writes does.
        if !discards_writes {
            self.recheck_at = Instant::now() + RECHECK_INTERVAL;
        }
        let guest = self.guest.clone();
        let hub = self.hub.clone();
        async move {
            let _permit = hub.recheck_permits.acquire().await;
            guest.recheck(discards_writes).await
        }
    }

    async fn apply(
        &mut self,
        plan: Option<Plan>,
        role: &mut Role,
        client: &mut Transport,
        retries: u8,
    ) -> Result<(), Close> {
        let Some(plan) = plan else {
            self.recheck_at = self.recheck_at.min(Instant::now() + RECHECK_RETRY);
            let is_allowed = self.plan.is_allowed(self.guest.version()?.module.grant().policy());
            self.failed_rechecks += 1;
            if is_allowed && self.failed_rechecks > retries {
                return Err(Close::new(Close::TRY_LATER, "the module failed to confirm access; try again"));
            }
            return is_allowed
                .then_some(())
                .ok_or_else(|| Close::new(Close::FORBIDDEN, "the module's policy no longer allows this"));
        };
        self.failed_rechecks = 0;
        if !plan.is_compatible(&self.plan) {
            return Err(Close::new(Close::RESTART, "the module now sends other data; reconnect"));
        }
        match (role, &plan.edit) {
            (Role::Editor(editor), Some(edit)) => editor.set_access(&self.hub, edit.clone(), client).await?,
            (Role::Follower(follower), _) if plan.queries != self.plan.queries => {
                follower.switch_queries(&self.hub, &plan)?;
            }
            _ => {}
        }
        self.plan = plan;
        Ok(self.hub.watch(&mut self.watched, &self.plan.reads, &client.doubt).await?)
    }
}

impl Role {
    /// Waits for a message of the client, or returns None when there is something to send. Cancel-safe.
    async fn wait(&mut self, client: &mut Transport) -> Result<Option<Bytes>, Close> {
        let output = async {
            match self {
                Role::Follower(follower) => follower.ready().await,
                Role::Editor(editor) => editor.ready().await,
            }
        };
        tokio::select! {
            message = client.receive() => message.map(Some),
            () = output => Ok(None),
        }
    }
}
