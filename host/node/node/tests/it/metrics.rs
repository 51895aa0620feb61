//! Metrics of real nodes.

use std::time::Duration;

use numax_api_types::prometheus;
use numax_node::Modules;

use crate::world::{Running, World};

/// Waits until the node exports all of these lines.
async fn exports(node: &Running, lines: &[&str]) {
    let modules = Modules::new(&node.node, &node.config, None);
    for _ in 0..600 {
        let page = prometheus(&modules);
        if lines.iter().all(|wanted| page.lines().any(|line| line == *wanted)) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("{lines:#?} are not all in:\n{}", prometheus(&modules));
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_counted_on_both_nodes_and_the_peer_confirms_them() {
    let world = World::new();
    world.node("a", &[]).await.stop().await;
    let a = Running::start(&world.path("a"), &[], &[("--observability-listen", "0")]).await.unwrap();
    let b = world.node("b", &[&a]).await;
    a.sees(&[&a, &b]).await;
    for key in ["one", "two", "two"] {
        a.increment(key, 1).await;
    }
    b.reaches("two", 2).await;
    let peer = b.replica.node();
    let on_writer = [
        r#"numax_ops_total{family="counters",source="local"} 3"#,
        r#"numax_ops_total{family="maps",source="local"} 0"#,
        r#"numax_store_keys{family="counters"} 2"#,
        "numax_commit_duration_seconds_count 3",
        &format!(r#"numax_peer_lacks_batches{{peer="{peer}"}} 0"#),
        &format!(r#"numax_peer_lag_seconds{{peer="{peer}"}} 0"#),
    ];
    exports(&a, &on_writer).await;
    let on_peer = [
        r#"numax_batches_total{source="remote",result="applied"} 3"#,
        "numax_op_apply_duration_ms_count 3",
        "numax_replication_delay_seconds_count 3",
    ];
    exports(&b, &on_peer).await;
    assert!(b.replica.meters().log_bytes() > 0);
    a.stop().await;
    b.stop().await;
}
