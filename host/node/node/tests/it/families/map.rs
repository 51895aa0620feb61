//! Maps: fields are registers of their own, and clearing takes what was seen.

use serde_json::json;

use super::{Pair, later, one};

#[tokio::test(flavor = "multi_thread")]
async fn fields_of_both_sides_stand_beside_each_other() {
    let pair = Pair::start().await;
    let entries = one(json!(["maps.entries", "m", {}]));
    pair.a.tell(json!([["maps.set", "m", "x", "1"], ["maps.set", "m", "y", "1"]])).await;
    pair.agree(entries.clone(), json!([{"entries": [["x", "1"], ["y", "1"]]}])).await;
    pair.cut();
    // One clears what it sees; the other changes one of the fields later and adds one.
    pair.a.tell(json!([["maps.clear", "m", {}], ["maps.set", "m", "a", "a's"]])).await;
    later().await;
    pair.b.tell(json!([["maps.set", "m", "y", "2"], ["maps.set", "m", "b", "b's"]])).await;
    assert_eq!(pair.a.tell(entries.clone()).await, json!([{"entries": [["a", "a's"]]}]));
    pair.heal();
    pair.agree(entries, json!([{"entries": [["a", "a's"], ["b", "b's"], ["y", "2"]]}])).await;
    pair.agree(json!([["maps.size", "m"], ["maps.contains", "m", "x"]]), json!([3, false])).await;
    pair.end().await;
}
