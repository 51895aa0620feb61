//! Sends a hocuspocus provider its receipts, once its edits are durable on `copies` nodes.

use super::close::Close;
use super::hub::Hub;
use super::transport::Transport;
use numax_yjs_protocols::hocuspocus::Reply;
use numax_yjs_protocols::{Frame, Receipts};
use tokio_util::task::AbortOnDropHandle;

#[derive(Default)]
pub(super) struct Confirmer {
    receipts: Receipts,
    /// One wait at a time. The edits that arrive meanwhile share the next one.
    state: State,
}

#[derive(Default)]
enum State {
    #[default]
    Idle,
    Waiting {
        count: usize,
        task: AbortOnDropHandle<bool>,
    },
    Durable {
        count: usize,
    },
    Failed,
}

impl Confirmer {
    /// Counts a message that was accepted.
    pub(super) fn count(&mut self, frame: &Frame) {
        if matches!(frame, Frame::SyncRequest(_)) {
            // The provider has reset its counter.
            self.state = State::Idle;
        }
        self.receipts.count(frame);
    }

    /// Starts to wait for the counted edits, which must all be committed.
    pub(super) fn start(&mut self, hub: &Hub) -> Result<(), Close> {
        if matches!(self.state, State::Idle) {
            let unknown =
                || Close::new(Close::RESTART, "reconnect to confirm the edits that were made offline");
            if let count @ 1.. = self.receipts.take().ok_or_else(unknown)? {
                let context = hub.context.clone();
                let task =
                    AbortOnDropHandle::new(tokio::spawn(async move { context.wait_for_copies().await }));
                self.state = State::Waiting { count, task };
            }
        }
        Ok(())
    }

    /// Waits until there is something to send. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        match &mut self.state {
            State::Idle => std::future::pending().await,
            State::Waiting { count, task } => {
                let is_durable = task.await.unwrap_or(false);
                self.state = if is_durable { State::Durable { count: *count } } else { State::Failed };
            }
            State::Durable { .. } | State::Failed => {}
        }
    }

    /// Sends the receipts that are due.
    pub(super) async fn send(&mut self, client: &mut Transport) -> Result<(), Close> {
        match self.state {
            State::Durable { count } => {
                self.state = State::Idle;
                for _ in 0..count {
                    client.send_binary(Reply::Saved.encode()).await?;
                }
                Ok(())
            }
            State::Failed => Err(Close::new(Close::TRY_LATER, "the node cannot save edits now; try again")),
            State::Idle | State::Waiting { .. } => Ok(()),
        }
    }
}
