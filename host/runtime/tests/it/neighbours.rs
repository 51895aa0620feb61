//! What a module is sure of, and how it gets memory from others.

use crate::client::Client;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, load_with, soon};
use crate::server::{Server, serve_on};
use numax_runtime::{Guarantee, Module, ModuleOptions};
use std::time::Duration;

/// Modules on 96 MiB with these percentages, at the hosts `0`, `1` and so on.
async fn with_guarantees(node: &Node, chosen: &[Option<u64>]) -> (Server, Vec<Module>) {
    let guarantees = Guarantee::of_all(chosen);
    let engine =
        engine_with(|config| (config.max_memory, config.guarantees) = (128 << 20, guarantees.clone()));
    let modules = Vec::from_iter(guarantees.into_iter().enumerate().map(|(host, guarantee)| {
        let policy = numax_policy::Policy::parse(OPEN, "test").unwrap().on_hosts(&[host.to_string()]);
        let options =
            ModuleOptions { name: format!("guaranteed-{host}"), guarantee, ..ModuleOptions::default() };
        Module::load(&engine, Guest::Web.path(), policy, options).unwrap()
    }));
    (serve_on(engine, node, modules.clone(), |_| {}).await, modules)
}

/// A client at an address of its own whose answer has begun, unless it was refused.
async fn served(server: &Server, address: u8, host: usize, path: &str) -> Option<Client> {
    let mut client = Client::connect_from(address, server.addr()).await;
    client.send(format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n\r\n")).await;
    (client.head().await.ok()?.status == 200).then_some(client)
}

#[tokio::test]
async fn within_its_guarantee_a_module_loses_no_event_stream_to_a_neighbour() {
    let node = Node::new();
    let ((server, modules), mut clients) =
        (with_guarantees(&node, &[Some(70), None, None]).await, Vec::new());
    for (address, host) in (2..).zip([[0; 40], [1; 40], [2; 40]].concat()) {
        clients.push(served(&server, address, host, "/events").await);
    }
    let instances = Vec::from_iter(modules.iter().map(|module| module.grant().counters().instances));
    assert!(instances[0] == 40 && instances[1] + instances[2] < 80, "{instances:?}");
}

#[tokio::test]
async fn within_its_guarantee_a_module_waits_for_no_neighbour() {
    let node = Node::new();
    let ((server, modules), mut clients) = (with_guarantees(&node, &[None; 4]).await, Vec::new());
    let mut addresses = 2..=255;
    for host in 1..4 {
        while let Some(client) = served(&server, addresses.next().unwrap(), host, "/stall").await {
            clients.push(client);
        }
    }
    let before = server.runtime.instances();
    clients.push(served(&server, 1, 0, "/keep-stalled?6").await.unwrap());
    assert_eq!(server.runtime.instances(), before + 1, "none has had to end");
    assert!(modules[0].quotas().iter().all(|quota| quota.exceeded == 0));
}

#[tokio::test]
async fn the_log_names_a_guarantee_with_which_a_refused_guest_fits() {
    crate::logs::start();
    let mut percent = None;
    for is_served in [false, true] {
        let node = Node::new();
        let (server, _modules) = with_guarantees(&node, &[None, None, None, None, percent]).await;
        let (mut clients, mut addresses) = (Vec::new(), 2..=255);
        while let Some(client) = served(&server, addresses.next().unwrap(), 0, "/stall").await {
            clients.push(client);
        }
        assert_eq!(served(&server, 1, 4, "/keep-stalled?45").await.is_some(), is_served);
        let log = crate::logs::of("guaranteed-4").join(" ");
        let (_, advice) = log.split_once("guarantee_percent=").expect(&log);
        percent = Some(advice[..2].parse().unwrap());
    }
}

#[tokio::test]
async fn a_hungry_module_does_not_pass_for_a_small_one_by_its_guarantee() {
    let node = Node::new();
    let ((server, modules), mut polls) =
        (with_guarantees(&node, &[Some(0), Some(0), Some(20)]).await, Vec::new());
    for (host, addresses) in [(0, 2..70), (1, 70..90)] {
        for address in addresses {
            let mut client = Client::connect_from(address, server.addr()).await;
            client.send(format!("GET /poll?1500 HTTP/1.1\r\nhost: {host}\r\n\r\n")).await;
            polls.push(client);
        }
        until_full(&modules[host]).await;
    }
    served(&server, 1, 2, "/keep-stalled?27").await.unwrap();
    for mut poll in polls {
        poll.answer().await.expect("a poll was cut");
    }
}

#[tokio::test]
async fn event_streams_and_long_polls_of_another_module_give_way_to_a_request_that_grows() {
    for lasting in ["/events", "/stall"] {
        let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
        let modules = [lasting, "/keep"].map(|path| {
            let policy = format!("{OPEN}[http]\nroutes = ['{path}']");
            load_with(
                &engine,
                Guest::Web,
                &format!("limits-grows-{}", &path[1..]),
                &policy,
                ModuleOptions::default(),
            )
        });
        let (server, mut clients) = (serve_on(engine, &node, modules.into(), |_| {}).await, Vec::new());
        for host in 10..110 {
            let mut client = Client::connect_from(host, server.addr()).await;
            client.request("GET", lasting).await;
            if client.head().await.unwrap().status != 200 {
                break;
            }
            clients.push(client);
        }
        tokio::time::sleep(Duration::from_secs(if lasting == "/stall" { 5 } else { 0 })).await;
        let before = server.runtime.instances();
        assert_eq!(crate::client::post(server.addr(), "/keep?60", "").await.status(), 503);
        assert!(server.runtime.instances() + 5 > before, "they have ended for more than it may take");
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?25").await;
        assert_eq!(client.head().await.unwrap().status, 200, "{lasting}");
    }
}

#[tokio::test]
async fn long_polls_that_fill_two_modules_leave_a_third_some_instances_whatever_it_has_once_wanted() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let modules = ["a", "b", "test"].map(|host| {
        let policy = numax_policy::Policy::parse(OPEN, host).unwrap().on_hosts(&[host.to_owned()]);
        let options = ModuleOptions { name: format!("limits-polls-{host}"), ..ModuleOptions::default() };
        Module::load(&engine, Guest::Web.path(), policy, options).unwrap()
    });
    let (server, mut clients) = (serve_on(engine, &node, modules.into(), |_| {}).await, Vec::new());
    assert_eq!(crate::client::post(server.addr(), "/keep?60", "").await.status(), 200);
    let (mut addresses, mut served) = (2..=255, Vec::new());
    for host in ["a", "b", "test"] {
        let before = clients.len();
        for address in &mut addresses {
            let mut client = Client::connect_from(address, server.addr()).await;
            client.send(format!("GET /stall HTTP/1.1\r\nhost: {host}\r\n\r\n")).await;
            if client.head().await.unwrap().status != 200 {
                break;
            }
            clients.push(client);
        }
        served.push(clients.len() - before);
    }
    assert!(10 * served[2] > served[0], "{served:?}");
}

#[tokio::test]
async fn one_client_with_most_of_the_memory_gives_way_to_a_hungry_neighbour() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let modules = ["events", "keep"].map(|path| {
        let policy = format!("{OPEN}[http]\nroutes = ['/{path}']");
        load_with(&engine, Guest::Web, &format!("limits-hoard-{path}"), &policy, ModuleOptions::default())
    });
    let (server, mut clients) = (serve_on(engine, &node, modules.into(), |_| {}).await, Vec::new());
    for _ in 0..100 {
        let mut client = Client::connect_as_another(server.addr()).await;
        client.request("GET", "/events").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        clients.push(client);
    }
    assert_eq!(crate::client::post(server.addr(), "/keep?33", "").await.status(), 200);
}

#[tokio::test]
async fn short_polls_that_are_renewed_make_room_for_a_hungry_neighbour_and_none_is_cut() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let modules = ["poll", "keep"].map(|path| {
        let policy = format!("{OPEN}[http]\nroutes = ['/{path}']");
        load_with(&engine, Guest::Web, &format!("limits-renewed-{path}"), &policy, ModuleOptions::default())
    });
    let server = serve_on(engine, &node, modules.clone().into(), |_| {}).await;
    let (addr, mut polls) = (server.addr(), tokio::task::JoinSet::new());
    for host in 10..130 {
        polls.spawn(async move {
            let mut client = Client::connect_from(host, addr).await;
            loop {
                client.request("GET", "/poll?1500").await;
                client.answer().await.expect("a poll was cut");
            }
        });
    }
    until_full(&modules[0]).await;
    for _ in 0..3 {
        assert_eq!(crate::client::post(addr, "/keep?33", "").await.status(), 200);
    }
    assert!(polls.try_join_next().is_none());
}

#[tokio::test]
async fn behind_a_proxy_a_small_module_loses_no_request_for_what_a_full_one_has() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let modules = ["full", "small", "test"].map(|host| {
        let policy = numax_policy::Policy::parse(OPEN, host).unwrap().on_hosts(&[host.to_owned()]);
        let options = ModuleOptions { name: format!("limits-proxy-{host}"), ..ModuleOptions::default() };
        Module::load(&engine, Guest::Web.path(), policy, options).unwrap()
    });
    let (server, mut polls) = (serve_on(engine, &node, modules.clone().into(), |_| {}).await, Vec::new());
    for (module, host, count, time) in [(0, "full", 52, 60_000), (1, "small", 1, 1500)] {
        for _ in 0..count {
            let mut proxy = Client::connect_from(9, server.addr()).await;
            proxy.send(format!("GET /poll?{time} HTTP/1.1\r\nhost: {host}\r\n\r\n")).await;
            polls.push(proxy);
        }
        soon("their guests", async {
            while crate::quotas::standing(&modules[module], numax_runtime::Quota::Instances).used
                < Some(count)
            {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        })
        .await;
    }
    assert_eq!(crate::client::post(server.addr(), "/keep?33", "").await.status(), 200);
    polls.pop().unwrap().answer().await.expect("the small module's poll was cut");
}

/// It takes 4 MiB, and sleeps before it is asked anything.
const SLEEPS_AT_START: &str = r#"(component
    (import "wasi:io/poll@0.2.0" (instance $poll
        (export "pollable" (type $it (sub resource)))
        (export "[method]pollable.block" (func (param "self" (borrow $it))))))
    (alias export $poll "pollable" (type $pollable))
    (import "wasi:clocks/monotonic-clock@0.2.0" (instance $clock
        (export "pollable" (type $it (eq $pollable)))
        (export "subscribe-duration" (func (param "when" u64) (result (own $it))))))
    (import "wasi:http/types@0.2.0" (instance $http
        (export "incoming-request" (type (sub resource)))
        (export "response-outparam" (type (sub resource)))))
    (alias export $http "incoming-request" (type $request))
    (alias export $http "response-outparam" (type $answer))
    (core func $block (canon lower (func $poll "[method]pollable.block")))
    (core func $after (canon lower (func $clock "subscribe-duration")))
    (core module $main
        (import "" "block" (func $block (param i32)))
        (import "" "after" (func $after (param i64) (result i32)))
        (memory 64)
        (func $sleep (call $block (call $after (i64.const 100_000_000_000))))
        (start $sleep)
        (func (export "handle") (param i32 i32)))
    (core instance $main (instantiate $main
        (with "" (instance (export "block" (func $block)) (export "after" (func $after))))))
    (func $handle (param "request" (own $request)) (param "response-out" (own $answer))
        (canon lift (core func $main "handle")))
    (instance (export "wasi:http/incoming-handler@0.2.0") (export "handle" (func $handle))))"#;

#[tokio::test]
async fn guests_that_sleep_in_a_start_function_give_way() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let sleeper = of_text(&engine, "sleep", SLEEPS_AT_START);
    let web = load_with(&engine, Guest::Web, "limits-beside-start", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![sleeper.clone(), web], |_| {}).await;
    let _clients = fill_with_sleepers(server.addr(), &sleeper).await;
    assert_eq!(crate::client::post(server.addr(), "/keep?25", "").await.status(), 200);
}

#[tokio::test]
async fn an_instance_that_begins_large_waits_until_a_neighbour_has_drained() {
    let (node, engine) = (Node::new(), engine_with(|config| config.max_memory = 128 << 20));
    let sleeper = of_text(&engine, "sleep", SLEEPS_AT_START);
    let large = of_text(
        &engine,
        "large",
        &SLEEPS_AT_START.replace("(start $sleep)", "").replace("memory 64", "memory 400"),
    );
    let server = serve_on(engine, &node, vec![sleeper.clone(), large], |_| {}).await;
    let _clients = fill_with_sleepers(server.addr(), &sleeper).await;
    assert_eq!(
        crate::client::post(server.addr(), "/large", "").await.status(),
        500,
        "it runs, and gives no answer"
    );
}

/// A module that serves the path of its name.
fn of_text(engine: &numax_runtime::Engine, name: &str, text: &str) -> Module {
    let policy = numax_policy::Policy::parse(&format!("{OPEN}[http]\nroutes = ['/{name}']"), name).unwrap();
    let options = ModuleOptions { name: format!("limits-text-{name}"), ..ModuleOptions::default() };
    numax_runtime::Artifact::new(wat::parse_str(text).unwrap(), policy, options)
        .unwrap()
        .load(engine)
        .unwrap()
}

async fn fill_with_sleepers(addr: std::net::SocketAddr, sleeper: &Module) -> Vec<Client> {
    let mut clients = Vec::new();
    for host in 10..30 {
        let mut client = Client::connect_from(host, addr).await;
        client.request("GET", "/sleep").await;
        clients.push(client);
    }
    until_full(sleeper).await;
    clients
}

pub async fn until_full(module: &Module) {
    soon("a full module", async {
        while module.quotas().iter().all(|quota| quota.exceeded == 0) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}
