//! Claims from a guest: the commit point, the grants, and the quotas. The node's tests cover the vote.

use crate::client::{Client, post};
use crate::families::{FAMILIES, calls, families, tell, told};
use crate::guests::Guest;
use crate::node::{Node, load, soon};
use crate::server::{serve, serve_with};
use numax_crdt::CopyCount;
use numax_runtime::CopiesConfig;
use serde_json::json;
use std::time::Duration;

const ONLY_CLAIMS: &str = "[capabilities]\nclaims = { write = [\"name:*\"] }\nnetwork.serve = true\n";

#[tokio::test]
async fn a_claim_commits_the_turn_and_a_release_is_part_of_it() {
    let node = Node::new();
    let server = families(&node, "claims-turn").await;
    told!(&server,
        ["registers.set", "before", "x"] => null,
        ["claims.claim", "name", "ada", null] => true,
        ["registers.set", "after", "x"] => null,
        ["claims.release", "name", "ada"] => true,
        ["turn.rollback"] => null,
    );
    told!(&server,
        ["registers.get", "before"] => "x",
        ["registers.get", "after"] => null,
        ["claims.owner", "name"] => "ada",
        ["claims.claim", "name", "bob", null] => false,
    );
}

#[tokio::test]
async fn a_handler_that_has_called_claim_outlives_its_client() {
    let node = Node::new();
    let module = load(Guest::Families, "claims-left", FAMILIES);
    let server = serve_with(&node, vec![module], |config| config.linger = Duration::from_millis(10)).await;
    let is_written = async |key: &str| {
        while tell(&server, json!([["registers.get", key]])).await[0] != "x" {}
    };
    let turn = json!([
        ["registers.set", "before", "x"],
        ["claims.claim", "held", "ada", null],
        ["registers.set", "user", "x"]
    ]);
    let mut client = Client::connect(server.addr()).await;
    let body = calls(&turn).to_string();
    client
        .send(format!("POST / HTTP/1.1\r\nhost: test\r\ncontent-length: {}\r\n\r\n{body}", body.len()))
        .await;
    soon("the call of claim", is_written("before")).await;
    client.half_close().await;
    assert!(soon("the end of the connection", client.rest()).await.is_empty());
    crate::sole_voter::RESUME.notify_one();
    soon("the write after the claim", is_written("user")).await;
}

#[tokio::test]
async fn a_module_that_can_only_claim_has_the_limits_of_a_writer() {
    let node = Node::new();
    let server = serve(
        &node,
        load(Guest::Families, "claims-only", &format!("{ONLY_CLAIMS}[quotas]\nstorage_max_mb = 1")),
    )
    .await;
    let answers =
        tell(&server, json!([["claims.claim", "other", "ada", null], ["claims.owner", "name:a"]])).await;
    assert!(answers[0]["fails"] == "denied" && answers[1]["fails"] == "denied", "{answers}");

    let claim = |number: usize| json!([["claims.claim", format!("name:{number:08000}"), "ada", null]]);
    let mut answer = json!(true);
    for number in 0..400 {
        answer = tell(&server, claim(number)).await[0].clone();
        if answer != true {
            break;
        }
    }
    assert!(answer["fails"] == "quota" && answer["why"].to_string().contains("storage_max_mb"), "{answer}");
}

#[tokio::test]
async fn a_module_that_can_only_claim_needs_its_copies() {
    let node = Node::new();
    let timeout = Duration::from_millis(50);
    node.bus.copies().configure(CopiesConfig { copies: CopyCount::Nodes(2), refuse: true, timeout });
    let server = serve(&node, load(Guest::Families, "claims-copies", ONLY_CLAIMS)).await;
    let turn = calls(&json!([["claims.claim", "name:a", "ada", null]]));
    assert_eq!(post(server.addr(), "/", turn.to_string()).await.status(), 503);
}
