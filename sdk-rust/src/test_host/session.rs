//! The session to which a thread's calls go.

use super::node::{TestNode, World};
use super::wire::decode;
use crate::Handlers;
use crate::bindings::imports::numax::runtime::common::Error;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

thread_local!(static CURRENT: RefCell<Option<Session>> = const { RefCell::new(None) });

/// One call on a node, or the test's own calls outside a turn.
#[derive(Clone)]
pub(crate) struct Session {
    pub node: Arc<TestNode>,
    number: u64,
    /// Whether it runs the module's code, which the policy binds.
    pub is_handler: bool,
}

impl Session {
    /// A test that has made no node gets an empty one.
    pub fn current() -> Self {
        let first = || Self::outside_turn(&World::current().add_node(&Handlers::NONE));
        CURRENT.with_borrow_mut(|current| current.get_or_insert_with(first).clone())
    }

    /// Sends the test's later calls to this node, unless a call is under way.
    pub fn select(node: &Arc<TestNode>) {
        if Self::open_call().is_none() {
            Self::outside_turn(node).enter();
        }
    }

    pub fn enter(self) {
        CURRENT.set(Some(self));
    }

    fn outside_turn(node: &Arc<TestNode>) -> Self {
        Self { node: node.clone(), number: node.number, is_handler: false }
    }

    fn open_call() -> Option<Self> {
        CURRENT.with_borrow(Clone::clone).filter(|session| session.number != session.node.number)
    }

    /// Commits the call that this thread has open on the node, so that a call nested in it sees its writes.
    pub fn commit_open_call(node: &TestNode) {
        if let Some(outer) = Self::open_call().filter(|outer| outer.node.number == node.number) {
            outer.call("turn.commit", Vec::new()).expect("a commit has no error");
        }
    }

    /// Begins a session of the kind `test`, `init` or `event`.
    pub fn begin(node: &Arc<TestNode>, kind: &str) -> Self {
        let reply = node.request(json!({ "op": "begin", "kind": kind }));
        Self { is_handler: kind != "test", ..Self::of_reply(node, &reply) }
    }

    /// The session that the host has begun for a handler.
    pub fn of_reply(node: &Arc<TestNode>, reply: &Value) -> Self {
        Self { node: node.clone(), number: decode(reply["session"].clone()), is_handler: true }
    }

    /// Runs `f` in this session, and ends it. A panic rolls the turn back.
    pub fn run<T>(&self, f: impl FnOnce() -> T) -> T {
        self.run_to_outcome(f, |_| Value::Null)
    }

    /// Like `run`, for a job: the host needs to know how its attempt has ended.
    pub fn run_to_outcome<T>(&self, f: impl FnOnce() -> T, outcome: impl FnOnce(&T) -> Value) -> T {
        let outer = CURRENT.replace(Some(self.clone()));
        let result = catch_unwind(AssertUnwindSafe(f));
        CURRENT.set(outer);
        let outcome = result.as_ref().ok().map(outcome);
        let end =
            json!({ "op": "end", "session": self.number, "failed": result.is_err(), "outcome": outcome });
        self.node.client.request(end);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    pub fn request(&self, mut request: Value) -> Result<Value, Error> {
        request["session"] = self.number.into();
        self.node.client.try_request(request)
    }

    /// Calls a function of `wit/`.
    pub fn call(&self, name: &str, arguments: Vec<Value>) -> Result<Value, Error> {
        let mut request = json!({ "op": "call", "name": name });
        request["args"] = arguments.into();
        self.request(request)
    }

    /// The commit point before a `sleep` or a `body`. It lasts until no other task can run.
    pub fn wait(&self, reason: &str) {
        self.request(json!({ "op": "wait", "reason": reason })).expect("only a URL can be denied");
    }
}
