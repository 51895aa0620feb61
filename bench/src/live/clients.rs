//! WebSocket clients that report when a change arrives. The same clients talk to both servers.

use anyhow::{Context, Result, ensure};
use futures_util::stream::SplitSink;
use futures_util::{SinkExt, StreamExt};
use numax_crdt::text::Document;
use numax_yjs_protocols::Frame;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinSet;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

pub type Socket = WebSocketStream<BufReader<TcpStream>>;

/// Opens a WebSocket and waits for its first message. Returns None if the server is full.
async fn connect(address: SocketAddr, path: &str) -> Result<Option<Socket>> {
    let Some(mut socket) = upgrade(address, path).await? else { return Ok(None) };
    socket.next().await.context("the server closed a new connection")??;
    Ok(Some(socket))
}

/// Opens a WebSocket. Returns None if the server is full.
pub async fn upgrade(address: SocketAddr, path: &str) -> Result<Option<Socket>> {
    let mut stream = BufReader::with_capacity(1024, TcpStream::connect(address).await?);
    stream.get_ref().set_nodelay(true)?;
    let request = format!(
        "GET {path} HTTP/1.1\r\nhost: {address}\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
         sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut head = String::new();
    while stream.read_line(&mut head).await? > 2 {}
    if head.starts_with("HTTP/1.1 503") {
        return Ok(None);
    }
    ensure!(head.starts_with("HTTP/1.1 101"), "{path} responded with {head}");
    let config = WebSocketConfig::default().read_buffer_size(1024);
    Ok(Some(WebSocketStream::from_raw_socket(stream, Role::Client, Some(config)).await))
}

/// Open connections. They close when this is dropped.
pub struct Clients {
    tasks: JoinSet<()>,
    report: UnboundedSender<Instant>,
    arrivals: UnboundedReceiver<Instant>,
}

impl Clients {
    pub fn new() -> Clients {
        let (report, arrivals) = unbounded_channel();
        Clients { tasks: JoinSet::new(), report, arrivals }
    }

    /// Adds a client that reports each change. Returns false if the server is full.
    pub async fn listen(&mut self, address: SocketAddr, path: &str) -> Result<bool> {
        let Some(mut socket) = connect(address, path).await? else { return Ok(false) };
        let report = self.report.clone();
        self.tasks.spawn(async move {
            while let Some(Ok(message)) = socket.next().await {
                let data = message.into_data();
                if data.starts_with(&[0, 2]) || data.starts_with(br#"{"at""#) {
                    let _ = report.send(Instant::now());
                }
            }
        });
        Ok(true)
    }

    /// Adds a client that types, and discards what it receives.
    pub async fn typist(&mut self, address: SocketAddr, path: &str) -> Result<Typist> {
        let socket = connect(address, path).await?.context("the server is full; raise `ulimit -n`")?;
        let (output, mut input) = socket.split();
        self.tasks.spawn(async move { while let Some(Ok(_)) = input.next().await {} });
        Ok(Typist { output, document: Document::new(1) })
    }

    /// Waits for `count` changes. Returns the milliseconds from `start` to the last one.
    pub async fn wait(&mut self, count: usize, start: Instant) -> Result<f64> {
        let mut last = start;
        for _ in 0..count {
            let arrival = tokio::time::timeout(Duration::from_secs(60), self.arrivals.recv()).await;
            last = arrival.ok().flatten().context("a change did not reach all listeners")?;
        }
        Ok(last.duration_since(start).as_secs_f64() * 1e3)
    }
}

pub struct Typist {
    output: SplitSink<Socket, Message>,
    document: Document,
}

impl Typist {
    pub async fn press_key(&mut self) -> Result<()> {
        self.document.insert(self.document.size(), "x")?;
        let update = Frame::Update(self.document.take_written().write_update().into());
        Ok(self.output.send(Message::Binary(update.encode())).await?)
    }
}
