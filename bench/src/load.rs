//! The load generator: a fixed number of connections, each asking again as soon as it has its answer.

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Empty};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::HeaderValue;
use hyper::http::response::Parts;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;

/// What a load found.
pub struct Load {
    /// Answers received.
    pub requests: u64,
    /// How long it ran.
    pub took: Duration,
}

/// Keeps `connections` busy for `time`. Any answer but 200 with a body is an error.
pub fn run(address: SocketAddr, connections: usize, time: Duration) -> Result<Load> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async move {
        let start = Instant::now();
        let tasks: Vec<_> =
            (0..connections).map(|_| tokio::spawn(until(address, "/", start + time))).collect();
        let mut requests = 0;
        for task in tasks {
            requests += task.await??;
        }
        Ok(Load { requests, took: start.elapsed() })
    })
}

/// Asks for a path on one connection until `end`; how often.
pub async fn until(address: SocketAddr, path: &'static str, end: Instant) -> Result<u64> {
    let (mut client, mut requests) = (Client::connect(address).await?, 0);
    while Instant::now() < end {
        client.get(path, None).await?;
        requests += 1;
    }
    Ok(requests)
}

/// In an answer, the batch that the request wrote; in a request, a batch that the node is to wait for.
const BATCH: &str = "numax-batch";

/// One connection.
pub struct Client(http1::SendRequest<Empty<Bytes>>);

impl Client {
    pub async fn connect(address: SocketAddr) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, driver) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(driver);
        Ok(Self(sender))
    }

    /// The body of the answer, given once the node has the batch `after`, and the batch that the answer names.
    pub async fn get(
        &mut self,
        path: &str,
        after: Option<&HeaderValue>,
    ) -> Result<(Bytes, Option<HeaderValue>)> {
        let (mut head, body) = self.ask(path, after).await?;
        ensure!(head.status == 200, "the server answered {}", head.status);
        ensure!(!body.is_empty(), "the body is empty");
        Ok((body, head.headers.remove(BATCH)))
    }

    /// Requests a route of the management API. Any status but 200 is an error.
    pub async fn get_api(&mut self, path: &str, token: &str) -> Result<()> {
        let request = Request::get(path).header("host", "localhost");
        let (head, _) = self.send(request.header("authorization", format!("Bearer {token}"))).await?;
        ensure!(head.status == 200, "{path} returned {}", head.status);
        Ok(())
    }

    pub async fn status(&mut self, path: &str) -> Result<StatusCode> {
        Ok(self.ask(path, None).await?.0.status)
    }

    async fn ask(&mut self, path: &str, after: Option<&HeaderValue>) -> Result<(Parts, Bytes)> {
        let mut request = Request::get(path).header("host", "bench");
        if let Some(batch) = after {
            request = request.header(BATCH, batch);
        }
        self.send(request).await
    }

    /// Sends a request without reading the body of the response.
    pub async fn open(&mut self, request: hyper::http::request::Builder) -> Result<Response<Incoming>> {
        self.0.ready().await?;
        Ok(self.0.send_request(request.body(Empty::new())?).await?)
    }

    async fn send(&mut self, request: hyper::http::request::Builder) -> Result<(Parts, Bytes)> {
        let (head, body) = self.open(request).await?.into_parts();
        Ok((head, body.collect().await?.to_bytes()))
    }
}
