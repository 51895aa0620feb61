//! Five nodes, a module on two of them: cron timers, messages and members.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, SystemTime};

use numax_crdt::NodeId;
use numax_node::Node;
use numax_policy::Policy;
use numax_replica::Replica;
use numax_runtime::{
    Backend, Bus, Engine, EngineConfig, Message, Module, ModuleOptions, PeerState, PeerView, Reactive,
    Runtime,
};

use crate::built::built;
use crate::world::{Running, World};

const POLICY: &str = r#"
version = 1
[capabilities]
counters = ["*"]
registers = ["*"]
time = true
cluster = true
env = ["CRON"]
messaging.publish = [">"]
messaging.subscribe = [">"]
"#;

/// A node whose wall clock shows the minute that the test sets.
struct Clocked(Node, Arc<AtomicU64>);

#[async_trait::async_trait]
impl Backend for Clocked {
    async fn replica(&self) -> Result<Replica, String> {
        self.0.replica().await
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        self.0.node_id().await
    }

    fn bus(&self) -> &Bus {
        self.0.bus()
    }

    fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(60 * self.1.load(Ordering::Relaxed))
    }
}

/// Waits until a node believes something of another.
async fn believes(node: &Running, other: NodeId, what: impl Fn(&PeerView) -> bool) {
    let waiting = async {
        while !node.node.peers().iter().any(|peer| peer.id == other && what(peer)) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    assert!(tokio::time::timeout(Duration::from_secs(120), waiting).await.is_ok(), "{:?}", node.node.peers());
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_messages_and_members_reach_a_module_that_runs_on_two_of_five_nodes() {
    let engine =
        Engine::new(EngineConfig { cache_dir: Some(numax_testing::code_cache()), ..EngineConfig::default() })
            .unwrap();
    let options =
        ModuleOptions { env: vec![("CRON".into(), "* * * * *".into())], ..ModuleOptions::default() };
    let policy = Policy::parse(POLICY, "policy.toml").unwrap();
    let module = Module::load(&engine, built().join("examples/events.wasm"), policy, options).unwrap();
    let minute = Arc::new(AtomicU64::new(0));
    let run = async |node: &Running| {
        let runtime = Runtime::new(engine.clone(), Arc::new(Clocked(node.node.clone(), minute.clone())));
        let mut reactive = Reactive::new(runtime, Duration::ZERO);
        let first = reactive.prepare(&module).await.unwrap();
        reactive.turn_to(Some(first)).await;
        tokio::spawn(async move { reactive.serve(std::future::pending::<()>()).await }).abort_handle()
    };
    let world = World::new();
    let a = world.node("a", &[]).await;
    let b = world.node("b", &[&a]).await;
    let others = [world.node("c", &[&a]).await, world.node("d", &[&a]).await, world.node("e", &[&a]).await];
    let on_a = run(&a).await;
    let on_b = run(&b).await;
    let id_a = a.replica.node();
    let id_b = b.replica.node();
    let runs_it =
        |peer: &PeerView| !peer.facts.is_empty() && peer.state == PeerState::Alive && peer.rtt.is_some();
    believes(&a, id_b, runs_it).await;
    believes(&b, id_a, runs_it).await;

    // The timer for every node was set last, so whoever has its count has those of the others.
    let next_minute = async |every| {
        let minutes = minute.fetch_add(1, Ordering::Relaxed) + 1;
        a.reaches("every", every).await;
        for timer in 0..10 {
            assert_eq!(a.value(&format!("one {timer}")).await, minutes, "timer {timer}");
        }
    };
    next_minute(2).await;

    b.node.bus().deliver(&Message {
        node: id_b,
        module: 0,
        topic: "do.publish".into(),
        payload: "news.today".into(),
    });
    a.reaches(&format!("news.today hello {id_b}"), 2).await;

    on_b.abort();
    b.stop().await;
    a.reaches(&format!("{id_b} PeerState::Left"), 1).await;
    next_minute(3).await;

    on_a.abort();
    for node in others.into_iter().chain([a]) {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_port_of_the_cluster_is_among_those_that_no_module_reaches() {
    use numax_os::ports::{Protocol, is_own};
    let world = World::new();
    let running = world.node("a", &[]).await;
    let bound = running.node.cluster_address().unwrap().listen.unwrap();
    assert!(is_own(Protocol::Udp, bound) && is_own(Protocol::Tcp, bound));
}
