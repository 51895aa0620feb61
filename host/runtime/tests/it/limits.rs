//! A node under guests and clients that want too much: others are served, and the node says what is over.

use crate::client::{Client, get};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, load, load_with, new_engine, soon};
use crate::server::{Server, serve, serve_on, serve_with};
use numax_runtime::{Engine, HttpConfig, Module, ModuleOptions, Reactive};
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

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
        busy.push((client.head().await.unwrap().status, client));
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
        clients.push(TcpStream::connect(server.addr()).await.unwrap());
    }
    soon("the end of those that are too many", async {
        while clients.iter().filter(|client| matches!(client.try_read(&mut [0]), Ok(0))).count() < 68 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn clients_that_keep_guests_waiting_give_way_to_others() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-waiting", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let (mut deaf, mut trickling) = (Vec::new(), Vec::new());
    for _ in 0..10 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/bytes?60000000").await;
        deaf.push(client);
        let mut client = TcpStream::connect(server.addr()).await.unwrap();
        client.write_all(b"POST /echo HTTP/1.1\r\nhost: test\r\ncontent-length: 100\r\n\r\n").await.unwrap();
        trickling.push(client);
    }
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(300)).await;
        for client in &mut trickling {
            // Some were turned away.
            let _ = client.write_all(b"x").await;
        }
    }
    for _ in 0..3 {
        assert_eq!(soon("an answer", get(server.addr(), "/instance")).await.status(), 200);
    }
}

#[tokio::test]
async fn one_client_does_not_keep_another_from_a_module() {
    one_client_fills_a_module(20).await;
    one_client_fills_a_module(5).await;
}

async fn one_client_fills_a_module(instances: u32) {
    let node = Node::new();
    let engine = new_engine(instances);
    let module = load_with(&engine, Guest::Web, "limits-greedy", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // As many as one module may have. They wait for nobody, and are neither slow nor endless.
    let mut greedy = Vec::new();
    for _ in 0..instances * 4 / 5 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/stall").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        greedy.push(client);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 503);
    let mut other = Client::connect_as_another(server.addr()).await;
    other.request("GET", "/instance").await;
    assert_eq!(other.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn a_client_that_fills_a_module_with_a_few_dozen_requests_leaves_memory_for_another() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 48 << 20);
    let module = load_with(&engine, Guest::Web, "limits-dozens", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module.clone()], |_| {}).await;
    let mut clients = Vec::new();
    loop {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/stall").await;
        if client.head().await.unwrap().status != 200 {
            break;
        }
        clients.push(client);
    }
    assert!(
        (16..56).contains(&clients.len()),
        "{}: the guest's size has changed; change max_memory",
        clients.len()
    );
    let mut other = Client::connect_as_another(server.addr()).await;
    other.request("GET", "/stall").await;
    assert_eq!(other.head().await.unwrap().status, 200);
    assert_eq!(module.grant().counters().instances, clients.len() as u64 + 1, "one had to give way");
}

#[tokio::test]
async fn one_client_that_fills_many_modules_leaves_instances_for_another() {
    let (node, engine) = (Node::new(), new_engine(100));
    let module = |route: &str| {
        let (name, policy) = (route.replace('/', "-"), format!("{OPEN}\n[http]\nroutes = ['{route}']\n"));
        load_with(&engine, Guest::Web, &format!("limits-filled{name}"), &policy, ModuleOptions::default())
    };
    let routes = ["/stall/1", "/stall/2", "/stall/3", "/instance"];
    let server = serve_on(engine.clone(), &node, routes.map(module).into(), |_| {}).await;
    let (mut greedy, mut other) = (Vec::new(), Client::connect_as_another(server.addr()).await);
    for (route, share) in routes.into_iter().zip([80, 16, 4]) {
        // Nobody is cut off for it while there is room.
        other.request("GET", "/instance").await;
        assert_eq!(other.answer().await.unwrap().status(), 200);
        // Its guest may end after its answer.
        soon("all instances to be the greedy client's", async {
            while server.runtime.instances() != greedy.len() {
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        })
        .await;
        for _ in 0..share {
            let mut client = Client::connect(server.addr()).await;
            client.request("GET", route).await;
            assert_eq!(client.head().await.unwrap().status, 200);
            greedy.push(client);
        }
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 503);
    other.request("GET", "/instance").await;
    assert_eq!(other.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn many_small_modules_that_have_all_instances_give_way_too() {
    let (node, engine) = (Node::new(), new_engine(40));
    let module = |number: usize, route: &str| {
        let policy = format!("{OPEN}\n[http]\nroutes = ['{route}']\n");
        load_with(&engine, Guest::Web, &format!("limits-small-{number}"), &policy, ModuleOptions::default())
    };
    let mut modules: Vec<_> = (0..40).map(|number| module(number, &format!("/events/{number}"))).collect();
    modules.push(module(40, "/instance"));
    let (server, mut pages) = (serve_on(engine.clone(), &node, modules, |_| {}).await, Vec::new());
    for number in 0..40 {
        let mut page = Client::connect(server.addr()).await;
        page.request("GET", &format!("/events/{number}")).await;
        assert_eq!(page.head().await.unwrap().status, 200);
        pages.push(page);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn a_module_that_is_full_of_event_streams_can_be_reloaded() {
    let (node, engine) = (Node::new(), new_engine(10));
    let old = load_with(&engine, Guest::Web, "limits-reload", OPEN, ModuleOptions::default());
    let server = serve_on(engine.clone(), &node, vec![old.clone()], |_| {}).await;
    let mut streams = Vec::new();
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/events").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        streams.push(client);
    }
    let policy = format!("{OPEN}cluster = true\nmessaging.subscribe = ['>']");
    let options = ModuleOptions { before: Some(old), ..ModuleOptions::default() };
    let new = load_with(&engine, Guest::Events, "limits-reload", &policy, options);
    Reactive::new(server.runtime.clone(), Duration::ZERO).prepare(&new).await.unwrap();
}

#[tokio::test]
async fn a_client_with_many_requests_ends_no_event_stream_of_another() {
    let node = Node::new();
    let engine = new_engine(20);
    let module = load_with(&engine, Guest::Web, "limits-upward", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut page = Client::connect_as_another(server.addr()).await;
    page.request("GET", "/events").await;
    assert_eq!(page.head().await.unwrap().status, 200);
    let mut greedy = Vec::new();
    for _ in 0..15 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/stall").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        greedy.push(client);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 503);
}

#[tokio::test]
async fn open_pages_give_way_to_a_browser_that_makes_many_calls_at_once() {
    let node = Node::new();
    let engine = new_engine(100);
    let module = load_with(&engine, Guest::Web, "limits-burst", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut clients = Vec::new();
    for (page, path) in (0..100).map(|n| (n, if n < 80 { "/events" } else { "/stall" })) {
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 1, page.min(80) + 1], 0).into()).unwrap();
        let mut stream = socket.connect(server.addr()).await.unwrap();
        stream.write_all(format!("GET {path} HTTP/1.1\r\nhost: test\r\n\r\n").as_bytes()).await.unwrap();
        let mut status = [0; 12];
        tokio::io::AsyncReadExt::read_exact(&mut stream, &mut status).await.unwrap();
        assert_eq!(&status, b"HTTP/1.1 200", "{page}");
        clients.push(stream);
    }
}

#[tokio::test]
async fn event_streams_leave_memory_for_a_request_that_grows() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 128 << 20);
    let module = load_with(&engine, Guest::Web, "limits-growth", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let (mut clients, mut statuses) = (Vec::new(), Vec::new());
    for streams in [100, 10] {
        for _ in 0..streams {
            let mut client = Client::connect(server.addr()).await;
            client.request("GET", "/events").await;
            assert_eq!(client.head().await.unwrap().status, 200);
            clients.push(client);
        }
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?16").await;
        statuses.push(client.head().await.unwrap().status);
    }
    assert_eq!(statuses, [200, 200], "they give way to the first, and leave room for the second");
}

#[tokio::test]
async fn a_guest_that_has_begun_waits_for_the_memory_of_one_who_has_far_more() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 256 << 20);
    let module = load_with(&engine, Guest::Web, "limits-begun", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut uploads = Vec::new();
    for _ in 0..12 {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?8").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        uploads.push(client);
    }
    let mut other = Client::connect_as_another(server.addr()).await;
    other.request("GET", "/grow?60").await;
    assert_eq!(other.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn event_streams_of_some_modules_leave_memory_for_another() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 128 << 20);
    let module = |name: &str, route: &str| {
        let policy = format!("{OPEN}\n[http]\nroutes = [\"{route}\"]\n");
        load_with(&engine, Guest::Web, name, &policy, ModuleOptions::default())
    };
    let modules = vec![
        module("limits-first", "/events"),
        module("limits-second", "/events/2"),
        module("limits-third", "/*"),
    ];
    let server = serve_on(engine, &node, modules, |_| {}).await;
    let mut clients = Vec::new();
    for path in [&["/events"; 100][..], &["/events/2"; 30]].concat() {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", path).await;
        assert_eq!(client.head().await.unwrap().status, 200);
        clients.push(client);
    }
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/keep?8").await;
    assert_eq!(client.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn event_streams_give_way_to_requests_of_their_module() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-events", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // As many as one module may have.
    let mut streams = Vec::new();
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/events").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        assert_eq!(client.next_chunk().await, Ok(Some(b"data: 1\n\n".to_vec())));
        streams.push(client);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
    assert!(soon("the end of the oldest", streams.remove(0).rest()).await.is_empty());
    let mut newest = streams.remove(6);
    tokio::time::timeout(Duration::from_millis(10), newest.next_chunk()).await.unwrap_err();
}

#[tokio::test]
async fn guests_that_go_on_after_their_answer_give_way_to_requests_of_their_module() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-heads", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // As many as one module may have.
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("HEAD", "/stall").await;
        assert_eq!(client.head().await.unwrap().status, 200);
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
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
    for path in ["/hoard", "/hoard-headers", "/hoard-views"] {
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
    assert!(get(server.addr(), "/long-keys?1000").await.text().contains("share of the node's memory"));
}

#[tokio::test]
async fn writes_over_the_quota_are_told_to_wait() {
    let node = Node::new();
    let policy = format!("{OPEN}\n[quotas]\nops_per_sec = 1\n");
    let server = serve(&node, load(Guest::Web, "limits-ops", &policy)).await;
    // The guest treats an error as a fault of its own: the first writes pass, and one of the next does not.
    let refused = async { while get(server.addr(), "/visit").await.status() == 200 {} };
    soon("a refusal", refused).await;
}

#[tokio::test]
async fn whatever_a_module_is_short_of_its_stalled_requests_give_way() {
    let (node, hour) = (Node::new(), Duration::from_secs(3600));
    let gives_way = async |stalled: &str, count: usize, wanted: &str, timeout: Duration| {
        let engine = engine_with(|config| (config.max_memory, config.max_instances) = (100 << 20, 10));
        let module = load_with(&engine, Guest::Web, "limits-stalled", OPEN, ModuleOptions::default());
        let limits = |c: &mut HttpConfig| (c.max_connections, c.slow_timeout, c.timeout) = (5, hour, timeout);
        let server = serve_on(engine, &node, vec![module], limits).await;
        let mut clients = Vec::new();
        for _ in 0..count {
            let mut client = Client::connect(server.addr()).await;
            client.begin("POST", stalled).await;
            client.head().await.unwrap();
            clients.push(client);
        }
        soon(stalled, async {
            while get(server.addr(), wanted).await.status() != 200 {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        })
        .await;
    };
    tokio::join!(
        gives_way("/hold", 4, "/instance", hour),
        gives_way("/stall", 4, "/instance", Duration::from_millis(300)),
        gives_way("/keep?50", 1, "/grow?45", hour),
    );
}
