//! A server with live routes, and clients for both transports.

use crate::client::Client;
use crate::families::FAMILIES;
use crate::guests::Guest;
use crate::node::{Node, key, load, soon};
use crate::server::{Server, serve_with};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use serde_json::Value;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::TcpStream;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::{Message, protocol::Role};

pub const HEARTBEAT: &str = r#"{"heartbeat":true}"#;

/// With the sample key of RFC 6455.
pub const UPGRADE: &str = "connection: Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                           sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

pub fn policy() -> String {
    format!("{FAMILIES}messaging.subscribe = ['>']\n")
}

pub async fn start(node: &Node) -> Server {
    let module = load(Guest::Families, "live", &policy());
    serve_with(node, vec![module], |config| config.drain = Duration::from_secs(600)).await
}

/// Writes a field of the map `live:m`.
pub async fn set(node: &Node, field: &str, value: impl Into<Bytes>) {
    node.write(|draft| draft.map_set(&key("live:m"), field.as_bytes(), value.into()).unwrap()).await;
}

pub enum Connection {
    Socket(Box<WebSocketStream<BufReader<TcpStream>>>),
    Events(Lines<BufReader<TcpStream>>),
}

/// Opens a WebSocket if the headers ask for one, and otherwise an event stream.
pub async fn open(server: &Server, path: &str, headers: &str) -> Connection {
    let mut client = Client::connect(server.addr()).await;
    client.send(format!("GET /live/{path} HTTP/1.1\r\nhost: test\r\n{headers}\r\n")).await;
    let head = client.head().await.unwrap();
    if !headers.contains(UPGRADE) {
        assert_eq!((head.status, head.header("content-type")), (200, Some("text/event-stream")));
        return Connection::Events(client.into_stream().lines());
    }
    assert_eq!(
        (head.status, head.header("sec-websocket-accept")),
        (101, Some("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="))
    );
    Connection::Socket(Box::new(
        WebSocketStream::from_raw_socket(client.into_stream(), Role::Client, None).await,
    ))
}

impl Connection {
    pub async fn send(&mut self, message: impl Into<Bytes>) {
        let Connection::Socket(socket) = self else { panic!("not a WebSocket") };
        socket.send(Message::Binary(message.into())).await.unwrap();
    }

    /// The next message, or the close code and its reason.
    pub async fn receive(&mut self) -> Result<Bytes, (u16, String)> {
        soon("a message", async {
            loop {
                match self {
                    Connection::Socket(socket) => match socket.next().await.unwrap().unwrap() {
                        Message::Close(Some(close)) => {
                            return Err((close.code.into(), close.reason.to_string()));
                        }
                        Message::Ping(_) | Message::Pong(_) => {}
                        // The keep-alive of editors.
                        Message::Binary(bytes) if bytes[..] == [1, 1, 0] => {}
                        Message::Text(text) if text == HEARTBEAT => {}
                        message => return Ok(message.into_data()),
                    },
                    Connection::Events(lines) => {
                        let line = lines.next_line().await.unwrap().unwrap();
                        let Some(data) = line.strip_prefix("data: ").filter(|data| *data != HEARTBEAT) else {
                            continue;
                        };
                        let event: Value = serde_json::from_str(data).unwrap();
                        return match event["closed"].as_u64() {
                            Some(code) => Err((code as u16, event["reason"].to_string())),
                            None => Ok(data.to_owned().into()),
                        };
                    }
                }
            }
        })
        .await
    }

    pub async fn event(&mut self) -> Value {
        serde_json::from_slice(&self.receive().await.unwrap()).unwrap()
    }

    /// The rows before the next `ready`.
    pub async fn rows(&mut self) -> Vec<Value> {
        let mut rows = Vec::new();
        loop {
            let event = self.event().await;
            if event["ready"] == true {
                return rows;
            }
            rows.extend(event["rows"].as_array().into_iter().flatten().cloned());
        }
    }

    pub async fn ready(mut self) -> Connection {
        self.rows().await;
        self
    }

    pub async fn closed(&mut self) -> (u16, String) {
        loop {
            if let Err(close) = self.receive().await {
                return close;
            }
        }
    }
}
