//! What the test's process knows of its nodes.

use super::client::{Client, lock};
use super::wire::{Encode as _, decode};
use crate::Handlers;
use crate::id::Ids;
use serde_json::{Value, json};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::SystemTime;

thread_local! {
    /// Each test runs on a thread of its own, and so gets its own process and nodes.
    static WORLD: OnceCell<Arc<World>> = const { OnceCell::new() };
}

/// The nodes of a test. The threads of its concurrent tasks share them.
pub(crate) struct World {
    client: Arc<Client>,
    nodes: Mutex<Vec<Arc<TestNode>>>,
    policy: Mutex<Value>,
}

impl World {
    pub fn current() -> Arc<Self> {
        let start = || {
            let client = Arc::new(Client::start());
            Arc::new(Self { client, nodes: Mutex::default(), policy: Mutex::new(project_policy()) })
        };
        WORLD.with(|world| world.get_or_init(start).clone())
    }

    /// Makes these the nodes of a new thread.
    pub fn enter(self: Arc<Self>) {
        WORLD.with(|world| drop(world.set(self)));
    }

    pub fn add_node(self: &Arc<Self>, handlers: &'static Handlers) -> Arc<TestNode> {
        self.drop_unused_nodes();
        let policy = lock(&self.policy).clone();
        let number = decode(self.client.request(json!({ "op": "node", "policy": policy }))["node"].take());
        let node = Arc::new(TestNode {
            client: self.client.clone(),
            world: Arc::downgrade(self),
            number,
            handlers,
            state: Mutex::default(),
        });
        lock(&self.nodes).push(node.clone());
        node
    }

    /// Each node has threads in the host, and a test may create thousands in a loop.
    fn drop_unused_nodes(&self) {
        let is_unused = |node: &mut Arc<TestNode>| Arc::strong_count(node) == 1 && !node.state().was_linked;
        let unused: Vec<u64> = lock(&self.nodes).extract_if(.., is_unused).map(|node| node.number).collect();
        if !unused.is_empty() {
            self.client.request(json!({ "op": "drop", "nodes": unused }));
        }
    }

    pub fn node(&self, number: u64) -> Arc<TestNode> {
        let nodes = lock(&self.nodes);
        nodes.iter().find(|node| node.number == number).expect("a node of this test").clone()
    }

    /// Gives a policy to the present nodes, and to all later ones.
    pub fn set_policy(&self, text: &str) {
        let policy = json!({ "text": text });
        let nodes = lock(&self.nodes).clone();
        for node in nodes {
            node.request(json!({ "op": "policy", "policy": policy }));
        }
        *lock(&self.policy) = policy;
    }
}

/// Asks for the policy of the project under test. cargo names its folder; a debugger only runs the program in its `target`.
fn project_policy() -> Value {
    let package = std::env::var_os("CARGO_MANIFEST_DIR").map(PathBuf::from);
    let folders = [package.or_else(|| std::env::current_exe().ok()), std::env::current_dir().ok()];
    let near: Vec<_> = folders.iter().flatten().map(|folder| folder.to_string_lossy()).collect();
    json!({ "near": near })
}

/// A node of the test host.
pub(crate) struct TestNode {
    pub client: Arc<Client>,
    /// The nodes of the test that has made it. Another thread may call it.
    pub world: Weak<World>,
    pub number: u64,
    pub handlers: &'static Handlers,
    state: Mutex<State>,
}

#[derive(Default)]
pub(crate) struct State {
    pub env: BTreeMap<String, String>,
    pub ids: Ids,
    /// The names of the registered timers.
    pub timers: Vec<String>,
    /// The time at which the test has stopped the clock.
    pub stopped_at: Option<SystemTime>,
    /// The limit on a request's body that the test has set.
    #[cfg(feature = "http")]
    pub max_body: Option<usize>,
    /// Whether it takes part in a cluster. It then keeps running without a handle.
    pub was_linked: bool,
}

impl TestNode {
    pub fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub fn request(&self, mut request: Value) -> Value {
        request["node"] = self.number.into();
        self.client.request(request)
    }

    pub fn now(&self) -> SystemTime {
        self.state().stopped_at.unwrap_or_else(SystemTime::now)
    }

    /// Stops the clock at this time.
    pub fn set_clock(&self, time: SystemTime) {
        self.request(json!({ "op": "clock", "now": time.encode() }));
        if time < self.now() {
            self.state().ids = Ids::default();
        }
        self.state().stopped_at = Some(time);
    }
}
