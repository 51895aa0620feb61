//! Links with little bandwidth or a long round trip.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use numax_net::NetEvent;
use numax_relay::{Links, Relay};

use crate::rogue::{READY, Rogue};
use crate::support::{Cluster, Node, noise};

/// A server and a client that dials it through a relay.
async fn relayed(cluster: &Cluster, links: Links) -> (Relay, Node, Node) {
    let relay = Relay::start(2).await.unwrap();
    relay.set(0, links);
    let server = cluster.start("server");
    let client = cluster.start("client");
    relay.attach(0, Some(server.addr()));
    relay.attach(1, Some(client.addr()));
    client.keep(relay.addresses()[0].into());
    (relay, server, client)
}

fn text() -> Bytes {
    (0..20_000).map(|number| format!("product {number} is in stock\n")).collect::<String>().into()
}

#[tokio::test]
async fn a_link_with_a_round_trip_of_six_seconds_opens() {
    let cluster = Cluster::new();
    let (_relay, server, mut client) = relayed(&cluster, Links::Delayed(Duration::from_secs(3))).await;
    assert_eq!(client.up().await.1, server.id());
}

#[tokio::test]
async fn a_frame_that_takes_long_is_reported_before_it_is_complete() {
    let cluster = Cluster::new();
    let (_relay, mut server, mut client) =
        relayed(&cluster, Links::Delayed(Duration::from_millis(150))).await;
    let (link, ..) = client.up().await;
    // Slow start needs several round trips for it.
    client.net.send(link, 2, noise(200_000)).unwrap();
    let first = server.wait(|event| match event {
        NetEvent::Receiving { class, .. } => Some(Some(class)),
        NetEvent::Frame { .. } => Some(None),
        _ => None,
    });
    assert_eq!(first.await, Some(2));
    assert_eq!(server.frame().await.1, noise(200_000));
}

#[tokio::test]
async fn a_large_frame_crosses_the_line_compressed() {
    let cluster = Cluster::new();
    let (relay, mut server, mut client) = relayed(&cluster, Links::Open).await;
    let (link, ..) = client.up().await;
    let carried = Arc::new(AtomicUsize::new(0));
    let counter = carried.clone();
    relay.shape(move |_, _, length| {
        counter.fetch_add(length, Relaxed);
        Some(Duration::ZERO)
    });
    client.net.send(link, 1, text()).unwrap();
    assert_eq!(server.frame().await.1, text());
    assert!(carried.load(Relaxed) < text().len() / 4, "{carried:?} bytes");
}

#[tokio::test]
async fn a_peer_whose_ready_has_no_flags_gets_plain_frames() {
    let cluster = Cluster::new();
    let mut server = cluster.start("server");
    cluster.credentials("old");
    let old = cluster.datastore("old");
    let (_endpoint, connection) = Rogue::with(&old, &old).dial(server.addr()).await;
    let connection = connection.unwrap();
    let mut own_stream = connection.open_uni().await.unwrap();
    own_stream.write_all(READY).await.unwrap();
    let (link, ..) = server.up().await;
    server.net.send(link, 1, text()).unwrap();
    let _ready = connection.accept_uni().await.unwrap();
    let mut head = [0; 5];
    connection.accept_uni().await.unwrap().read_exact(&mut head).await.unwrap();
    assert_eq!(head[1..], u32::try_from(text().len()).unwrap().to_be_bytes());
}
