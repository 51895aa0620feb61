//! One editor's connection to a document, by y-websocket or hocuspocus.

use super::channel::{Next, Reader};
use super::close::Close;
use super::confirmer::Confirmer;
use super::cursors::Cursors;
use super::hub::Hub;
use super::room::Room;
use super::transport::Transport;
use crate::session::live::Edit;
use crate::session::{Session, SessionError};
use bytes::Bytes;
use futures_util::future::OptionFuture;
use numax_crdt::text::EditError;
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError, WriterId};
use numax_yjs_protocols::hocuspocus::{Address, FrameKind, Reply, Request};
use numax_yjs_protocols::{Dropped, Frame, RawCursor};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// Bytes of memory up to which a document is edited on the connection's thread. A thread switch would cost more.
const SMALL_DOCUMENT: u64 = 64 << 10;

/// How long the remaining edits of a broken connection are read.
const DRAIN_TIME: Duration = Duration::from_secs(2);

/// A Yjs update without edits.
const EMPTY_UPDATE: &[u8] = &[0, 0];

const WRONG_URL: &str =
    "this URL is one y-websocket document; hocuspocus connects to the path before /* in http.yjs";

pub(crate) struct Editor {
    access: Edit,
    room: Arc<Room>,
    updates: Reader,
    cursors: Cursors,
    has_received: bool,
    /// Of the client's latest edit, which need not be sent back.
    writer: Option<WriterId>,
    last_edit: Option<Instant>,
    /// Whether the client owes the response to a sync request.
    is_syncing: bool,
    /// Only hocuspocus has receipts.
    confirmer: Option<Box<Confirmer>>,
}

impl Editor {
    /// Joins the document, asks for the client's edits, and sends the current cursors.
    /// A hocuspocus provider gets both after its own sync request.
    pub(crate) async fn join(hub: &Hub, access: Edit, client: &mut Transport) -> Result<Editor, Close> {
        let room = hub.room(&access.key).await?;
        let updates = room.updates.reader();
        let cursors = Cursors::new(room.clone());
        let mut editor = Editor {
            access,
            room,
            updates,
            cursors,
            has_received: false,
            writer: None,
            last_edit: None,
            is_syncing: false,
            confirmer: client.is_hocuspocus().then(Box::default),
        };
        if client.is_hocuspocus() {
            client.send_binary(Reply::Authenticated { write: editor.access.write }.encode()).await?;
        } else {
            editor.request_sync(hub, client).await?;
            editor.cursors.start(client).await?;
        }
        Ok(editor)
    }

    /// Waits until there is something to send. Cancel-safe.
    pub(crate) async fn ready(&mut self) {
        let receipts = OptionFuture::from(self.confirmer.as_deref_mut().map(Confirmer::ready));
        tokio::select! {
            Some(()) = receipts => {}
            () = self.updates.ready() => {}
            () = self.cursors.ready() => {}
        }
    }

    /// Applies a recheck. A client that may now write is asked for the edits that were refused.
    pub(crate) async fn set_access(
        &mut self,
        hub: &Hub,
        access: Edit,
        client: &mut Transport,
    ) -> Result<(), Close> {
        let could_write = std::mem::replace(&mut self.access, access).write;
        if client.is_hocuspocus() && self.access.write != could_write {
            // A new connection gives the provider its scope, and resets its count of unsaved edits.
            return Err(Close::new(Close::RESTART, "the access to a document has changed; reconnect"));
        }
        if self.access.write && !could_write { self.request_sync(hub, client).await } else { Ok(()) }
    }

    /// Sends the next update and the next cursor. If the client has left, saves the edits that it sent before.
    pub(crate) async fn send_next(&mut self, hub: &Hub, client: &mut Transport) -> Result<(), Close> {
        let sent = self.send_events(hub, client).await;
        self.drain_if_gone(sent, hub, client).await
    }

    /// Returns the result of a send. If it says that the client has left, first saves the edits that the client sent before.
    pub(crate) async fn drain_if_gone(
        &mut self,
        sent: Result<(), Close>,
        hub: &Hub,
        client: &mut Transport,
    ) -> Result<(), Close> {
        if self.access.write && sent.as_ref().is_err_and(|close| close.code == Close::GONE) {
            let drain = Box::pin(async {
                while let Ok(message) = client.receive().await {
                    let _ = self.receive(hub, message, client).await;
                }
            });
            let _ = timeout(DRAIN_TIME, drain).await;
        }
        sent
    }

    async fn send_events(&mut self, hub: &Hub, client: &mut Transport) -> Result<(), Close> {
        if let Some(confirmer) = &mut self.confirmer {
            Box::pin(confirmer.send(client)).await?;
            self.start_confirming(hub)?;
        }
        match self.updates.take(self.writer) {
            Some(Next::Event(update)) => client.send_binary(update).await?,
            Some(Next::Missed) => Box::pin(self.send_diff(hub, None, Frame::Update, client)).await?,
            None => {}
        }
        self.cursors.send_next(client).await
    }

    /// Handles a message of the client.
    pub(crate) async fn receive(
        &mut self,
        hub: &Hub,
        message: Bytes,
        client: &mut Transport,
    ) -> Result<(), Close> {
        let may_be_hocuspocus = !std::mem::replace(&mut self.has_received, true) && !client.is_hocuspocus();
        if RawCursor::is_message(&message) {
            match RawCursor::split(message.clone()) {
                Ok(cursors) => self.cursors.receive(&cursors, &self.access.name),
                Err(_) if may_be_hocuspocus && opens_hocuspocus(message) => {
                    return Err(Close::new(Close::INVALID, WRONG_URL));
                }
                Err(error) => self.room.log_dropped(&Dropped::Unreadable(error)),
            }
            return Ok(());
        }
        let frame = Frame::decode(message.clone()).map_err(|error| {
            match may_be_hocuspocus && opens_hocuspocus(message) {
                true => Close::new(Close::INVALID, WRONG_URL),
                false => Close::new(Close::INVALID, format!("not a y-websocket message: {error}")),
            }
        })?;
        if matches!(frame, Frame::SyncResponse(_)) {
            self.is_syncing = false;
            self.cursors.end_handshake();
        }
        match &frame {
            Frame::SyncRequest(vector) => {
                self.send_diff(hub, Some(vector.clone()), Frame::SyncResponse, client).await?;
                if client.is_hocuspocus() {
                    // The provider expects a receipt for each of its requests. Its response earns that receipt.
                    self.request_sync(hub, client).await?;
                    self.cursors.start(client).await?;
                }
            }
            // A read-only client may have edits of others that have not reached this node yet.
            Frame::SyncResponse(_) if !self.access.write && !client.is_hocuspocus() => {}
            Frame::SyncResponse(update) | Frame::Update(update) if !self.access.write => {
                // After concurrent formatting, Yjs deletes redundant marks without any action of the user.
                let only_deletes = update.first() == Some(&0);
                if only_deletes && !client.is_hocuspocus() && self.read(hub, 0, Draft::text_is_rich).await? {
                    return Ok(());
                }
                let update = update.clone();
                if self.read(hub, update.len(), move |draft, key| has_new_edits(draft, key, &update)).await? {
                    if client.is_hocuspocus() {
                        return client.send_binary(Reply::NotSaved.encode()).await;
                    }
                    return Err(Close::new(
                        Close::FORBIDDEN,
                        "this connection is read-only; the edit was not saved",
                    ));
                }
            }
            Frame::SyncResponse(update) => match self.write(hub, update.clone()).await {
                // The client may have received an edit from another node, but not yet what it builds on.
                Err(error) if is_gap(&error) && client.is_hocuspocus() => {
                    return Err(Close::new(Close::TRY_LATER, EditError::Missing.to_string()));
                }
                result => result?,
            },
            Frame::Update(update) => match self.write(hub, update.clone()).await {
                // The sync response will contain this edit together with those that it builds on.
                Err(error) if is_gap(&error) => self.request_sync(hub, client).await?,
                result => result?,
            },
            // Handled above.
            Frame::Cursors(_) => {}
            Frame::CursorQuery => self.cursors.send_all(client).await?,
        }
        if let Some(confirmer) = &mut self.confirmer {
            confirmer.count(&frame);
        }
        self.start_confirming(hub)
    }

    /// While a sync response is due, some counted edits may not be committed.
    fn start_confirming(&mut self, hub: &Hub) -> Result<(), Close> {
        match &mut self.confirmer {
            Some(confirmer) if !self.is_syncing => confirmer.start(hub),
            _ => Ok(()),
        }
    }

    async fn request_sync(&mut self, hub: &Hub, client: &mut Transport) -> Result<(), Close> {
        if std::mem::replace(&mut self.is_syncing, true) {
            return Ok(());
        }
        let message = Frame::SyncRequest(self.read(hub, 0, Draft::text_state_vector).await?).encode();
        client.send_binary(hub.context.counted(message)?).await
    }

    async fn send_diff(
        &self,
        hub: &Hub,
        vector: Option<Bytes>,
        frame: fn(Bytes) -> Frame,
        client: &mut Transport,
    ) -> Result<(), Close> {
        let input = vector.as_ref().map_or(0, Bytes::len);
        let diff = self.read(hub, input, move |draft, key| draft.text_diff(key, vector.as_deref())).await?;
        let message = hub.context.counted(frame(diff).into_bytes())?;
        client.send_binary(message).await
    }

    async fn read<T: Send + 'static>(
        &self,
        hub: &Hub,
        input: usize,
        step: impl FnMut(&mut Draft, &Key) -> Result<T, DraftError> + Send + 'static,
    ) -> Result<T, SessionError> {
        let key = self.access.key.clone();
        hub.context.read(|mut session| async move { session.step_apart(key, input, step).await }).await
    }

    async fn write(&mut self, hub: &Hub, update: Bytes) -> Result<(), SessionError> {
        if update != EMPTY_UPDATE {
            if let Some(beat) = hub.rhythm.delay(Instant::now(), self.last_edit) {
                sleep_until(beat).await;
            }
            self.writer = Some(hub.context.run(|session| commit(session, &self.access.key, update)).await?);
            self.last_edit = Some(Instant::now());
        }
        Ok(())
    }
}

/// Whether an update was refused because it builds on edits that this node lacks.
fn is_gap(error: &SessionError) -> bool {
    matches!(error, SessionError::Invalid(reason) if *reason == EditError::Missing.to_string())
}

/// Whether a hocuspocus provider could begin with this message.
fn opens_hocuspocus(message: Bytes) -> bool {
    let request = Address::split(message).and_then(|(_, payload)| Request::decode(&payload));
    matches!(request, Ok(Request::Token(_) | Request::Frame(FrameKind::SyncRequest)))
}

/// Commits an update. One that exceeds a batch takes several turns, and becomes visible with the last.
async fn commit(mut session: Session, key: &Key, update: Bytes) -> Result<WriterId, SessionError> {
    let bytes = update.len();
    let name = key.as_str().unwrap_or_default();
    let upload = match bytes > numax_yjs::PIECE {
        true => {
            session
                .step_apart(key.clone(), bytes, move |draft, key| draft.text_split_update(key, &update))
                .await?
        }
        false => numax_yjs::Upload::Whole(update),
    };
    match upload {
        numax_yjs::Upload::Whole(update) => commit_turn(&mut session, key, update).await?,
        numax_yjs::Upload::Pieces(pieces) => {
            let _held = session.hold_bytes(bytes)?;
            for piece in &pieces {
                let key = session.writable(Kind::Doc, name, piece.size())?;
                session.step(|draft| draft.text_stage(&key, piece)).await?;
                session.commit().await.map_err(|error| SessionError::Unavailable(error.to_string()))?;
            }
            session.edit(key.clone(), 0, move |draft, key| draft.text_publish(key, &pieces)).await?;
            session.commit().await.map_err(|error| SessionError::Unavailable(error.to_string()))?;
        }
    }
    Ok(session.writer())
}

/// Commits an update as one turn of the module.
async fn commit_turn(session: &mut Session, key: &Key, update: Bytes) -> Result<(), SessionError> {
    let bytes = update.len();
    let key = session.writable(Kind::Doc, key.as_str().unwrap_or_default(), bytes)?;
    let weight =
        session.step(|draft| draft.text_hold(&key).and_then(|()| draft.text_weight(&key, bytes))).await?;
    if weight <= SMALL_DOCUMENT {
        session.step(|draft| draft.text_apply_update(&key, &update).map(|()| draft.finish_texts())).await?;
    } else {
        session.edit(key, bytes, move |draft, key| draft.text_apply_update(key, &update)).await?;
    }
    session.commit().await.map_err(|error| SessionError::Unavailable(error.to_string()))?;
    Ok(())
}

/// Whether an update would change the document. One that a client has loaded from its own storage does not.
fn has_new_edits(draft: &mut Draft, key: &Key, update: &[u8]) -> Result<bool, DraftError> {
    draft.text_has_news(key, update)
}
