//! What the table of calls cannot say of passwords: the hash itself, and what it costs.

use crate::client::post;
use crate::families::{FAMILIES, calls, families, tell};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, engine_with, load, load_with};
use crate::server::{serve, serve_on};
use numax_runtime::ModuleOptions;
use serde_json::json;

/// Of "password", from the tests of Argon2's reference implementation.
const REFERENCE: &str =
    "$argon2id$v=19$m=256,t=2,p=1$c29tZXNhbHQ$nf65EOgLrQMR/uIPnA4rEsF5h7TKyQwu9U1bMCHGi/4";

#[tokio::test]
async fn hashes_are_salted_argon2id_and_those_of_others_cannot_ask_for_anything() {
    let node = Node::new();
    let server = families(&node, "passwords").await;
    let hashes = tell(&server, json!([["passwords.hash", ""], ["passwords.hash", ""]])).await;
    assert!(
        hashes[0].as_str().unwrap().starts_with("$argon2id$v=19$m=19456,t=2,p=1$") && hashes[0] != hashes[1]
    );
    let verify =
        async |hash: &str| tell(&server, json!([["passwords.verify", "password", hash]])).await[0].take();
    assert_eq!(verify(REFERENCE).await, true);
    for (good, bad) in
        [("m=256", "m=4000000"), ("t=2", "t=4000000000"), ("p=1", "p=4000000000"), ("argon2id", "md5")]
    {
        assert_eq!(verify(&REFERENCE.replace(good, bad)).await["fails"], "invalid", "{bad}");
    }
    assert_eq!(verify(REFERENCE.rsplit_once('$').unwrap().0).await["fails"], "invalid");
}

#[tokio::test]
async fn hashing_counts_as_cpu_time() {
    let node = Node::new();
    let policy = format!("{FAMILIES}[quotas]\ncpu_ms_per_run = 50");
    let server = serve(&node, load(Guest::Families, "passwords-cpu", &policy)).await;
    let turn = calls(&json!(vec![["passwords.hash", ""]; 100]));
    assert_eq!(post(server.addr(), "/", turn.to_string()).await.status(), 500);
    assert!(logs::of("passwords-cpu").iter().any(|line| line.contains("cpu_ms_per_run")));
}

#[tokio::test]
async fn a_hash_needs_memory_of_the_modules_share() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 20 << 20);
    let module = load_with(&engine, Guest::Families, "passwords-memory", FAMILIES, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let answers =
        tell(&server, json!([["passwords.hash", ""], ["passwords.verify", "password", REFERENCE]])).await;
    assert!(answers[0]["fails"] == "unavailable" && answers[1] == true, "{answers:?}");
}
