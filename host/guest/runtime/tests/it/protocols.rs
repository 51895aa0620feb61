//! HTTP/2, TLS, and when a connection of HTTP/1 ends.

use crate::client::{Client, get};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, engine, load, soon};
use crate::server::{serve, serve_with};
use bytes::Bytes;
use h2::client::{Builder, SendRequest};
use h2::{Reason, RecvStream};
use http::{Request, Response};
use numax_runtime::{HttpConfig, HttpServer, Runtime, TlsFiles};
use rcgen::Certificate;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, client::TlsStream};

async fn over(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> SendRequest<Bytes> {
    let (client, connection) =
        Builder::new().initial_connection_window_size(1 << 30).handshake(stream).await.unwrap();
    tokio::spawn(connection);
    client
}

pub async fn connect(addr: SocketAddr) -> SendRequest<Bytes> {
    let stream = TcpStream::connect(addr).await.unwrap();
    stream.set_nodelay(true).unwrap();
    over(stream).await
}

pub async fn ask(client: &SendRequest<Bytes>, method: &str, path: &str, body: &[u8]) -> Response<RecvStream> {
    let request = Request::builder().method(method).uri(format!("http://test{path}"));
    let request =
        request.header("cookie", "a=1").header("cookie", "b=2").header("content-length", body.len());
    let mut client = client.clone().ready().await.unwrap();
    let (answer, mut stream) = client.send_request(request.body(()).unwrap(), false).unwrap();
    stream.send_data(Bytes::copy_from_slice(body), true).unwrap();
    soon("an answer", answer).await.unwrap()
}

pub async fn text(mut answer: Response<RecvStream>) -> Result<String, Option<Reason>> {
    let mut text = String::new();
    while let Some(bytes) =
        soon("more", answer.body_mut().data()).await.transpose().map_err(|e| e.reason())?
    {
        let _ = answer.body_mut().flow_control().release_capacity(bytes.len());
        text.push_str(&String::from_utf8_lossy(&bytes));
    }
    Ok(text)
}

#[tokio::test]
async fn streams_are_served_side_by_side_and_end_with_their_clients() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "h2-streams", OPEN)], |c| c.max_body = 1 << 20).await;
    let client = connect(server.addr()).await;
    let open = [ask(&client, "GET", "/events", b"").await, ask(&client, "GET", "/bytes?9000000", b"").await];
    let seen = text(ask(&client, "POST", "/request", b"abc").await).await.unwrap();
    assert!(seen.contains("cookie: a=1; b=2\n") && seen.ends_with("3 bytes\n"), "{seen}");
    let large = "0123456789".repeat(100_000);
    assert!(text(ask(&client, "POST", "/echo", large.as_bytes()).await).await == Ok(large));
    assert_eq!(text(ask(&client, "HEAD", "/bytes?10", b"").await).await.unwrap(), "");
    assert_eq!(ask(&client, "POST", "/echo", &vec![0; 2 << 20]).await.status(), 413);
    assert_eq!(ask(&client, "GET", "/continue", b"").await.status(), 502);
    drop(open);
    server.idle().await;
}

#[tokio::test]
async fn large_heads_are_served_and_of_many_headers_only_cookies() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Web, "h2-headers", OPEN)).await;
    let mut client = connect(server.addr()).await;
    for (name, count, status) in
        [("x", 100, 200), ("x", 101, 431), ("cookie", 180, 200), ("cookie", 300, 431)].repeat(5)
    {
        let request = Request::get("http://test/instance");
        let request = (0..count).fold(request, |request, n| request.header(name, format!("a={n:080}")));
        let (answer, _) = client.send_request(request.body(()).unwrap(), true).unwrap();
        assert_eq!(soon("an answer", answer).await.unwrap().status(), status, "{count} of {name}");
    }
}

#[tokio::test]
async fn an_answer_that_breaks_off_resets_its_stream_alone() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Turns, "h2-trap", OPEN)).await;
    let client = connect(server.addr()).await;
    let request = Request::get("http://test/trap").body(()).unwrap();
    let (answer, _) = client.clone().send_request(request, true).unwrap();
    // A reset discards what has not been sent, which may include the head.
    let whole = async { text(answer.await.map_err(|e| e.reason())?).await };
    assert_eq!(soon("a reset", whole).await, Err(Some(Reason::INTERNAL_ERROR)));
    assert_eq!(text(ask(&client, "GET", "/seq", b"").await).await.unwrap(), "onetwothree");
}

#[tokio::test]
async fn a_client_can_send_one_window_ahead_on_each_of_a_hundred_streams() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Web, "h2-ahead", OPEN)).await;
    let mut client = connect(server.addr()).await;
    let request = Request::post("http://test/stall").body(()).unwrap();
    let (answer, mut body) = client.send_request(request, false).unwrap();
    let _answer = soon("an answer", answer).await.unwrap();
    let mut sent = 0;
    for _ in 0..5 {
        body.reserve_capacity(1 << 20);
        sent += body.capacity();
        body.send_data(vec![0; body.capacity()].into(), false).unwrap();
        // A round trip, in which a larger window would arrive.
        text(ask(&client, "GET", "/instance", b"").await).await.unwrap();
    }
    assert_eq!((sent, client.current_max_send_streams()), (64 << 10, 100));
}

#[tokio::test]
async fn a_closed_window_is_a_slow_client_and_so_is_silence() {
    let node = Node::new();
    let module = load(Guest::Web, "h2-window", OPEN);
    let server = serve_with(&node, vec![module], |c| c.slow_timeout = Duration::from_secs(1)).await;
    let mut silent = Client::connect(server.addr()).await;
    silent.send("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    let request = Request::get("http://test/bytes?9000000").body(()).unwrap();
    let (answer, _) = connect(server.addr()).await.send_request(request, true).unwrap();
    let _unread = answer.await;
    soon("the end of a silent connection", silent.rest()).await;
    server.idle().await;
}

#[tokio::test]
async fn a_connection_ends_whose_cancelled_streams_pile_up_behind_its_window() {
    let node = Node::new();
    let server = serve_with(&node, vec![load(Guest::Web, "h2-cancelled", OPEN)], |_| {}).await;
    let stream = TcpStream::connect(server.addr()).await.unwrap();
    stream.set_nodelay(true).unwrap();
    let (mut client, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let _takes_the_window = ask(&client, "GET", "/bytes?100000", b"").await;
    for _ in 0..5000 {
        let request = Request::get("http://test/instance").body(()).unwrap();
        let Ok((answer, _)) = client.send_request(request, true) else { return };
        if soon("a head", answer).await.is_err() {
            return;
        }
    }
    panic!("the connection goes on");
}

#[tokio::test]
async fn a_connection_outlasts_any_number_of_bad_streams() {
    let node = Node::new();
    let server = serve_with(&node, vec![load(Guest::Web, "h2-resets", OPEN)], |_| {}).await;
    let mut client = connect(server.addr()).await;
    for _ in 0..1100 {
        let request = Request::get("http://test/instance").header("content-length", "many");
        let (answer, _) = client.send_request(request.body(()).unwrap(), true).unwrap();
        assert!(soon("a reset", answer).await.unwrap_err().is_reset());
    }
    assert_eq!(ask(&client, "GET", "/instance", b"").await.status(), 200);
}

#[tokio::test]
async fn streams_count_against_their_modules_share_of_connections() {
    let node = Node::new();
    let module = load(Guest::Web, "h2-share", &format!("{OPEN}[http]\nroutes = ['/stall']"));
    let modules = vec![module, load(Guest::Web, "h2-neighbour", OPEN)];
    let server = serve_with(&node, modules, |c| c.max_connections = 20).await;
    let mut answers = Vec::new();
    for _ in 0..4 {
        let client = connect(server.addr()).await;
        for _ in 0..5 {
            answers.push(ask(&client, "GET", "/stall", b"").await);
        }
    }
    assert_eq!(answers.iter().filter(|answer| answer.status() == 200).count(), 16);
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn a_stream_waits_its_turn_for_as_long_as_others_of_its_connection_move() {
    let node = Node::new();
    let module = load(Guest::Web, "h2-turns", OPEN);
    let server = serve_with(&node, vec![module], |c| c.slow_timeout = Duration::from_secs(2)).await;
    let client = connect(server.addr()).await;
    let waiting = ask(&client, "GET", "/bytes?200000", b"").await;
    for _ in 0..25 {
        text(ask(&client, "GET", "/bytes?10000", b"").await).await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    text(waiting).await.unwrap();
}

#[tokio::test]
async fn an_upload_waits_its_turn_while_others_of_its_connection_move_but_not_for_ever() {
    let node = Node::new();
    let module = load(Guest::Web, "h2-uploads", OPEN);
    let settings = |c: &mut HttpConfig| {
        (c.slow_timeout, c.timeout) = (Duration::from_secs(2), Duration::from_secs(6));
        c.first_body = 1024;
    };
    let server = serve_with(&node, vec![module], settings).await;
    let client = connect(server.addr()).await;
    let post = |()| client.clone().send_request(Request::post("http://test/echo").body(()).unwrap(), false);
    let [(late, mut body), (never, _body)] = [(); 2].map(post).map(Result::unwrap);
    let others = async {
        loop {
            text(ask(&client, "POST", "/request", &[0; 10_000]).await).await.unwrap();
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let both = async {
        tokio::time::sleep(Duration::from_millis(2500)).await;
        body.send_data("x".into(), true).unwrap();
        [late.await.unwrap().status(), never.await.unwrap().status()]
    };
    tokio::select! {
        () = others => {}
        statuses = soon("their ends", both) => assert_eq!(statuses, [200, 408]),
    }
}

#[tokio::test]
async fn a_page_arrives_whole_while_all_connections_are_taken() {
    let node = Node::new();
    let server = serve_with(&node, vec![load(Guest::Web, "h2-page", OPEN)], |c| c.max_connections = 96).await;
    let mut idle = Vec::new();
    for _ in 0..98 {
        idle.push(Client::connect(server.addr()).await);
    }
    let client = connect(server.addr()).await;
    let get = |()| client.clone().send_request(Request::get("http://test/instance").body(()).unwrap(), true);
    let post = |()| {
        let request = Request::post("http://test/request").header("content-length", 2).body(()).unwrap();
        let (answer, mut body) = client.clone().send_request(request, false)?;
        body.send_data("{}".into(), true).map(|()| (answer, body))
    };
    for (answer, _) in [(); 20].map(get).into_iter().chain([(); 10].map(post)).map(Result::unwrap) {
        assert_eq!(soon("a part", answer).await.unwrap().status(), 200);
    }
}

#[tokio::test]
async fn a_page_with_more_parts_than_places_waits_for_its_line() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "h2-gallery", OPEN)], |c| c.max_connections = 128).await;
    let stream = TcpStream::connect(server.addr()).await.unwrap();
    let (near, far) = tokio::io::duplex(64 << 10);
    let (mut answers, mut to_server) = stream.into_split();
    let (mut requests, mut to_client) = tokio::io::split(far);
    tokio::spawn(async move { tokio::io::copy(&mut requests, &mut to_server).await });
    tokio::spawn(async move {
        // Longer than a request looks for a place.
        tokio::time::sleep(Duration::from_secs(3)).await;
        tokio::io::copy(&mut answers, &mut to_client).await
    });
    let mut wide = Builder::new();
    wide.initial_window_size(1 << 20).initial_connection_window_size(1 << 30);
    let (mut client, connection) = wide.handshake::<_, Bytes>(near).await.unwrap();
    tokio::spawn(connection);
    let mut answers = Vec::new();
    for _ in 0..90 {
        client = client.ready().await.unwrap();
        answers.push(
            client.send_request(Request::get("http://test/bytes?200000").body(()).unwrap(), true).unwrap().0,
        );
    }
    for answer in answers {
        let answer = soon("a part", answer).await.unwrap();
        assert_eq!(answer.status(), 200);
        text(answer).await.unwrap();
    }
}

async fn secure(
    addr: SocketAddr,
    trusted: &Certificate,
    protocol: &str,
) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = rustls::RootCertStore::empty();
    roots.add(trusted.der().clone()).unwrap();
    let mut config = rustls::ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    config.alpn_protocols = vec![protocol.into()];
    TlsConnector::from(Arc::new(config))
        .connect("test".try_into().unwrap(), TcpStream::connect(addr).await?)
        .await
}

#[tokio::test]
async fn a_certificate_is_renewed_when_both_of_its_files_are() {
    let node = Node::new();
    let folder = tempfile::tempdir().unwrap();
    let files = TlsFiles { cert: folder.path().join("renewed.pem"), key: folder.path().join("renewed.key") };
    let [old, new] = [(); 2].map(|()| rcgen::generate_simple_self_signed(["test".to_owned()]).unwrap());
    std::fs::write(&files.cert, old.cert.pem()).unwrap();
    let config = HttpConfig { tls: Some(files.clone()), ..HttpConfig::default() };
    let runtime = Runtime::new(engine(), node.backend());
    let error =
        HttpServer::start_with(&runtime, Vec::new(), ([127, 0, 0, 1], 0).into(), config).await.unwrap_err();
    assert!(error.to_string().contains("renewed.key"), "{error}");

    std::fs::write(&files.key, old.signing_key.serialize_pem()).unwrap();
    let settings =
        |c: &mut HttpConfig| (c.tls, c.slow_timeout) = (Some(files.clone()), Duration::from_secs(3600));
    let server = serve_with(&node, vec![load(Guest::Web, "tls", OPEN)], settings).await;
    let logged = async |text: &str| {
        while !logs::of("renewed.pem").iter().any(|line| line.contains(text)) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    std::fs::write(&files.cert, new.cert.pem()).unwrap();
    soon("a warning", logged("does not match")).await;
    let client = over(secure(server.addr(), &old.cert, "h2").await.unwrap()).await;
    std::fs::write(&files.key, new.signing_key.serialize_pem()).unwrap();
    soon("the renewal", logged("reloaded the HTTPS certificate")).await;
    secure(server.addr(), &old.cert, "h2").await.unwrap_err();

    let mut stream = secure(server.addr(), &new.cert, "http/1.1").await.unwrap();
    let mut answer = String::new();
    stream.write_all(b"GET /request HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n").await.unwrap();
    stream.read_to_string(&mut answer).await.unwrap();
    for answer in [answer, text(ask(&client, "GET", "/request", b"").await).await.unwrap()] {
        assert!(answer.contains("Some(Scheme::Https)"), "{answer}");
    }

    assert!(!logs::of("renewed.pem").iter().any(|line| line.contains("has expired")));
    let mut expired = rcgen::CertificateParams::default();
    expired.not_after = rcgen::date_time_ymd(2001, 1, 1);
    std::fs::write(&files.cert, expired.self_signed(&new.signing_key).unwrap().pem()).unwrap();
    soon("a warning", logged("has expired")).await;
}

#[tokio::test]
async fn a_request_that_is_answered_before_its_body_is_read_is_the_last_of_its_connection() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "early", OPEN)], |config| config.first_body = 1024).await;
    for (version, body) in [
        ("1.1", "content-length: 1\r\n\r\nx"),
        ("1.0", "content-length: 1\r\n\r\nx"),
        ("1.1", "transfer-encoding: chunked\r\n\r\n0\r\n\r\n"),
        ("1.1", "transfer-encoding: chunked\r\n\r\n1\r\nx\r\n0\r\nlast: 1\r\n\r\n"),
    ] {
        // The node refuses the second by itself. Trailers end a connection too.
        for (host, answers) in [("test", if body.contains("last") { 1 } else { 2 }), ("no@host", 1)] {
            let mut client = Client::connect(server.addr()).await;
            let first =
                format!("HEAD /instance HTTP/{version}\r\nhost: {host}\r\nconnection: keep-alive\r\n{body}");
            client.send(first + "HEAD /instance HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n").await;
            let all = String::from_utf8(soon("the end", client.rest()).await).unwrap();
            assert_eq!(all.matches("HTTP/1.").count(), answers, "{version} {body:?}: {all}");
        }
    }
}

#[tokio::test]
async fn an_upload_that_moves_has_its_time_again_and_one_that_trickles_has_not() {
    let node = Node::new();
    let module = load(Guest::Web, "h2-long-upload", OPEN);
    let server = serve_with(&node, vec![module], |config| config.timeout = Duration::from_secs(2)).await;
    let client = connect(server.addr()).await;
    let upload = async |bytes| {
        let request = Request::post("http://test/request").body(()).unwrap();
        let (answer, mut body) = client.clone().send_request(request, false).unwrap();
        for piece in 1..=50 {
            // It fails behind an answer.
            let _ = body.send_data(vec![0; bytes].into(), piece == 50);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        soon("an answer", answer).await.unwrap().status().as_u16()
    };
    assert_eq!(tokio::join!(upload(10_000), upload(1)), (200, 504));
}
