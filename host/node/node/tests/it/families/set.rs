//! Sets: an addition wins over a removal that did not know of it.

use serde_json::json;

use super::{Pair, one};

#[tokio::test(flavor = "multi_thread")]
async fn an_addition_wins_over_a_removal_on_the_other_side() {
    let pair = Pair::start().await;
    let elements = one(json!(["sets.entries", "s", {}]));
    pair.a.tell(json!([["sets.add", "s", "x"], ["sets.add", "s", "y"], ["sets.add", "s", "z"]])).await;
    pair.agree(elements.clone(), json!([{"entries": ["x", "y", "z"]}])).await;
    pair.cut();
    pair.a.tell(json!([["sets.remove", "s", "x"], ["sets.remove", "s", "y"]])).await;
    pair.b.tell(json!([["sets.add", "s", "x"], ["sets.remove", "s", "z"], ["sets.add", "s", "b"]])).await;
    assert_eq!(pair.a.tell(elements.clone()).await, json!([{"entries": ["z"]}]));
    assert_eq!(pair.b.tell(elements.clone()).await, json!([{"entries": ["b", "x", "y"]}]));
    pair.heal();
    pair.agree(elements.clone(), json!([{"entries": ["b", "x"]}])).await;
    // Now it is known, and can be removed.
    pair.a.tell(json!([["sets.remove", "s", "x"]])).await;
    pair.agree(elements, json!([{"entries": ["b"]}])).await;
    pair.agree(one(json!(["sets.size", "s"])), json!([1])).await;
    pair.end().await;
}
