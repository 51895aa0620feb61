//! Guests without numax: every test has an empty node in memory, with no policy but what [`deny`] takes away.
//!
//! ```
//! # use numax::http::{Request, Result};
//! # const VISITS: numax::Counter = numax::Counter("visits");
//! # fn handle(_: Request) -> Result<()> { Ok(VISITS.increment(1)?) }
//! # fn main() {
//! let answer = numax::test::http(handle, "POST", "/visits", "");
//! assert_eq!(answer.0, 204);
//! assert_eq!(VISITS.get(), Ok(1));
//! # }
//! ```
//! A [`Node`] also runs what [`on!`](crate::on) has registered for timers, changes and messages, and there can be several.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

use crate::handlers::Event;
#[cfg(feature = "http")]
use crate::http::{Body, IntoResponse, Request, Response};
use crate::memory::node::{self, HERE, here, on, peer};
use crate::{Handlers, PeerState, turn};
use std::time::SystemTime;

/// The answer of a handler to a request, as the host would have it made: status and body. [`Node::request`] takes and gives
/// headers, too.
#[cfg(feature = "http")]
pub fn http<T: IntoResponse>(
    handle: impl FnOnce(Request) -> crate::http::Result<T>,
    method: &str,
    target: &str,
    body: impl Into<Body>,
) -> (u16, String) {
    let request = ::http::Request::builder().method(method).uri(target).body(body.into());
    text(serve(|request| crate::http::answer(handle, request), request.expect("a method and a path")))
}

#[cfg(feature = "http")]
fn text(answer: ::http::Response<Vec<u8>>) -> (u16, String) {
    (answer.status().as_u16(), String::from_utf8_lossy(answer.body()).into_owned())
}

/// Serves a request as the host does: what was written leaves with the answer, or is taken back.
#[cfg(feature = "http")]
fn serve(handle: impl FnOnce(Request) -> Response, request: Request) -> ::http::Response<Vec<u8>> {
    turn::commit();
    here(|node| node.serving = true);
    let response = handle(request);
    here(|node| node.serving = false);
    if response.status().is_server_error() {
        turn::rollback();
    }
    turn::commit();
    let (head, body) = response.into_parts();
    let body = body.read().expect("a body");
    turn::commit();
    ::http::Response::from_parts(head, body)
}

#[cfg(feature = "http")]
type Server = Box<dyn FnMut(::http::Request<Vec<u8>>) -> Response>;

#[cfg(feature = "http")]
thread_local!(static SERVER: std::cell::RefCell<Option<Server>> = const { std::cell::RefCell::new(None) });

/// Answers every [`fetch`](crate::http::fetch) of this test. Without it they are `Unavailable`.
#[cfg(feature = "http")]
pub fn on_fetch<T: IntoResponse>(mut answer: impl FnMut(::http::Request<Vec<u8>>) -> T + 'static) {
    SERVER.set(Some(Box::new(move |request| answer(request).into_response())));
}

#[cfg(feature = "http")]
pub(crate) fn send(
    request: ::http::Request<Vec<u8>>,
    _: std::time::Duration,
) -> crate::Result<::http::Response<crate::Value>> {
    turn::commit();
    match SERVER.with_borrow_mut(|server| Some(server.as_mut()?(request))) {
        Some(answer) => Ok(answer.map(|body| crate::Value(body.read().expect("a body")))),
        None => Err(crate::Error::Unavailable(
            "a node in memory has no network; see numax::test::on_fetch".into(),
        )),
    }
}

/// Takes from the module what its policy would grant of a family: `deny("counters")`.
pub fn deny(family: &str) {
    here(|node| node.denied.insert(family.to_owned()));
}

/// A node in memory that runs a module: `Node::new(&HANDLERS)`, which [`on!`](crate::on) has made. Values are those of the
/// node that was made or called last. An error of what is not called by HTTP fails the test.
#[derive(Debug)]
pub struct Node(usize);

impl Node {
    /// An empty node, on which the module has begun.
    pub fn new(handlers: &'static Handlers) -> Self {
        let node = Self(node::add(handlers));
        node.hear(Event::Register);
        node.hear(Event::Init);
        node
    }

    /// The answer to a request: status and body.
    #[cfg(feature = "http")]
    pub fn http(&self, method: &str, target: &str, body: impl Into<Body>) -> (u16, String) {
        let request = ::http::Request::builder().method(method).uri(target).body(body);
        text(self.request(request.expect("a method and a path")))
    }

    /// The answer to a request that has headers: an app of axum asks for a `content-type` before it reads JSON.
    #[cfg(feature = "http")]
    pub fn request(&self, request: ::http::Request<impl Into<Body>>) -> ::http::Response<Vec<u8>> {
        let handle = |request| self.handlers().answer(request).expect("a handler for HTTP");
        self.run(true, || serve(handle, request.map(Into::into)))
    }

    /// Does something there as one turn, which an error takes back.
    pub fn turn<T, E>(&self, f: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        self.run(true, || f().inspect_err(|_| turn::rollback()))
    }

    /// Has every timer go off once.
    pub fn tick(&self) {
        on(self.0, |node| node.timers.clone()).iter().for_each(|name| self.hear(Event::Tick(Some(name))));
    }

    /// Sets the clock by which writes are compared.
    pub fn at(&self, time: SystemTime) {
        on(self.0, |node| node.now = Some(time));
    }

    /// Takes from the module what its policy would grant of a family.
    pub fn deny(&self, family: &str) {
        self.run(true, || deny(family));
    }

    /// Links two nodes: each has what the other has, now and from now on.
    pub fn sync(&self, other: &Self) {
        self.link(other, PeerState::Alive);
        other.take(self);
        self.take(other);
    }

    /// Cuts the link between two nodes.
    pub fn cut(&self, other: &Self) {
        self.link(other, PeerState::Dead);
    }

    /// Ends the module in good order.
    pub fn shutdown(self) {
        self.hear(Event::Shutdown);
    }

    fn link(&self, other: &Self, state: PeerState) {
        let alive = state == PeerState::Alive;
        for (one, two) in [(other, self.0), (self, other.0)] {
            if on(one.0, |node| if alive { node.peers.insert(two) } else { node.peers.remove(&two) }) {
                one.hear(Event::Peer(&peer(two, state)));
            }
        }
    }

    fn handlers(&self) -> &'static Handlers {
        on(self.0, |node| node.handlers).unwrap_or(&Handlers::NONE)
    }

    /// A call of the long-lived instance, which does not hear of what it writes.
    fn hear(&self, event: Event) {
        self.run(false, || self.handlers().hear(event).expect("a handler failed"));
    }

    fn take(&self, other: &Self) {
        let log = on(other.0, |node| node.log.clone());
        self.run(true, || here(|node| node.merge(&log)));
    }

    /// Runs `f`, and then what hears of its doings.
    fn run<T>(&self, heard: bool, f: impl FnOnce() -> T) -> T {
        HERE.set(self.0);
        turn::commit();
        let done = f();
        turn::commit();
        self.tell(heard);
        HERE.set(self.0);
        done
    }

    fn tell(&self, heard: bool) {
        let ((changes, messages), peers) = on(self.0, |node| (node.news(), node.peers.clone()));
        if !changes.is_empty() {
            if heard {
                self.hear(Event::Changes(&changes));
            }
            peers.iter().for_each(|node| Self(*node).take(self));
        }
        for message in &messages {
            for node in [self.0].iter().chain(&peers) {
                Self(*node).hear(Event::Message(message));
            }
        }
    }
}
