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

use crate::memory::{self, cluster::peer, here};
use crate::{Handlers, Outcome, PeerState, turn};
use std::time::{SystemTime, UNIX_EPOCH};

/// The answer of a handler to a request, as the host would have it made: status and body. [`Node::request`] takes and gives
/// headers, too.
#[cfg(feature = "http")]
pub fn http<T: crate::http::IntoResponse>(
    handle: impl FnOnce(crate::http::Request) -> crate::http::Result<T>,
    method: &str,
    target: &str,
    body: impl Into<crate::http::Body>,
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
fn serve(
    handle: impl FnOnce(crate::http::Request) -> crate::http::Response,
    request: crate::http::Request,
) -> ::http::Response<Vec<u8>> {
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
type Server = Box<dyn FnMut(::http::Request<Vec<u8>>) -> crate::http::Response>;

#[cfg(feature = "http")]
thread_local!(static SERVER: std::cell::RefCell<Option<Server>> = const { std::cell::RefCell::new(None) });

/// Answers every [`fetch`](crate::http::fetch) of this test. Without it they are `Unavailable`.
#[cfg(feature = "http")]
pub fn on_fetch<T: crate::http::IntoResponse>(
    mut answer: impl FnMut(::http::Request<Vec<u8>>) -> T + 'static,
) {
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
/// node that did something last.
#[derive(Debug)]
pub struct Node(usize);

/// One turn of a node; an error takes it back.
fn turn_of(node: usize, f: impl FnOnce(&Handlers) -> Outcome) -> Outcome {
    memory::go(node);
    let done = f(here(|node| node.handlers));
    if let Err(error) = &done {
        eprintln!("{error}");
        turn::rollback();
    }
    turn::commit();
    done
}

/// Tells of what a node has committed: its module, then the nodes that it is linked with.
fn tell(at: usize) {
    memory::go(at);
    let (changes, mut messages) = here(memory::Node::news);
    if !changes.is_empty() {
        let _ = turn_of(at, |handlers| handlers.change(&changes));
        // What a handler writes it does not hear of.
        messages.extend(here(memory::Node::news).1);
    }
    let (copy, linked) = here(|node| (node.clone(), node.peers.values().copied().collect::<Vec<_>>()));
    for message in &messages {
        for node in linked.iter().chain([&at]) {
            let _ = turn_of(*node, |handlers| handlers.message(message));
        }
    }
    if !changes.is_empty() {
        for node in linked {
            memory::go(node);
            here(|node| node.merge(&copy));
            tell(node);
        }
    }
    memory::go(at);
}

impl Node {
    /// An empty node, on which the module has begun.
    pub fn new(handlers: &'static Handlers) -> Self {
        let at = memory::add(memory::Node::new(handlers));
        here(|node| node.registering = true);
        turn_of(at, Handlers::init).expect("init");
        here(|node| node.registering = false);
        tell(at);
        Self(at)
    }

    /// The answer to a request: status and body.
    #[cfg(feature = "http")]
    pub fn http(&self, method: &str, target: &str, body: impl Into<crate::http::Body>) -> (u16, String) {
        let request = ::http::Request::builder().method(method).uri(target).body(body);
        text(self.request(request.expect("a method and a path")))
    }

    /// The answer to a request that has headers: an app of axum asks for a `content-type` before it reads JSON.
    #[cfg(feature = "http")]
    pub fn request<B: Into<crate::http::Body>>(
        &self,
        request: ::http::Request<B>,
    ) -> ::http::Response<Vec<u8>> {
        memory::go(self.0);
        let handle = here(|node| node.handlers.http).expect("a handler for HTTP");
        let answer = serve(handle, request.map(Into::into));
        tell(self.0);
        answer
    }

    /// Does something there as one turn, which an error takes back.
    ///
    /// # Errors
    /// As `f`.
    pub fn turn<T, E>(&self, f: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        memory::go(self.0);
        let done = f();
        if done.is_err() {
            turn::rollback();
        }
        turn::commit();
        tell(self.0);
        done
    }

    /// Has every timer go off once.
    pub fn tick(&self) {
        memory::go(self.0);
        for timer in here(|node| node.handlers.timers) {
            let _ = turn_of(self.0, |_| (timer.call)());
            tell(self.0);
        }
    }

    /// Sets the clock by which writes are compared.
    pub fn at(&self, time: SystemTime) {
        let now = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        memory::go(self.0);
        here(|node| node.now_ms = u64::try_from(now).ok());
    }

    /// Takes from the module what its policy would grant of a family.
    pub fn deny(&self, family: &str) {
        memory::go(self.0);
        deny(family);
    }

    /// Links two nodes: each has what the other has, now and from now on.
    pub fn sync(&self, other: &Self) {
        self.link(other, true);
        for (to, from) in [(other, self), (self, other)] {
            memory::go(from.0);
            let copy = here(|node| node.clone());
            memory::go(to.0);
            here(|node| node.merge(&copy));
            tell(to.0);
        }
        memory::go(self.0);
    }

    /// Cuts the link between two nodes.
    pub fn cut(&self, other: &Self) {
        self.link(other, false);
        memory::go(self.0);
    }

    fn link(&self, other: &Self, there: bool) {
        for (one, two) in [(self.0, other.0), (other.0, self.0)] {
            memory::go(two);
            let number = here(|node| node.number);
            memory::go(one);
            let was = here(|node| match there {
                true => node.peers.insert(number, two).is_some(),
                false => node.peers.remove(&number).is_some(),
            });
            if was != there {
                let state = if there { PeerState::Alive } else { PeerState::Dead };
                let _ =
                    turn_of(one, |handlers| handlers.peer.map_or(Ok(()), |seen| seen(peer(number, state))));
            }
        }
    }

    /// Ends the module in good order.
    pub fn shutdown(self) {
        let _ = turn_of(self.0, Handlers::shutdown);
        tell(self.0);
    }
}
