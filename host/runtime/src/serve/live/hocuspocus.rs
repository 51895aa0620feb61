//! A WebSocket of `@hocuspocus/provider`, which carries many documents.
//!
//! The socket opens without a guest, because tokens arrive in messages. Each document then becomes a [`Connection`] in a
//! task of its own, with its own request to the guest and its own rechecks. This file only routes their messages.

use super::connection::Connection;
use super::guest::Guest;
use crate::grant::Quota;
use crate::live::{Close, Hub, Transport};
use bytes::Bytes;
use numax_limits::LivePool;
use numax_live::hocuspocus::{Address, PING, PONG, Reply, Request};
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, interval_at};

/// Open documents of one socket.
const MAX_DOCUMENTS: usize = 100;

/// Messages that wait for a document's task, or for the socket. Then their sender waits.
const QUEUE: usize = 8;

/// How long a client has to open its first document.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a socket stays open after its last document. The provider gives up after the same silence.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// What the documents of one socket share.
pub(super) struct Shared {
    /// The request that opened the socket.
    pub(super) guest: Guest,
    pub(super) hub: Arc<Hub>,
    pub(super) permits: Arc<LivePool>,
    /// Whether the guest has granted any document.
    pub(super) is_authorised: Arc<AtomicBool>,
}

pub(super) struct Socket {
    shared: Arc<Shared>,
    documents: HashMap<Arc<Address>, Document>,
    tasks: JoinSet<(Arc<Address>, Close)>,
    sender: mpsc::Sender<(Arc<Address>, Bytes)>,
    output: mpsc::Receiver<(Arc<Address>, Bytes)>,
}

struct Document {
    input: mpsc::Sender<Bytes>,
    has_synced: bool,
    /// A close message before the first sync response may come from the offline queue of an earlier provider with the
    /// same name. It takes effect only if no sync response follows.
    closing_since: Option<Instant>,
}

impl Socket {
    pub(super) fn new(shared: Shared) -> Socket {
        let (sender, output) = mpsc::channel(QUEUE);
        Socket { shared: Arc::new(shared), documents: HashMap::new(), tasks: JoinSet::new(), sender, output }
    }

    /// Serves the client until there is a reason to close.
    pub(super) async fn run(&mut self, client: &mut Transport) -> Result<Infallible, Close> {
        let mut timer = interval_at(Instant::now() + OPEN_TIMEOUT, OPEN_TIMEOUT);
        loop {
            tokio::select! {
                message = client.receive() => Box::pin(self.receive(message?, client)).await?,
                Some((address, payload)) = self.output.recv() => self.send(&address, payload, client).await?,
                Some(ended) = self.tasks.join_next() => {
                    let (address, close) = ended.map_err(|_| Close::new(Close::TRY_LATER, "internal error"))?;
                    Box::pin(self.end_document(&address, close, client)).await?;
                }
                _ = timer.tick() => {
                    self.documents.retain(|_, it| it.closing_since.is_none_or(|at| at.elapsed() < IDLE_TIMEOUT));
                    let is_idle = self.documents.is_empty() && client.last_sent.elapsed() > IDLE_TIMEOUT;
                    if is_idle || !self.shared.is_authorised.load(Relaxed) {
                        return Err(Close::new(Close::TRY_LATER, "no document is open on this socket"));
                    }
                }
            }
        }
    }

    async fn receive(&mut self, message: Bytes, client: &mut Transport) -> Result<(), Close> {
        match &message[..] {
            PING => return client.send_binary(PONG.into()).await,
            PONG => return Ok(()),
            _ => {}
        }
        let invalid = |error| {
            Close::new(
                Close::INVALID,
                format!("not a hocuspocus message (y-websocket needs a room name): {error}"),
            )
        };
        let (address, payload) = Address::split(message).map_err(invalid)?;
        let input = match (Request::decode(&payload).map_err(invalid)?, self.documents.get_mut(&address)) {
            (Request::Token(_), Some(document)) if document.closing_since.is_none() => document.input.clone(),
            (Request::Token(token), _) => return self.open_document(address, &token, client).await,
            (Request::Frame { is_sync_response }, Some(document)) => {
                if is_sync_response {
                    (document.has_synced, document.closing_since) = (true, None);
                }
                document.input.clone()
            }
            (Request::Close, Some(document)) => {
                document.closing_since = Some(Instant::now());
                if document.has_synced {
                    self.documents.remove(&address);
                }
                return Ok(());
            }
            // An edit that arrives before its token is sent again in the sync response.
            (Request::Stateless, _) | (_, None) => return Ok(()),
        };
        let mut delivery = std::pin::pin!(input.send(self.shared.hub.counted(payload)?));
        loop {
            tokio::select! {
                // If the task has ended, `run` reports why.
                _ = &mut delivery => return Ok(()),
                // The task may be waiting to send.
                Some((address, payload)) = self.output.recv() => self.send(&address, payload, client).await?,
            }
        }
    }

    async fn open_document(
        &mut self,
        address: Address,
        token: &[u8],
        client: &mut Transport,
    ) -> Result<(), Close> {
        self.documents.remove(&address);
        if self.documents.len() >= MAX_DOCUMENTS {
            let reason = format!("a socket can have {MAX_DOCUMENTS} documents; open another socket");
            return client.send_to(&address, Reply::Denied(&reason).encode()).await;
        }
        if self.tasks.len() >= 2 * MAX_DOCUMENTS {
            return Err(Close::new(Close::TRY_LATER, "too many documents are still closing; try again"));
        }
        let (address, (input, messages)) = (Arc::new(address), mpsc::channel(QUEUE));
        self.documents.insert(address.clone(), Document { input, has_synced: false, closing_since: None });
        let transport = Transport::hocuspocus(address.clone(), messages, self.sender.clone());
        let (shared, token) = (self.shared.clone(), token.to_vec());
        self.tasks.spawn(async move {
            let Err(close) = shared.serve_document(address.document(), token, transport).await;
            (address, close)
        });
        Ok(())
    }

    /// False for a task whose provider has left. Its receipts must not reach a new provider with the same address.
    fn is_current(&self, address: &Arc<Address>) -> bool {
        self.documents.get_key_value(address).is_some_and(|(current, _)| Arc::ptr_eq(current, address))
    }

    async fn send(
        &self,
        address: &Arc<Address>,
        payload: Bytes,
        client: &mut Transport,
    ) -> Result<(), Close> {
        if self.is_current(address) { client.send_to(address, payload).await } else { Ok(()) }
    }

    async fn end_document(
        &mut self,
        address: &Arc<Address>,
        close: Close,
        client: &mut Transport,
    ) -> Result<(), Close> {
        if !self.is_current(address) {
            return Ok(());
        }
        for _ in 0..QUEUE {
            let Ok((address, payload)) = self.output.try_recv() else { break };
            self.send(&address, payload, client).await?;
        }
        self.documents.remove(address);
        // A provider opens its document again only on a new socket.
        if !(4400..4500).contains(&close.code) {
            return Err(close);
        }
        client.send_to(address, Reply::Closed(&close.reason).encode()).await?;
        client.send_to(address, Reply::Denied(&close.reason).encode()).await
    }
}

impl Drop for Socket {
    /// Each task saves the edits in its queue, and then ends.
    fn drop(&mut self) {
        self.tasks.detach_all();
    }
}

impl Shared {
    async fn serve_document(
        &self,
        name: &str,
        token: Vec<u8>,
        mut client: Transport,
    ) -> Result<Infallible, Close> {
        let mut guest = self.guest.for_document(name)?;
        if guest.version().is_err() && self.guest.version().is_ok() {
            return Err(Close::new(Close::FORBIDDEN, "another module has the route of this document's name"));
        }
        guest.set_token(&token)?;
        let _memory = self.hub.reserve(guest.size() + token.len())?;
        let (plan, version) = Box::pin(guest.open_document()).await?;
        let grant = version.module.grant();
        let Some(_permit) = self.permits.try_acquire(grant.account()) else {
            grant.exceeded(Quota::Connections);
            return Err(Close::new(Close::TRY_LATER, "the module has too many live connections; try again"));
        };
        self.is_authorised.store(true, Relaxed);
        let mut connection = Connection::new(guest, self.hub.clone(), plan, &version);
        drop(version);
        connection.run(&mut client, Bytes::new(), None).await.map_err(|close| match close.code {
            // On a new socket the provider sends a fresh token.
            Close::UNAUTHORIZED => Close::new(Close::RESTART, "the token is no longer valid; reconnect"),
            _ => close,
        })
    }
}
