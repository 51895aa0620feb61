//! The recent events of one source, shared by all of its connections.

use bytes::Bytes;
use std::collections::VecDeque;
use std::time::{Duration, Instant};
use tokio::sync::watch;

/// A channel keeps this many events and bytes. A single larger event is kept too.
const MAX_EVENTS: usize = 256;
const MAX_BYTES: usize = 1 << 20;

/// Older events are dropped by [`Channel::expire`].
pub(super) const MAX_AGE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Channel(watch::Sender<Ring>);

#[derive(Default)]
struct Ring {
    /// The position after the latest event.
    end: u64,
    /// Each with the writer or connection that caused it, and its time.
    events: VecDeque<(Bytes, Option<u64>, Instant)>,
    bytes: usize,
}

/// A position in a channel.
pub(super) struct Reader {
    ring: watch::Receiver<Ring>,
    pub(super) position: u64,
}

pub(super) enum Next {
    Event(Bytes),
    /// Events were lost. The reader is now at the end of the channel.
    Missed,
}

impl Channel {
    /// Appends an event. None stands for an event that could not be kept, which all readers then miss.
    pub(super) fn push(&self, event: Option<Bytes>, source: Option<u64>) {
        self.0.send_modify(|ring| {
            ring.end += 1;
            let Some(event) = event else {
                *ring = Ring { end: ring.end, ..Ring::default() };
                return;
            };
            ring.bytes += event.len();
            while (ring.events.len() >= MAX_EVENTS || ring.bytes > MAX_BYTES)
                && let Some((oldest, ..)) = ring.events.pop_front()
            {
                ring.bytes -= oldest.len();
            }
            ring.events.push_back((event, source, Instant::now()));
        });
    }

    /// Frees old events, without waking the readers.
    pub(super) fn expire(&self) {
        self.0.send_if_modified(|ring| {
            let old = ring.events.iter().take_while(|(.., time)| time.elapsed() > MAX_AGE).count();
            ring.bytes -= ring.events.drain(..old).map(|(event, ..)| event.len()).sum::<usize>();
            false
        });
    }

    pub(super) fn end(&self) -> u64 {
        self.0.borrow().end
    }

    /// A reader of the events from now on.
    pub(super) fn reader(&self) -> Reader {
        Reader { ring: self.0.subscribe(), position: self.end() }
    }
}

impl Ring {
    fn start(&self) -> u64 {
        self.end - self.events.len() as u64
    }
}

impl Reader {
    /// Moves to a position, if the channel still has all events after it.
    pub(super) fn seek(&mut self, position: u64) -> bool {
        let ring = self.ring.borrow();
        let is_kept = (ring.start()..=ring.end).contains(&position);
        if is_kept {
            self.position = position;
        }
        is_kept
    }

    /// Waits until the reader is behind. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        if self.ring.wait_for(|ring| ring.end > self.position).await.is_err() {
            std::future::pending().await
        }
    }

    /// Takes the next event that did not come from the source `own`.
    pub(super) fn take(&mut self, own: Option<u64>) -> Option<Next> {
        let ring = self.ring.borrow();
        let Some(skipped) = self.position.checked_sub(ring.start()) else {
            self.position = ring.end;
            return Some(Next::Missed);
        };
        let mut events = ring.events.iter().skip(skipped as usize).inspect(|_| self.position += 1);
        events
            .find(|(_, source, _)| own.is_none() || *source != own)
            .map(|(event, ..)| Next::Event(event.clone()))
    }
}
