//! Nodes of numax 0.1 are refused by name, whichever side connects.

use numax_net::{Problem, Protocol, Refusal, discovery::StaticDiscovery};
use rustls::version::TLS13;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

use crate::{
    rogue::Rogue,
    support::{Cluster, Node},
};

/// The first message of a node named `node-a` in numax 0.1.1 to 0.1.3, in the default format.
const HELLO: &[u8] =
    b"\0\0\0\x2b\x02\0\0\0\0\x06\0\0\0\0\0\0\0node-a\x04\0\0\0\x02\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x01\0\0\0";

/// The same in its JSON format, without the length and the format's byte.
const JSON_HELLO: &str = r#"{"kind":{"Hello":{"node_id":"node-a","protocol_version":4,"supported_formats":["Json"],"preferred_format":"Json"}}}"#;

/// The longest message that numax 0.1 reads.
const MAX_MESSAGE: u32 = 16 << 20;

async fn assert_advises(node: &mut Node, finding: &str) {
    let report = node.report().await.to_string();
    assert!(report.contains(finding) && report.contains("docs/guides/legacy.md"), "{report}");
    assert!(node.net.links().is_empty());
}

/// A node that has the address in its settings, and has dialled it once.
async fn dial(cluster: &Cluster, listener: &TcpListener) -> Node {
    let mut node = cluster.start("new");
    let address = listener.local_addr().unwrap();
    node.net.discover(Box::new(StaticDiscovery(vec![address.into()])));
    node.wait(|event| matches!(event, numax_net::NetEvent::Contacts(_)).then_some(())).await;
    node.net.try_peer([address.into()]);
    node
}

#[tokio::test]
async fn a_hello_of_numax_0_1_is_refused_by_name() {
    let cluster = Cluster::over(Protocol::Tcp);
    let length = u32::try_from(JSON_HELLO.len() + 1).unwrap().to_be_bytes();
    let json = [&length[..], &[1], JSON_HELLO.as_bytes()].concat();
    for (hello, piece) in [(HELLO, HELLO.len()), (HELLO, 1), (&json, json.len())] {
        let mut server = cluster.start("server");
        let mut old = TcpStream::connect(server.addr()).await.unwrap();
        old.set_nodelay(true).unwrap();
        for bytes in hello.chunks(piece) {
            // The server closes before it has read everything.
            let _ = old.write_all(bytes).await;
            tokio::task::yield_now().await;
        }
        assert_advises(&mut server, "it runs numax 0.1").await;
    }
}

#[tokio::test]
async fn other_programs_are_not_taken_for_numax_0_1() {
    let cluster = Cluster::over(Protocol::Tcp);
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], b"\0\0\0\x09\0\x03\0\0\0", &HELLO[..5], b""] {
        let mut server = cluster.start("server");
        let mut other = TcpStream::connect(server.addr()).await.unwrap();
        other.write_all(bytes).await.unwrap();
        drop(other);
        let problem = server.report().await.problem;
        assert!(
            matches!(&problem, Problem::Refused(Refusal::Handshake(why)) if !why.contains("0.1")),
            "{problem}"
        );
    }
}

#[tokio::test]
async fn numax_0_1_with_tls_is_named_whichever_authority_it_has() {
    let cluster = Cluster::over(Protocol::Tcp);
    let foreign = Cluster::new();
    for authority in [&cluster, &foreign] {
        authority.credentials("old");
        let old = authority.datastore("old");
        let mut server = cluster.start("server");
        assert!(Rogue::with(&old, &old).speaking(b"").dial_tcp(server.addr(), &TLS13).await.is_err());
        assert_advises(&mut server, "numax 0.1 with TLS").await;
    }
}

#[tokio::test]
async fn a_dial_that_numax_0_1_ends_names_it() {
    let cluster = Cluster::over(Protocol::Tcp);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut node = dial(&cluster, &listener).await;
    let (mut old, _) = listener.accept().await.unwrap();
    assert!(old.read_u32().await.unwrap() > MAX_MESSAGE);
    drop(old);
    assert_advises(&mut node, "or numax 0.1").await;
}

#[tokio::test]
async fn a_dial_to_numax_0_1_with_tls_names_it() {
    let cluster = Cluster::over(Protocol::Tcp);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    cluster.credentials("old");
    let old = cluster.datastore("old");
    let mut node = dial(&cluster, &listener).await;
    let (stream, _) = listener.accept().await.unwrap();
    let _connection = Rogue::with(&old, &old).speaking(b"").accept_tcp(stream).await;
    assert_advises(&mut node, "numax 0.1 with TLS").await;
}
