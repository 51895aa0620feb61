//! Requests, sockets and name look-ups of guests: where they get, and where they do not.

use crate::client::post;
use crate::failures::{fail_sync, fsync};
use crate::guests::Guest;
use crate::internet::{asked, upstream};
use crate::logs;
use crate::node::{Node, OPEN, engine_with, load, load_with, soon};
use crate::quotas::standing;
use crate::server::{Server, serve, serve_on};
use numax_runtime::{HttpScript, ModuleOptions, Quota, Runtime};
use std::io::{ErrorKind, Read};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};

const DENIED: &str = "ErrorCode::HttpRequestDenied";
const PROHIBITED: &str = "ErrorCode::DestinationIpProhibited";

/// The guest with these lines more in its policy.
pub async fn outside(node: &Node, name: &str, grants: &str) -> Server {
    serve(node, load(Guest::Outside, name, &format!("{OPEN}{grants}"))).await
}

/// What these steps of the guest come to.
pub async fn does(server: &Server, steps: impl AsRef<[u8]>) -> String {
    soon("an answer", post(server.addr(), "/", steps)).await.text()
}

fn logged(module: &str, text: &str) {
    let lines = logs::of(module);
    assert!(lines.iter().any(|line| line.contains(text)), "{text}: {lines:?}");
}

#[tokio::test]
async fn a_request_goes_to_a_granted_origin_and_to_no_other() {
    let node = Node::new();
    let port = upstream(false, None).await.port();
    let grants = format!("network.outbound = ['http://localhost:{port}', 'http://127.0.0.0/8:{port}']");
    let server = outside(&node, "outbound-origin", &grants).await;
    let heard = format!(
        "200 POST /a?b HTTP/1.1\r\nhost: localhost:{port}\r\ncontent-length: 4\r\nconnection: close\r\n\r\nping"
    );
    assert_eq!(does(&server, format!("http http://localhost:{port}/a?b")).await, heard);
    for url in [
        "https://localhost:PORT",
        "http://localhost",
        "http://secret.test:PORT",
        "http://169.254.169.254:PORT",
    ] {
        let url = url.replace("PORT", &port.to_string());
        assert_eq!(does(&server, format!("http {url}")).await, DENIED, "{url}");
        logged("outbound-origin", &format!("network.outbound = [\"{url}\"]"));
    }
    logged(
        "outbound-origin",
        "credentials; allowing it would need network.outbound = [\"http://169.254.169.254:",
    );
    assert_eq!(asked("secret.test"), 0, "a query carries data out");
    let disguised = does(&server, format!("http http://localhost:{port}@secret.test")).await;
    assert_eq!(disguised, "ErrorCode::HttpRequestUriInvalid");
}

#[tokio::test]
async fn a_request_leaves_no_handle_behind() {
    let node = Node::new();
    let at = upstream(false, None).await;
    let module =
        load(Guest::Outside, "outbound-handles", &format!("{OPEN}network.outbound = ['http://{at}']"));
    let server = serve(&node, module.clone()).await;
    assert!(does(&server, vec![format!("http http://{at}"); 50].join("\n")).await.starts_with("200"));
    assert_eq!(standing(&module, Quota::Handles).used, Some(32));
}

#[tokio::test]
async fn neither_a_name_nor_the_whole_internet_opens_a_special_address() {
    let node = Node::new();
    let port = upstream(false, None).await.port();
    let hosts = ["*.test", "0.0.0.0/0", "[::/0]", "127.0.0.2"].map(|host| format!("http://{host}:{port}"));
    let server = outside(&node, "outbound-special", &format!("network.outbound = {hosts:?}")).await;
    for (hosts, error) in [
        ("api.test metadata.test mapped.test", PROHIBITED),
        ("127.0.0.1 0.0.0.0 169.254.169.254 [::ffff:127.0.0.1] [::1] [64:ff9b::7f00:1] 2130706433", DENIED),
        // Only the granted one of its addresses is tried, and the server is on the other.
        ("two.test", "ErrorCode::Connection"),
        ("absent.test", "ErrorCode::DnsError"),
    ] {
        for host in hosts.split(' ') {
            let got = does(&server, format!("http http://{host}:{port}")).await;
            assert!(got.starts_with(error), "{host}: {got}");
        }
    }
}

#[tokio::test]
async fn a_grant_of_every_public_host_takes_any_name_and_opens_no_special_address() {
    let node = Node::new();
    let port = upstream(false, None).await.port();
    let grants = format!("network.outbound = ['http://*:{port}']\nnetwork.tcp = ['*:{port}']");
    let server = outside(&node, "outbound-public", &grants).await;
    for (hosts, error) in [
        ("localhost api.test metadata.test mapped.test", PROHIBITED),
        ("127.0.0.1 169.254.169.254 [::ffff:127.0.0.1]", DENIED),
    ] {
        for host in hosts.split(' ') {
            assert_eq!(does(&server, format!("http http://{host}:{port}")).await, error, "{host}");
        }
    }
    assert_eq!(does(&server, format!("tcp api.test:{port}")).await, "PermissionDenied");
    assert_eq!(does(&server, "http http://api.test").await, DENIED, "another port");
    let grants = format!("network.outbound = ['http://*:{port}', 'http://127.0.0.1:{port}']");
    let server = outside(&node, "outbound-public-and-one", &grants).await;
    assert!(does(&server, format!("http http://api.test:{port}")).await.starts_with("200"));
}

#[tokio::test]
async fn the_address_that_was_checked_is_connected_and_a_redirect_is_not_followed() {
    let moved = "HTTP/1.1 307 x\r\nlocation: http://169.254.169.254/\r\ncontent-length: 0\r\n\r\n";
    let node = Node::new();
    let at = upstream(false, Some(moved)).await;
    let url = format!("http://changes.test:{}", at.port());
    let server =
        outside(&node, "outbound-changes", &format!("network.outbound = ['{url}', 'http://{at}']")).await;
    assert_eq!((does(&server, format!("http {url}")).await.as_str(), asked("changes.test")), ("307 ", 1));
    soon("the new address", async { while does(&server, format!("http {url}")).await != PROHIBITED {} })
        .await;
}

#[tokio::test]
async fn a_name_is_not_looked_up_for_each_request_and_a_flood_of_names_waits() {
    let node = Node::new();
    let policy = format!("{OPEN}network.outbound = ['http://*']\n[quotas]\nbytes_sent_per_sec = 1000");
    let module = load(Guest::Outside, "outbound-names", &policy);
    let server = serve(&node, module.clone()).await;
    for _ in 0..20 {
        assert_eq!(does(&server, "http http://often.test").await, PROHIBITED);
    }
    assert!(asked("often.test") < 20);
    soon("a wait", async {
        for number in (0..).take_while(|_| standing(&module, Quota::Flows).exceeded == 0) {
            does(&server, format!("http http://n{number}.test")).await;
        }
    })
    .await;
    logged("outbound-names", "DNS lookups are throttled");
}

#[tokio::test]
async fn https_wants_a_certificate_for_the_name() {
    let node = Node::new();
    let port = upstream(true, None).await.port();
    let grants = format!("network.outbound = ['https://*.test:{port}', 'https://127.0.0.1:{port}']");
    let server = outside(&node, "outbound-tls", &grants).await;
    let answer = does(&server, format!("http https://api.test:{port}")).await;
    assert!(answer.starts_with("200 POST / "), "{answer}");
    assert_eq!(
        does(&server, format!("http https://other.test:{port}")).await,
        "ErrorCode::TlsCertificateError"
    );
}

#[tokio::test]
async fn no_grant_opens_the_nodes_own_port() {
    let node = Node::new();
    let own = serve(&node, load(Guest::Web, "outbound-target", OPEN)).await;
    let hosts = ["127.0.0.1", "0.0.0.0", "[::ffff:127.0.0.1]", "api.test"];
    let urls = hosts.map(|host| format!("http://{host}:{}", own.addr().port()));
    let grants = format!("network.outbound = {:?}\nnetwork.tcp = ['{}']", &urls[1..], own.addr());
    let server = outside(&node, "outbound-own", &grants).await;
    for url in urls {
        assert_eq!(does(&server, format!("http {url}/visit")).await, PROHIBITED, "{url}");
    }
    assert_eq!(does(&server, format!("tcp {}", own.addr())).await, "PermissionDenied");
    logged("outbound-own", "a port of its own node");
    assert!(!logs::of("outbound-own").concat().contains("to allow it"), "no line would");
}

#[tokio::test]
async fn a_server_that_is_silent_is_given_up() {
    let node = Node::new();
    for (part, says, error) in [
        ("head", "", "ErrorCode::HttpResponseTimeout"),
        ("body", "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf", "ErrorCode::ConnectionReadTimeout"),
    ] {
        let at = upstream(false, Some(says)).await;
        let server = outside(&node, "outbound-silent", &format!("network.outbound = ['http://{at}']")).await;
        assert_eq!(does(&server, format!("http http://{at} {part}")).await, error);
    }
}

#[tokio::test]
async fn sockets_are_limited_in_number_and_in_their_time_to_connect() {
    // A listener whose queue is full says nothing to those who come.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let at = socket.local_addr().unwrap();
    let _listener = socket.listen(1).unwrap();
    let mut queue = Vec::new();
    while let Ok(stream) = tokio::time::timeout(Duration::from_millis(100), TcpStream::connect(at)).await {
        queue.push(stream.unwrap());
    }
    let engine = engine_with(|c| (c.max_open, c.connect_timeout) = (10, Duration::from_millis(50)));
    let policy = format!("{OPEN}network.tcp = ['{at}']\nnetwork.outbound = ['http://{at}']");
    let module = load_with(&engine, Guest::Outside, "outbound-limits", &policy, ModuleOptions::default());
    let node = Node::new();
    let server = serve_on(engine, &node, vec![module.clone()], |_| {}).await;
    assert_eq!(does(&server, format!("tcp {at}")).await, "TimedOut");
    assert_eq!(does(&server, format!("http http://{at}")).await, "ErrorCode::ConnectionTimeout");
    assert_eq!(does(&server, "sockets\nsockets").await, "8");
    logged("outbound-limits", "guests.max_open");
    assert_eq!(standing(&module, Quota::Open).exceeded, 2);
}

#[tokio::test]
async fn sockets_reach_what_is_granted_and_do_not_listen() {
    let node = Node::new();
    let at = upstream(false, Some("pong")).await;
    let grants =
        format!("network.tcp = ['{at}']\nnetwork.udp = ['both.test:9']\nnetwork.resolve = ['api.test']");
    let server = outside(&node, "outbound-sockets", &grants).await;
    assert_eq!(does(&server, format!("tcp api.test:{}", at.port())).await, "pong");
    assert_eq!(does(&server, "resolve both.test").await, "[127.0.0.1:0, 1.1.1.1:0]");
    // There may be no route to it.
    assert_ne!(does(&server, "resolve both.test\naim 1.1.1.1:9").await, "PermissionDenied");
    for steps in [
        "aim 1.1.1.1:9",
        "resolve both.test\naim 1.1.1.1:10",
        "resolve both.test\nudp 127.0.0.1:9",
        "resolve both.test\ntcp 1.1.1.1:9",
        "tcp 169.254.169.254:80",
        "listen 127.0.0.1:0",
        "bind 0.0.0.0:5353",
    ] {
        assert_eq!(does(&server, steps).await, "PermissionDenied", "{steps}");
    }
    assert_eq!(does(&server, "port").await, r#"Err("access-denied")"#);
    logged("outbound-sockets", "network.udp = [\"127.0.0.1:9\"]");
    does(&server, "resolve unlisted.test").await;
    assert_eq!(asked("unlisted.test"), 0);
}

#[tokio::test]
async fn a_socket_gets_no_larger_buffers_than_it_counts_as() {
    let node = Node::new();
    let policy = "network.tcp = ['127.0.0.1:9']\nnetwork.udp = ['127.0.0.1:9']";
    let server = outside(&node, "outbound-buffers", policy).await;
    assert_eq!(does(&server, "buffers").await, (128 << 10).to_string());
}

#[tokio::test]
async fn datagrams_of_strangers_do_not_arrive() {
    let bind = async || UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let node = Node::new();
    let granted = bind().await;
    let stranger = bind().await;
    let at = granted.local_addr().unwrap();
    let server = outside(&node, "outbound-udp", &format!("network.udp = ['{at}']")).await;
    tokio::spawn(async move {
        let (_, guest) = granted.recv_from(&mut [0; 4]).await.unwrap();
        stranger.send_to(b"forged", guest).await.unwrap();
        granted.send_to(b"pong", guest).await.unwrap();
    });
    assert_eq!(does(&server, format!("udp {at}")).await, "pong");
}

#[tokio::test]
async fn nothing_leaves_before_its_batch_is_durable() {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let tcp = listener.local_addr().unwrap();
    let udp = socket.local_addr().unwrap();
    let grants = format!(
        "network.tcp = ['{tcp}', 'early.test:1']\nnetwork.udp = ['{udp}']\nnetwork.outbound = ['http://{tcp}']"
    );
    lost(&grants, &format!("tcp {tcp}")).await;
    assert_eq!(listener.accept().unwrap().0.read(&mut [0]).unwrap(), 0, "connected before the write");
    for step in
        [&format!("tcp {tcp}"), &format!("udp {udp}"), &format!("http http://{tcp}"), "resolve early.test"]
    {
        lost(&grants, &format!("count\n{step}")).await;
    }
    listener.set_nonblocking(true).unwrap();
    socket.set_nonblocking(true).unwrap();
    assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    assert_eq!(socket.recv(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
    assert_eq!(asked("early.test"), 0);
}

/// Runs steps whose first batch is appended and never becomes durable.
pub async fn lost(grants: &str, steps: &str) {
    let (node, faults) = Node::failing(fsync);
    let server = outside(&node, "outbound-lost", grants).await;
    fail_sync(&faults);
    assert_eq!(soon("an answer", post(server.addr(), "/", steps)).await.status(), 503, "{steps}");
}

#[tokio::test]
async fn abandoned_requests_and_look_ups_do_not_pile_up() {
    let node = Node::new();
    let tasks = tokio::runtime::Handle::current().metrics();
    let module =
        load(Guest::Outside, "outbound-abandoned", &format!("{OPEN}network.resolve = ['localhost']"));
    let script = HttpScript::new(&Runtime::new(crate::node::engine(), node.backend()), &[module]).unwrap();
    for steps in ["abandon requests", "abandon localhost"] {
        let request = http::Request::post("http://test/").body(steps.into()).unwrap();
        let mut answer = std::pin::pin!(script.answer(request));
        let mut most = 0;
        let answer = std::future::poll_fn(|cx| {
            let polled = answer.as_mut().poll(cx);
            most = most.max(tasks.num_alive_tasks());
            polled
        });
        assert_eq!(soon("an answer", answer).await.body(), "ok");
        assert!(most < 10, "{steps}: {most} tasks");
    }
}

#[tokio::test]
async fn a_request_takes_some_interim_answers_and_no_flood_of_them() {
    let node = Node::new();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for hints in [3, 10_000] {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = Vec::new();
            while !request.ends_with(b"ping") {
                assert_eq!((&stream).take(1).read_to_end(&mut request).unwrap(), 1);
            }
            let answer = "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(hints) + "HTTP/1.1 200 OK\r\n\r\nend";
            // The node may hang up first.
            let _ = std::io::Write::write_all(&mut stream, answer.as_bytes());
        }
    });
    let server = outside(&node, "outbound-interim", &format!("network.outbound = ['http://{at}']")).await;
    for want in ["200 end", "ErrorCode::HttpProtocolError"] {
        assert_eq!(does(&server, format!("http http://{at}")).await, want);
    }
}

#[tokio::test]
async fn a_server_that_does_not_read_keeps_no_lock() {
    let node = Node::new();
    let deaf = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let at = deaf.local_addr().unwrap();
    let server = outside(&node, "outbound-clogged", &format!("network.tcp = ['{at}']")).await;
    does(&server, format!("clog {}", at.port())).await;
    logged("outbound-clogged", "flush the socket before taking the lock");
    assert_eq!(does(&server, "lock").await, "ok");
}

#[tokio::test]
async fn a_closed_connection_keeps_its_room_while_the_system_holds_its_bytes() {
    if !std::path::Path::new("/proc/net/netlink").exists() {
        return numax_testing::skip("this kernel has no netlink");
    }
    let node = Node::new();
    let deaf = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    socket2::SockRef::from(&deaf).set_recv_buffer_size(1).unwrap();
    let at = deaf.local_addr().unwrap();
    let engine = engine_with(|config| config.max_open = 10);
    let policy = format!("{OPEN}network.tcp = ['{at}']");
    let module = load_with(&engine, Guest::Outside, "outbound-unsent", &policy, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    assert_eq!(does(&server, format!("leave {at}\nleave {at}\nsockets")).await, "6");
    drop(deaf);
    soon("all room", async { while does(&server, "sockets").await != "8" {} }).await;
}

#[tokio::test]
async fn whatever_a_module_sends_waits_for_its_quota() {
    let node = Node::new();
    let tls = upstream(true, None).await;
    let tcp = upstream(false, Some("pong")).await;
    let speaker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let udp = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let speaks = speaker.local_addr().unwrap();
    let echoes = udp.local_addr().unwrap();
    let port = tls.port();
    tokio::spawn(async move { udp.send_to(b"pong", udp.recv_from(&mut [0; 9]).await?.1).await });
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = speaker.accept().await {
            stream.write_all(b"ping").await.unwrap();
            let heard = stream.read_u32().await.unwrap();
            stream.write_u32(heard.swap_bytes()).await.unwrap();
        }
    });
    let grants = format!(
        "network.outbound = ['https://api.test:{port}', 'https://{tls}']\nnetwork.tcp = ['{tcp}', '{speaks}']\nnetwork.udp = ['{echoes}']"
    );
    for (step, quota, answer) in [
        (format!("http https://api.test:{port}"), 200, "200 POST / "),
        (format!("tcp {tcp}"), 9, "pong"),
        (format!("splice {}", speaks.port()), 9, "gnip"),
        (format!("blocking-splice {}", speaks.port()), 9, "gnip"),
        (format!("udp {echoes}"), 9, "pong"),
    ] {
        let module = load(
            Guest::Outside,
            "outbound-sent",
            &format!("{OPEN}{grants}\n[quotas]\nbytes_sent_per_sec = {quota}"),
        );
        let got = does(&serve(&node, module.clone()).await, &step).await;
        let standing = standing(&module, Quota::Sent);
        assert!(
            got.starts_with(answer) && standing.exceeded > 0 && standing.limit == Some(quota),
            "{step}: {got}, {standing:?}"
        );
    }
    logged("outbound-sent", "raise bytes_sent_per_sec");
}
