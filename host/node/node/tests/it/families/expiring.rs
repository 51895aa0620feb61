//! Expiring values: they merge across a partition, and the nodes remove them by themselves.

use numax_crdt::Kind;
use numax_harness::nonblocking::eventually;
use numax_replica::Keys;
use serde_json::json;

use super::{Pair, Site, later};

/// The bytes of the rows under keys with this prefix.
async fn stored(site: &Site, prefix: &str) -> u64 {
    let reader = site.node.replica.reader();
    let keys = Keys { kind: Some(Kind::EXPIRING), start: prefix.to_owned(), below: true };
    tokio::task::spawn_blocking(move || reader.stored(&[keys], u64::MAX).unwrap()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn both_sides_of_a_partition_count_and_what_has_expired_leaves_no_rows() {
    const YEARS: u64 = numax_expiry::MAX_DURATION_MS;
    let pair = Pair::start().await;
    pair.cut();
    for (site, name) in [(&pair.a, "a"), (&pair.b, "b")] {
        let turn = json!([
            ["expiring.set", "kept", name, YEARS],
            ["expiring.increment", "kept", 2, YEARS],
            ["expiring.set", format!("short:{name}"), name, 50],
            ["expiring.increment", "short:count", 1, 50],
        ]);
        assert_eq!(site.tell(turn).await, json!([null, 2, null, 1]));
        later().await;
    }
    pair.heal();
    let read =
        json!([["expiring.get", "kept"], ["expiring.count", "kept", YEARS], ["expiring.get", "short:a"]]);
    pair.agree(read.clone(), json!(["b", 4, null])).await;
    eventually("no expired row is stored", async || {
        stored(&pair.a, "short:").await + stored(&pair.b, "short:").await == 0
    })
    .await;
    pair.agree(read, json!(["b", 4, null])).await;
    assert!(stored(&pair.a, "kept").await > 0);
    pair.end().await;
}
