//! TCP beside QUIC: the race between them, and what only TCP has to fend off.

use std::{collections::BTreeSet, time::Duration};

use numax_net::{Net, NetConfig, Problem, Protocol, Refusal};
use rustls::version::{TLS12, TLS13};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{
    rogue::Rogue,
    support::{Cluster, LONG, Node, issue_expired},
};

fn both(cluster: &Cluster, name: &str) -> NetConfig {
    let mut config = cluster.config(name);
    config.transport.only = None;
    config
}

#[tokio::test]
async fn one_port_serves_both_and_quic_goes_first() {
    let cluster = Cluster::over(Protocol::Tcp);
    let server = Node::start(both(&cluster, "server"));
    let mut patient = both(&cluster, "patient");
    patient.transport.head_start = LONG;
    for (mut node, protocol) in [
        (Node::start(patient).dialling(&[server.at()]), Protocol::Quic),
        (cluster.dialer("tcp", &[server.at()]), Protocol::Tcp),
    ] {
        node.up().await;
        assert_eq!(node.net.links()[0].protocol, protocol);
    }
}

#[tokio::test]
async fn tcp_takes_over_where_udp_gets_no_answer_and_goes_first_from_then_on() {
    let cluster = Cluster::over(Protocol::Tcp);
    let (server, silent) = loop {
        let server = cluster.start("server");
        if let Ok(silent) = std::net::UdpSocket::bind(server.addr()) {
            break (server, silent);
        }
    };
    let mut client = Node::start(both(&cluster, "client")).dialling(&[server.at_id()]);
    client.up().await;
    assert_eq!(client.net.links()[0].protocol, Protocol::Tcp);

    // Each QUIC handshake has a connection id of its own. A slow machine may let TCP's head start pass, but not every time.
    silent.set_nonblocking(true).unwrap();
    let mut handshakes = BTreeSet::new();
    let mut packet = [0; 2048];
    for _ in 0..50 {
        let before = handshakes.len();
        client.net.dial(&server.at()).await;
        while silent.recv(&mut packet).is_ok() {
            handshakes.insert(packet[6..14].to_vec());
        }
        if before > 0 && handshakes.len() == before {
            return;
        }
    }
    panic!("every dial began with QUIC");
}

#[tokio::test]
async fn a_port_that_is_taken_for_tcp_is_named() {
    let cluster = Cluster::new();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = taken.local_addr().unwrap();
    let error = Net::start(NetConfig { listen: Some(addr), ..both(&cluster, "node") }).unwrap_err();
    assert!(error.to_string().contains(&format!("{addr} (TCP)")), "{error}");
}

#[tokio::test]
async fn rogues_are_refused_with_the_reason() {
    let cluster = Cluster::over(Protocol::Tcp);
    let foreign = Cluster::new();
    cluster.credentials("member");
    foreign.credentials("stranger");
    let member = cluster.datastore("member");
    let late = cluster.datastore("late");
    let stranger = foreign.datastore("stranger");
    issue_expired(&cluster.ca(), &late);
    let certified = || Rogue::with(&member, &member);
    for (rogue, version, sends, what) in [
        (Rogue::with(&stranger, &stranger), &TLS13, &[][..], "not signed by our authority"),
        (Rogue::with(&late, &late), &TLS13, &[], "has expired"),
        (Rogue::with(&member, &late), &TLS13, &[], "does not hold the private key"),
        (Rogue::nameless(), &TLS13, &[], "sent no certificate"),
        (certified(), &TLS12, &[], "peer is incompatible"),
        (certified().speaking(b"h2"), &TLS13, &[], "none of this node's protocols"),
        (certified().speaking(b""), &TLS13, &[], "names no protocol"),
        (certified(), &TLS13, &[9, 0, 0, 0], "record of kind 9"),
        (certified(), &TLS13, &[0, 255, 0, 2, 0, 0, 1, 255, 0, 0], "ended early"),
    ] {
        let mut server = cluster.start("server");
        if let Ok(mut stream) = rogue.dial_tcp(server.addr(), version).await {
            let _ = stream.write_all(sends).await;
            let _ = stream.read_to_end(&mut Vec::new()).await;
        }
        let report = server.report().await;
        assert!(report.to_string().contains(what), "{what}: {report}");
        assert!(server.net.links().is_empty());
    }
}

#[tokio::test]
async fn a_handshake_that_never_ends_is_cut_off() {
    let cluster = Cluster::over(Protocol::Tcp);
    let mut config = cluster.config("server");
    config.timing.handshake = Duration::from_millis(100);
    let mut server = Node::start(config);
    let mut silent = TcpStream::connect(server.addr()).await.unwrap();
    assert_eq!(server.report().await.problem, Problem::Refused(Refusal::Timeout));
    assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
}

#[tokio::test]
async fn members_are_served_during_a_flood() {
    let cluster = Cluster::over(Protocol::Tcp);
    let mut config = cluster.config("server");
    (config.transport.half_open, config.timing.handshake) = (4, LONG);
    let mut server = Node::start(config);
    let mut member = cluster.dialer("member", &[server.at()]);
    let (link, ..) = member.up().await;
    let mut flood = Vec::new();
    for _ in 0..8 {
        flood.push(TcpStream::connect(server.addr()).await.unwrap());
    }
    assert_eq!(server.report().await.problem, Problem::Overloaded);
    member.net.send(link, 0, "still here".into()).unwrap();
    assert_eq!(server.frame().await.1, "still here");
}

#[tokio::test]
async fn a_stranger_who_answers_over_udp_does_not_hide_the_node_on_tcp() {
    let cluster = Cluster::over(Protocol::Tcp);
    let foreign = Cluster::over(Protocol::Quic);
    let (server, _stranger) = loop {
        let server = cluster.start("server");
        if let Ok(stranger) =
            Net::start(NetConfig { listen: Some(server.addr()), ..foreign.config("stranger") })
        {
            break (server, stranger);
        }
    };
    let mut config = both(&cluster, "client");
    (config.transport.head_start, config.timing.handshake) = (LONG, LONG);
    assert_eq!(Node::start(config).net.dial(&server.at()).await, Some(server.id()));
}
