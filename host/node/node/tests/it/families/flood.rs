//! A guest that writes more than the wire carries.

use serde_json::json;

use super::{Pair, one};

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_does_not_stay_megabytes_ahead_of_a_peer_behind_a_slow_wire() {
    let pair = Pair::start().await;
    let set = async |value: &str| pair.a.tell(one(json!(["registers.set", "r", value]))).await;
    set("first").await;
    pair.agree(one(json!(["registers.get", "r"])), json!(["first"])).await;
    pair.wire.slow(true);
    let origin = pair.a.node.replica.origin().unwrap();
    let value = "x".repeat(50_000);
    for written in 1.. {
        set(&value).await;
        let [here, there] = [&pair.a, &pair.b].map(|site| site.node.replica.vector().get(&origin));
        // The transport alone would take 40 of them without a sign.
        if written >= 60 && here - there < 30 {
            break;
        }
        assert!(written < 300, "{here} batches are written, and {there} have arrived");
    }
    pair.wire.slow(false);
    pair.end().await;
}
