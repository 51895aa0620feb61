//! Guests without numax: every test has an empty node in memory, which grants everything until the test passes a policy.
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

#[cfg(feature = "json")]
pub use jobs::{JobState, StoredJob};

use crate::handlers::Event;
#[cfg(feature = "http")]
use crate::http::{Body, IntoResponse, Request};
use crate::id::Ids;
use crate::memory::node::{self, HERE, World, here, on, peer};
use crate::memory::scheduler;
#[cfg(feature = "http")]
use crate::memory::{self, http::serve};
use crate::{Handlers, PeerState, turn};
use std::panic::resume_unwind;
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

/// Answers every [`fetch`](crate::http::fetch) of this test. Without it they are `Unavailable`.
#[cfg(feature = "http")]
pub fn on_fetch<T: IntoResponse>(mut answer: impl FnMut(::http::Request<Vec<u8>>) -> T + 'static) {
    memory::http::set_server(move |request| {
        Some(answer(request).into_response().map(|body| body.read().expect("a body")))
    });
}

/// Takes from the module what its policy would grant of a family: `deny("counters")`.
pub fn deny(family: &str) {
    here(|node| node.denied.insert(family.to_owned()));
}

/// Gives this test's nodes the `[queues]` and `[capabilities]` of a policy: `policy(include_str!("../policy.toml"))`.
/// The grants bind the module's handlers, but not the test's own calls. It needs the feature `test-policy`.
///
/// # Panics
/// When the text is not TOML, or a queue's declaration is not valid.
#[cfg(feature = "test-policy")]
pub fn policy(text: &str) {
    use crate::memory::{grants, queues};
    use std::sync::PoisonError;
    let world = World::current();
    let queues = queues::parse(text).expect("the policy is not valid");
    *world.queues.lock().unwrap_or_else(PoisonError::into_inner) = Some(queues);
    *world.grants.lock().unwrap_or_else(PoisonError::into_inner) = grants::parse(text);
}

/// Like [`policy`], and also declares the SQL tables. It needs the feature `test-sql`, which compiles SQLite.
///
/// # Panics
/// As [`policy`], and when a table's declaration is not valid.
#[cfg(feature = "test-sql")]
pub fn tables(text: &str) {
    crate::memory::sql::declare(text).expect("the policy's tables are not valid");
    policy(text);
}

/// A node in memory that runs a module: `Node::new(&HANDLERS)`, which [`on!`](crate::on) has made. Values are those of the
/// node that was made or called last. An error of what is not called by HTTP fails the test.
#[derive(Debug)]
pub struct Node(usize);

impl Node {
    /// An empty node, on which the module has begun.
    pub fn new(handlers: &'static Handlers) -> Self {
        Self::with_env(handlers, &[])
    }

    /// A new node with settings, as `numax run --env` passes them. The module reads them with [`env`](crate::env()).
    /// `std::env::var` does not see them, because all tests share the process.
    pub fn with_env(handlers: &'static Handlers, env: &[(&str, &str)]) -> Self {
        let node = Self(node::add(handlers));
        on(node.0, |node| node.env = env.iter().map(|&(name, value)| (name.into(), value.into())).collect());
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

    /// Sets the node's `http.max_body` in bytes, instead of 16 MiB.
    #[cfg(feature = "http")]
    pub fn max_body(&self, bytes: usize) {
        on(self.0, |node| node.max_body = Some(bytes));
    }

    /// Calls `f(0)` to `f(count - 1)` concurrently, and returns their results: `node.concurrently(3, |_| node.http(…))`.
    ///
    /// Each request has its own turns and locks. They are interleaved in a fixed order that exposes races. Watchers, subscribers
    /// and linked nodes get the writes when all calls have returned. The node cannot see `std::thread::sleep`, so use
    /// [`sleep`](crate::sleep).
    ///
    /// # Panics
    /// When `f` panics, or calls this function on the same node.
    pub fn concurrently<T: Send>(&self, count: usize, f: impl Fn(usize) -> T + Sync) -> Vec<T> {
        assert!(!self.is_concurrent(), "concurrently cannot be nested on one node");
        let f = &f;
        let node = self.0;
        let run_tasks = || {
            scheduler::begin(count);
            std::thread::scope(|scope| {
                #[cfg(feature = "http")]
                let relay = memory::http::Relay::new();
                let threads = Vec::from_iter((0..count).map(|index| {
                    let world = World::current();
                    #[cfg(feature = "http")]
                    let server = relay.server();
                    scope.spawn(move || {
                        #[cfg(feature = "http")]
                        memory::http::set_server(server);
                        scheduler::run_task(world, node, index + 1, || f(index))
                    })
                }));
                #[cfg(feature = "http")]
                relay.run();
                threads
                    .into_iter()
                    .map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
                    .collect()
            })
        };
        self.run(true, run_tasks)
    }

    /// Does something there as one turn, which an error takes back.
    pub fn turn<T, E>(&self, f: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        self.run(true, || f().inspect_err(|_| turn::rollback()))
    }

    /// Has every timer go off once.
    pub fn tick(&self) {
        on(self.0, |node| node.timers.clone()).iter().for_each(|name| self.hear(Event::Tick(Some(name))));
    }

    /// Stops the node's clock at this time; only [`sleep`](crate::sleep) and `advance` move it. The module reads it through
    /// [`now`](crate::now) and [`id`](crate::id()). It decides which of two concurrent writes wins, and what has
    /// [expired](crate::expiring). It does not move `SystemTime::now` or `Instant::now`.
    pub fn at(&self, time: SystemTime) {
        on(self.0, |node| {
            if time < node.time() {
                node.ids = Ids::default();
            }
            node.now = Some(time);
            node.schedules_start.get_or_insert(Some(time));
        });
    }

    /// Takes from the module what its policy would grant of a family.
    pub fn deny(&self, family: &str) {
        self.run(true, || deny(family));
    }

    /// Links two nodes: each has what the other has, now and from now on. Both become voters for each other's
    /// [locks](crate::turn::lock) and [claims](crate::claims), and stay so after a [`cut`](Self::cut).
    pub fn sync(&self, other: &Self) {
        on(self.0, |node| node.ever_linked.insert(other.0));
        on(other.0, |node| node.ever_linked.insert(self.0));
        self.link(other, PeerState::Alive);
        other.take(self);
        self.take(other);
    }

    /// Cuts the link between two nodes. On a node without a majority of the voters, locks and claims are `Unavailable`.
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

    fn is_concurrent(&self) -> bool {
        on(self.0, |node| node.task.number > 0)
    }

    fn handlers(&self) -> &'static Handlers {
        on(self.0, |node| node.handlers).unwrap_or(&Handlers::NONE)
    }

    /// A call of the long-lived instance, which does not hear of what it writes.
    fn hear(&self, event: Event) {
        self.run(false, || {
            let outer = here(|node| std::mem::replace(&mut node.task.is_handling, true));
            self.handlers().hear(event).expect("a handler failed");
            on(self.0, |node| node.task.is_handling = outer);
        });
    }

    fn take(&self, other: &Self) {
        let log = on(other.0, |node| node.log.clone());
        self.run(true, || here(|node| node.merge(&log)));
    }

    /// Runs `f`, and then what hears of its doings.
    fn run<T>(&self, heard: bool, f: impl FnOnce() -> T) -> T {
        HERE.set(self.0);
        let is_alone = !self.is_concurrent();
        if is_alone {
            turn::commit();
        }
        // The end of a call aborts its uploads.
        let uploads = here(|node| std::mem::take(&mut node.task.uploads));
        let done = f();
        HERE.set(self.0);
        here(|node| node.task.uploads = uploads);
        turn::commit();
        if is_alone {
            self.tell(heard);
        }
        HERE.set(self.0);
        done
    }

    fn tell(&self, heard: bool) {
        let (ops, (changes, messages), peers) =
            on(self.0, |node| (node.remote_ops(), node.news(), node.peers.clone()));
        if !changes.is_empty() {
            if heard {
                self.hear(Event::Changes(&changes));
                ops.iter().for_each(|op| self.hear(Event::RemoteOp(op)));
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
