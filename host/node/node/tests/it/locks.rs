//! Cluster locks on real nodes, through the call that the runtime makes.

use std::time::{Duration, Instant};

use numax_api_types::{RetireOutcome, RetireRequest, RuntimeControl};
use numax_claims::LINEAGE_FILE;
use numax_crdt::{Dot, Key, Kind, Range};
use numax_harness::nonblocking::{retry, until};
use numax_net::ca::Authority;
use numax_node::{HolderState, Modules, Node};
use numax_replica::Draft;
use numax_runtime::{Backend, ClusterHold};
use numax_snapshots::{AwsVariables, Location, Repository, RestoreOptions};
use tokio::task::JoinSet;

use super::claims::{PATIENCE, alone, start, stop, three};
use super::world::{Running, World};

async fn try_lock(node: &Node, name: &str, limit: Duration) -> Result<Option<Box<dyn ClusterHold>>, String> {
    node.lock(numax_locks::key_of("shop", name).unwrap(), Instant::now() + limit).await
}

/// Retries until the lock is granted, since a loaded machine can miss the timeout.
async fn lock(node: &Node, name: &str) -> Box<dyn ClusterHold> {
    let share = retry(PATIENCE, || try_lock(node, name, Duration::from_secs(5))).await;
    share.unwrap().expect("the node is in a cluster")
}

/// Retries until the lock is refused for this reason.
async fn is_refused(node: &Node, name: &str, reason: &str) {
    let attempt = async || match try_lock(node, name, Duration::from_millis(300)).await {
        Ok(_) => panic!("{name} was granted"),
        Err(why) if why.contains(reason) => Ok(()),
        Err(why) => Err(why),
    };
    retry(PATIENCE, attempt).await.unwrap();
}

/// Commits a read-modify-write as a locked turn does, and returns the new number.
async fn increment(node: &Node, name: &str) -> (u64, Option<Dot>) {
    let replica = node.open().await.unwrap();
    let key = Key::new(name.to_owned()).unwrap();
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    let next = draft
        .register_get(&key)
        .unwrap()
        .map_or(0, |bytes| u64::from_be_bytes(bytes[..].try_into().unwrap()))
        + 1;
    draft.register_set(&key, next.to_be_bytes().to_vec().into()).unwrap();
    let mut batch = draft.take();
    batch.sync_first();
    (next, replica.commit(batch).await.unwrap().dot)
}

/// Runs a whole turn, and returns its number.
async fn turn(node: &Node, name: &str) -> u64 {
    let share = lock(node, name).await;
    let (number, batch) = increment(node, name).await;
    share.finish(batch).await.unwrap();
    number
}

async fn are_free(nodes: &[&Running]) {
    for node in nodes {
        let check =
            async || node.node.locks().await.unwrap().first().map_or(Ok(()), |held| Err(format!("{held:?}")));
        retry(PATIENCE, check).await.unwrap();
    }
}

/// Stops a node in the middle of a turn that has committed. Its rows then are as after a kill.
async fn stop_while_holding(node: Running, name: &str) -> u64 {
    let share = lock(&node.node, name).await;
    let (number, _) = increment(&node.node, name).await;
    node.stop().await;
    drop(share);
    number
}

async fn retire(world: &World, through: &Running, node: numax_crdt::NodeId) -> RetireOutcome {
    let signed = Authority::open(&world.path("ca")).unwrap().sign_retirement(node).unwrap().to_string();
    let request = RetireRequest { signed, timeout_ms: 60_000, ignore_voters: true };
    let modules = Modules::new(&through.node, &through.config, None);
    modules.retire_node(node.to_string(), request).await.unwrap().outcome
}

#[tokio::test(flavor = "multi_thread")]
async fn turns_on_all_nodes_never_repeat_a_number() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a]).await;
    let mut clients = JoinSet::new();
    for (client, node) in (0..32).zip([&a, &b, &c, &d].into_iter().cycle()) {
        let node = node.node.clone();
        clients.spawn(async move {
            let mut numbers = Vec::new();
            for _ in 0..20 {
                numbers.push(turn(&node, "seat").await);
            }
            assert_eq!(turn(&node, &format!("own {client}")).await, 1);
            numbers
        });
    }
    let mut numbers = clients.join_all().await.concat();
    numbers.sort_unstable();
    assert_eq!(numbers, Vec::from_iter(1..=640));
    are_free(&[&a, &b, &c, &d]).await;
    let counters = a.node.lock_status().counters;
    assert!(counters.granted == 168 && counters.holds < counters.granted, "{counters:?}");
    stop([a, b, c, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_that_leaves_frees_its_lock_and_a_forced_release_fails_the_holder() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let share = lock(&a.node, "seat").await;
    is_refused(&b.node, "seat", "node a still holds the lock").await;
    is_refused(&a.node, "seat", "other turns on this node").await;
    let waiting = try_lock(&c.node, "seat", PATIENCE);
    assert!(tokio::time::timeout(Duration::from_millis(50), waiting).await.is_err());
    drop(share);
    are_free(&[&a, &b, &c]).await;
    assert!(world.path("a").join(LINEAGE_FILE).exists());

    let share = lock(&a.node, "seat").await;
    let [held] = &a.node.locks().await.unwrap()[..] else { panic!("one lock is held") };
    assert_eq!(
        (&*held.module, &*held.name, &*held.node_name, held.state),
        ("shop", "seat", "a", HolderState::Running)
    );
    assert_eq!(share.check().await, Ok(()));
    assert_eq!([a.node.release_lock(held).await, a.node.release_lock(held).await], [Ok(true), Ok(false)]);
    assert!(share.check().await.unwrap_err().contains("released the lock"));
    let next = lock(&b.node, "seat").await;
    assert!(share.check().await.is_err() && next.check().await.is_ok());
    drop(next);
    assert_eq!(turn(&b.node, "seat").await, 1);
    are_free(&[&a, &b, &c]).await;
    assert!(share.finish(None).await.unwrap_err().contains("released by an operator"));
    stop([a, b, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_stays_with_a_holder_that_is_down_until_it_restarts() {
    super::logs::start();
    let world = World::new();
    let [a, b, c] = three(&world).await;
    assert_eq!(stop_while_holding(c, "seat-of-the-restart").await, 1);
    is_refused(&a.node, "seat-of-the-restart", "node c holds the lock and is unreachable").await;
    assert_eq!(turn(&a.node, "other").await, 1);
    let is_logged =
        || super::logs::of("seat-of-the-restart").iter().any(|line| line.contains("node c holds locks"));
    until("the log names the holder", is_logged).await;
    // The same lineage needs no answer from the member that is down now.
    b.stop().await;
    let c = start(&world, "c", "c", "a,b,c", &[&a]).await;
    assert_eq!(turn(&a.node, "seat-of-the-restart").await, 2);
    stop([a, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retired_holders_lock_is_freed_when_all_members_but_finished_commands_have_responded() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    numax_net::ca::issue(&world.path("ca"), &world.path("command"), &Default::default(), None).unwrap();
    let command = alone(&world, "command", &[("--peer", &a.address()), ("--voter", "a,b,c")]).await.unwrap();
    assert_eq!(turn(&command, "seat").await, 1);
    command.shutdown().await;
    let lost = c.replica.node();
    d.stop().await;
    assert_eq!(stop_while_holding(c, "seat").await, 2);
    assert_eq!(retire(&world, &a, lost).await, RetireOutcome::Lost);
    until("the recovery waits for d", || a.node.lock_status().recovery_waits_for == ["d"]).await;
    is_refused(&b.node, "seat", "before it was retired or restored").await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    assert_eq!(turn(&b.node, "seat").await, 3);
    stop([a, b, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_holder_frees_its_lock_only_with_the_write_that_it_lost() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b, &c]).await;
    let share = lock(&d.node, "seat").await;
    d.node.snapshot().await.unwrap();
    assert_eq!(increment(&d.node, "seat").await.0, 1);
    let node = d.replica.node();
    let datastore = world.path("d");
    d.stop().await;
    drop(share);
    c.stop().await;
    let restore = move || {
        let folder = datastore.join("snapshots");
        let repository =
            Repository::open(&Location::Folder(folder.clone()), &AwsVariables::default(), &folder).unwrap();
        let options = RestoreOptions { node, engine: None, cluster: None, other_cluster: false };
        repository.find("latest").unwrap().restore(&datastore, &options, &numax_snapshots::quiet).unwrap();
        assert!(!datastore.join(LINEAGE_FILE).exists());
    };
    tokio::task::spawn_blocking(restore).await.unwrap();
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    until("the recovery waits for c", || d.node.lock_status().recovery_waits_for == ["c"]).await;
    is_refused(&d.node, "seat", "before it was retired or restored").await;
    let c = start(&world, "c", "c", "a,b,c", &[&a, &b]).await;
    assert_eq!(turn(&d.node, "seat").await, 2);
    stop([a, b, c, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_releases_before_it_stops_or_retires() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    let share = lock(&d.node, "seat").await;
    let (_, batch) = increment(&d.node, "seat").await;
    let ending = async {
        is_refused(&d.node, "seat", "being retired").await;
        drop(share.finish(batch));
    };
    assert_eq!(tokio::join!(retire(&world, &d, d.replica.node()), ending).0, RetireOutcome::HandedOver);
    assert_eq!(turn(&a.node, "seat").await, 2);

    let share = lock(&c.node, "seat").await;
    let (_, batch) = increment(&c.node, "seat").await;
    let ending = async {
        is_refused(&c.node, "seat", "shutting down").await;
        drop(share.finish(batch));
    };
    tokio::join!(c.node.shutdown(), ending);
    assert_eq!(turn(&b.node, "seat").await, 4);
    assert_eq!([&a, &b].map(|node| node.node.lock_status().counters.recovered), [0, 0]);
    stop([a, b, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_minority_side_confirms_nothing_and_then_refuses_without_waiting() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let share = lock(&a.node, "seat").await;
    stop([b, c]).await;
    let (_, batch) = increment(&a.node, "seat").await;
    let why = share.finish(batch).await.unwrap_err();
    assert!(why.contains("a lock needs 2 of the voters (a, b, c), but b is unreachable"), "{why}");
    let refused = tokio::time::timeout(PATIENCE, try_lock(&a.node, "other", 10 * PATIENCE)).await;
    assert!(refused.unwrap().is_err_and(|why| why.contains("a lock needs 2 of the voters")));
    let b = start(&world, "b", "b", "a,b,c", &[&a]).await;
    assert_eq!(turn(&b.node, "seat").await, 2);
    stop([a, b]).await;

    let detached = alone(&world, "c", &[]).await.unwrap();
    is_refused(&detached, "seat", "has been in a cluster").await;
    is_refused(&detached, "seat", "--node-name NAME --voter NAME").await;
    detached.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_needs_no_vote_and_a_cluster_needs_voters() {
    let world = World::new();
    for (folder, flags) in [("alone", &[][..]), ("sole", &[("--node-name", "a"), ("--voter", "a")])] {
        let node = alone(&world, folder, flags).await.unwrap();
        assert!(try_lock(&node, "seat", PATIENCE).await.unwrap().is_none());
        assert!(node.locks().await.unwrap().is_empty() && !world.path(folder).join(LINEAGE_FILE).exists());
        node.shutdown().await;
    }
    let member = world.node("member", &[]).await;
    is_refused(&member.node, "seat", "locks need voters in a cluster").await;
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_receipt_is_removed_from_a_datastore_without_other_expiring_values() {
    is_removed_when_alone(format!("{}shop/order", numax_expiry::RECEIPTS)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn so_is_the_mark_of_a_finished_job() {
    is_removed_when_alone(format!("{}shop/mail/{:032x}", numax_expiry::FINISHED_JOBS, 1)).await;
}

async fn is_removed_when_alone(reserved_key: String) {
    let world = World::new();
    let node = alone(&world, "alone", &[]).await.unwrap();
    let replica = node.open().await.unwrap();
    let key = Key::new(reserved_key).unwrap();
    let draft = || {
        let mut draft = Draft::new(replica.reader(), 0);
        draft.load_inline(true);
        draft
    };
    let mut writing = draft();
    writing.as_system(|draft| numax_expiry::set(draft, &key, "".into(), 1, replica.now_ms())).unwrap();
    assert!(replica.commit(writing.take()).await.unwrap().dot.is_some());
    let is_removed =
        || draft().keys_with_reserved(Kind::EXPIRING, &Range::default(), 1).unwrap().items.is_empty();
    until("the row is removed", is_removed).await;
    node.shutdown().await;
}
