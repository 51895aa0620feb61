//! Requests of a service, to a listener of the test.

use super::{service, until};
use crate::client::{Answer, Client, get};
use crate::failures::fsync;
use crate::node::{Node, soon};
use crate::server::Server;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Time enough for output that does not wait.
const MOMENT: Duration = Duration::from_millis(100);

/// The service, and the listener that it may call.
async fn caller(node: &Node, name: &str) -> (Server, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let grant = format!("network.outbound = ['http://{}']", listener.local_addr().unwrap());
    (service(node, name, &grant).await, listener)
}

fn call(server: &Server, path: &str, listener: &TcpListener) -> JoinHandle<Answer> {
    let addr = server.addr();
    let target = format!("{path}?{}", listener.local_addr().unwrap());
    tokio::spawn(async move { soon("an answer", get(addr, &target)).await })
}

async fn read_through(stream: &mut TcpStream, end: &str) {
    let mut bytes = Vec::new();
    while !bytes.ends_with(end.as_bytes()) {
        bytes.push(soon(end, stream.read_u8()).await.unwrap());
    }
}

/// The next connection, after the head of its request.
async fn accept(listener: &TcpListener) -> TcpStream {
    let mut stream = soon("a connection", listener.accept()).await.unwrap().0;
    read_through(&mut stream, "\r\n\r\n").await;
    stream
}

async fn reply(mut stream: TcpStream, text: &str) {
    let response = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{text}", text.len());
    stream.write_all(response.as_bytes()).await.unwrap();
}

#[tokio::test]
async fn a_request_waits_for_the_sync_of_the_writes_before_it() {
    let (node, _faults, hold) = Node::held(fsync);
    let (server, listener) = caller(&node, "wasi3-call-held").await;
    hold.set(true);
    let answer = call(&server, "/call", &listener);
    until("the commit", || node.counter("before") == 1).await;
    let early = timeout(MOMENT, listener.accept()).await;
    hold.set(false);
    early.unwrap_err();
    reply(accept(&listener).await, "pong").await;
    assert_eq!(answer.await.unwrap().text(), "pong");
}

#[tokio::test]
async fn each_chunk_of_a_request_waits_for_the_writes_before_it() {
    let (node, _faults, hold) = Node::held(fsync);
    let (server, listener) = caller(&node, "wasi3-call-body").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", &format!("/call-body?{}", listener.local_addr().unwrap())).await;
    let mut upstream = accept(&listener).await;
    read_through(&mut upstream, "one\r\n").await;
    hold.set(true);
    client.chunk("").await;
    until("the commit", || node.counter("between") == 1).await;
    let early = timeout(MOMENT, upstream.read_u8()).await;
    hold.set(false);
    early.unwrap_err();
    read_through(&mut upstream, "two\r\n0\r\n\r\n").await;
    reply(upstream, "pong").await;
    assert_eq!(soon("an answer", client.answer()).await.unwrap().text(), "pong Ok(())");
}

#[tokio::test]
async fn requests_run_concurrently() {
    let mut node = Node::new();
    let (server, listener) = caller(&node, "wasi3-call-three").await;
    let answer = call(&server, "/call-three", &listener);
    for stream in [accept(&listener).await, accept(&listener).await, accept(&listener).await] {
        reply(stream, "x").await;
    }
    assert_eq!(answer.await.unwrap().text(), "xxx");
    assert_eq!(node.batches(1).await, [["before+1"]]);
}

#[tokio::test]
async fn a_response_can_be_passed_on() {
    let node = Node::new();
    let (server, listener) = caller(&node, "wasi3-call-proxy").await;
    let answer = call(&server, "/call-proxy", &listener);
    let text = "x".repeat(1 << 20);
    reply(accept(&listener).await, &text).await;
    assert!(answer.await.unwrap().text() == text);
    server.idle().await;
}

#[tokio::test]
async fn a_request_of_a_turn_that_traps_is_never_sent() {
    let node = Node::new();
    let (server, listener) = caller(&node, "wasi3-call-trap").await;
    assert_eq!(call(&server, "/call-trap", &listener).await.unwrap().status(), 500);
    timeout(MOMENT, listener.accept()).await.unwrap_err();
    assert_eq!(node.counter("before"), 0);
}

#[tokio::test]
async fn a_request_needs_its_grant() {
    let node = Node::new();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = service(&node, "wasi3-call-denied", "").await;
    assert_eq!(call(&server, "/call", &listener).await.unwrap().text(), "ErrorCode::HttpRequestDenied");
    super::logged("wasi3-call-denied", "network.outbound = [\"http://127.0.0.1:").await;
}
