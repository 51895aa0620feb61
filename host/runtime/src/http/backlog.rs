//! Streams of HTTP/2 that have not begun, because their connection has enough under way.
//!
//! A page asks for a hundred images at once, and its line takes them one by one. Were each to hold a place meanwhile, a few visitors would
//! fill a small node. Here they hold only their heads, as they would wait in the browser with HTTP/1.

use super::connections::Deferred;
use http::HeaderMap;
use std::time::Duration;
use tokio::time::Instant;

/// How often it is seen whether the line is what holds the streams up.
const LOOK: Duration = Duration::from_millis(100);

/// After so many looks in vain there is room for one more: those under way may be long downloads, or streams of events.
const PATIENCE: u32 = 20;

/// Those of one connection, the most urgent first.
pub(super) struct Backlog<T> {
    waiting: Vec<(u8, Deferred, T)>,
    /// Streams under way that do not count. They wait for something else than the line, perhaps for hours.
    excused: usize,
    /// Those that do not count even while the line is busy.
    lasting: usize,
    next_look: Instant,
    looks: u32,
}

impl<T> Backlog<T> {
    pub(super) fn new() -> Self {
        Backlog { waiting: Vec::new(), excused: 0, lasting: 0, next_look: Instant::now(), looks: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    pub(super) fn retain(&mut self, mut is_wanted: impl FnMut(&mut T) -> bool) {
        self.waiting.retain_mut(|(.., stream)| is_wanted(stream));
    }

    pub(super) fn push(&mut self, urgency: u8, room: Deferred, stream: T) {
        if self.waiting.is_empty() {
            (self.next_look, self.looks) = (Instant::now() + LOOK, 0);
        }
        let at = self.waiting.partition_point(|(other, ..)| *other <= urgency);
        self.waiting.insert(at, (urgency, room, stream));
    }

    /// One that can begin beside so many that are `running`.
    pub(super) fn pop(&mut self, running: usize) -> Option<T> {
        let counted = running.saturating_sub(self.excused.max(self.lasting));
        let Some(at) = self.waiting.iter().position(|(_, room, _)| counted < room.at_once()) else {
            (self.excused, self.lasting) = (self.excused.min(running), self.lasting.min(running));
            if self.waiting.is_empty() {
                self.waiting = Vec::new();
            }
            return None;
        };
        self.looks = 0;
        Some(self.waiting.remove(at).2)
    }

    /// Returns when it is time to [look](Self::look).
    pub(super) fn next_look(&self) -> impl Future<Output = ()> + use<T> {
        let next = self.waiting.first().map(|_| self.next_look);
        async move {
            match next {
                Some(next) => tokio::time::sleep_until(next).await,
                None => std::future::pending().await,
            }
        }
    }

    pub(super) fn look(&mut self, is_backed_up: bool, running: usize) {
        self.excused = if is_backed_up { 0 } else { running };
        (self.next_look, self.looks) = (Instant::now() + LOOK, self.looks + 1);
        if let Some((_, first, _)) = self.waiting.first().filter(|_| self.looks >= PATIENCE) {
            self.lasting = (running + 1).saturating_sub(first.at_once());
        }
    }
}

/// From 0 for the most urgent to 7 (RFC 9218), as browsers write it.
pub(super) fn urgency(headers: &HeaderMap) -> u8 {
    match headers.get("priority").map(|value| value.as_bytes()) {
        Some([b'u', b'=', digit @ b'0'..=b'7', ..]) => digit - b'0',
        _ => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grant::ModuleGrant;
    use crate::http::connections::Connections;
    use std::sync::Arc;

    #[tokio::test]
    async fn streams_wait_for_their_siblings_only_while_those_wait_for_the_line() {
        let grant =
            Arc::new(ModuleGrant::new("test".to_owned(), numax_policy::Policy::default_denied(), None));
        let (socket, mut backlog) = (Connections::new(20).admit([127, 0, 0, 1].into()).await, Backlog::new());
        for (stream, urgency) in [3, 3, 1, 3, 3].into_iter().enumerate() {
            backlog.push(urgency, socket.defer(grant.clone(), 1000).unwrap(), stream);
        }
        assert_eq!([2, 3].map(|running| backlog.pop(running)), [Some(2), None]);
        for _ in 0..PATIENCE {
            assert_eq!(backlog.pop(3), None);
            backlog.look(true, 3);
        }
        assert_eq!([3, 4, 3].map(|running| backlog.pop(running)), [Some(0), None, Some(1)]);
        backlog.look(false, 4);
        assert_eq!([4, 5].map(|running| backlog.pop(running)), [Some(3), Some(4)]);
    }
}
