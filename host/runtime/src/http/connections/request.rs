//! A request, from when it comes until its answer is over.

use super::place::{Place, Promised};
use super::state::{BUSY, SILENCE};
use super::{Connection, RETRY};
use crate::grant::ModuleGrant;
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll};
use std::time::Duration;
use wasmtime_wasi_http::{Error, WasiBody};

/// A request. Its connection is idle until it has a place with its module. One that only begins costs nobody his room.
pub(in crate::http) struct Request {
    pub(super) connection: Arc<Connection>,
    number: u64,
}

/// A request that has [reserved](Request::reserve) its place, and still arrives.
pub(in crate::http) struct Reserved<'a> {
    connection: &'a Connection,
    grant: &'a ModuleGrant,
}

impl Drop for Reserved<'_> {
    fn drop(&mut self) {
        let Connection { all, state, .. } = self.connection;
        all.arriving.give_back(self.grant, &self.grant.held().arriving, state.kind.weight());
    }
}

impl Request {
    pub(super) fn next_of(connection: &Arc<Connection>) -> Request {
        Request {
            connection: connection.clone(),
            number: connection.state.latest.fetch_add(1, Ordering::Relaxed) + 1,
        }
    }

    /// Takes its place before it waits for its body, a batch or a file: as an idle connection it would be lost to a rush on another module.
    /// Such requests cost their clients nothing, so they get only half of the room that their module's others leave, and of the node's.
    pub(in crate::http) fn reserve<'a>(&'a self, grant: &'a Arc<ModuleGrant>) -> Option<Reserved<'a>> {
        let (Connection { all, state, .. }, held) = (&*self.connection, grant.held());
        if !all.arriving.take(grant, &held.arriving, state.kind.weight()) {
            return None;
        }
        let reserved = Reserved { connection: &self.connection, grant };
        let as_many = held.arriving.load(Ordering::Relaxed) + state.kind.weight();
        if state.is_evicted() || state.client.is_held_back(grant) || !self.has_room(grant, as_many) {
            return None;
        }
        self.hold(Place::take(&all.places, grant, state)?);
        Some(reserved)
    }

    /// Its module has no room for it.
    pub(in crate::http) fn set_refused(&self) {
        self.connection.state.set_refused(true);
    }

    /// Whether its connection is about to end, so that it must not begin.
    pub(in crate::http) fn is_evicted(&self) -> bool {
        self.connection.state.is_evicted()
    }

    /// Whether it has a socket of its own, whose room another one needs.
    pub(in crate::http) fn is_on_closing_socket(&self) -> bool {
        let state = &self.connection.state;
        state.kind.is_socket() && state.closing.load(Ordering::Relaxed)
    }

    /// Returns when that is so. It needs no waker: the socket's task is woken, and polls its request once more before it closes.
    pub(in crate::http) fn loses_its_socket(&self) -> impl Future<Output = ()> {
        poll_fn(|_| if self.is_on_closing_socket() { Poll::Ready(()) } else { Poll::Pending })
    }

    /// It is there as far as its module needs it, and safe in its place for so long.
    pub(in crate::http) fn has_arrived(&self, time: Duration) {
        let Connection { all, state, .. } = &*self.connection;
        let (now, time) = (all.now(), u64::try_from(time.as_millis()).unwrap_or(BUSY));
        state.has_arrived(now);
        state.endless.store(now.saturating_add(time), Ordering::Relaxed);
    }

    /// Whether its module may have so many connections `more`. Room that other requests have made is theirs, at a stream's weight each.
    fn has_room(&self, grant: &ModuleGrant, more: u64) -> bool {
        let held = grant.held();
        let more = more + 2 * held.connection_heirs.count();
        self.connection.all.places.supply.has_room(grant, held.connections.load(Ordering::Relaxed), more)
    }

    fn hold(&self, place: Place) {
        let Connection { all, state, .. } = &*self.connection;
        let now = all.now();
        state.hold(place, now);
        if let Some(carrier) = state.kind.carrier() {
            carrier.carried.fetch_add(1, Ordering::Relaxed);
            carrier.release(now);
        }
    }

    /// Takes its place in a module's share of the connections, where it is safe for so long. If the share is used up, a request
    /// of a far larger module makes room, or one of its own. False if none can.
    pub(in crate::http) async fn claim(&self, grant: &Arc<ModuleGrant>, time: Duration) -> bool {
        let Connection { all, state, .. } = &*self.connection;
        state.release(all.now());
        if state.is_evicted() || state.client.is_held_back(grant) {
            return false;
        }
        let mut is_heir = false;
        let place = loop {
            if (is_heir || self.has_room(grant, state.kind.weight()))
                && let Some(place) = Place::take(&all.places, grant, state)
            {
                break place;
            }
            if !self.connection.asker().close_connection(grant) {
                self.set_refused();
                return false;
            }
            let _promised = Promised::to(&state.client, grant);
            grant.held().connection_heirs.wait(RETRY).await;
            is_heir = true;
        };
        self.hold(place);
        self.has_arrived(time);
        true
    }

    /// Whether its connection has had a request in this poll already. To be asked once.
    pub(in crate::http) fn follows_another(&self) -> bool {
        self.connection.state.answered.swap(true, Ordering::Relaxed)
    }

    /// The answer is a stream of events.
    pub(in crate::http) fn has_events(&self) {
        // Its client connects again by itself, so it gives way at any age.
        let since = self.connection.all.now().saturating_sub(SILENCE);
        self.connection.state.endless.store(since, Ordering::Relaxed);
        self.connection.state.had_events.store(true, Ordering::Relaxed);
    }

    pub(in crate::http) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// The body of the answer, which ends the request; at its `length`, if that is announced.
    pub(in crate::http) fn answer(self, body: WasiBody, length: Option<u64>) -> Answer {
        Answer { left: length.or(body.size_hint().exact()).filter(|left| *left > 0), body, _request: self }
    }
}

impl Drop for Request {
    fn drop(&mut self) {
        let Connection { all, state, .. } = &*self.connection;
        // hyper can let go of an answer after the next request has come, which would lose its place and never give way.
        if self.number != state.latest.load(Ordering::Relaxed) {
            return;
        }
        state.endless.store(BUSY, Ordering::Relaxed);
        state.over.store(true, Ordering::Relaxed);
        // The answer's end may still wait in hyper or TLS, so the socket keeps its place until it is flushed: a crowd that asks in advance
        // would keep all connections busy outside of any share. Not while other streams stand for it, or a module that needs the
        // place would end those of other modules with the socket.
        let Some(carrier) = state.kind.carrier() else { return };
        carrier.begun.fetch_sub(1, Ordering::Relaxed);
        let now = all.now();
        let Some(place) = state.release(now) else { return };
        if carrier.carried.load(Ordering::Relaxed) == 1 {
            carrier.hold(place.left_to(carrier), now);
        }
        carrier.idle.store(BUSY, Ordering::Relaxed);
        carrier.asked.store(true, Ordering::Relaxed);
        carrier.over.store(true, Ordering::Relaxed);
        carrier.carried.fetch_sub(1, Ordering::Relaxed);
    }
}

/// See [`Request::answer`].
pub(in crate::http) struct Answer {
    body: WasiBody,
    /// Unless it is told of the end, hyper flushes a large last piece and takes the next head while this request seems to go on.
    left: Option<u64>,
    _request: Request,
}

impl Body for Answer {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let polled = Pin::new(&mut self.body).poll_frame(cx);
        if let (Poll::Ready(Some(Ok(frame))), Some(left)) = (&polled, &mut self.left) {
            *left = left.saturating_sub(frame.data_ref().map_or(0, |data| data.len() as u64));
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.left == Some(0) || self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
