//! Files through a real guest: uploads that fail, and downloads that the host sends.

use crate::client::{Answer, Client, Cut, ask, get, post};
use crate::families::{calls, families, tell, told};
use crate::guests::Guest;
use crate::node::{Node, key, load, soon};
use crate::server::{Server, serve, serve_with};
use numax_blobs::CHUNK_SIZE;
use numax_crdt::Kind;
use numax_harness::nonblocking::until;
use serde_json::json;

const POLICY: &str = "[capabilities]\nblobs = ['*']\nnetwork.serve = true\n";

fn content(length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8).collect()
}

async fn begin_put(server: &Server, name: &str, kind: &str, length: usize) -> Client {
    let mut client = Client::connect(server.addr()).await;
    let head = format!(
        "PUT /blob/{name} HTTP/1.1\r\nhost: test\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\n\r\n"
    );
    client.send(head).await;
    client
}

async fn put(server: &Server, name: &str, kind: &str, bytes: &[u8]) -> Answer {
    let mut client = begin_put(server, name, kind, bytes.len()).await;
    client.try_send(bytes).await;
    soon("the response to an upload", client.answer()).await.unwrap()
}

async fn has_chunks(node: &Node, name: &str, is_wanted: impl Fn(u64) -> bool) {
    until("the file has the expected number of chunks", || {
        is_wanted(node.draft().named_count(Kind::BLOB_CHUNKS, &key(name)).unwrap())
    })
    .await;
}

/// The file `a` is still the text "old", and all other chunks go.
async fn is_unchanged(node: &Node, server: &Server) {
    has_chunks(node, "a", |chunks| chunks == 1).await;
    assert_eq!(get(server.addr(), "/blob/a").await.text(), "old");
}

#[tokio::test]
async fn the_host_sends_a_file_with_ranges_and_conditions() {
    let node = Node::new();
    let bytes = content(2 * CHUNK_SIZE + 10);
    let server = families(&node, "blobs-ranges").await;
    assert_eq!(get(server.addr(), "/blob/a").await.status(), 404);
    assert_eq!(put(&server, "a", "image/png", &bytes).await.text(), bytes.len().to_string());
    let whole = get(server.addr(), "/blob/a").await;
    assert!(whole.body == bytes && get(server.addr(), "/stream/a").await.body == bytes);
    let tag = format!("\"{}\"", tell(&server, json!([["blobs.etag", "a"]])).await[0].as_str().unwrap());
    for (name, value) in [
        ("content-type", Some("image/png")),
        ("content-disposition", Some("attachment")),
        ("x-content-type-options", Some("nosniff")),
        ("accept-ranges", Some("bytes")),
        ("cache-control", Some("private, no-cache")),
        ("etag", Some(&*tag)),
        ("numax-blob", None),
    ] {
        assert_eq!(whole.head.header(name), value, "{name}");
    }
    let across = CHUNK_SIZE - 2..2 * CHUNK_SIZE + 2;
    let range = format!("range: bytes={}-{}\r\n", across.start, across.end - 1);
    for (headers, status, body) in [
        (range.clone(), 206, &bytes[across.clone()]),
        ("range: bytes=-3\r\n".to_owned(), 206, &bytes[bytes.len() - 3..]),
        ("range: bytes=9999999-\r\n".to_owned(), 416, &[][..]),
        (format!("{range}if-range: {tag}\r\n"), 206, &bytes[across.clone()]),
        (format!("{range}if-range: \"other\"\r\n"), 200, &bytes[..]),
        (format!("if-none-match: \"other\", W/{tag}\r\n"), 304, &[][..]),
        ("if-none-match: \"other\"\r\n".to_owned(), 200, &bytes[..]),
        ("if-match: \"other\"\r\n".to_owned(), 412, &[][..]),
    ] {
        let answer = ask(server.addr(), "GET", "/blob/a", &headers).await;
        assert_eq!((answer.status(), answer.head.header("numax-blob")), (status, None), "{headers}");
        assert!(answer.body == body, "{headers}");
    }
    // The second response shows that the first had no body.
    let mut client = Client::connect(server.addr()).await;
    client.request("HEAD", "/blob/a").await;
    assert_eq!(client.head().await.unwrap().header("content-length"), Some(&*bytes.len().to_string()));
    client.request("GET", "/blob/none").await;
    assert_eq!(client.head().await.unwrap().status, 404);
    put(&server, "a", "text/plain", b"").await;
    let empty = ask(server.addr(), "GET", "/blob/a", &format!("if-none-match: {tag}\r\n")).await;
    assert_eq!((empty.status(), empty.head.header("content-length")), (200, Some("0")));
}

#[tokio::test]
async fn a_response_describes_the_file_as_it_is_stored_now() {
    let node = Node::new();
    let server = families(&node, "blobs-headers").await;
    put(&server, "a", "application/octet-stream", b"<svg/>").await;
    let first = get(server.addr(), "/blob/a?middleware").await.head;
    assert_eq!(
        (first.header("content-encoding"), first.header("cache-control")),
        (None, Some("public, max-age=60"))
    );
    put(&server, "a", "image/svg+xml", b"<svg/>").await;
    let cached = format!("if-none-match: {}\r\n", first.header("etag").unwrap());
    assert_eq!(
        ask(server.addr(), "GET", "/blob/a", &cached).await.head.header("content-type"),
        Some("image/svg+xml")
    );
    for (condition, status) in [("if-match: \"other\"\r\n", 412), ("range: bytes=9-\r\n", 416)] {
        let head = ask(server.addr(), "GET", "/blob/a?middleware", condition).await.head;
        assert_eq!((head.status, head.header("cache-control")), (status, Some("no-store")));
    }
    let head = ask(server.addr(), "HEAD", "/blob/a", "range: bytes=0-1\r\n").await.head;
    assert_eq!((head.status, head.header("content-length")), (200, Some("6")));
}

#[tokio::test]
async fn a_page_or_an_svg_image_cannot_run_scripts_and_a_file_name_stays_text() {
    let node = Node::new();
    let server = families(&node, "blobs-pages").await;
    for (kind, policy) in [
        ("text/html", Some("sandbox")),
        ("image/svg+xml", Some("sandbox")),
        ("application/pdf", None),
        ("Application/PDF;charset=UTF-8", None),
        ("application/pdf;a=b,text/html", Some("sandbox")),
    ] {
        put(&server, "a", kind, b"<script>alert(1)</script>").await;
        assert_eq!(
            get(server.addr(), "/blob/a").await.head.header("content-disposition"),
            Some("attachment")
        );
        let inline = get(server.addr(), "/blob/a?inline").await.head;
        assert_eq!(inline.header("content-disposition"), Some("inline"));
        assert_eq!(inline.header("content-security-policy"), policy, "{kind}");
    }
    let named = get(server.addr(), "/blob/a?filename=..%2Fgr%C3%BCn%22%3B%0D%0Ax:%20y%E2%80%AE.txt").await;
    let wanted =
        "attachment; filename=\".._gr_n____x: y_.txt\"; filename*=UTF-8''.._gr%C3%BCn%22%3B__x%3A%20y_.txt";
    assert_eq!(named.head.header("content-disposition"), Some(wanted));
}

#[tokio::test]
async fn a_token_counts_only_in_its_request_and_with_status_200() {
    let node = Node::new();
    let server = families(&node, "blobs-tokens").await;
    put(&server, "public", "text/plain", b"public").await;
    put(&server, "secret", "text/plain", b"secret").await;
    let policy =
        "[capabilities]\nblobs = { read = ['public'] }\nnetwork.serve = true\n[http]\nreuse = { max = 10 }";
    let reader = serve(&node, load(Guest::Families, "blobs-reader", policy)).await;
    assert_eq!(tell(&reader, json!([["blobs.serve", "secret", {}]])).await[0]["fails"], "denied");
    let token = tell(&reader, json!([["blobs.serve", "public", {}]])).await[0].as_str().unwrap().to_owned();
    for (query, status) in [
        (format!("token={token}"), 500),
        ("token=secret".to_owned(), 500),
        ("token=1&status=403".to_owned(), 403),
    ] {
        let answer = get(reader.addr(), &format!("/token?{query}")).await;
        assert_eq!((answer.status(), answer.head.header("numax-blob")), (status, None), "{query}");
        assert!(!["public", "secret"].contains(&&*answer.text()));
    }
}

#[tokio::test]
async fn a_turn_that_fails_keeps_the_old_file_and_removes_its_chunks() {
    let node = Node::new();
    let policy = format!("{POLICY}[http]\nreuse = {{ max = 10 }}");
    let server = serve(&node, load(Guest::Families, "blobs-turns", &policy)).await;
    put(&server, "a", "text/plain", b"old").await;
    let piece = json!({ "times": ["ab", CHUNK_SIZE] });
    let replace = json!(["blobs.put", "a", "", [piece]]);
    let remove = json!(["blobs.remove", "a"]);
    for write in [&replace, &remove] {
        tell(&server, json!([write, ["turn.rollback"]])).await;
        is_unchanged(&node, &server).await;
        assert_eq!(
            post(server.addr(), "/", calls(&json!([write, ["trap"]])).to_string()).await.status(),
            500
        );
        is_unchanged(&node, &server).await;
    }
    let mut client = begin_put(&server, "a?status=503", "text/plain", 3).await;
    client.send("new").await;
    assert_eq!(client.answer().await.unwrap().status(), 503);
    is_unchanged(&node, &server).await;
    // The instance is kept, and its open upload ends with the request.
    let id = tell(&server, json!([["blobs.begin", "a", ""], ["blobs.append", { "as": "0" }, piece]])).await
        [0]
    .clone();
    is_unchanged(&node, &server).await;
    assert_eq!(tell(&server, json!([["blobs.finish", id]])).await[0]["fails"], "invalid");
    // Storing pieces does not commit the turn.
    tell(&server, json!([remove, ["blobs.put", "b", "", [piece]], ["turn.rollback"]])).await;
    is_unchanged(&node, &server).await;
    tell(&server, json!([replace, replace])).await;
    has_chunks(&node, "a", |chunks| chunks == 2).await;
}

#[tokio::test]
async fn wrong_calls_are_refused() {
    let node = Node::new();
    let server = families(&node, "blobs-calls").await;
    let large = json!({ "times": ["x", (1 << 20) + 1] });
    let turn = json!([["blobs.begin", "a", ""], ["blobs.append", { "as": "0" }, large], ["blobs.finish", { "as": "0" }]]);
    let answers = tell(&server, turn).await;
    assert_eq!([&answers[1]["fails"], &answers[2]["fails"]], ["invalid"; 2]);
    let answers = tell(&server, json!(vec![json!(["blobs.begin", "a", ""]); 17])).await;
    assert!(answers[15].is_number() && answers[16]["fails"] == "invalid", "{answers}");
    put(&server, "a", "text/plain", b"old").await;
    let etag = tell(&server, json!([["blobs.etag", "a"]])).await[0].clone();
    told!(&server,
        ["blobs.read", "a", etag, 1, 1] => "l",
        ["blobs.read", "a", etag, 1, 0] => "",
        ["blobs.read", "a", etag, (u64::MAX), 9] => "",
    );
    put(&server, "a", "text/plain", b"new").await;
    assert_eq!(tell(&server, json!([["blobs.read", "a", etag, 0, 9]])).await[0]["fails"], "unavailable");
}

#[tokio::test]
async fn an_upload_that_breaks_off_keeps_the_old_file() {
    let node = Node::new();
    let server = families(&node, "blobs-broken").await;
    put(&server, "a", "text/plain", b"old").await;
    let mut client = begin_put(&server, "a", "text/plain", 9 << 20).await;
    client.send(content(2 << 20)).await;
    has_chunks(&node, "a", |chunks| chunks > 4).await;
    assert_eq!(get(server.addr(), "/blob/a").await.text(), "old");
    drop(client);
    is_unchanged(&node, &server).await;
}

#[tokio::test]
async fn the_policy_raises_the_body_limit_of_one_route() {
    let node = Node::new();
    let policy = format!("{POLICY}[http]\nmax_body = {{ '/blob/a' = '2MiB' }}");
    let modules = vec![load(Guest::Families, "blobs-limit", &policy)];
    let server = serve_with(&node, modules, |config| config.max_body = 1000).await;
    assert_eq!(put(&server, "a", "text/plain", &content(2 << 20)).await.status(), 200);
    for (name, length) in [("b", 1001), ("a", (2 << 20) + 1)] {
        assert_eq!(begin_put(&server, name, "text/plain", length).await.head().await.unwrap().status, 413);
    }
    put(&server, "a", "text/plain", b"old").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("PUT", "/blob/a").await;
    client.chunk(content(2 << 20)).await;
    client.chunk("x").await;
    assert!(soon("a refusal", client.head()).await.unwrap().status >= 400);
    is_unchanged(&node, &server).await;
}

#[tokio::test]
async fn an_upload_waits_for_the_write_rate_and_fails_at_the_storage_quota() {
    let node = Node::new();
    let policy = format!("{POLICY}[quotas]\nbytes_written_per_sec = 1000000");
    let slow = serve(&node, load(Guest::Families, "blobs-rate", &policy)).await;
    assert_eq!(put(&slow, "a", "text/plain", &content(1_500_000)).await.status(), 200);

    let small =
        serve(&node, load(Guest::Families, "blobs-quota", &format!("{POLICY}[quotas]\nstorage_max_mb = 2")))
            .await;
    put(&small, "a", "text/plain", b"old").await;
    let piece = json!({ "times": ["x", 1 << 20] });
    let answers = tell(&small, json!([["blobs.put", "a", "", [piece, piece, piece]]])).await;
    assert!(
        answers[0]["fails"] == "quota" && answers[0]["why"].to_string().contains("storage_max_mb"),
        "{answers}"
    );
    is_unchanged(&node, &small).await;
}

#[tokio::test]
async fn a_removal_during_a_download_cuts_the_response() {
    // The file is larger than what the sockets buffer.
    let node = Node::new();
    let bytes = content(1 << 20).repeat(32);
    let server = families(&node, "blobs-removal").await;
    let mut upload = numax_blobs::Upload::begin(&node.replica, key("a"), "").unwrap();
    upload.write(&bytes).await.unwrap();
    upload.commit().await.unwrap();
    let mut served = Client::connect(server.addr()).await;
    let mut streamed = Client::connect(server.addr()).await;
    served.request("GET", "/blob/a").await;
    streamed.request("GET", "/stream/a").await;
    assert_eq!(served.head().await.unwrap().header("content-length"), Some(&*bytes.len().to_string()));
    let head = streamed.head().await.unwrap();
    assert!(ask(server.addr(), "DELETE", "/blob/a", "").await.status() < 300);
    put(&server, "a", "text/plain", b"new").await;
    let received = soon("the end of the connection", served.rest()).await;
    assert!(received.len() < bytes.len() && bytes.starts_with(&received));
    assert_eq!(soon("the end of the stream", streamed.body(&head)).await.err(), Some(Cut));
}
