//! One editor's part in the presence of its document. Nothing that the editor or others send here closes the connection.
//!
//! Cursors must not fill the socket, because edits and receipts would wait behind them. After [`WINDOW`] bytes, the client
//! gets a ping, and no more cursors until it responds. A slow client then receives only the latest states.

use super::close::Close;
use super::room::Room;
use super::transport::Transport;
use numax_yjs_protocols::{Frame, RawCursor};
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{oneshot, watch};

/// Bytes of cursors between two pings: half of the smallest send buffer of a socket.
const WINDOW: usize = 64 << 10;

pub(super) struct Cursors {
    room: Arc<Room>,
    connection: u64,
    changes: watch::Receiver<()>,
    /// Of the last change that was sent. None until [`Cursors::start`].
    position: Option<u64>,
    /// Whether there may be something to send.
    is_due: bool,
    sent_since_ping: usize,
    pong: Option<oneshot::Receiver<()>>,
    /// Whether the next awareness message is the client's announcement of its own state.
    expects_announcement: bool,
}

impl Cursors {
    pub(super) fn new(room: Arc<Room>) -> Cursors {
        Cursors {
            changes: room.cursor_changes.subscribe(),
            room,
            connection: rand::random(),
            position: None,
            is_due: false,
            sent_since_ping: 0,
            pong: None,
            expects_announcement: true,
        }
    }

    /// Starts to send cursors, unless that has happened. Call this after the node's first sync request: the client then
    /// sends its sync response before any echo, which sets echoes apart from its announcement.
    pub(super) async fn start(&mut self, client: &mut Transport) -> Result<(), Close> {
        if self.position.is_some() { Ok(()) } else { self.send_all(client).await }
    }

    /// Notes the client's sync response.
    pub(super) fn end_handshake(&mut self) {
        self.expects_announcement = false;
    }

    /// Starts again with the first cursor. The client gets a message even if there is none.
    pub(super) async fn send_all(&mut self, client: &mut Transport) -> Result<(), Close> {
        (self.position, self.is_due) = (Some(0), true);
        self.send_next(client).await?;
        if self.is_due { Ok(()) } else { client.send_binary(Frame::Cursors(Vec::new()).encode()).await }
    }

    /// Waits until there may be something to send. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        if let Some(pong) = &mut self.pong {
            if pong.await.is_ok() {
                self.room.update(|presence| presence.confirm(self.connection));
            }
            self.pong = None;
        } else if !self.is_due {
            // The room owns the sender.
            let _ = self.changes.changed().await;
        }
        self.is_due = true;
    }

    /// Sends the next cursors, and a ping if one is due.
    pub(super) async fn send_next(&mut self, client: &mut Transport) -> Result<(), Close> {
        if !self.is_due || self.pong.is_some() {
            return Ok(());
        }
        let (message, is_challenged) = {
            let presence = self.room.presence();
            let message = self.position.as_mut().and_then(|at| presence.read(self.connection, at));
            (message, presence.needs_ping(self.connection))
        };
        self.is_due = message.is_some();
        if let Some(message) = message {
            self.sent_since_ping += message.len();
            client.send_binary(message).await?;
        }
        if is_challenged || self.sent_since_ping >= WINDOW {
            (self.pong, self.sent_since_ping) = (Some(client.ping().await?), 0);
        }
        Ok(())
    }

    /// Handles the states of one awareness message. A `name` that is not empty replaces the user's name in them.
    pub(super) fn receive(&mut self, cursors: &[RawCursor], name: &str) {
        let is_announced = std::mem::take(&mut self.expects_announcement) && cursors.len() == 1;
        for cursor in cursors {
            if !self.room.presence().is_new(self.connection, cursor, is_announced) {
                continue;
            }
            // A large state is parsed without the room's lock.
            let stored = cursor.check().and_then(|cursor| cursor.named(name)).and_then(|cursor| {
                self.room
                    .update(|presence| presence.set(self.connection, cursor, is_announced, Instant::now()))
            });
            if let Err(reason) = stored {
                self.room.log_dropped(&reason);
            }
        }
    }
}

impl Drop for Cursors {
    fn drop(&mut self) {
        self.room.update(|presence| presence.leave(self.connection, Instant::now()));
        self.room.wake.notify_one();
    }
}
