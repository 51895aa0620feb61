//! What a module is guaranteed beside full neighbours.

use crate::client::Client;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with};
use crate::server::{Server, serve_on};
use numax_runtime::{Guarantee, Module, ModuleOptions};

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

/// A client whose response has begun, unless it was refused.
async fn served(server: &Server, host: usize, path: &str) -> Option<Client> {
    let mut client = Client::connect(server.addr()).await;
    client.send(format!("GET {path} HTTP/1.1\r\nhost: {host}\r\n\r\n")).await;
    (client.head().await.ok()?.status == 200).then_some(client)
}

#[tokio::test]
async fn within_its_guarantee_a_module_loses_no_event_stream_to_a_neighbour() {
    let node = Node::new();
    let (server, modules) = with_guarantees(&node, &[Some(70), None, None]).await;
    let mut clients = Vec::new();
    for host in [[0; 40], [1; 40], [2; 40]].concat() {
        clients.push(served(&server, host, "/events").await);
    }
    let instances = Vec::from_iter(modules.iter().map(|module| module.grant().counters().instances));
    assert!(instances[0] == 40 && instances[1] + instances[2] < 80, "{instances:?}");
}

#[tokio::test]
async fn within_its_guarantee_a_module_waits_for_no_neighbour() {
    let node = Node::new();
    let (server, modules) = with_guarantees(&node, &[None; 4]).await;
    let mut clients = Vec::new();
    for host in 1..4 {
        while let Some(client) = served(&server, host, "/stall").await {
            clients.push(client);
        }
    }
    let before = server.runtime.instances();
    clients.push(served(&server, 0, "/keep-stalled?6").await.unwrap());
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
        let mut clients = Vec::new();
        while let Some(client) = served(&server, 0, "/stall").await {
            clients.push(client);
        }
        assert_eq!(served(&server, 4, "/keep-stalled?45").await.is_some(), is_served);
        let log = crate::logs::of("guaranteed-4").join(" ");
        let (_, advice) = log.split_once("guarantee_percent=").expect(&log);
        percent = Some(advice[..2].parse().unwrap());
    }
}
