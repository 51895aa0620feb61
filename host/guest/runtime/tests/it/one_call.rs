//! `request-handler`: which requests it gets, and that an app behaves as it does through `wasi:http`.

use crate::client::{Answer, Client, ask, get, post};
use crate::failures::{fail_commits, fail_sync, fsync};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, load};
use crate::server::{Server, serve_with};

/// The values of `http.first_body` that select `wasi:http` and `request-handler`.
const PATHS: [usize; 2] = [0, 1000];

async fn serve(node: &Node, guest: Guest, name: &str, first_body: usize) -> Server {
    let module = load(guest, name, &format!("{OPEN}\n[http]\nreuse = {{ max = 1000 }}\n"));
    serve_with(node, vec![module], |config| config.first_body = first_body).await
}

/// A response without the values that differ between two requests.
fn comparable(Answer { head, body }: Answer) -> (u16, Vec<(String, String)>, String) {
    let mut headers = head.headers;
    for (name, value) in &mut headers {
        if ["date", "numax-batch", "numax-error-id"].contains(&&**name) || value.starts_with("numax-batch=") {
            value.clear();
        }
    }
    headers.sort_by(|a, b| a.0.cmp(&b.0));
    (head.status, headers, String::from_utf8(body).unwrap())
}

#[tokio::test]
async fn it_gets_the_requests_with_a_short_and_complete_body() {
    let node = Node::new();
    let server = serve(&node, Guest::Lines, "one-call-choice", 1000).await;
    assert_eq!(get(server.addr(), "/").await.text(), "one call");
    assert_eq!(post(server.addr(), "/", "\n".repeat(999)).await.text(), "one call");
    assert_eq!(post(server.addr(), "/", "\n".repeat(1000)).await.text(), "wasi:http");
    for (trailers, path) in [("", "one call"), ("sum: 1\r\n", "wasi:http")] {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/").await;
        client.chunk("\n").await;
        client.send(format!("0\r\n{trailers}\r\n")).await;
        assert_eq!(client.answer().await.unwrap().text(), path);
    }
    let unbuffered = serve(&node, Guest::Lines, "one-call-off", 0).await;
    assert_eq!(get(unbuffered.addr(), "/").await.text(), "wasi:http");
}

#[tokio::test]
async fn both_paths_give_the_same_responses() {
    let cookies =
        "cookie: a=1\r\ncookie: b=2\r\nx-twice: 1\r\nx-twice: grün\r\nx-empty:\r\nkeep-alive: 5\r\n";
    let replies =
        "x-reply: set-cookie=a\r\nx-reply: set-cookie=b: c\r\nx-reply: upgrade=h2c\r\nx-reply: x-empty=\r\n";
    let requests = [
        ("GET", "/a%20b//c?d=/e://f", cookies, 200),
        ("GET", "http://other.test:81/path?query", "", 200),
        ("GET", "http://other.test", "", 200),
        ("PURGE", "/", replies, 200),
        ("PUT", "/?count=a", "content-length: 4\r\n\r\nü", 200),
        ("GET", "/", "content-length: 4\r\n\r\nü", 200),
        ("GET", "/bytes", "", 200),
        ("GET", "/bytes?length=100000", "", 200),
        ("GET", "/bytes?length=300000", "", 200),
        ("HEAD", "/bytes?length=5", "", 200),
        ("HEAD", "/bytes", "x-reply: content-length=7\r\n", 200),
        ("GET", "/bytes?status=304", "x-reply: content-length=7\r\n", 304),
        ("HEAD", "/bytes", "", 200),
        ("GET", "/bytes?status=304", "", 304),
        ("GET", "/bytes?length=2", "x-reply: content-length=2\r\nx-reply: content-length=2\r\n", 200),
        ("GET", "/stream?count=a", "", 200),
        ("GET", "/bytes?status=404&count=a", "", 404),
        ("GET", "/bytes?status=100", "", 502),
        ("GET", "/bytes?status=500&count=never", "", 500),
        ("GET", "/bytes?status=503&count=never", "", 503),
        ("GET", "/bytes?status=x&count=never", "", 400),
    ];
    let mut all = Vec::new();
    for first_body in PATHS {
        let node = Node::new();
        let server = serve(&node, Guest::Ordinary, "one-call-same", first_body).await;
        let mut responses = Vec::new();
        for (method, target, headers, status) in requests {
            let response = ask(server.addr(), method, target, headers).await;
            assert_eq!(response.status(), status, "{target} with {first_body}");
            assert_eq!(response.head.header("retry-after"), (status == 503).then_some("1"));
            responses.push(comparable(response));
        }
        assert_eq!(get(server.addr(), "/trap?count=never").await.status(), 500);
        assert_eq!((node.counter("a"), node.counter("never")), (3, 0));
        all.push(responses);
    }
    for (through_wasi, in_one_call) in all[0].iter().zip(&all[1]) {
        assert_eq!(through_wasi, in_one_call);
    }
}

#[tokio::test]
async fn header_values_are_trimmed_and_a_length_is_sent_once() {
    for first_body in PATHS {
        let node = Node::new();
        let server = serve(&node, Guest::Ordinary, "one-call-trim", first_body).await;
        let mut client = Client::connect(server.addr()).await;
        let replies = "x-reply: content-length=2\r\n".repeat(2);
        client.send(format!("GET /spaces HTTP/1.1\r\nhost: test\r\n{replies}\r\n")).await;
        let headers = client.answer().await.unwrap().head.headers;
        let values = |name| Vec::from_iter(headers.iter().filter(|it| it.0 == name).map(|it| &*it.1));
        assert_eq!((values("set-cookie").first(), values("content-length")), (Some(&"a=b c"), vec!["2"]));
    }
}

#[tokio::test]
async fn an_instance_is_reused_until_it_responds_with_500() {
    for first_body in PATHS {
        let node = Node::new();
        let server = serve(&node, Guest::Ordinary, "one-call-reuse", first_body).await;
        for expected in 1..=100 {
            assert_eq!(get(server.addr(), "/instance").await.text(), expected.to_string());
        }
        assert_eq!(get(server.addr(), "/instance?status=500").await.status(), 500);
        assert_eq!(get(server.addr(), "/instance").await.text(), "1");
    }
}

#[tokio::test]
async fn a_lock_is_held_until_its_write_is_visible() {
    for first_body in PATHS {
        let node = Node::new();
        let server = serve(&node, Guest::Ordinary, "one-call-lock", first_body).await;
        let responses = futures_util::future::join_all((0..50).map(|_| get(server.addr(), "/locked"))).await;
        let mut numbers: Vec<u32> =
            responses.iter().map(|response| response.text().parse().unwrap()).collect();
        numbers.sort_unstable();
        assert_eq!(numbers, Vec::from_iter(0..50));
    }
}

#[tokio::test]
async fn a_write_that_is_not_durable_is_not_confirmed() {
    for first_body in PATHS {
        let full = Node::new();
        let (unsynced, faults) = Node::failing(fsync);
        fail_commits(&full);
        fail_sync(&faults);
        for node in [full, unsynced] {
            let server = serve(&node, Guest::Ordinary, "one-call-failure", first_body).await;
            assert_eq!(get(server.addr(), "/bytes?length=1&count=a").await.status(), 503);
        }
    }
}

#[tokio::test]
async fn a_body_of_the_wrong_length_is_not_complete() {
    let node = Node::new();
    let server = serve(&node, Guest::Ordinary, "one-call-length", 1000).await;
    for length in ["4", "6", "five"] {
        let mut client = Client::connect(server.addr()).await;
        let reply = format!("x-reply: content-length={length}");
        client.send(format!("GET /bytes?length=5 HTTP/1.1\r\nhost: test\r\n{reply}\r\n\r\n")).await;
        assert!(client.answer().await.is_err(), "{length}");
    }
    assert!(logs::of("one-call-length").iter().any(|line| line.contains("content-length")));
}

#[tokio::test]
async fn invalid_headers_are_left_out_and_an_invalid_response_is_rolled_back() {
    let node = Node::new();
    let server = serve(&node, Guest::Lines, "one-call-lines", 1 << 20).await;
    let lines = "A:  1\nno colon\n:empty\nb c:2\nd:3\r\ntransfer-encoding:chunked\n\ne:4";
    let response = post(server.addr(), "/", lines).await;
    let found = ["a", "d", "transfer-encoding", "e"].map(|name| response.head.header(name));
    assert_eq!((found, &*response.text()), ([Some("1"), None, None, Some("4")], "one call"));
    assert!(logs::of("one-call-lines").iter().any(|line| line.contains("\"b c\" was left out")));
    for (target, lines) in [("/?99", String::new()), ("/", "a:\n".repeat(501)), ("/", "a".repeat(70_000))] {
        assert_eq!(post(server.addr(), target, lines).await.status(), 500);
    }
    assert_eq!(node.counter("calls"), 1);
    assert_eq!(get(server.addr(), "/?none").await.status(), 500);
}
