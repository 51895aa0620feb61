//! A WebSocket of `@hocuspocus/provider`, which carries many documents.
//!
//! The socket opens without a guest, because tokens arrive in messages. Each document then becomes a [`Connection`] in a
//! task of its own, with its own request to the guest and its own rechecks. This file only routes their messages.
//!
//! A token message opens a document. Provider 2 sends none if it has no token, so a sync request also opens a document.
//! The guest then decides as it does for an empty token.

use super::connection::Connection;
use super::guest::Guest;
use crate::grant::Quota;
use crate::live::{Close, Hub, Output, Transport};
use bytes::Bytes;
use futures_util::future::OptionFuture;
use numax_limits::{LivePermit, LivePool, Reservation};
use numax_yjs_protocols::hocuspocus::{Address, FrameKind, PING, PONG, Reply, Request};
use std::collections::{HashMap, VecDeque};
use std::convert::Infallible;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, interval_at, sleep};

/// Open documents of one socket.
const MAX_DOCUMENTS: usize = 100;

/// Messages that wait for a document's task, or for the socket. Then their sender waits.
const QUEUE: usize = 8;

/// How long a client has to open its first document.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the refusal of a document without a token is held back. A provider that is still fetching its token can send a
/// sync request first, and provider 2 gives up after one refusal.
const TOKEN_WAIT: Duration = Duration::from_secs(3);

/// Refused tokens that a socket remembers.
const MAX_REFUSED: usize = 1000;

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
    sender: mpsc::Sender<(Arc<Address>, Output)>,
    output: mpsc::Receiver<(Arc<Address>, Output)>,
    /// Hashes of the addresses that were refused with a token. Their sync requests must not open them without one.
    refused: VecDeque<u64>,
    /// Ends when the guest has decided on the socket's first document. The socket reads nothing meanwhile: it takes only
    /// small messages until a document is granted, and a large awareness state may follow the token.
    first_decision: Option<oneshot::Receiver<()>>,
}

struct Document {
    input: mpsc::Sender<Bytes>,
    has_token: bool,
    has_synced: bool,
    /// A close message before the first sync response may come from the offline queue of an earlier provider with the
    /// same name. It takes effect only if no sync response follows.
    closing_since: Option<Instant>,
}

impl Socket {
    pub(super) fn new(shared: Shared) -> Socket {
        let (sender, output) = mpsc::channel(QUEUE);
        let (documents, tasks, refused) = Default::default();
        Socket { shared: Arc::new(shared), documents, tasks, sender, output, refused, first_decision: None }
    }

    /// Serves the client until there is a reason to close.
    pub(super) async fn run(&mut self, client: &mut Transport) -> Result<Infallible, Close> {
        let mut timer = interval_at(Instant::now() + OPEN_TIMEOUT, OPEN_TIMEOUT);
        loop {
            tokio::select! {
                message = client.receive(), if self.first_decision.is_none() => {
                    Box::pin(self.receive(message?, client)).await?;
                }
                Some(_) = OptionFuture::from(self.first_decision.as_mut()) => self.first_decision = None,
                Some((address, output)) = self.output.recv() => self.send(&address, output, client).await?,
                Some(ended) = self.tasks.join_next() => Box::pin(self.end_document(ended, client)).await?,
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
        let request = Request::decode(&payload).map_err(invalid)?;
        if request == Request::Frame(FrameKind::SyncRequest) && self.opens_without_token(&address) {
            self.open_document(address.clone(), None, client).await?;
        }
        let input = match (&request, self.documents.get_mut(&address)) {
            (Request::Token(_), Some(document)) if document.has_token && document.closing_since.is_none() => {
                document.input.clone()
            }
            (Request::Token(token), _) => return self.open_document(address, Some(token), client).await,
            (Request::Frame(kind), Some(document)) => {
                if *kind == FrameKind::SyncResponse {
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
        let payload = match self.shared.hub.counted(payload) {
            // The client repeats its state within 15 s.
            Err(_) if request == Request::Frame(FrameKind::Presence) => return Ok(()),
            counted => counted?,
        };
        let mut delivery = std::pin::pin!(input.send(payload));
        loop {
            tokio::select! {
                // If the task has ended, `run` reports why.
                _ = &mut delivery => return Ok(()),
                // The task may be waiting to send.
                Some((address, output)) = self.output.recv() => self.send(&address, output, client).await?,
            }
        }
    }

    /// Whether a sync request for this address comes from a new provider that has no token.
    fn opens_without_token(&self, address: &Address) -> bool {
        match self.documents.get(address) {
            Some(document) => !document.has_token && document.closing_since.is_some(),
            None => !self.refused.contains(&self.hash(address)),
        }
    }

    fn hash(&self, address: &Address) -> u64 {
        self.documents.hasher().hash_one(address)
    }

    fn remember_refusal(&mut self, address: &Address) {
        let hash = self.hash(address);
        self.refused.truncate(MAX_REFUSED - 1);
        self.refused.push_front(hash);
    }

    async fn open_document(
        &mut self,
        address: Address,
        token: Option<&[u8]>,
        client: &mut Transport,
    ) -> Result<(), Close> {
        let hash = self.hash(&address);
        self.refused.retain(|refused| *refused != hash);
        self.documents.remove(&address);
        self.make_room(client).await?;
        if self.documents.len() >= MAX_DOCUMENTS {
            if token.is_some() {
                self.remember_refusal(&address);
            }
            let reason = format!("a socket can have {MAX_DOCUMENTS} documents; open another socket");
            return client.send_to(&address, Reply::Denied(&reason).encode()).await;
        }
        let address = Arc::new(address);
        let (input, messages) = mpsc::channel(QUEUE);
        let document = Document { input, has_token: token.is_some(), has_synced: false, closing_since: None };
        self.documents.insert(address.clone(), document);
        let transport = Transport::hocuspocus(address.clone(), messages, self.sender.clone());
        let shared = self.shared.clone();
        let token = token.map(<[u8]>::to_vec);
        let (deciding, decision) = oneshot::channel();
        self.first_decision = (!shared.is_authorised.load(Relaxed)).then_some(decision);
        self.tasks.spawn(async move {
            let Err(close) = shared.serve_document(address.document(), token, transport, deciding).await;
            (address, close)
        });
        Ok(())
    }

    /// Keeps documents that the client has closed from counting towards the limit.
    async fn make_room(&mut self, client: &mut Transport) -> Result<(), Close> {
        if self.documents.len() >= MAX_DOCUMENTS
            && let Some(oldest) = self.documents.values().filter_map(|it| it.closing_since).min()
        {
            self.documents.retain(|_, it| it.closing_since != Some(oldest));
        }
        // The task of a closed document first saves the edits in its queue.
        while self.tasks.len() >= 2 * MAX_DOCUMENTS {
            tokio::select! {
                Some((address, output)) = self.output.recv() => self.send(&address, output, client).await?,
                Some(ended) = self.tasks.join_next() => self.end_document(ended, client).await?,
            }
        }
        Ok(())
    }

    /// False for a task whose provider has left. Its receipts must not reach a new provider with the same address.
    fn is_current(&self, address: &Arc<Address>) -> bool {
        self.documents.get_key_value(address).is_some_and(|(current, _)| Arc::ptr_eq(current, address))
    }

    async fn send(
        &self,
        address: &Arc<Address>,
        output: Output,
        client: &mut Transport,
    ) -> Result<(), Close> {
        match output {
            _ if !self.is_current(address) => Ok(()),
            Output::Payload(payload) => client.send_to(address, payload).await,
            Output::Ping(pong) => client.send_ping(pong).await,
        }
    }

    async fn end_document(
        &mut self,
        ended: Result<(Arc<Address>, Close), JoinError>,
        client: &mut Transport,
    ) -> Result<(), Close> {
        let (address, close) = ended.map_err(|_| Close::new(Close::TRY_LATER, "internal error"))?;
        let address = &address;
        if !self.is_current(address) {
            return Ok(());
        }
        for _ in 0..QUEUE {
            let Ok((address, output)) = self.output.try_recv() else { break };
            self.send(&address, output, client).await?;
        }
        if self.documents.remove(address).is_some_and(|document| document.has_token) {
            self.remember_refusal(address);
        }
        // A provider opens its document again only on a new socket.
        if !(4400..4500).contains(&close.code) {
            return Err(close);
        }
        // Provider 2 throws on a close message, but it stops listening after the denial.
        client.send_to(address, Reply::Denied(&close.reason).encode()).await?;
        client.send_to(address, Reply::Closed(&close.reason).encode()).await
    }
}

impl Drop for Socket {
    /// Each task saves the edits in its queue, and then ends.
    fn drop(&mut self) {
        self.tasks.detach_all();
    }
}

impl Shared {
    /// Serves one document. `deciding` is dropped when the document is granted or refused.
    async fn serve_document(
        &self,
        name: &str,
        token: Option<Vec<u8>>,
        mut client: Transport,
        deciding: oneshot::Sender<()>,
    ) -> Result<Infallible, Close> {
        let admitted = Box::pin(self.admit(name, token.as_deref().unwrap_or_default())).await;
        drop(deciding);
        let (mut connection, _permits) = match admitted {
            Ok(admitted) => admitted,
            Err(close) => {
                drop(client);
                if token.is_none() {
                    sleep(TOKEN_WAIT).await;
                }
                return Err(close);
            }
        };
        connection.run(&mut client, Bytes::new(), None).await.map_err(|close| match close.code {
            // On a new socket the provider sends a fresh token.
            Close::UNAUTHORIZED => Close::new(Close::RESTART, "the token is no longer valid; reconnect"),
            _ => close,
        })
    }

    /// Asks the guest, and acquires what the document needs.
    async fn admit(
        &self,
        name: &str,
        token: &[u8],
    ) -> Result<(Connection, (LivePermit, Reservation)), Close> {
        let mut guest = self.guest.for_document(name)?;
        if guest.version().is_err() && self.guest.version().is_ok() {
            return Err(Close::new(Close::FORBIDDEN, "another module has the route of this document's name"));
        }
        guest.set_token(token)?;
        let memory = self.hub.reserve(guest.size() + token.len())?;
        let (plan, version) = guest.open_document().await?;
        let grant = version.module.grant();
        let Some(permit) = self.permits.try_acquire(grant.account()) else {
            grant.exceeded(Quota::Connections);
            return Err(Close::new(Close::TRY_LATER, "the module has too many live connections; try again"));
        };
        self.is_authorised.store(true, Relaxed);
        Ok((Connection::new(guest, self.hub.clone(), plan, &version), (permit, memory)))
    }
}
