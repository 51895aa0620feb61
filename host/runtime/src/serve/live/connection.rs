//! The task of one live connection. Rare steps are boxed, so that an idle task stays small.

use super::guest::Guest;
use crate::live::{Close, Editor, Follower, Hub, Transport, Watches};
use crate::serve::instances::InstancePool;
use crate::session::live::Plan;
use bytes::Bytes;
use futures_util::future::OptionFuture;
use numax_yjs_protocols::hocuspocus::Request;
use std::convert::Infallible;
use std::pin::pin;
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

/// The longest silence. y-websocket gives up after 30 s, and common proxies after 60 s.
const KEEP_ALIVE: Duration = Duration::from_secs(25);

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
    recheck_now: Arc<Notify>,
    watched: Watches,
}

enum Role {
    Follower(Follower),
    Editor(Editor),
}

impl Connection {
    pub(super) fn new(guest: Guest, hub: Arc<Hub>, plan: Plan, version: &Arc<InstancePool>) -> Connection {
        let (version, recheck_at) = (Arc::downgrade(version), Instant::now() + RECHECK_INTERVAL);
        Connection {
            guest,
            hub,
            plan,
            version,
            recheck_at,
            failed_rechecks: 0,
            routine_recheck: None,
            recheck_now: Arc::default(),
            watched: Watches::default(),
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
        let mut timer = pin!(sleep_until(self.deadline(client)));
        loop {
            tokio::select! {
                // Revoked access takes effect before more data is sent.
                biased;
                () = self.recheck_now.notified() => Box::pin(self.recheck(&mut role, client, 0)).await?,
                Ok(()) = reloads.changed() => self.notice_reload()?,
                Some(ended) = OptionFuture::from(self.routine_recheck.as_mut()) => {
                    self.routine_recheck = None;
                    Box::pin(self.apply(ended.unwrap_or(Ok(None))?, &mut role, client, MAX_RETRIES)).await?;
                }
                () = &mut timer => {
                    if self.recheck_at <= Instant::now() {
                        self.routine_recheck = Some(AbortOnDropHandle::new(tokio::spawn(self.ask_guest())));
                    }
                    if client.last_sent.elapsed() >= KEEP_ALIVE {
                        Box::pin(client.keep_alive(self.plan.edit.is_some())).await?;
                    }
                }
                message = role.wait(client) => {
                    match (message?, &mut role) {
                        (Some(message), role) => Box::pin(self.receive(role, message, client)).await?,
                        (None, Role::Follower(follower)) => follower.send_next(&self.hub, &self.plan, client).await?,
                        (None, Role::Editor(editor)) => editor.send_next(&self.hub, client).await?,
                    }
                    continue;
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
        self.notice_reload()?;
        self.watch().await?;
        if let Some(edit) = &self.plan.edit {
            return Editor::join(&self.hub, edit.clone(), client).await.map(Role::Editor);
        }
        if !body.is_empty() {
            client.send_body(body).await?;
        }
        Follower::new(&self.hub, &self.plan, last_id.as_deref()).await.map(Role::Follower)
    }

    /// Keep-alives are due at whole seconds, so that one wake-up serves many connections.
    fn deadline(&self, client: &Transport) -> Instant {
        static EPOCH: LazyLock<Instant> = LazyLock::new(Instant::now);
        let seconds = (client.last_sent + KEEP_ALIVE).duration_since(*EPOCH).as_secs() + 1;
        self.recheck_at.min(*EPOCH + Duration::from_secs(seconds))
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
            return self.recheck(role, client, MAX_RETRIES).await;
        }
        match role {
            Role::Editor(editor) => editor.receive(&self.hub, message, client).await,
            Role::Follower(_) if self.plan.send => {
                client.send_event(self.guest.post(message).await?, None).await
            }
            Role::Follower(_) => Err(Close::new(Close::FORBIDDEN, "this connection takes no messages")),
        }
    }

    fn notice_reload(&mut self) -> Result<(), Close> {
        let latest = self.guest.version()?;
        self.hub.set_grant(latest.module.grant());
        if self.version.as_ptr() != Arc::as_ptr(&latest) {
            self.version = Arc::downgrade(&latest);
            let connections = Arc::strong_count(&self.hub) as f64;
            let delay = RELOAD_SPREAD.mul_f64(connections * rand::random::<f64>());
            self.recheck_at = self.recheck_at.min(Instant::now() + delay);
            if !self.plan.is_allowed(latest.module.grant().policy()) {
                self.recheck_now.notify_one();
            }
        }
        Ok(())
    }

    async fn watch(&mut self) -> Result<(), Close> {
        self.watched = self.hub.watch(&self.plan, &self.recheck_now).await?;
        // A value may have changed after the guest read it, and before it was watched.
        if !self.plan.recheck.is_empty() {
            self.recheck_now.notify_one();
        }
        Ok(())
    }

    /// Repeats the request. A routine recheck that is still running is outdated by that.
    fn ask_guest(&mut self) -> impl Future<Output = Result<Option<Plan>, Close>> + use<> {
        (self.routine_recheck, self.recheck_at) = (None, Instant::now() + RECHECK_INTERVAL);
        let (guest, hub) = (self.guest.clone(), self.hub.clone());
        async move {
            let _permit = hub.recheck_permits.acquire().await;
            guest.recheck().await
        }
    }

    /// Sends and accepts no data until the guest has responded.
    async fn recheck(&mut self, role: &mut Role, client: &mut Transport, retries: u8) -> Result<(), Close> {
        let plan = self.ask_guest().await?;
        self.apply(plan, role, client, retries).await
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
        if std::mem::replace(&mut self.plan, plan).recheck != self.plan.recheck {
            self.watch().await?;
        }
        Ok(())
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
