//! Texts from guests: edits, Yjs updates, one turn at a time, and what is refused.

use crate::client::{Client, get, post};
use crate::families::{FAMILIES, calls, families, tell, told};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, key, load, load_with};
use crate::server::{Server, serve, serve_on};
use numax_replica::DraftError;
use serde_json::{Value, json};

#[tokio::test]
async fn the_edits_of_a_turn_are_seen_by_it_and_become_one_update() {
    let mut node = Node::new();
    let server = families(&node, "texts-edits").await;
    told!(&server,
        ["docs.get", "t", "text"] => "",
        ["docs.insert", "t", "text", 0, "hello"] => null,
        ["docs.insert", "t", "text", 5, " world"] => null,
        ["docs.remove", "t", "text", 0, 1] => null,
        ["docs.insert", "t", "text", 0, "H"] => null,
        ["docs.get", "t", "text"] => "Hello world",
        ["docs.keys", {}] => {"keys": ["t"]},
    );
    assert_eq!(node.batches(1).await, [["t~"]]);
    told!(&server, ["docs.get", "t", "text"] => "Hello world", ["docs.clear", "t"] => null, ["docs.get", "t", "text"] => "");
    assert_eq!(node.batches(1).await, [["t~"]]);
    // Reading is no edit, and neither is what comes to nothing.
    told!(&server,
        ["docs.insert", "t", "text", 0, "typed"] => null,
        ["docs.remove", "t", "text", 0, 5] => null,
        ["docs.get", "t", "text"] => "",
        ["docs.get", "new", "text"] => "",
    );
    assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
}

#[tokio::test]
async fn indexes_count_utf_16_units() {
    let node = Node::new();
    let server = families(&node, "texts-units").await;
    let within = json!({
        "fails": "invalid",
        "why": "unit 2 is the second half of a character (of a surrogate pair); edit before or after it",
    });
    let beyond = json!({"fails": "invalid", "why": "there is no unit 6 in a text of 5 UTF-16 units"});
    told!(&server,
        ["docs.insert", "t", "text", 0, "a😀ä"] => null,
        ["docs.insert", "t", "text", 2, "x"] => within,
        ["docs.remove", "t", "text", 1, 1] => within,
        ["docs.insert", "t", "text", 3, "𝔘"] => null,
        ["docs.remove", "t", "text", 1, 2] => null,
        ["docs.insert", "t", "text", 1, "b"] => null,
        ["docs.get", "t", "text"] => "ab𝔘ä",
        ["docs.insert", "t", "text", 6, "x"] => beyond,
        ["docs.remove", "t", "text", 4, 2] => beyond,
        ["docs.get", "t", "text"] => "ab𝔘ä",
    );
}

#[tokio::test]
async fn updates_bring_one_text_to_another() {
    let mut node = Node::new();
    let server = families(&node, "texts-updates").await;
    let one = tell(
        &server,
        json!([
            ["docs.state-vector", "one"],
            ["docs.insert", "one", "text", 0, "shared 😀"],
            ["docs.diff", "one", null],
            ["docs.state-vector", "one"],
        ]),
    )
    .await;
    assert_eq!(one[0], "\u{0}", "an empty text has an empty vector");
    told!(&server, ["docs.apply-update", "two", (one[2])] => null, ["docs.get", "two", "text"] => "shared 😀");
    let elsewhere = Node::elsewhere();
    let there = families(&elsewhere, "texts-updates-there").await;
    told!(&there,
        ["docs.insert", "t", "text", 0, "there "] => null,
        ["docs.apply-update", "t", (one[2])] => null,
    );
    let theirs = tell(
        &there,
        json!([["docs.get", "t", "text"], ["docs.diff", "t", one[3]], ["docs.diff", "t", null]]),
    )
    .await;
    told!(&server,
        ["docs.apply-update", "one", (theirs[1])] => null,
        ["docs.get", "one", "text"] => (theirs[0]),
        // Once more is nothing, and so is the whole.
        ["docs.apply-update", "one", (theirs[2])] => null,
        ["docs.get", "one", "text"] => (theirs[0]),
    );
    let vectors = [
        tell(&server, json!([["docs.state-vector", "one"], ["docs.diff", "one", null]])).await,
        tell(&there, json!([["docs.state-vector", "t"], ["docs.diff", "t", null]])).await,
    ];
    assert_eq!(vectors[0], vectors[1], "equal texts have equal bytes");
    assert_eq!(node.batches(3).await, [["one~"], ["two~"], ["one~"]]);
}

/// Tells a guest in the background.
fn later(server: &Server, turn: Value) -> tokio::task::JoinHandle<Vec<Value>> {
    let addr = server.addr();
    tokio::spawn(async move {
        let answer = post(addr, "/", calls(&turn).to_string()).await;
        assert_eq!(answer.status(), 200);
        serde_json::from_slice(&answer.body).unwrap()
    })
}

/// Lets whoever waits for this counter go on.
async fn go(node: &Node, counter: &str) {
    node.write(|draft| draft.counter_increment(&key(counter), 1).unwrap()).await;
}

/// Waits until a guest has said by this register that it begins.
async fn begins(node: &mut Node, name: &str) {
    while node.next_batch().await != [format!("{name}=begun")] {}
}

/// Gives a turn that was begun the time to get into the queue of a text. Whether it does changes no result.
async fn a_moment() {
    tokio::time::sleep(std::time::Duration::from_millis(20)).await;
}

/// Waits until a guest's turn holds a text.
async fn is_held(node: &Node, text: &str) {
    let probe = || node.draft().text_insert(&key(text), 0, "probe");
    while !matches!(probe(), Err(DraftError::Busy(_))) {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn a_text_is_held_from_the_first_edit_to_the_commit() {
    let mut node = Node::new();
    let server = families(&node, "texts-held").await;
    let holder = later(
        &server,
        json!([
            ["docs.insert", "t", "text", 0, "one "],
            ["until", "go"],
            ["docs.get", "t", "text"],
            ["docs.insert", "t", "text", 4, "two "],
        ]),
    );
    is_held(&node, "t").await;
    let second = later(
        &server,
        json!([["begin", "second"], ["docs.insert", "t", "text", 0, "three "], ["docs.get", "t", "text"]]),
    );
    begins(&mut node, "second").await;
    // Others read what is committed, and edit other texts, without waiting.
    told!(&server, ["docs.get", "t", "text"] => "", ["docs.insert", "other", "text", 0, "x"] => null);
    a_moment().await;
    assert!(!second.is_finished());
    go(&node, "go").await;
    assert_eq!(holder.await.unwrap()[2]["gives"], "one ");
    assert_eq!(second.await.unwrap()[2]["gives"], "three one two ");
    told!(&server, ["docs.get", "t", "text"] => "three one two ");
}

#[tokio::test]
async fn who_would_wait_in_a_circle_is_told_so_and_the_others_go_on() {
    let node = Node::new();
    let server = families(&node, "texts-circle").await;
    let first = later(
        &server,
        json!([
            ["docs.insert", "x", "text", 0, "first"],
            ["until", "go"],
            ["docs.insert", "y", "text", 0, "first"],
        ]),
    );
    let second = later(
        &server,
        json!([
            ["docs.insert", "y", "text", 0, "second"],
            ["until", "go"],
            ["docs.insert", "x", "text", 0, "second"],
        ]),
    );
    // Both hold theirs before either wants the other's: they wait within their turns for that.
    is_held(&node, "x").await;
    is_held(&node, "y").await;
    go(&node, "go").await;
    let answers = [first.await.unwrap()[2].clone(), second.await.unwrap()[2].clone()];
    let refused: Vec<_> = answers.iter().filter(|answer| answer.get("fails").is_some()).collect();
    assert_eq!(refused.len(), 1, "{answers:?}");
    assert_eq!(refused[0]["fails"], "unavailable");
    assert!(refused[0]["why"].as_str().unwrap().contains("same order"), "{answers:?}");
}

#[tokio::test]
async fn a_circle_over_a_lock_and_a_document_is_seen_too() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Turns, "texts-lock-circle", &format!("{OPEN}docs = ['*']"))).await;
    let [first, second] =
        ["/lock-first", "/edit-first"].map(|target| tokio::spawn(get(server.addr(), target)));
    is_held(&node, "locked").await;
    is_held(&node, "t").await;
    node.write(|draft| draft.counter_increment(&key("go"), 1).unwrap()).await;
    let mut answers = [first.await.unwrap().text(), second.await.unwrap().text()];
    answers.sort();
    assert!(answers[0].contains("same order") && answers[1] == "Ok(())", "{answers:?}");
}

#[tokio::test]
async fn a_trap_and_a_client_that_leaves_let_go_of_the_text() {
    let mut node = Node::new();
    let server = families(&node, "texts-let-go").await;
    told!(&server, ["docs.insert", "t", "text", 0, "base"] => null);
    let trap = json!([["docs.insert", "t", "text", 4, " lost"], ["docs.get", "t", "text"], ["trap"]]);
    assert_eq!(post(server.addr(), "/", calls(&trap).to_string()).await.status(), 500);
    told!(&server, ["docs.get", "t", "text"] => "base");
    // One that holds it for ever, and one that waits for it for ever: their clients leave, in this order.
    let mut clients = Vec::new();
    for (name, turn) in [
        ("holds", json!([["begin", "holds"], ["docs.insert", "t", "text", 4, " held"], ["until", "never"]])),
        (
            "waits",
            json!([["begin", "waits"], ["docs.insert", "t", "text", 4, " waited"], ["until", "never"]]),
        ),
    ] {
        let mut client = Client::connect(server.addr()).await;
        let body = calls(&turn).to_string();
        client
            .send(format!("POST / HTTP/1.1\r\nhost: test\r\ncontent-length: {}\r\n\r\n{body}", body.len()))
            .await;
        begins(&mut node, name).await;
        match name {
            "holds" => is_held(&node, "t").await,
            _ => a_moment().await,
        }
        clients.push(client);
    }
    drop(clients);
    told!(&server, ["docs.insert", "t", "text", 4, " kept"] => null, ["docs.get", "t", "text"] => "base kept");
    server.idle().await;
    // The numbers of what was taken back are used again: two edits of four and five units.
    let vector = tell(&server, json!([["docs.state-vector", "t"]])).await;
    assert!(
        vector[0].as_str().is_some_and(|bytes| bytes.ends_with('\t'))
            || vector[0]["hex"].as_str().is_some_and(|hex| hex.ends_with("09")),
        "{vector}"
    );
}

#[tokio::test]
async fn what_is_no_update_is_refused_by_name() {
    let mut node = Node::new();
    let server = families(&node, "texts-refused").await;
    told!(&server, ["docs.insert", "t", "text", 0, "base"] => null);
    assert_eq!(node.batches(1).await, [["t~"]]);
    for (update, why) in [
        ("", "the bytes are not a Yjs update (version 1): unexpected end or trailing data at byte 0"),
        ("000000", "the bytes are not a Yjs update (version 1): unexpected end or trailing data at byte 2"),
        (
            "01010100070001000100",
            "the parents or neighbours of the update's items form a cycle; no Yjs editor writes that",
        ),
        (
            "0101010084090501780000",
            "the bytes are not a Yjs update (version 1): unexpected end or trailing data at byte 10",
        ),
        (
            "01010100840905017800",
            "the update builds on edits that this text does not have; send an update that includes them",
        ),
    ] {
        let answer = tell(&server, json!([["docs.apply-update", "t", {"hex": update}]])).await;
        assert_eq!(answer, json!([{"fails": "invalid", "why": why}]), "{update}");
    }
    let vector = tell(&server, json!([["docs.diff", "t", {"hex": "ff"}]])).await;
    assert_eq!(vector, json!([{"fails": "invalid", "why": "the bytes are not a Yjs state vector"}]));
    assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
}

#[tokio::test]
async fn the_limits_of_texts_are_answers() {
    const MIB: usize = 1 << 20;
    let node = Node::new();
    let server = families(&node, "texts-limits").await;
    let long = |bytes: usize| "x".repeat(bytes);
    let chunk = json!({"fails": "invalid", "why": "chunk too large: 1048577, the limit is 1048576"});
    told!(&server, ["docs.insert", "t", "text", 0, (long(MIB + 1))] => chunk);
    // One chunk may fill a turn's update nearly; a second one of the same turn does not fit any more.
    let insert = |bytes: usize| json!(["docs.insert", "t", "text", 0, long(bytes)]);
    let turn = tell(&server, json!([insert(MIB - 200), insert(200)])).await;
    let why = turn[1]["why"].as_str().unwrap();
    assert!(why.starts_with("the edits of the text \"t\" in one turn take 1048"), "{why}");
    assert!(why.ends_with("the limit is 1048576; write the rest in another turn"), "{why}");
    assert_eq!((&turn[0], &turn[1]["fails"]), (&Value::Null, &json!("invalid")));
    told!(&server, ["docs.insert", "t", "text", 0, (long(MIB - 200))] => null);
    // The document outgrows the plain format.
    told!(&server, ["docs.insert", "t", "text", 0, (long(1000))] => null);
    told!(&server, ["docs.remove", "t", "text", 0, (MIB - 200)] => null);
    told!(&server, ["docs.insert", "t", "text", 0, (long(MIB - 300))] => null);
    let text = tell(&server, json!([["docs.get", "t", "text"]])).await;
    assert_eq!(text[0].as_str().map(str::len), Some(2 * MIB + 500));
}

#[tokio::test]
async fn a_text_is_the_same_without_rows_in_memory() {
    let mut node = Node::with(|config| config.core.cache_rows = 0);
    let server = families(&node, "texts-uncached").await;
    for n in 0..20 {
        told!(&server, ["docs.insert", "t", "text", n, (char::from(b'a' + n as u8).to_string())] => null);
    }
    assert_eq!(node.batches(20).await, vec![["t~"]; 20]);
    told!(&server, ["docs.get", "t", "text"] => "abcdefghijklmnopqrst");
}

#[tokio::test]
async fn a_module_without_the_grant_has_no_texts() {
    let node = Node::new();
    let policy = FAMILIES.replace("docs = [\"*\"]", "docs = { read = [\"public\"] }");
    let server = serve(&node, load(Guest::Families, "texts-denied", &policy)).await;
    node.write(|draft| draft.text_insert(&key("public"), 0, "notice").unwrap()).await;
    told!(&server,
        ["docs.get", "public", "text"] => "notice",
        ["docs.insert", "public", "text", 0, "x"] => {"fails": "denied", "why": "docs = { write = [\"public\"] }"},
        ["docs.get", "other", "text"] => {"fails": "denied", "why": "docs = { read = [\"other\"] }"},
        ["docs.keys", {}] => {"keys": ["public"]},
        ["docs.keys", {"prefix": "other"}] => {"fails": "denied", "why": "docs = { read = [\"other*\"] }"},
    );
}

#[tokio::test]
async fn an_instance_that_lives_on_lets_go_of_a_document_that_it_did_not_change() {
    let node = Node::new();
    let policy = format!("{FAMILIES}\n[http]\nreuse = {{ max = 100, idle = \"1h\" }}");
    let server = serve(&node, load(Guest::Families, "texts-unchanged", &policy)).await;
    tell(&server, json!([["docs.clear", "t"], ["docs.remove", "t", "text", 5, 1]])).await;
    told!(&families(&node, "texts-next").await, ["docs.insert", "t", "text", 0, "a"] => null);
}

/// An update of 55,000 clients with a letter each, in hex: nearly as much as one may hold, and of the dearest kind.
fn letters() -> String {
    let number = |n: u32| [n as u8 | 0x80, (n >> 7) as u8 | 0x80, (n >> 14) as u8];
    let letter = |client| [&[1][..], &number(client), b"\0\x04\x01\x04text\x01x"].concat();
    let update: Vec<u8> = number(55_000).into_iter().chain((0..55_000).flat_map(letter)).chain([0]).collect();
    update.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[tokio::test]
async fn a_turn_whose_last_edit_takes_more_memory_than_there_is_commits_nothing() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 24 << 20);
    let module = load_with(&engine, Guest::Families, "texts-memory", FAMILIES, Default::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let turn = json!([["docs.insert", "u", "text", 0, "a"], ["docs.apply-update", "t", {"hex": letters()}]]);
    assert_eq!(post(server.addr(), "/", calls(&turn).to_string()).await.status(), 503);
    told!(&server, ["docs.keys", {}] => {"keys": []});
}

#[tokio::test]
async fn a_guest_that_rolls_back_after_an_edit_without_memory_goes_on() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 24 << 20);
    let policy = "[capabilities]\ncounters = [\"*\"]\ndocs = [\"*\"]\nnetwork.serve = true\n";
    let module = load_with(&engine, Guest::Turns, "texts-rollback", policy, Default::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let answer = post(server.addr(), "/outgrow", "").await;
    assert!(answer.status() == 409 && answer.text().contains("Unavailable"), "{}", answer.text());
}

#[tokio::test]
async fn an_update_that_takes_long_holds_up_nobody_else() {
    let hex = letters();
    let node = Node::new();
    let server = families(&node, "texts-hostile").await;
    let mut hostile = std::pin::pin!(tell(&server, json!([["docs.apply-update", "t", {"hex": hex}]])));
    let mut meanwhile = 0;
    let others = async {
        while meanwhile < 10 {
            told!(&server, ["counters.get", "n"] => 0);
            meanwhile += usize::from(server.runtime.instances() > 0);
        }
    };
    tokio::select! {
        answer = &mut hostile => panic!("the update was through first: {answer}"),
        () = others => {}
    }
}

#[tokio::test]
async fn a_state_vector_is_no_larger_than_a_document() {
    let node = Node::new();
    let server = families(&node, "texts-vector").await;
    let refused = json!({"fails": "invalid", "why": "state vector too large: 2097153, the limit is 2097152"});
    told!(&server, ["docs.diff", "t", {"hex": ("00".repeat((2 << 20) + 1))}] => refused);
}
