//! The table of calls and answers, on a test node.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod play;

use numax::http::{Json, Request, RequestExt as _, Result};
use serde_json::Value;

const GRANTS: &str = r#"[capabilities]
blobs = ["*"]
claims = ["*"]
counters = ["*"]
docs = ["*"]
expiring = ["*"]
lists = ["*"]
local = ["*"]
maps = ["*"]
pn-counters = ["*"]
registers = ["*"]
sets = ["*"]
messaging = { publish = [">"], subscribe = [">"] }
cluster = true
locks = true
network.serve = true
random = true
time = true
"#;

/// Does in one request what it says.
fn handle(request: Request) -> Result<Json> {
    Ok(Json(Value::Array(play::play(&request.json::<Vec<Value>>()?))))
}

#[test]
fn every_call_answers_as_the_table_says() {
    // A thread has a node of its own.
    let run_alone = |case: Value| std::thread::spawn(move || run(&case)).join().unwrap();
    let wrong: Vec<_> = play::table::cases().into_iter().flat_map(run_alone).collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn run(case: &Value) -> Vec<String> {
    case["deny"]
        .as_array()
        .into_iter()
        .flatten()
        .for_each(|family| numax::test::deny(family.as_str().unwrap()));
    numax::test::policy(&format!("{GRANTS}{}", play::table::tables(case)));
    let (status, answers) = numax::test::http(handle, "POST", "/", case["calls"].to_string());
    assert_eq!(status, 200, "{answers}");
    play::table::compare(case, &serde_json::from_str::<Vec<Value>>(&answers).unwrap())
}
