//! Texts: what both sides type stands in the text once, in the same order on both.

use serde_json::json;

use super::{Pair, alike, one};

#[tokio::test(flavor = "multi_thread")]
async fn what_both_sides_type_stands_in_both_texts() {
    let pair = Pair::start().await;
    let read = one(json!(["docs.get", "t", "text"]));
    pair.a.tell(one(json!(["docs.insert", "t", "text", 0, "shared 😀 text"]))).await;
    pair.agree(read.clone(), json!(["shared 😀 text"])).await;
    pair.cut();
    // Both at one place, key by key; one removes a word that the other types in the middle of.
    for (at, key) in ["a", "b", "c"].into_iter().enumerate() {
        pair.a.tell(one(json!(["docs.insert", "t", "text", 10 + at, key]))).await;
    }
    for (at, key) in ["x", "𝔘", "z"].into_iter().enumerate() {
        pair.b.tell(one(json!(["docs.insert", "t", "text", 10 + at + at / 2, key]))).await;
    }
    pair.a.tell(one(json!(["docs.remove", "t", "text", 0, 7]))).await;
    pair.b.tell(one(json!(["docs.insert", "t", "text", 3, "!"]))).await;
    assert_eq!(pair.a.tell(read.clone()).await, json!(["😀 abctext"]));
    assert_eq!(pair.b.tell(read.clone()).await, json!(["sha!red 😀 x𝔘ztext"]));
    pair.heal();
    let text = alike(&pair, read).await[0].as_str().unwrap().to_owned();
    assert!(["!😀 abcx𝔘ztext", "!😀 x𝔘zabctext"].contains(&text.as_str()), "{text}");
    // Now they are one: the state vector and the whole as an update are the same bytes.
    alike(&pair, json!([["docs.state-vector", "t"], ["docs.diff", "t", null]])).await;
    pair.b.tell(one(json!(["docs.clear", "t"]))).await;
    pair.agree(one(json!(["docs.get", "t", "text"])), json!([""])).await;
    pair.end().await;
}
