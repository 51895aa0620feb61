//! Messages, members and cron expressions on one node. The crate `node` has the same among five.

use crate::client::Client;
use crate::guests::Guest;
use crate::handlers::{start, start_in};
use crate::node::{Node, OPEN, engine, engine_with, key, load_with, soon};
use crate::quotas::standing;
use crate::server::serve_on;
use numax_crdt::NodeId;
use numax_harness::nonblocking::until;
use numax_runtime::{Message, Module, ModuleOptions, PeerState, PeerView, Quota, QuotaUse};

fn module(name: &str, cluster: bool, cron: Option<&str>) -> Module {
    let policy = format!(
        "{OPEN}cluster = {cluster}\nenv = [\"CRON\"]\nmessaging.publish = [\"news.>\", \"other\"]\nmessaging.subscribe = [\">\"]"
    );
    let env = Vec::from_iter(cron.map(|cron| ("CRON".to_owned(), cron.to_owned())));
    load_with(&engine(), Guest::Events, name, &policy, ModuleOptions { env, ..ModuleOptions::default() })
}

fn order(node: &Node, what: &str, topic: &str) {
    node.bus.deliver(&Message {
        module: 0,
        node: NodeId([9; 32]),
        topic: format!("do.{what}"),
        payload: topic.to_owned().into(),
    });
}

async fn counted(node: &mut Node, what: &str, times: u64) {
    while node.counter(what) < times {
        node.applied().await;
    }
}

#[tokio::test]
async fn a_message_leaves_with_its_turn_or_not_at_all_and_reaches_who_subscribed() {
    let mut node = Node::new();
    let own = node.replica.node();
    let mut outgoing = node.bus.outgoing();
    let loaded = module("events-turns", true, None);
    let module = start(&node, loaded.clone()).await.unwrap();
    for (what, topic) in
        [("fail", "news.a"), ("trap", "news.a"), ("publish", "other"), ("publish", "news.b.c")]
    {
        order(&node, what, topic);
    }
    counted(&mut node, &format!("news.b.c hello {own}"), 1).await;
    soon("the end", module.shutdown()).await;
    assert_eq!(["news.a", "other"].map(|topic| node.counter(&format!("{topic} hello {own}"))), [0, 0]);
    let left: Vec<_> = std::iter::from_fn(|| outgoing.try_recv().ok()).map(|message| message.topic).collect();
    assert_eq!(left, ["other", "news.b.c"]);
    assert_eq!(loaded.grant().counters().handler_failures, 2, "one error and one trap");
    assert_eq!(loaded.grant().version_handler_failures(), 2);
    assert_eq!(Vec::from_iter(loaded.grant().traps().filter(|(_, count)| *count > 0)), [("guest", 1)]);
}

#[tokio::test]
async fn a_handler_is_failing_from_its_third_failure_until_it_succeeds() {
    let mut node = Node::new();
    let loaded = module("events-failing", true, None);
    let module = start(&node, loaded.clone()).await.unwrap();
    (0..3).for_each(|_| order(&node, "fail", "news.a"));
    until("the handler has failed three times", || {
        loaded.grant().failing_handlers(|_| true) == [("message handler".to_owned(), 3)]
    })
    .await;
    order(&node, "publish", "news.b");
    let published = format!("news.b hello {}", node.replica.node());
    counted(&mut node, &published, 1).await;
    soon("the end", module.shutdown()).await;
    assert_eq!(loaded.grant().failing_handlers(|_| true), []);
}

#[tokio::test]
async fn a_handler_gets_the_memory_of_its_modules_stalled_request() {
    let mut node = Node::new();
    let engine = engine_with(|config| config.max_memory = 256 << 20);
    let web = load_with(&engine, Guest::Web, "events-memory", OPEN, ModuleOptions::default());
    let server = serve_on(engine.clone(), &node, vec![web.clone()], |_| {}).await;
    let mut job = Client::connect(server.addr()).await;
    job.begin("POST", "/keep?140").await;
    assert_eq!(job.head().await.unwrap().status, 200);
    // As its next version it has the same share.
    let policy = format!("{OPEN}cluster = true\nmessaging.publish = ['>']\nmessaging.subscribe = ['>']");
    let options = ModuleOptions { before: Some(web), ..ModuleOptions::default() };
    let events = load_with(&engine, Guest::Events, "events-memory", &policy, options);
    let _running = start_in(server.runtime.clone(), events).await.unwrap();
    order(&node, "grow", "other");
    soon("the handler's commit", counted(&mut node, "orders", 1)).await;
}

#[tokio::test]
async fn what_cannot_be_published_is_refused_with_the_reason() {
    let mut node = Node::new();
    let module = start(&node, module("events-bad", true, None)).await.unwrap();
    let cases = [
        ("publish", "news.of today", "has no space"),
        ("publish", "news.*", "is a pattern"),
        ("publish", "a b", "cannot list"),
        ("publish", "secret", "messaging.publish"),
        ("large", "other", "too large"),
        ("flood", "other", "commit in between"),
    ];
    for (orders, (what, topic, why)) in (1..).zip(cases) {
        order(&node, what, topic);
        counted(&mut node, "orders", orders).await;
        let error = node.draft().register_get(&key("error")).unwrap().unwrap();
        assert!(String::from_utf8_lossy(&error).contains(why), "{topic}: {error:?}");
    }
    soon("the end", module.shutdown()).await;
}

#[tokio::test]
async fn messages_that_find_no_room_are_counted() {
    let mut node = Node::new();
    let loaded = module("events-overflow", true, None);
    let module = start(&node, loaded.clone()).await.unwrap();
    // The handler shares this thread.
    (0..100).for_each(|_| order(&node, "fail", &"x".repeat(60_000)));
    order(&node, "publish", "news.last");
    counted(&mut node, "orders", 1).await;
    soon("the end", module.shutdown()).await;
    assert_eq!(loaded.grant().counters().messages_dropped, 31, "69 of the 100 fit into 4 MiB");
    let standing = standing(&loaded, Quota::Messages);
    assert!(
        matches!(standing, QuotaUse { exceeded: 1, used: Some(..=1), limit: Some(4096), .. }),
        "{standing:?}"
    );
}

#[tokio::test]
async fn a_cron_expression_that_never_comes_is_refused() {
    let error = start(&Node::new(), module("events-never", true, Some("0 0 31 4 *"))).await.unwrap_err();
    assert!(error.to_string().contains("never matches"), "{error}");
}

#[tokio::test]
async fn only_who_may_see_the_cluster_hears_of_members() {
    let mut node = Node::new();
    let blind = start(&node, module("events-blind", false, None)).await.unwrap();
    let seeing = start(&node, module("events-seeing", true, None)).await.unwrap();
    let peer = node.bus.peers().remove(0);
    let name = |state: PeerState| format!("{} PeerState::{state:?}", peer.id);
    for state in [PeerState::Dead, PeerState::Alive] {
        node.bus.set_peer(PeerView { state, ..peer.clone() });
        counted(&mut node, &name(state), 1).await;
    }
    soon("the end", async { tokio::join!(blind.shutdown(), seeing.shutdown()) }).await;
    let told =
        [PeerState::Suspect, PeerState::Dead, PeerState::Alive].map(|state| node.counter(&name(state)));
    assert_eq!(told, [0, 1, 1], "what was so before `init` is no change");
}
