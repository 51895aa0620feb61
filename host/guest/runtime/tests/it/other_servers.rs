//! What HTTP servers that were written for other hosts rely on: a `main` that is not called, empty paths, and gRPC.

use crate::client::get;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, load, soon};
use crate::protocols::{ask, connect};
use crate::server::{Server, serve};
use crate::wasi3::substitute;
use numax_policy::{Handler, Surface};
use numax_runtime::{Module, ModuleOptions};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

/// The server of WASI 0.2 and the service of WASI 0.3, which may both call `upstream`.
fn both(name: &str, upstream: &TcpListener) -> [Module; 2] {
    let policy = format!("{OPEN}network.outbound = ['http://{}']", upstream.local_addr().unwrap());
    let options = ModuleOptions { name: format!("{name}-wasi3"), ..ModuleOptions::default() };
    [load(Guest::Server, name, &policy), substitute(&engine(), Guest::Turns, &policy, options)]
}

/// Sends `response` to the next request, and returns its request line.
async fn reply(listener: &TcpListener, response: &str) -> String {
    let mut stream = soon("a connection", listener.accept()).await.unwrap().0;
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(soon("a head", stream.read_u8()).await.unwrap().into());
    }
    stream.write_all(response.as_bytes()).await.unwrap();
    head.lines().next().unwrap().to_owned()
}

/// The body of a response over HTTP/2, and the status in its last frame, where a gRPC client looks for it.
async fn grpc_call(server: &Server, path: &str) -> (String, Option<String>) {
    let (head, mut body) = ask(&connect(server.addr()).await, "POST", path, b"").await.into_parts();
    let mut text = String::new();
    let mut data_frames = 0;
    while let Some(bytes) = soon("a message", body.data()).await {
        text.push_str(str::from_utf8(&bytes.unwrap()).unwrap());
        data_frames += 1;
    }
    let last = body.trailers().await.unwrap().or((data_frames == 0).then_some(head.headers));
    (text, last.and_then(|fields| Some(fields.get("grpc-status")?.to_str().unwrap().to_owned())))
}

#[test]
fn a_server_that_was_built_as_a_program_is_a_command_only_if_it_uses_numax() {
    let kind = load(Guest::Server, "stub-main", OPEN).kind();
    assert!(kind.http && !kind.command);
    let mut surface = Surface::of(&Guest::Server.bytes()).unwrap();
    assert_eq!(surface.handlers(), [Handler::Http]);
    surface.imports.push("numax:runtime/counters@0.2.0".to_owned());
    assert_eq!(surface.handlers(), [Handler::Http, Handler::Run]);
}

#[tokio::test]
async fn an_empty_path_is_sent_as_a_slash() {
    let node = Node::new();
    let upstream = TcpListener::bind("127.0.0.1:0").await.unwrap();
    for module in both("empty-paths", &upstream) {
        let server = serve(&node, module).await;
        let target = format!("/call-empty-paths?{}", upstream.local_addr().unwrap());
        let receive = async {
            for line in ["GET / HTTP/1.1", "GET / HTTP/1.1", "GET /?a=1 HTTP/1.1"] {
                assert_eq!(reply(&upstream, "HTTP/1.1 204 No Content\r\n\r\n").await, line);
            }
        };
        assert_eq!(tokio::join!(get(server.addr(), &target), receive).0.status(), 200);
    }
}

#[tokio::test]
async fn a_grpc_status_is_in_the_frame_that_ends_the_response() {
    let node = Node::new();
    let upstream = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let [old, new] = both("grpc-status", &upstream);
    let old = serve(&node, old).await;
    let new = serve(&node, new).await;
    for (server, path, messages) in [
        (&old, "/status-in-head", ""),
        (&old, "/status-in-head-empty-trailers", ""),
        (&old, "/status-in-trailers", ""),
        (&old, "/status-after-length", ""),
        (&old, "/status-after-message", "message"),
        (&new, "/status-in-head", ""),
        (&new, "/status-in-trailers", ""),
        (&new, "/status-without-stream", ""),
    ] {
        assert_eq!(grpc_call(server, path).await, (messages.to_owned(), Some("5".to_owned())), "{path}");
    }
}

#[tokio::test]
async fn a_grpc_status_without_messages_passes_from_a_server_through_a_guest() {
    let node = Node::new();
    let upstream = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let [_, proxy] = both("grpc-proxy", &upstream);
    let server = serve(&node, proxy).await;
    let target = format!("/call-proxy?{}", upstream.local_addr().unwrap());
    for rest in [
        "grpc-status: 5\r\ncontent-length: 0\r\n\r\n",
        "grpc-status: 5\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\r\n",
        "transfer-encoding: chunked\r\n\r\n0\r\ngrpc-status: 5\r\n\r\n",
    ] {
        let response = format!("HTTP/1.1 200 OK\r\ncontent-type: application/grpc\r\n{rest}");
        let (received, _) = tokio::join!(grpc_call(&server, &target), reply(&upstream, &response));
        assert_eq!(received, (String::new(), Some("5".to_owned())), "{rest}");
    }
}
