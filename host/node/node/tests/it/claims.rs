//! Claims on real nodes: one winner, and a clear error where there can be none.

use std::time::Duration;

use numax_claims::{AttemptId, Edit, Entry, SEAT_FILE, VoterState, rows};
use numax_fixture::key;
use numax_harness::nonblocking::{retry, until};
use numax_net::ca::{self, IssueOptions};
use numax_node::config::{Inputs, load};
use numax_node::{Node, NodeError};
use numax_replica::Draft;
use tokio::task::JoinSet;

use super::world::{Running, World};

pub const PATIENCE: Duration = Duration::from_secs(90);

/// Starts a node in the datastore `folder`, which is created if it is missing.
pub async fn start(world: &World, folder: &str, name: &str, voters: &str, peers: &[&Running]) -> Running {
    let datastore = world.path(folder);
    if !datastore.exists() {
        ca::issue(&world.path("ca"), &datastore, &IssueOptions::default(), None).unwrap();
    }
    Running::start(&datastore, peers, &[("--node-name", name), ("--voter", voters)]).await.unwrap()
}

pub async fn three(world: &World) -> [Running; 3] {
    let a = start(world, "a", "a", "a,b,c", &[]).await;
    let b = start(world, "b", "b", "a,b,c", &[&a]).await;
    let c = start(world, "c", "c", "a,b,c", &[&a, &b]).await;
    for node in [&a, &b, &c] {
        until("all vote", || node.node.voters().voters.iter().all(|(_, state)| *state == VoterState::Voting))
            .await;
    }
    [a, b, c]
}

/// Starts a node without a cluster.
pub async fn alone(world: &World, folder: &str, flags: &[(&'static str, &str)]) -> Result<Node, NodeError> {
    let datastore = world.path(folder).display().to_string();
    let file = world.path("empty.toml");
    std::fs::write(&file, "").unwrap();
    let flags = flags.iter().copied().chain([("--datastore-path", datastore.as_str())]);
    let flags = flags.map(|(name, value)| (name, vec![value.to_owned()])).collect();
    Node::start(&load(&Inputs { file: Some(file), flags, ..Inputs::default() }).unwrap()).await
}

async fn reports(node: &Running, problem: &str) {
    until(problem, || node.node.voters().problems.iter().any(|found| found.contains(problem))).await;
}

/// Retries with the same owner until there is a result, since a loaded machine can miss the timeout.
async fn claim(node: &Node, name: &str, owner: &str) -> bool {
    retry(PATIENCE, || node.claim(key(name), owner.to_owned(), None)).await.unwrap()
}

pub fn draft(node: &Running) -> Draft {
    let mut draft = Draft::new(node.replica.reader(), 0);
    draft.load_inline(true);
    draft
}

fn entries(node: &Running, name: &str) -> Vec<Entry> {
    rows::read(&draft(node), &key(name)).unwrap()
}

/// Commits an attempt as a process would that is killed before its vote.
async fn abandon(node: &Running, name: &str, owner: &str) {
    let id = AttemptId { run: 1, number: 1 };
    let owner = owner.to_owned();
    let attempt = Entry {
        id,
        owner,
        node: node.replica.node(),
        time_ms: 1,
        expires_ms: None,
        marked: false,
        won: false,
        vetoed: false,
    };
    let mut draft = draft(node);
    Edit::Attempt(key(name), attempt).apply(&node.replica.reader(), &mut draft).unwrap();
    node.replica.commit(draft.take()).await.unwrap();
}

pub async fn stop(nodes: impl IntoIterator<Item = Running>) {
    nodes.into_iter().map(Running::stop).collect::<JoinSet<_>>().join_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn racers_on_all_nodes_get_one_winner_for_each_key() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    let d = start(&world, "d", "d", "a,b,c", &[&a]).await;
    let mut racers = JoinSet::new();
    for (racer, node) in (0..240).zip([&a, &b, &c, &d].into_iter().cycle()) {
        let node = node.node.clone();
        let name = format!("key {}", racer % 15);
        let owner = format!("racer {racer}");
        racers.spawn(async move { claim(&node, &name, &owner).await.then_some((name, owner)) });
    }
    let winners = Vec::from_iter(racers.join_all().await.into_iter().flatten());
    assert_eq!(winners.len(), 15, "{winners:?}");
    for (name, owner) in &winners {
        assert!(claim(&d.node, name, owner).await, "the owner can claim again");
        for node in [&a, &b, &c, &d] {
            until("the winner is known", || {
                rows::won(&entries(node, name)).is_some_and(|won| won.owner == *owner)
            })
            .await;
        }
    }
    let (name, owner) = &winners[0];
    assert_eq!(d.node.release_claim(key(name), "nobody", false).await, Ok((false, 0)));
    assert!(d.node.release_claim(key(name), owner, false).await.unwrap().0);
    assert!(claim(&d.node, name, "next").await);
    stop([a, b, c, d]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_abandoned_attempt_is_evicted_and_a_minority_is_unavailable() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    for name in ["blocked", "listed"] {
        abandon(&c, name, "gone").await;
        until("the attempt arrives", || !entries(&a, name).is_empty() && !entries(&b, name).is_empty()).await;
    }
    c.stop().await;
    assert!(claim(&a.node, "blocked", "ada").await, "two of three voters are enough");
    assert!(claim(&b.node, "second", "bob").await);
    retry(PATIENCE, || b.node.release_claim(key("listed"), "gone", true)).await.unwrap();
    assert_eq!(entries(&b, "listed"), []);
    until("the claim arrives", || rows::won(&entries(&a, "second")).is_some()).await;
    b.stop().await;
    until("the majority is lost", || a.node.voters().has_majority == Some(false)).await;
    assert_eq!(
        a.node.claim(key("second"), "ada".to_owned(), None).await,
        Ok(false),
        "a known owner needs no vote"
    );
    let why = a.node.claim(key("new"), "ada".to_owned(), None).await.unwrap_err();
    assert!(why.contains("needs 2 of the voters (a, b, c)") && why.contains("b is unreachable"), "{why}");
    assert_eq!(entries(&a, "new"), []);
    // A voter with its own datastore needs nobody but one more voter.
    let c = start(&world, "c", "c", "a,b,c", &[&a]).await;
    assert!(claim(&c.node, "new", "cy").await);
    stop([a, c]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unconfirmed_mark_names_no_owner_until_its_vote_is_repeated() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    for name in ["seat", "undecided"] {
        abandon(&c, name, "ada").await;
        let attempt = entries(&c, name).remove(0);
        let mut draft = draft(&c);
        let mark = Edit::Mark { key: key(name), attempt, after: Default::default(), repeats: None };
        mark.apply(&c.replica.reader(), &mut draft).unwrap();
        c.replica.commit(draft.take()).await.unwrap();
        until("the mark arrives", || entries(&a, name).iter().any(|entry| entry.marked)).await;
        assert_eq!(rows::won(&entries(&a, name)), None);
    }
    c.stop().await;
    assert!(!claim(&a.node, "seat", "bob").await, "ada may have got true");
    assert_eq!(rows::won(&entries(&b, "seat")).unwrap().owner, "ada");
    b.stop().await;
    until("the majority is lost", || a.node.voters().has_majority == Some(false)).await;
    a.node.claim(key("undecided"), "bob".to_owned(), None).await.unwrap_err();
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replacement_catches_up_with_all_others_and_the_old_voter_stays_out() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    c.stop().await;
    assert!(claim(&a.node, "name", "ada").await);
    stop([a, b]).await;
    // Only `a` still has the claim, so the new `b` and `c` must not form a majority.
    let c = start(&world, "c", "c", "a,b,c", &[]).await;
    let new = start(&world, "new", "b", "a,b,c", &[&c]).await;
    until("b is heard", || c.node.voters().voters[1].1 == VoterState::CatchingUp).await;
    let why = c.node.claim(key("name"), "eve".to_owned(), None).await.unwrap_err();
    assert!(why.contains("b is still catching up"), "{why}");
    let a = start(&world, "a", "a", "a,b,c", &[&c, &new]).await;
    until("b votes", || new.node.voters().voters[1].1 == VoterState::Voting).await;
    assert!(!claim(&new.node, "name", "eve").await);
    let old = start(&world, "b", "b", "a,b,c", &[&a]).await;
    reports(&old, "another node has replaced this one").await;
    reports(&a, "two nodes are named \"b\"").await;
    assert!(claim(&old.node, "other", "bob").await, "it can still ask the voters");
    stop([a, new, c, old]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_list_changes_once_a_majority_of_the_old_voters_has_the_new_one() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    assert!(claim(&c.node, "name", "ada").await);
    a.stop().await;
    let a = start(&world, "a", "a", "a,b", &[&b, &c]).await;
    reports(&a, "a majority of the previous voters (a, b, c)").await;
    reports(&b, "the voter \"a\" has a different voter list").await;
    assert_eq!(a.node.voters().has_majority, Some(false));
    assert!(claim(&b.node, "during", "bob").await, "the old list still has its majority");
    stop([b, c]).await;
    let b = start(&world, "b", "b", "a,b", &[&a]).await;
    assert!(claim(&a.node, "after", "ada").await);
    assert!(!claim(&a.node, "name", "eve").await && !claim(&a.node, "during", "eve").await);
    stop([a, b]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_seat_is_void_without_the_rows_that_it_was_for() {
    let world = World::new();
    let [a, b, c] = three(&world).await;
    stop([a, b, c]).await;
    let a = start(&world, "a", "a", "a,b,c", &[]).await;
    assert!(!a.node.voters().is_catching_up);
    a.stop().await;
    for part in ["log", "rows"] {
        std::fs::remove_dir_all(world.path("a").join(part)).unwrap();
    }
    std::fs::remove_file(world.path("a").join("meta.json")).unwrap();
    let a = start(&world, "a", "a", "a,b,c", &[]).await;
    assert!(a.node.voters().is_catching_up && !world.path("a").join(SEAT_FILE).exists());
    a.stop().await;

    let detached = alone(&world, "b", &[]).await.unwrap();
    let why = detached.claim(key("name"), "ada".to_owned(), None).await.unwrap_err();
    assert!(why.contains("has been in a cluster"), "{why}");
    detached.shutdown().await;
    std::fs::remove_file(world.path("b").join(SEAT_FILE)).unwrap();
    let sole = alone(&world, "b", &[("--node-name", "b"), ("--voter", "b")]).await.unwrap();
    assert!(claim(&sole, "name", "ada").await);
    sole.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_alone_needs_no_setting_and_a_cluster_names_it() {
    let world = World::new();
    let node = alone(&world, "alone", &[]).await.unwrap();
    assert!(claim(&node, "name", "ada").await && !claim(&node, "name", "bob").await);
    assert_eq!(node.voters().has_majority, Some(true));
    assert!(node.claim(key("name"), String::new(), None).await.unwrap_err().contains("1 to 1024 bytes"));
    assert!(node.claim(key("name"), "ada".to_owned(), Some(0)).await.unwrap_err().contains("ttl"));
    node.shutdown().await;

    let twice = alone(&world, "twice", &[("--voter", "a,b,a")]).await.unwrap_err().to_string();
    assert!(twice.contains("--voter") && twice.contains("\"a\" is listed twice"), "{twice}");

    let member = world.node("member", &[]).await;
    assert_eq!(member.node.voters().has_majority, None);
    assert!(
        member.node.claim(key("name"), "ada".to_owned(), None).await.unwrap_err().contains("--voter NAME")
    );
    member.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_claim_with_a_ttl_leaves_no_rows() {
    let world = World::new();
    let node = alone(&world, "a", &[]).await.unwrap();
    let replica = node.open().await.unwrap();
    let config = node.settings().borrow().clone();
    let a = Running { node, replica, config };
    assert!(claim(&a.node, "kept", "ada").await);
    assert_ne!(a.node.claim(key("token"), "ada".to_owned(), Some(500)).await, Ok(false));
    until("the rows are gone", || {
        draft(&a).named_count(numax_crdt::Kind::CLAIMS, &key("token")).unwrap() == 0
    })
    .await;
    assert!(claim(&a.node, "token", "bob").await && !claim(&a.node, "kept", "bob").await);
    a.stop().await;
}

#[test]
fn after_five_seconds_without_a_majority_a_claim_fails_at_once() {
    use numax_claims::{Claims, Config, Effect, Event, Outcome, Request};
    let voters = ["a", "b", "c"].into_iter().collect();
    let mut protocol = Claims::new(Config::new(Default::default(), "d".to_owned(), voters, None), 1);
    protocol.step(0, Event::Timer);
    for (now, fails) in [(4_999, false), (5_000, true)] {
        let request =
            Request { key: key(&now.to_string()), owner: "ada".to_owned(), ttl_ms: None, unix_ms: 0 };
        let [Effect::Read(read, _)] = protocol.step(now, Event::Claim(now, request))[..] else { panic!() };
        let effects = protocol.step(now, Event::Read(read, Ok(Vec::new())));
        assert_eq!(matches!(effects[..], [Effect::Done(_, Outcome::Unavailable(_))]), fails, "{effects:?}");
    }
}
