//! Every family from a guest: the table of calls, what becomes of them in the log, and what is refused at which limit.
//! Documents have tests of their own.

use crate::client::post;
use crate::guests::Guest;
use crate::node::{Node, key, load};
use crate::server::{Server, serve};
use bytes::Bytes;
use numax_replica::Draft;
use serde_json::{Value, json};

#[path = "../../../../../sdk-rust/tests/play/table.rs"]
mod table;

/// A policy that grants every family.
pub const FAMILIES: &str = r#"
[capabilities]
counters = ["*"]
pn-counters = ["*"]
registers = ["*"]
maps = ["*"]
sets = ["*"]
lists = ["*"]
docs = ["*"]
expiring = ["*"]
claims = ["*"]
locks = true
blobs = ["*"]
local = ["*"]
cluster = true
network.serve = true
"#;

pub async fn families(node: &Node, name: &str) -> Server {
    serve(node, load(Guest::Families, name, FAMILIES)).await
}

/// What a turn of these calls answers, each a function with its arguments: what it gives, or an object with the error.
pub async fn tell(server: &Server, turn: Value) -> Value {
    ask(server, &calls(&turn))
        .await
        .into_iter()
        .map(|answer| answer.get("gives").cloned().unwrap_or(answer))
        .collect()
}

/// The calls as the guest takes them.
pub fn calls(turn: &Value) -> Value {
    let call = |call: &Value| {
        let (name, args) = call.as_array().unwrap().split_first().unwrap();
        json!({ "call": name, "args": args })
    };
    turn.as_array().unwrap().iter().map(call).collect()
}

async fn ask(server: &Server, calls: &Value) -> Vec<Value> {
    let answer = post(server.addr(), "/", calls.to_string()).await;
    assert_eq!(answer.status(), 200, "{calls}");
    serde_json::from_slice(&answer.body).unwrap()
}

/// Tells the guest to make these calls in one turn, and compares its answers.
macro_rules! told {
    ($server:expr, $($call:tt => $answer:tt),* $(,)?) => {
        assert_eq!(tell($server, json!([$($call),*])).await, json!([$($answer),*]))
    };
}
pub(crate) use told;

#[tokio::test]
async fn every_call_answers_as_the_table_says() {
    let mut wrong = Vec::new();
    for case in table::cases() {
        let denied: Vec<_> =
            case["deny"].as_array().into_iter().flatten().map(|name| name.as_str().unwrap()).collect();
        let granted = |line: &&str| !denied.iter().any(|name| line.starts_with(&format!("{name} ")));
        let policy: String = FAMILIES.lines().filter(granted).map(|line| format!("{line}\n")).collect();
        let policy = policy + &table::tables(&case);
        let node = Node::alone();
        let server = serve(&node, load(Guest::Families, "families-table", &policy)).await;
        wrong.extend(table::compare(&case, &ask(&server, &case["calls"]).await));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn a_turn_is_one_batch_of_what_is_left_of_its_calls() {
    let mut node = Node::new();
    let server = families(&node, "families-simple").await;
    told!(&server,
        ["counters.increment", "c", 5] => null,
        ["pn-counters.increment", "p", 1] => null,
        ["pn-counters.decrement", "p", 4] => null,
        ["registers.set", "r", "v"] => null,
        ["maps.set", "m", "b", "2"] => null,
        ["maps.set", "m", "a", "1"] => null,
        ["maps.remove", "m", "a"] => null,
        ["sets.add", "s", "y"] => null,
        ["sets.add", "s", "x"] => null,
        ["sets.remove", "s", "y"] => null,
    );
    // What the turn took back itself is no operation.
    assert_eq!(node.batches(1).await, [["c+5", "p+1-4", "r=v", "m[b]=2", "s+x"]]);
}

/// The ids and values of a list's entries.
fn entries(answer: &Value) -> Vec<(String, String)> {
    serde_json::from_value(answer["entries"].clone()).unwrap()
}

#[tokio::test]
async fn a_list_of_several_pages_is_walked_in_order_with_what_the_turn_inserts() {
    let node = Node::with(|config| config.core.cache_rows = 0);
    let server = families(&node, "families-pages").await;
    let pushes: Vec<_> = (0..2500).map(|n| json!(["lists.insert", "l", "last", n.to_string()])).collect();
    let ids = tell(&server, Value::Array(pushes)).await;
    let mut wanted: Vec<_> =
        (0..2500).map(|n| (ids[n].as_str().unwrap().to_owned(), n.to_string())).collect();
    let turn = json!([
        ["lists.insert", "l", {"behind": ids[999]}, "later"],
        ["lists.insert", "l", {"behind": ids[500]}, "in the middle"],
        ["lists.remove", "l", ids[1000]],
        ["lists.entries", "l", {}],
    ]);
    let made = tell(&server, turn).await;
    wanted.remove(1000);
    wanted.insert(1000, (made[0].as_str().unwrap().to_owned(), "later".to_owned()));
    wanted.insert(501, (made[1].as_str().unwrap().to_owned(), "in the middle".to_owned()));
    assert_eq!(entries(&made[3]), wanted);
    assert_eq!(entries(&tell(&server, json!([["lists.entries", "l", {}]])).await[0]), wanted);
    let cleared =
        tell(&server, json!([["lists.clear", "l", {"limit": 1500}], ["lists.entries", "l", {}]])).await;
    assert_eq!(entries(&cleared[1]), wanted[1500..]);
}

#[tokio::test]
async fn a_trap_takes_back_what_its_turn_did_to_every_family() {
    let mut node = Node::new();
    let server = families(&node, "families-trap").await;
    let first = tell(
        &server,
        json!([["lists.insert", "l", "last", "kept"], ["docs.insert", "t", "text", 0, "kept"]]),
    )
    .await;
    assert_eq!(node.batches(1).await, [["l+kept", "t~"]]);
    let turn = json!([
        ["counters.increment", "c", 1],
        ["registers.set", "r", "v"],
        ["maps.set", "m", "f", "v"],
        ["sets.add", "s", "e"],
        ["lists.remove", "l", first[0]],
        ["lists.insert", "l", "last", "lost"],
        ["docs.insert", "t", "text", 4, " lost"],
        ["trap"],
    ]);
    assert_eq!(post(server.addr(), "/", calls(&turn).to_string()).await.status(), 500);
    assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
    told!(&server,
        ["counters.get", "c"] => 0,
        ["registers.get", "r"] => null,
        ["maps.size", "m"] => 0,
        ["sets.size", "s"] => 0,
        ["lists.entries", "l", {}] => {"entries": [[(first[0]), "kept"]]},
        ["docs.get", "t", "text"] => "kept",
    );
}

#[tokio::test]
async fn a_batch_that_is_full_says_what_to_do_and_clear_goes_on_in_the_next() {
    let node = Node::new();
    let server = families(&node, "families-limits").await;
    told!(&server,
        ["counters.increment", "c", {"int": (u64::MAX.to_string())}] => null,
        ["counters.increment", "c", 1] => {"fails": "invalid", "why": "the counter \"c\" would overflow"},
    );
    let add =
        |range: std::ops::Range<u32>| range.map(|n| json!(["sets.add", "many", n.to_string()])).collect();
    let answers = tell(&server, Value::Array(add(0..10_001))).await;
    assert_eq!(answers[9_999], Value::Null);
    let why = "batch too large: with this call the turn has 10001 operations, the limit is 10000; write the rest in another turn";
    assert_eq!(answers[10_000], json!({"fails": "invalid", "why": why}));
    // What was refused is not there, and the rest of its turn is.
    server.idle().await;
    let draft: &mut Draft = &mut node.draft();
    assert_eq!(draft.set_size(&key("many")).unwrap(), 10_000);
    tell(&server, Value::Array(add(10_000..10_005))).await;
    told!(&server,
        ["sets.clear", "many", {}] => false,
        ["sets.size", "many"] => 5,
        ["turn.commit"] => null,
        ["sets.clear", "many", {}] => true,
        ["sets.size", "many"] => 0,
    );
}

/// Writes so many local values, as many at a time as a batch takes.
async fn fill(node: &Node, count: usize) {
    let keys: Vec<_> = (0..count).map(|n| format!("k{n:05}")).collect();
    for part in keys.chunks(5000) {
        node.write(|d| part.iter().for_each(|key| d.kv_set(key.as_bytes(), Bytes::new()).unwrap())).await;
    }
}

#[tokio::test]
async fn clearing_ends_where_the_turn_is_full_and_says_so() {
    let node = Node::new();
    fill(&node, 10_001).await;
    let server = families(&node, "families-full").await;
    told!(&server, ["local.clear", {}] => false);
    told!(&server, ["local.entries", {}] => { "entries": [["k10000", ""]] });
    told!(&server, ["local.clear", {}] => true, ["local.entries", {}] => { "entries": [] });
}

#[tokio::test]
async fn everything_that_one_call_removes_is_a_write() {
    let node = Node::new();
    fill(&node, 1000).await;
    let policy = format!("{FAMILIES}\n[quotas]\nops_per_sec = 100\n");
    let server = serve(&node, load(Guest::Families, "families-owing", &policy)).await;
    told!(&server, ["local.clear", {}] => false);
    let adds = (0..1000).map(|n| json!(["sets.add", "many", n.to_string()]));
    tell(&families(&node, "families-adding").await, adds.collect()).await;
    let server = serve(&node, load(Guest::Families, "families-owing-sets", &policy)).await;
    told!(&server, ["sets.clear", "many", {}] => false);
    let policy = format!("{FAMILIES}\n[quotas]\nbytes_written_per_sec = 100\n");
    let server = serve(&node, load(Guest::Families, "families-owing-bytes", &policy)).await;
    told!(&server, ["sets.clear", "many", {}] => false);
}

#[tokio::test]
async fn clearing_that_fails_has_removed_nothing() {
    let node = Node::new();
    fill(&node, 100).await;
    let policy = format!("{FAMILIES}\n[quotas]\nops_per_sec = 1\n");
    let server = serve(&node, load(Guest::Families, "families-failing", &policy)).await;
    let calls = [json!(["local.entries", {}]), json!(["local.clear", {}])];
    let answers = tell(&server, calls.iter().cycle().take(11).cloned().collect()).await;
    let tries =
        [0, 2, 4, 6, 8].map(|at| (answers[at + 1]["fails"] == "quota", answers[at] == answers[at + 2]));
    assert!(tries.iter().all(|(failed, same)| failed == same), "{tries:?}");
    assert!(!tries[0].0 && tries.iter().any(|(failed, _)| *failed), "{tries:?}");
}

#[tokio::test]
async fn what_a_batch_takes_beyond_its_arguments_is_paid_for() {
    let node = Node::new();
    fill(&node, 5000).await;
    let policy = format!("{FAMILIES}\n[quotas]\nbytes_written_per_sec = 1\n");
    let server = serve(&node, load(Guest::Families, "families-bytes", &policy)).await;
    told!(&server, ["local.clear", {}] => false);
    let next = tell(&server, json!([["local.set", "k", "v"]])).await.to_string();
    assert!(next.contains("bytes_written_per_sec"), "{next}");
}

#[tokio::test]
async fn a_listing_has_what_is_granted_in_its_order() {
    let node = Node::new();
    let names = ["a", "a:1", "b1", "b2", "c", "zz", "zzz"];
    node.write(|d| names.iter().for_each(|name| d.kv_set(name.as_bytes(), Bytes::new()).unwrap())).await;
    node.write(|d| names.iter().for_each(|name| d.counter_increment(&key(name), 1).unwrap())).await;
    let patterns = "[\"zz\", \"b*\", \"a\", \"x\"]";
    let policy = format!("[capabilities]\nlocal = {patterns}\ncounters = {patterns}\nnetwork.serve = true\n");
    let server = serve(&node, load(Guest::Families, "families-listing", &policy)).await;
    told!(&server,
        ["counters.entries", {}] => { "entries": [["a", 1], ["b1", 1], ["b2", 1], ["zz", 1]] },
        ["local.entries", {}] => { "entries": [["a", ""], ["b1", ""], ["b2", ""], ["zz", ""]] },
        ["local.entries", { "limit": 1 }] => { "entries": [["a", ""]] },
        ["local.entries", { "limit": 1, "after": "a" }] => { "entries": [["b1", ""]] },
        ["local.entries", { "limit": 2, "after": "b1" }] => { "entries": [["b2", ""], ["zz", ""]] },
    );
}
