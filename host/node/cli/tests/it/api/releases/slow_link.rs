//! A release crosses a slow link while the app takes locks.

use std::sync::OnceLock;
use std::time::{Duration, Instant};

use numax_relay::Relay;

use super::super::support::{Node, Site, fetch, guest, policy, until};
use super::{DEPLOY, ROLLBACK, releases, site, versions};

/// Starts two voters that reach each other only through the relay.
fn relayed_pair(site: &Site, relay: &Relay) -> [Node; 2] {
    let public = relay.addresses();
    [(0, "a", String::new()), (1, "b", format!("--peer {}", public[0]))].map(|(number, name, dial)| {
        let (listen, _reserved) = numax_harness::reserve_address().unwrap();
        relay.attach(number, Some(listen));
        let network = format!("--listen {listen} --advertise {} --transport quic {dial}", public[number]);
        site.serve(name, &format!("--node-name {name} --voter a,b {network}"))
    })
}

/// Limits each direction to 1 Mbit/s, behind a queue of 200 ms.
fn slow_down(relay: &Relay) {
    let mut free_at = [Instant::now(); 2];
    relay.shape(move |from, _, length| {
        let now = Instant::now();
        let wait = free_at[from].saturating_duration_since(now);
        (wait < Duration::from_millis(200)).then(|| {
            free_at[from] = now + wait + Duration::from_micros(8 * length as u64);
            free_at[from] - now
        })
    });
}

/// Takes 13 s on that line, which is longer than a lock waits.
fn noise(seed: u64) -> Vec<u8> {
    (0..200_000).flat_map(|number| numax_crdt::mix((seed << 32) + number).to_le_bytes()).collect()
}

#[test]
fn a_long_transfer_fails_no_lock_and_gives_way_to_a_rollback() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let relay = runtime.block_on(Relay::start(2)).unwrap();
    let site = site();
    let nodes = relayed_pair(&site, &relay);
    site.write_app(&guest("examples/locks"), "1");
    site.write("app.policy.toml", policy("/*").replace("[http]", "locks = true\n[http]"));
    site.numax(DEPLOY).expect(0, &[]);
    // The listener opens with the first module.
    let url = nodes[0].listener("http");
    let lock = || {
        let body = fetch(&url, "/200?lock=tea;next=sold").body;
        body.parse::<u64>().map_err(|_| body)
    };
    until("a lock is granted", || lock().is_ok());

    slow_down(&relay);
    site.write("app.public/version", "2");
    site.write("app.public/pictures", noise(1));
    let deployed = OnceLock::new();
    std::thread::scope(|scope| {
        scope.spawn(|| deployed.get_or_init(|| site.numax(&format!("{DEPLOY} --watch 1"))));
        while deployed.get().is_none() {
            lock().unwrap();
        }
    });
    deployed.into_inner().unwrap().expect(0, &["b: received ", " of 1.5 MiB", "b: switched"]);
    assert_eq!(versions(&nodes), ["2"; 2]);

    site.write("app.public/pictures", noise(2));
    let mut overtaken = site.spawn("deploy", &DEPLOY.replace("--node a", "--data a"));
    overtaken.line("b: received");
    site.numax(ROLLBACK).expect(0, &["b: switched"]);
    overtaken.end().expect(1, &["nothing was published"]);
    assert_eq!(releases(&nodes[1]), ["3 rollback", "2 release", "1 release"]);
    assert_eq!(versions(&nodes), ["1"; 2]);
}
