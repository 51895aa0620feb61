//! Unit tests. Every test has an empty node, with the policy of its project. Without a policy, it grants everything.
//!
//! The module's code runs in the test's process, and its calls run in the program `numax`. Put that on the `PATH`, or set the
//! variable `NUMAX` to its path.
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
//! A [`Node`] also runs what [`on!`](crate::on) has registered for jobs, timers, changes and messages, and there can be several.

#![allow(clippy::expect_used, reason = "a test fails by panicking")]

#[cfg(feature = "json")]
mod jobs;
#[cfg(feature = "http")]
mod request;
mod tasks;

#[cfg(feature = "json")]
pub use jobs::{JobState, StoredJob};

use crate::handlers::Event;
#[cfg(feature = "http")]
use crate::http::{Body, IntoResponse, Request};
#[cfg(feature = "http")]
use crate::test_host::fetch::set_server;
use crate::test_host::node::{TestNode, World};
use crate::test_host::session::Session;
use crate::test_host::wire::decode;
use crate::{Change, Handlers, RemoteOp, turn};
use serde_json::{Value, json};
use std::fmt;
use std::sync::Arc;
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
    let request = request.expect("a method and a path");
    let node = Node(Session::current().node);
    text(node.run(|| request::serve(&node.0, |request| crate::http::answer(handle, request), request)))
}

#[cfg(feature = "http")]
fn text(answer: ::http::Response<Vec<u8>>) -> (u16, String) {
    (answer.status().as_u16(), String::from_utf8_lossy(answer.body()).into_owned())
}

/// Answers every [`fetch`](crate::http::fetch) of this test. Without it they are `Unavailable`.
#[cfg(feature = "http")]
pub fn on_fetch<T: IntoResponse>(mut answer: impl FnMut(::http::Request<Vec<u8>>) -> T + 'static) {
    set_server(move |request| Some(answer(request).into_response().map(|body| body.read().expect("a body"))));
}

/// Takes from the module what its policy would grant of a family: `deny("counters")`.
pub fn deny(family: &str) {
    Node(Session::current().node).deny(family);
}

/// Gives this test's nodes a policy in place of the project's, with its grants, queues and tables.
/// The grants bind the module's handlers, but not the test's own calls.
///
/// # Panics
/// When a node would refuse the policy.
pub fn policy(text: &str) {
    World::current().set_policy(text);
    // Only a node can check the policy, so the test needs one now.
    Session::current();
}

/// The same as [`policy`].
pub fn tables(text: &str) {
    policy(text);
}

/// A test node that runs a module: `Node::new(&HANDLERS)`, which [`on!`](crate::on) has made. Values are those of the
/// node that was made or called last. An error of what is not called by HTTP fails the test.
pub struct Node(Arc<TestNode>);

impl fmt::Debug for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Node").field(&self.0.number).finish()
    }
}

impl Node {
    /// An empty node, on which the module has begun.
    pub fn new(handlers: &'static Handlers) -> Self {
        Self::with_env(handlers, &[])
    }

    /// A new node with settings, as `numax run --env` passes them. The module reads them with [`env`](crate::env()).
    /// `std::env::var` does not see them, because all tests share the process.
    pub fn with_env(handlers: &'static Handlers, env: &[(&str, &str)]) -> Self {
        let node = Self(World::current().add_node(handlers));
        node.0.state().env = env.iter().map(|&(name, value)| (name.into(), value.into())).collect();
        node.run_in("init", || {
            hear(&node.0, Event::Register);
            hear(&node.0, Event::Init);
        });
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
        let handle = |request| self.0.handlers.answer(request).expect("a handler for HTTP");
        self.run(|| request::serve(&self.0, handle, request.map(Into::into)))
    }

    /// Sets the node's `http.max_body` in bytes, instead of 16 MiB.
    #[cfg(feature = "http")]
    pub fn max_body(&self, bytes: usize) {
        self.0.state().max_body = Some(bytes);
    }

    /// Calls `f(0)` to `f(count - 1)` concurrently, and returns their results: `node.concurrently(3, |_| node.http(…))`.
    ///
    /// Each request has its own turns and locks. They are interleaved in a fixed order that exposes races. Watchers and
    /// subscribers get the writes when all calls have returned. The node cannot see `std::thread::sleep`, so use
    /// [`sleep`](crate::sleep).
    ///
    /// # Panics
    /// When `f` panics.
    pub fn concurrently<T: Send>(&self, count: usize, f: impl Fn(usize) -> T + Sync) -> Vec<T> {
        self.run(|| tasks::fork(&self.0, count, &f))
    }

    /// Does something there as one turn, which an error takes back.
    pub fn turn<T, E>(&self, f: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        self.run_in("test", || f().inspect_err(|_| turn::rollback()))
    }

    /// Has every timer go off once.
    pub fn tick(&self) {
        let timers = self.0.state().timers.clone();
        for name in &timers {
            self.run_in("event", || hear(&self.0, Event::Tick(Some(name))));
        }
    }

    /// Stops the node's clock at this time; only [`sleep`](crate::sleep) and `advance` move it. The module reads it through
    /// [`now`](crate::now) and [`id`](crate::id()). It decides which of two concurrent writes wins, and what has
    /// [expired](crate::expiring). It does not move `SystemTime::now` or `Instant::now`.
    pub fn at(&self, time: SystemTime) {
        self.0.set_clock(time);
    }

    /// Takes from the module what its policy would grant of a family.
    pub fn deny(&self, family: &str) {
        self.run(|| self.0.request(json!({ "op": "deny", "grants": [family] })));
    }

    /// Links two nodes: each has what the other has, now and from now on. Both become voters for each other's
    /// [locks](crate::turn::lock) and [claims](crate::claims), and stay so after a [`cut`](Self::cut).
    pub fn sync(&self, other: &Self) {
        self.0.state().was_linked = true;
        other.0.state().was_linked = true;
        self.set_link("link", other);
    }

    /// Cuts the link between two nodes. On a node without a majority of the voters, locks and claims are `Unavailable`.
    pub fn cut(&self, other: &Self) {
        self.set_link("cut", other);
    }

    /// Ends the module in good order.
    pub fn shutdown(self) {
        self.run_in("event", || hear(&self.0, Event::Shutdown));
    }

    fn set_link(&self, op: &str, other: &Self) {
        self.run(|| self.0.client.request(json!({ "op": op, "nodes": [self.0.number, other.0.number] })));
    }

    /// Like `run`, in a new session of this kind.
    fn run_in<T>(&self, kind: &str, f: impl FnOnce() -> T) -> T {
        self.run(|| Session::begin(&self.0, kind).run(f))
    }

    /// Runs `f`, and then the handlers of the events that it has caused. Other threads wait.
    fn run<T>(&self, f: impl FnOnce() -> T) -> T {
        self.0.client.exclusive.run(|| self.run_and_deliver(f))
    }

    fn run_and_deliver<T>(&self, f: impl FnOnce() -> T) -> T {
        Session::commit_open_call(&self.0);
        Session::select(&self.0);
        let result = f();
        loop {
            let mut next = self.0.request(json!({ "op": "event" }));
            if next.is_null() {
                return result;
            }
            let world = self.0.world.upgrade().expect("the thread that made this node has ended");
            let node = world.node(decode(next["node"].take()));
            Session::of_reply(&node, &next).run(|| deliver(&node, next["event"].take()));
        }
    }
}

fn deliver(node: &TestNode, mut event: Value) {
    let mut payload = event["val"].take();
    match event["tag"].as_str() {
        Some("peer") => hear(node, Event::Peer(&decode(payload))),
        Some("message") => hear(node, Event::Message(&decode(payload))),
        _ => {
            hear(node, Event::Changes(&decode::<Vec<Change>>(payload["changes"].take())));
            for op in decode::<Vec<RemoteOp>>(payload["remote-ops"].take()) {
                hear(node, Event::RemoteOp(&op));
            }
        }
    }
}

fn hear(node: &TestNode, event: Event) {
    node.handlers.hear(event).expect("a handler failed");
}
