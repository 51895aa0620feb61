//! Expiring values from a guest: the clock, the grant and the quota. `wit/calls.json` has the other cases.

use crate::families::{families, tell, told};
use crate::guests::Guest;
use crate::node::{Node, load};
use crate::server::serve;
use numax_replica::Given;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

#[tokio::test]
async fn values_and_windows_end_by_the_clock_of_the_datastore() {
    let clock = Arc::new(AtomicU64::new(1_800_000_000_500));
    let read = clock.clone();
    let node =
        Node::with(|config| config.given = Some(Given { now_ms: Arc::new(move || read.load(Relaxed)) }));
    let server = families(&node, "expiring-clock").await;
    told!(&server, ["expiring.set", "k", "v", 1000] => null, ["expiring.increment", "k", 2, 1000] => 2);
    clock.fetch_add(999, Relaxed);
    told!(&server, ["expiring.get", "k"] => "v", ["expiring.increment", "k", 1, 1000] => 1);
    clock.fetch_add(1, Relaxed);
    told!(&server,
        ["expiring.get", "k"] => null,
        ["expiring.increment", "k", 5, 1000] => 6,
        ["turn.rollback"] => null,
        ["expiring.count", "k", 1000] => 1,
    );
}

#[tokio::test]
async fn expiring_values_count_towards_the_storage_quota() {
    let node = Node::new();
    let policy = "[capabilities]\nnetwork.serve = true\nexpiring = ['*']\n[quotas]\nstorage_max_mb = 1";
    let server = serve(&node, load(Guest::Families, "expiring-quota", policy)).await;
    let mut answers = Vec::new();
    for n in 0..20 {
        let set = json!([["expiring.set", n.to_string(), { "times": ["x", 100_000] }, 3_600_000]]);
        answers.push(tell(&server, set).await[0].take());
    }
    assert!(answers[0].is_null() && answers[19]["fails"] == "quota", "{answers:?}");
    told!(&server, ["expiring.remove", "0"] => null, ["expiring.get", "0"] => null);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_requests_get_distinct_totals() {
    let node = Node::new();
    let server = families(&node, "expiring-burst").await;
    let increment = || tell(&server, json!([["expiring.increment", "k", 1, 315_360_000_000_u64]]));
    let answers = futures_util::future::join_all((0..100).map(|_| increment())).await;
    let mut totals = Vec::from_iter(answers.iter().map(|answer| answer[0].as_u64().unwrap()));
    totals.sort_unstable();
    assert_eq!(totals, Vec::from_iter(1..=100));
}
