//! A node under guests and clients that want too much: others are served, and the node says what is over.

use crate::client::{Client, get};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, load, load_with, new_engine, soon};
use crate::server::{Server, serve, serve_on, serve_with};
use numax_runtime::{Engine, HttpConfig, Module, ModuleOptions};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};

/// A thousand of anything.
const MANY: usize = 1000;

/// A module with these paths, and its neighbour with all others.
fn neighbours(engine: &Engine, name: &str, routes: &str) -> Vec<Module> {
    let module =
        |name: &str, policy: &str| load_with(engine, Guest::Web, name, policy, ModuleOptions::default());
    let policy = format!("{OPEN}\n[http]\nroutes = [{routes}]\n");
    vec![module(name, &policy), module(&format!("{name}-neighbour"), OPEN)]
}

#[tokio::test]
async fn requests_that_were_sent_in_advance_hold_nobody_up() {
    let node = Node::new();
    let modules = neighbours(&crate::node::engine(), "limits-pipelined", "\"/request\"");
    let busy = modules[0].clone();
    let server = serve_with(&node, modules, |_| {}).await;
    neighbour(&server, "before").await;
    let mut clients = Vec::new();
    for _ in 0..200 {
        let stream = TcpStream::connect(server.addr()).await.unwrap();
        let (mut answers, mut requests) = stream.into_split();
        clients.push(tokio::spawn(async move {
            let all = "GET /request HTTP/1.1\r\nhost: test\r\n\r\n".repeat(2000);
            let _ = requests.write_all(all.as_bytes()).await;
            std::future::pending::<()>().await;
        }));
        clients.push(tokio::spawn(async move {
            let _ = tokio::io::copy(&mut answers, &mut tokio::io::sink()).await;
        }));
    }
    let answered = || busy.grant().counters().answers[1];
    let mut meanwhile = Vec::new();
    for _ in 0..10 {
        let before = answered();
        assert_eq!(soon("a neighbour's answer", get(server.addr(), "/instance")).await.status(), 200);
        meanwhile.push(answered() - before);
    }
    meanwhile.sort();
    clients.iter().for_each(tokio::task::JoinHandle::abort);
    assert!(answered() < 200 * 2000, "they were done too soon");
    // Some turns, in each of which every client has one answer.
    assert!(meanwhile[5] < 5 * 200, "{meanwhile:?}");
}

/// The neighbour's requests are answered. Says how long that takes.
async fn neighbour(server: &Server, when: &str) {
    let mut took = Vec::new();
    for _ in 0..100 {
        let start = Instant::now();
        assert_eq!(soon("a neighbour's answer", get(server.addr(), "/instance")).await.status(), 200);
        took.push(start.elapsed());
    }
    took.sort();
    eprintln!("a neighbour's p99 {when}: {:?}", took[98]);
}

#[tokio::test]
async fn a_thousand_posts_without_a_body_hold_nothing() {
    for connections in [MANY / 10, 2 * MANY] {
        posts_without_a_body(connections).await;
    }
}

async fn posts_without_a_body(connections: usize) {
    let node = Node::new();
    let engine = new_engine(10);
    let modules = neighbours(&engine, "limits-posts", "\"/request\"");
    let server = serve_on(engine, &node, modules, |c| {
        (c.first_body, c.max_connections) = (HttpConfig::default().first_body, connections);
    })
    .await;
    neighbour(&server, "before").await;
    let mut clients = Vec::new();
    for _ in 0..MANY {
        let mut client = Client::connect(server.addr()).await;
        client.send("POST /request HTTP/1.1\r\nhost: test\r\ncontent-length: 10\r\n\r\n").await;
        clients.push(client);
    }
    neighbour(&server, "beside a thousand posts without a body").await;
    assert_eq!(server.runtime.instances(), 0);
}

#[tokio::test]
async fn a_rush_on_one_module_cuts_no_upload_to_its_neighbour() {
    let node = Node::new();
    let modules = neighbours(&crate::node::engine(), "limits-rush", "\"/stall\"");
    let server = serve_with(&node, modules, |c| (c.first_body, c.max_connections) = (1 << 20, 32)).await;
    let mut upload = Client::connect(server.addr()).await;
    upload
        .send(
            "POST /request HTTP/1.1\r\nhost: test\r\ncontent-length: 200000\r\nexpect: 100-continue\r\n\r\n",
        )
        .await;
    assert_eq!(upload.head().await.unwrap().status, 100);
    let mut rush = Vec::new();
    for host in 2..202 {
        let mut client = Client::connect_from(host, server.addr()).await;
        client.try_send("GET /stall HTTP/1.1\r\nhost: test\r\n\r\n").await;
        rush.push(client);
        upload.try_send([b'x'; 1000]).await;
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert!(upload.answer().await.unwrap().text().ends_with("200000 bytes\n"));
}

#[tokio::test]
async fn a_thousand_silent_connections_keep_nobody_out() {
    let node = Node::new();
    let modules = neighbours(&crate::node::engine(), "limits-silent", "\"/keep\"");
    let server = serve_with(&node, modules, |c| c.max_connections = 100).await;
    neighbour(&server, "before").await;
    let mut clients = Vec::new();
    for _ in 0..MANY {
        clients.push(Client::connect(server.addr()).await);
    }
    neighbour(&server, "beside a thousand silent connections").await;
    // Nor do those of one module that are busy.
    let mut busy = Vec::new();
    for _ in 0..100 {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?0").await;
        // On a stalled machine its 250 ms can be over before it has asked.
        busy.push((client.head().await.map_or(0, |head| head.status), client));
    }
    assert!(busy.iter().filter(|(status, _)| *status == 200).count() >= 50);
    assert!(server.runtime.instances() <= 81);
    neighbour(&server, "beside a module with all connections that it may have").await;
}

#[tokio::test]
async fn connections_leave_memory_for_all_else() {
    let node = Node::new();
    // Room for 32: a quarter of it is for what has ended, and half of the rest for connections.
    let engine = engine_with(|config| config.max_memory = 16 << 20);
    let module = load_with(&engine, Guest::Web, "limits-connections", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |c| {
        (c.first_body, c.slow_timeout) = (HttpConfig::default().first_body, Duration::from_secs(3600));
    })
    .await;
    let mut clients = Vec::new();
    for _ in 0..100 {
        // One that is turned away may be reset before it knows that it is connected.
        clients.extend(TcpStream::connect(server.addr()).await);
    }
    soon("the end of those that are too many", async {
        while clients.iter().filter(|client| !matches!(client.try_read(&mut [0]), Ok(0))).count() > 32 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_thousand_clients_of_a_guest_with_much_memory_do_not_fill_the_node() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 512 << 20);
    let modules = neighbours(&engine, "limits-hungry", "\"/keep\"");
    let hungry = modules[0].clone();
    let server = serve_on(engine, &node, modules, |_| {}).await;
    neighbour(&server, "before").await;
    let mut clients = Vec::new();
    for _ in 0..MANY {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?50").await;
        clients.push(client);
    }
    for client in &mut clients {
        // One that has waited for long may have given way.
        assert!(client.head().await.ok().is_none_or(|head| [200, 503].contains(&head.status)));
        assert!(hungry.grant().counters().memory <= 512 << 20);
    }
    assert!(matches!(hungry.grant().counters().answers, [_, (1..), _, _, (1..)]));
    neighbour(&server, "beside a thousand clients who want 50 MiB each").await;
}

#[tokio::test]
async fn a_thousand_endless_loops_hold_nobody_up() {
    let node = Node::new();
    let engine = engine_with(|config| config.call_cpu = Duration::from_millis(100));
    let modules = neighbours(&engine, "limits-loops", "\"/spin\"");
    let server = serve_on(engine, &node, modules, |c| c.heavy_threads = true).await;
    neighbour(&server, "before").await;
    let mut clients = Vec::new();
    for _ in 0..MANY {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/spin").await;
        clients.push(client);
    }
    neighbour(&server, "beside a thousand endless loops").await;
    drop(clients);
    // Without a quota in the policy each of them ends by itself, too.
    assert_eq!(soon("the end of a loop", get(server.addr(), "/spin")).await.status(), 500);
}

#[tokio::test]
async fn instances_that_wait_make_room_for_those_that_are_needed() {
    let node = Node::new();
    let engine = new_engine(2);
    let reuse = "reuse = { max = 100, idle = \"1h\" }";
    let policy = |routes: &str| format!("{OPEN}\n[http]\nroutes = [{routes}]\n{reuse}\n");
    let modules =
        [("limits-idle-a", "\"/hold\""), ("limits-idle-b", "\"/instance\"")].map(|(name, routes)| {
            load_with(&engine, Guest::Web, name, &policy(routes), ModuleOptions::default())
        });
    let server = serve_on(engine, &node, modules.into(), |_| {}).await;
    let mut held = Vec::new();
    for _ in 0..2 {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/hold").await;
        client.head().await.unwrap();
        held.push(client);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 503);
    for client in &mut held {
        client.chunk("").await;
        client.chunks().await.1.unwrap();
    }
    assert_eq!(server.runtime.instances(), 2);
    assert_eq!(get(server.addr(), "/instance").await.text(), "1");
    assert_eq!(get(server.addr(), "/instance").await.text(), "2");
}

#[tokio::test]
async fn requests_beyond_the_instances_of_the_node_are_turned_away_and_later_ones_are_not() {
    let node = Node::new();
    let engine = new_engine(2);
    let module = load_with(&engine, Guest::Web, "limits-busy", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut held = Vec::new();
    for _ in 0..2 {
        let mut client = Client::connect(server.addr()).await;
        // Its guest does not wait for it: such a one would give way while the next request waits.
        client.request("GET", "/stall").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        held.push(client);
    }
    for _ in 0..2 {
        let answer = get(server.addr(), "/instance").await;
        assert_eq!((answer.status(), answer.head.header("retry-after")), (503, Some("1")));
    }
    drop(held);
    server.idle().await;
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn a_guest_that_computes_without_end_is_stopped_and_others_are_served_meanwhile() {
    let node = Node::new();
    let spinner = format!("{OPEN}\n[quotas]\ncpu_ms_per_run = 400\n[http]\nroutes = [\"/spin\"]\n");
    let modules = vec![load(Guest::Web, "limits-spin", &spinner), load(Guest::Web, "limits-others", OPEN)];
    let server = serve_with(&node, modules, |_| {}).await;
    let mut spinning = Client::connect(server.addr()).await;
    spinning.request("GET", "/spin").await;
    // On the same worker; at least one of them while the other one computes.
    let mut meanwhile = 0;
    let stopped = async {
        let answer = spinning.answer().await.unwrap();
        assert_eq!(answer.status(), 500);
    };
    let others = async {
        loop {
            assert_eq!(get(server.addr(), "/instance").await.status(), 200);
            meanwhile += 1;
        }
    };
    soon("the end of the loop", async {
        tokio::select! {
            () = stopped => {}
            () = others => {}
        }
    })
    .await;
    assert!(meanwhile > 0);
    server.idle().await;
    let lines = crate::logs::of("limits-spin");
    assert!(lines.iter().any(|line| line.contains("cpu_ms_per_run")), "{lines:?}");
}

#[tokio::test]
async fn a_guest_over_its_memory_fails_alone() {
    let node = Node::new();
    let policy = format!("{OPEN}\n[quotas]\nmemory_max_mb = 16\n");
    let server = serve(&node, load(Guest::Web, "limits-memory", &policy)).await;
    assert_eq!(get(server.addr(), "/grow?4").await.status(), 200);
    assert_eq!(get(server.addr(), "/grow?30").await.status(), 500);
    assert_eq!(get(server.addr(), "/grow?4").await.status(), 200);
    let lines = crate::logs::of("limits-memory");
    assert!(lines.iter().any(|line| line.contains("memory_max_mb")), "{lines:?}");
}

#[tokio::test]
async fn what_the_host_holds_for_a_guest_counts_as_memory() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 64 << 20);
    let module = load_with(&engine, Guest::Web, "limits-hoard", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    for path in ["/hoard", "/hoard-headers", "/hoard-views", "/hoard-bodies"] {
        assert_eq!(get(server.addr(), path).await.status(), 503, "{path}");
        assert_eq!(get(server.addr(), "/instance").await.status(), 200);
    }
}

#[tokio::test]
async fn a_list_of_arguments_counts_as_memory() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 16 << 20);
    let module = load_with(&engine, Guest::Web, "limits-list", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    assert_eq!(get(server.addr(), "/long-keys?100").await.text(), "Ok(100)");
    let refused = get(server.addr(), "/long-keys?1000").await.text();
    assert!(refused.contains("Unavailable") && refused.contains("share of the node's memory"), "{refused}");
}

#[tokio::test]
async fn writes_over_the_quota_are_told_to_wait() {
    let node = Node::new();
    let policy = format!("{OPEN}\n[quotas]\nops_per_sec = 1\n");
    let server = serve(&node, load(Guest::Web, "limits-ops", &policy)).await;
    // What is rolled back costs nothing.
    assert_eq!(get(server.addr(), "/write?1").await.status(), 500);
    assert_eq!(get(server.addr(), "/visit").await.status(), 200);
    // The guest treats an error as a fault of its own: the first writes pass, and one of the next does not.
    let refused = async { while get(server.addr(), "/visit").await.status() == 200 {} };
    soon("a refusal", refused).await;
}

#[tokio::test]
async fn an_answer_that_is_left_with_the_system_keeps_its_connection_until_it_is_taken_or_reset() {
    let node = Node::new();
    let module = load(Guest::Web, "limits-leftovers", OPEN);
    let ask = async |server: &Server| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(4096).unwrap();
        let mut stream = socket.connect(server.addr()).await.unwrap();
        stream
            .write_all(b"GET /bytes?50000 HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n")
            .await
            .unwrap();
        stream.peek(&mut [0]).await.unwrap();
        server.idle().await;
        stream
    };
    let was_reset = async |stream: TcpStream| {
        while stream.take_error().unwrap().is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let impatient =
        serve_with(&node, vec![module.clone()], |c| c.slow_timeout = Duration::from_millis(500)).await;
    soon("a reset in time", was_reset(ask(&impatient).await)).await;

    let small = serve_with(&node, vec![module], |c| c.max_connections = 4).await;
    let mut answer = Vec::new();
    ask(&small).await.read_to_end(&mut answer).await.unwrap();
    assert!(answer.len() > 50_000, "{}", answer.len());
    let mut all = Vec::new();
    for _ in 0..5 {
        all.push(ask(&small).await);
    }
    assert!(all[..4].iter().any(|it| it.take_error().unwrap().is_some()), "the fifth has got its room");
}
