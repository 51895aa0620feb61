//! Who loses an instance or a connection when a module, or the node, has no room for a request.

use crate::client::{Client, get};
use crate::families::tell;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, load_with, new_engine, soon};
use crate::server::serve_on;
use numax_runtime::{HttpConfig, ModuleOptions, Reactive};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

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
async fn guests_that_fill_a_module_while_they_wait_for_a_lock_give_way_to_its_holder() {
    holder_of_a_full_module("/lock-grow", async |_| {}).await;
    holder_of_a_full_module("/lock-edit", async |_| {}).await;
}

#[tokio::test]
async fn guests_that_fill_a_module_while_they_wait_for_a_lock_give_way_to_a_visitor() {
    holder_of_a_full_module("/lock", async |addr| {
        let status = async || get(addr, "/nothing").await.status();
        // The first time it is the last of a queue, which may take too long on a busy machine.
        assert!(status().await == 404 || status().await == 404);
    })
    .await;
}

async fn holder_of_a_full_module(target: &str, meanwhile: impl AsyncFnOnce(std::net::SocketAddr)) {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 48 << 20));
    let module = load_with(
        &engine,
        Guest::Turns,
        &format!("limits-convoy{}", target.replace('/', "-")),
        // The holder computes until it is told to go on: two tries of a visitor take more than the usual quota.
        &format!("{OPEN}docs = ['*']\n[quotas]\ncpu_ms_per_run = 60000"),
        ModuleOptions::default(),
    );
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut clients = Vec::new();
    for host in 2..50 {
        let mut client = Client::connect_from(host, server.addr()).await;
        client.request("GET", target).await;
        clients.push(client);
        tokio::time::sleep(Duration::from_millis(if host == 2 { 500 } else { 5 })).await;
    }
    meanwhile(server.addr()).await;
    node.write(|draft| draft.counter_increment(&crate::node::key("go"), 1).unwrap()).await;
    assert_eq!(clients[0].answer().await.unwrap().status(), 200, "{target}");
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
    assert_eq!(server.runtime.instances(), 100);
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
async fn guests_that_wait_for_something_else_than_their_client_give_way_in_the_end() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 256 << 20);
    let module = load_with(&engine, Guest::Web, "limits-upstream", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut jobs = Vec::new();
    for _ in 0..3 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/keep-stalled?40").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        jobs.push(client);
    }
    let mut other = Client::connect_as_another(server.addr()).await;
    other.request("GET", "/grow?45").await;
    assert_eq!(other.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn a_password_gets_the_memory_of_one_who_has_far_more() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let web = load_with(&engine, Guest::Web, "limits-login", OPEN, ModuleOptions::default());
    let options = ModuleOptions { before: Some(web.clone()), ..ModuleOptions::default() };
    let login = load_with(&engine, Guest::Families, "limits-login", OPEN, options);
    let server = serve_on(engine, &node, vec![web], |_| {}).await;
    let mut job = Client::connect_as_another(server.addr()).await;
    job.request("GET", "/keep-stalled?62").await;
    assert_eq!(job.head().await.unwrap().status, 200);
    // As its next version it has the same share.
    server.replace(&login);
    let hashed = tell(&server, serde_json::json!([["passwords.hash", ""]])).await.to_string();
    assert!(hashed.contains("$argon2id$"), "{hashed}");
}

#[tokio::test]
async fn a_client_with_one_huge_instance_gives_way_to_one_with_a_small_one() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 256 << 20);
    let module = load_with(&engine, Guest::Web, "limits-huge", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut upload = Client::connect(server.addr()).await;
    upload.begin("POST", "/keep?140").await;
    assert_eq!(upload.head().await.unwrap().status, 200);
    let mut other = Client::connect_as_another(server.addr()).await;
    other.request("GET", "/grow?20").await;
    // Never silent for long enough to count as slow.
    let uploading = async {
        loop {
            upload.try_send("1\r\nx\r\n").await;
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::select! {
        head = other.head() => assert_eq!(head.unwrap().status, 200),
        () = uploading => {}
    }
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

#[tokio::test]
async fn a_visitor_gets_an_instance_before_clients_that_have_just_had_one() {
    let (node, engine) = (Node::new(), new_engine(5));
    let module = load_with(&engine, Guest::Web, "limits-returning", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |config| config.linger = Duration::ZERO).await;
    let ask = async |host| {
        let mut client = Client::connect_from(host, server.addr()).await;
        client.request("GET", "/stall").await;
        client
    };
    let fill = async |hosts: std::ops::Range<u8>| {
        let mut clients = Vec::new();
        for host in hosts {
            let mut client = ask(host).await;
            assert_eq!(client.head().await.unwrap().status, 200);
            clients.push(client);
        }
        clients
    };
    let returning = fill(10..14).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    drop(returning);
    let mut others = fill(20..24).await;
    let mut waiting = Vec::new();
    for host in (10..14).chain(10..14) {
        waiting.push(ask(host).await);
    }
    let mut visitor = ask(30).await;
    tokio::time::sleep(Duration::from_millis(800)).await;
    others.pop();
    assert_eq!(visitor.head().await.unwrap().status, 200);
}

#[tokio::test]
async fn an_upload_cuts_none_that_moves_and_waits_for_none_that_is_silent() {
    let (node, engine) = (Node::new(), new_engine(5));
    let module = load_with(&engine, Guest::Web, "limits-uploads", OPEN, ModuleOptions::default());
    let hour = Duration::from_secs(3600);
    let server = serve_on(engine, &node, vec![module], |c| (c.timeout, c.slow_timeout) = (hour, hour)).await;
    let begin = async |host| {
        let mut client = Client::connect_from(host, server.addr()).await;
        client.begin("POST", "/request").await;
        client
    };
    let (mut moving, mut late) =
        ([begin(10).await, begin(11).await, begin(12).await, begin(13).await], Vec::new());
    for tenth in 0..30 {
        for client in &mut moving {
            client.send(format!("1000\r\n{}\r\n", "x".repeat(0x1000))).await;
        }
        if tenth == 25 {
            late.extend([begin(20).await, begin(20).await, begin(20).await]);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    for mut client in moving.into_iter().chain([begin(20).await]) {
        client.send("0\r\n\r\n").await;
        assert_eq!(client.head().await.unwrap().status, 200);
    }
}

#[tokio::test]
async fn a_request_that_waits_for_a_place_or_a_batch_is_answered_before_its_socket_gives_way() {
    let node = Node::new();
    for header in [String::new(), format!("numax-batch: {}.1.9\r\n", node.replica.node())] {
        let engine = new_engine(10);
        let module = load_with(&engine, Guest::Web, "limits-dismissed", OPEN, ModuleOptions::default());
        let server = serve_on(engine, &node, vec![module], |config| config.max_connections = 5).await;
        let mut clients = Vec::new();
        for _ in 0..4 {
            let mut client = Client::connect(server.addr()).await;
            client.request("GET", "/stall").await;
            assert_eq!(client.head().await.unwrap().status, 200);
            clients.push(client);
        }
        let mut last = Client::connect(server.addr()).await;
        last.send(format!("GET /stall HTTP/1.1\r\nhost: test\r\n{header}\r\n")).await;
        let _next = Client::connect(server.addr()).await;
        assert_eq!(last.head().await.unwrap().status, 503);
    }
}
