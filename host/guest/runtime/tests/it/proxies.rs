//! What a node needs behind a reverse proxy: forwarded headers, keep-alive, the access log. Also Spin's headers.

use crate::client::{Client, ask, get};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, engine, load, policy, soon};
use crate::protocols;
use crate::server::{Server, serve_with};
use numax_runtime::{Artifact, Module, ModuleOptions};
use std::time::Duration;

const FORWARDED: &str =
    "x-forwarded-for: 192.0.2.1, 192.0.2.2\r\nx-forwarded-proto: https\r\nx-forwarded-host: shop.test\r\n";

const SHORT: Duration = Duration::from_secs(1);
const HOUR: Duration = Duration::from_secs(3600);

async fn trusting(node: &Node, module: Module, networks: &[&str]) -> Server {
    serve_with(node, vec![module], |config| {
        config.trusted_proxies = networks.iter().map(|network| network.parse().unwrap()).collect();
        config.access_log = !networks.is_empty();
    })
    .await
}

#[tokio::test]
async fn forwarded_headers_apply_only_from_a_trusted_proxy() {
    let node = Node::new();
    for (trusted, origin, client, has_proto) in [
        (&["127.0.0.0/8"][..], "Some(Scheme::Https) Some(\"shop.test\")", "192.0.2.2", true),
        (&["10.0.0.0/8"], "Some(Scheme::Http) Some(\"test\")", "127.0.0.1", false),
        (&[], "Some(Scheme::Http) Some(\"test\")", "192.0.2.1, 192.0.2.2", true),
    ] {
        let server = trusting(&node, load(Guest::Web, "proxy-headers", OPEN), trusted).await;
        let seen = ask(server.addr(), "GET", "/request", FORWARDED).await.text();
        assert!(seen.contains(origin) && seen.contains(&format!("x-forwarded-for: {client}\n")), "{seen}");
        assert_eq!(seen.contains("x-forwarded-proto"), has_proto, "{seen}");
    }
}

#[tokio::test]
async fn the_forwarded_host_selects_the_module_and_must_be_valid() {
    let node = Node::new();
    let policy = policy(OPEN).on_hosts(&["shop.test".to_owned()]);
    let module = Module::load(&engine(), Guest::Web.path(), policy, ModuleOptions::default()).unwrap();
    let server = trusting(&node, module, &["127.0.0.1/32"]).await;
    for (host, status) in [("shop.test:8443", 200), ("other.test", 404), ("shop.test:a@b", 400)] {
        let response = ask(server.addr(), "GET", "/instance", &format!("x-forwarded-host: {host}\r\n")).await;
        assert_eq!(response.status(), status, "{host}");
    }
}

#[tokio::test]
async fn the_access_log_has_one_line_for_each_request_and_no_query() {
    let node = Node::new();
    let module = load(Guest::Web, "proxy-log", &format!("{OPEN}[http]\nroutes = ['/logged/*']"));
    let silent = trusting(&node, module.clone(), &[]).await;
    get(silent.addr(), "/logged/not").await;
    let server = trusting(&node, module, &["127.0.0.1/32"]).await;
    ask(server.addr(), "GET", "/logged/a?secret", FORWARDED).await;
    get(server.addr(), "/logged-unrouted").await;
    let lines = logs::of("path=/logged");
    let [routed, unrouted] = &lines[..] else { panic!("{lines:?}") };
    assert!(
        routed.contains("client=192.0.2.2 method=GET path=/logged/a status=404 duration_ms="),
        "{routed}"
    );
    assert!(routed.ends_with("module=proxy-log") && !unrouted.contains("module="), "{lines:?}");
}

#[tokio::test]
async fn an_idle_connection_outlasts_the_slow_timeout_but_partial_headers_do_not() {
    let node = Node::new();
    let module = load(Guest::Web, "proxy-idle", OPEN);
    let server =
        serve_with(&node, vec![module], |c| (c.slow_timeout, c.keep_alive_timeout) = (SHORT, HOUR)).await;
    let mut http1 = Client::connect(server.addr()).await;
    let http2 = protocols::connect(server.addr()).await;
    for pause in [Duration::ZERO, 2 * SHORT] {
        tokio::time::sleep(pause).await;
        http1.request("GET", "/instance").await;
        assert_eq!(protocols::ask(&http2, "GET", "/instance", b"").await.status(), 200);
        assert_eq!(http1.answer().await.unwrap().status(), 200);
    }
    http1.send("GET /inst").await;
    assert!(soon("the close", http1.rest()).await.is_empty());
}

#[tokio::test]
async fn the_keep_alive_timeout_closes_idle_connections_and_no_running_request() {
    let node = Node::new();
    let module = load(Guest::Web, "proxy-keep-alive", OPEN);
    let server =
        serve_with(&node, vec![module], |c| (c.slow_timeout, c.keep_alive_timeout) = (HOUR, SHORT / 5)).await;
    let mut http1 = Client::connect(server.addr()).await;
    let http2 = protocols::connect(server.addr()).await;
    http1.request("GET", "/poll?600").await;
    assert_eq!(protocols::ask(&http2, "GET", "/poll?600", b"").await.status(), 200);
    assert_eq!(http1.answer().await.unwrap().status(), 200);
    assert!(soon("the close", http1.rest()).await.is_empty());
    soon("GOAWAY", async {
        while http2.clone().ready().await.is_ok() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_component_that_names_a_spin_header_gets_them_from_the_node_alone() {
    let node = Node::new();
    // A custom section with that name.
    let component = [&std::fs::read(Guest::Web.path()).unwrap()[..], b"\0\x0f\x0espin-path-info"].concat();
    let module = Artifact::new(component, policy(OPEN), ModuleOptions::default()).unwrap().load(&engine());
    let server = trusting(&node, module.unwrap(), &["127.0.0.1/32"]).await;
    let headers = format!("{FORWARDED}spin-client-addr: forged\r\nspin-path-match-user: forged\r\n");
    let seen = ask(server.addr(), "GET", "/request?a", &headers).await.text();
    for line in [
        "spin-path-info: /request\n",
        "spin-full-url: https://shop.test/request?a\n",
        "spin-client-addr: 192.0.2.2:0\n",
    ] {
        assert!(seen.contains(line) && !seen.contains("forged"), "{seen}");
    }
    let other = trusting(&node, load(Guest::Web, "proxy-no-spin", OPEN), &[]).await;
    assert!(!get(other.addr(), "/request").await.text().contains("spin-"));
}
