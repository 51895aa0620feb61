//! Cluster locks on real nodes, through the calls that the runtime makes.

use std::time::{Duration, Instant};

use numax_api_types::{RetireOutcome, RetireRequest, RuntimeControl};
use numax_blobs::{CHUNK_SIZE, Sweep, Upload};
use numax_crdt::{Dot, Key, Kind, Range};
use numax_fixture::key;
use numax_harness::nonblocking::{retry, until};
use numax_jobs::{JobId, NewJob, QueueName};
use numax_net::ca::Authority;
use numax_node::{HolderState, Modules, Node};
use numax_replica::{Draft, Place, Replica};
use numax_runtime::{Backend, ClusterHold, LockRefusal, LockRequest, Unconfirmed};
use numax_snapshots::{AwsVariables, Location, Repository, RestoreOptions};
use tokio::task::JoinSet;

use super::claims::{PATIENCE, alone, draft, start, stop, three};
use super::world::{Running, World};

const RECEIPT: &str = "__nx/once/shop/order";

async fn try_lock(node: &Node, name: &str, limit: Duration) -> Result<Option<Box<dyn ClusterHold>>, String> {
    let key = numax_locks::key_of("shop", name).unwrap();
    let request = LockRequest { key, deadline: Instant::now() + limit, awaits_takeover: true };
    node.lock(request).await.map_err(|refusal| match refusal {
        LockRefusal::Unavailable(why) => why,
        LockRefusal::HolderDown => panic!("the request did not wait for the takeover"),
    })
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

fn locked_draft(replica: &Replica, share: &dyn ClusterHold) -> Draft {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    draft.set_session(Some(share.session()));
    draft
}

/// Takes a lock, and proposes a read-modify-write under it. Returns the share, the new number and the proposal.
async fn increment(node: &Node, name: &str) -> (Box<dyn ClusterHold>, u64, Option<Dot>) {
    let share = lock(node, name).await;
    let replica = node.open().await.unwrap();
    let mut draft = locked_draft(&replica, &*share);
    let before = draft.register_get(&key(name)).unwrap();
    let next = before.map_or(0, |bytes| u64::from_be_bytes(bytes[..].try_into().unwrap())) + 1;
    draft.register_set(&key(name), next.to_be_bytes().to_vec().into()).unwrap();
    let proposed = replica.commit(draft.take()).await.unwrap().proposed;
    (share, next, proposed)
}

/// Runs a whole turn, and returns its number.
async fn turn(node: &Node, name: &str) -> u64 {
    let (share, number, proposed) = increment(node, name).await;
    share.finish(proposed).await.unwrap();
    number
}

/// Proposes a turn with a counter, a list, a document, a file, a job, a receipt and a node-local value.
async fn propose_each_kind(node: &Running, share: &dyn ClusterHold) -> Option<Dot> {
    let replica = &node.replica;
    let mut upload = Upload::begin(replica, key("file"), "").unwrap();
    upload.write(&vec![7; CHUNK_SIZE]).await.unwrap();
    let mut sweep = Sweep::new(replica.clone());
    let mut draft = locked_draft(replica, share);
    upload.publish(&mut draft, &mut sweep).unwrap();
    draft.counter_increment(&key("counter"), 1).unwrap();
    draft.list_insert(&key("list"), &Place::Last, "x".into()).unwrap();
    draft.text_insert(&key("document"), 0, "x").unwrap();
    draft.kv_set(b"local", "x".into()).unwrap();
    let now_ms = replica.now_ms();
    draft.as_system(|draft| numax_expiry::set(draft, &key(RECEIPT), "".into(), 3_600_000, now_ms)).unwrap();
    let job = NewJob {
        name: QueueName::new("shop", "mail").job(JobId::generate(now_ms, 1)),
        key: None,
        payload: "x".into(),
        delay_ms: 0,
        home: replica.node(),
        token: 1,
        trace: None,
    };
    assert!(numax_jobs::enqueue(&mut draft, &job, now_ms).unwrap());
    let mut batch = draft.take();
    let (guard, _) = sweep.start();
    batch.on_published(move || drop(guard));
    replica.commit(batch).await.unwrap().proposed
}

/// How often a node has each replicated write of [`propose_each_kind`].
fn each_kind(node: &Running) -> [u64; 6] {
    let mut draft = draft(node);
    let receipt = draft.as_system(|draft| numax_expiry::get(draft, &key(RECEIPT), node.replica.now_ms()));
    [
        draft.counter_value(&key("counter")).unwrap(),
        draft.list_size(&key("list")).unwrap(),
        draft.text_size(&key("document")).unwrap().into(),
        numax_blobs::stat(&draft, &key("file")).unwrap().is_some().into(),
        numax_jobs::has_rows(&mut draft).unwrap().into(),
        receipt.unwrap().is_some().into(),
    ]
}

/// Waits until no name is locked and no proposal is stored.
async fn are_free(nodes: &[&Running]) {
    for node in nodes {
        let check =
            async || node.node.locks().await.unwrap().first().map_or(Ok(()), |held| Err(format!("{held:?}")));
        retry(PATIENCE, check).await.unwrap();
        until("the proposals are gone", || draft(node).proposing_sessions().unwrap().is_empty()).await;
    }
}

fn takeovers(nodes: &[&Running]) -> u64 {
    nodes.iter().map(|node| node.node.lock_status().counters.takeovers).sum()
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
    assert_eq!(takeovers(&[&a, &b, &c, &d]), 0);
    stop([a, b, c, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_turn_that_leaves_frees_its_lock_and_an_operators_release_voids_the_holders_turn() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let share = lock(&a.node, "seat").await;
    is_refused(&b.node, "seat", "node a still holds the lock").await;
    is_refused(&a.node, "seat", "other turns on this node").await;
    let waiting = try_lock(&c.node, "seat", PATIENCE);
    assert!(tokio::time::timeout(Duration::from_millis(50), waiting).await.is_err());
    drop(share);
    are_free(&[&a, &b, &c]).await;

    let share = lock(&a.node, "seat").await;
    is_refused(&b.node, "seat", "node a still holds the lock").await;
    let [held] = &b.node.locks().await.unwrap()[..] else { panic!("one lock is held") };
    assert_eq!(
        (&*held.module, &*held.name, &*held.node_name, held.state),
        ("shop", "seat", "a", HolderState::Running)
    );
    retry(PATIENCE, || b.node.release_lock(held)).await.unwrap();
    let proposed = propose_each_kind(&a, &*share).await;
    assert!(matches!(share.finish(proposed).await, Err(Unconfirmed::Void(_))));
    assert_eq!([turn(&b.node, "seat").await, turn(&a.node, "seat").await], [1, 2]);
    are_free(&[&a, &b, &c]).await;
    assert_eq!([&a, &b, &c].map(each_kind), [[0; 6]; 3]);
    stop([a, b, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_takeover_publishes_the_turn_that_a_majority_has_from_a_holder_that_is_down() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    assert_eq!(turn(&c.node, "seat").await, 1);
    let share = lock(&c.node, "seat").await;
    let proposed = propose_each_kind(&c, &*share).await.unwrap();
    for node in [&a, &b, &c] {
        until("it has the proposal", || draft(node).last_proposal(proposed.origin).unwrap() == proposed.seq)
            .await;
        assert_eq!(each_kind(node), [0; 6]);
    }
    // The turn does not end, so the rows are as after a kill.
    c.stop().await;
    drop(share);
    assert_eq!(turn(&a.node, "seat").await, 2);
    assert_eq!(each_kind(&a), [1; 6]);
    until("the takeover is counted", || takeovers(&[&a, &b]) > 0).await;

    let c = start(&world, "c", "c", "a,b,c", &[&a]).await;
    assert_eq!(turn(&c.node, "seat").await, 3);
    are_free(&[&a, &b, &c]).await;
    assert_eq!([&a, &b, &c].map(each_kind), [[1; 6]; 3]);
    assert!(draft(&c).kv_exists(b"local").unwrap());
    stop([a, b, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unconfirmed_turn_of_a_holder_that_was_cut_off_is_void_and_its_unlocked_writes_stay() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let share = lock(&a.node, "seat").await;
    stop([b, c]).await;
    let proposed = propose_each_kind(&a, &*share).await;
    a.increment("unlocked", 1).await;
    let Err(Unconfirmed::Unknown(why)) = share.finish(proposed).await else { panic!("it was decided") };
    assert!(why.contains("a lock needs 2 of the voters (a, b, c), but b is unreachable"), "{why}");
    assert_eq!(each_kind(&a), [0; 6]);
    let refused = tokio::time::timeout(PATIENCE, try_lock(&a.node, "other", 10 * PATIENCE)).await;
    assert!(refused.unwrap().is_err_and(|why| why.contains("a lock needs 2 of the voters")));
    a.stop().await;

    let b = start(&world, "b", "b", "a,b,c", &[]).await;
    let c = start(&world, "c", "c", "a,b,c", &[&b]).await;
    assert_eq!(turn(&b.node, "seat").await, 1);
    let a = start(&world, "a", "a", "a,b,c", &[&b, &c]).await;
    assert_eq!(turn(&a.node, "seat").await, 2);
    for node in [&a, &b, &c] {
        node.reaches("unlocked", 1).await;
        are_free(&[node]).await;
        assert_eq!(each_kind(node), [0; 6]);
    }
    assert!(!draft(&a).kv_exists(b"local").unwrap());
    stop([a, b, c]).await;

    let detached = alone(&world, "c", &[]).await.unwrap();
    is_refused(&detached, "seat", "has been in a cluster").await;
    is_refused(&detached, "seat", "--node-name NAME --voter NAME").await;
    detached.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_holder_that_is_restored_to_the_middle_of_a_turn_gets_that_turn_back() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b, &c]).await;
    let (share, _, proposed) = increment(&d.node, "seat").await;
    d.node.snapshot().await.unwrap();
    share.finish(proposed).await.unwrap();
    assert_eq!(turn(&d.node, "seat").await, 2);
    let node = d.replica.node();
    let datastore = world.path("d");
    stop([c, d]).await;
    let restore = move || {
        let folder = datastore.join("snapshots");
        let repository =
            Repository::open(&Location::Folder(folder.clone()), &AwsVariables::default(), &folder).unwrap();
        let options = RestoreOptions { node, engine: None, cluster: None, other_cluster: false };
        repository.find("latest").unwrap().restore(&datastore, &options, &numax_snapshots::quiet).unwrap();
    };
    tokio::task::spawn_blocking(restore).await.unwrap();
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    assert_eq!([turn(&d.node, "seat").await, turn(&a.node, "seat").await], [3, 4]);
    stop([a, b, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_releases_before_it_retires_or_stops_and_its_next_process_continues_the_session() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a, &b]).await;
    let (share, _, proposed) = increment(&d.node, "seat").await;
    let ending = async {
        is_refused(&d.node, "seat", "being retired").await;
        drop(share.finish(proposed));
    };
    assert_eq!(tokio::join!(retire(&world, &d, d.replica.node()), ending).0, RetireOutcome::HandedOver);
    assert_eq!(turn(&a.node, "seat").await, 2);

    let (share, _, proposed) = increment(&c.node, "seat").await;
    let session = share.session();
    let ending = async {
        is_refused(&c.node, "seat", "shutting down").await;
        drop(share.finish(proposed));
    };
    tokio::join!(c.node.shutdown(), ending);
    assert_eq!(turn(&b.node, "seat").await, 4);

    let c = start(&world, "c", "c", "a,b,c", &[&a, &b]).await;
    let (share, number, proposed) = increment(&c.node, "seat").await;
    assert_eq!((number, proposed), (5, Some(Dot { origin: session, seq: 2 })));
    share.finish(proposed).await.unwrap();
    assert_eq!(takeovers(&[&a, &b, &c]), 0);
    stop([a, b, c, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_needs_no_vote_and_a_cluster_needs_voters() {
    let world = World::new();
    for (folder, flags) in [("alone", &[][..]), ("sole", &[("--node-name", "a"), ("--voter", "a")])] {
        let node = alone(&world, folder, flags).await.unwrap();
        assert!(try_lock(&node, "seat", PATIENCE).await.unwrap().is_none());
        assert!(node.locks().await.unwrap().is_empty());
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
