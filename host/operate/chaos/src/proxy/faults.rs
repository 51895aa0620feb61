//! The three faults of requests. A function that returns `None` leaves the client without a response.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::UPGRADE;
use http::{Request, Response};
use http_body_util::{BodyExt, BodyStream, StreamBody};
use tokio::time::{Instant, timeout, timeout_at};

use super::{Body, Proxy, whole};

/// The largest body that is sent twice, in bytes. The proxy must hold it in memory.
const MAX_DUPLICATED: usize = 4 << 20;
/// The largest body of a request that is dropped before its response, in bytes. By default a node reads this much before it
/// calls the module. With more, the module could see a broken upload and panic, which the proxy would have caused.
const MAX_DROPPED: usize = 64 << 10;
/// How long the proxy waits for the end of a body. One that takes longer is a stream.
const BODY_WAIT: Duration = Duration::from_millis(500);

impl Proxy {
    /// Lets the node handle the request, and discards the response.
    pub(super) async fn lose(&self, node: usize, request: Request<Body>) -> Option<Response<Body>> {
        self.0.lock().struck += 1;
        discard(self.send(node, request).await).await;
        None
    }

    /// Closes both connections at a random moment within the usual time of a write.
    pub(super) async fn drop_client(&self, node: usize, request: Request<Body>) -> Option<Response<Body>> {
        match buffer(request, MAX_DROPPED).await {
            Ok(request) => {
                let latency = {
                    let mut state = self.0.lock();
                    state.struck += 1;
                    state.write_latency
                };
                let _ = timeout(latency.mul_f64(rand::random()), self.send(node, request.map(whole))).await;
                None
            }
            Err(request) => self.lose(node, request).await,
        }
    }

    /// Sends the request to two nodes: at the same time, or one after the other, as a retry would. The client gets the second
    /// node's response. Upgrades, streams and very large bodies are sent once.
    pub(super) async fn duplicate(&self, node: usize, request: Request<Body>) -> Response<Body> {
        if request.headers().contains_key(UPGRADE) {
            return self.send(node, request).await;
        }
        let request = match buffer(request, MAX_DUPLICATED).await {
            Ok(request) => request,
            Err(request) => return self.send(node, request).await,
        };
        self.0.lock().struck += 1;
        let copy = request.clone().map(whole);
        let first = async { discard(self.send(node, copy).await).await };
        let second = self.send(node + 1, request.map(whole));
        if rand::random() {
            tokio::join!(first, second).1
        } else {
            first.await;
            second.await
        }
    }
}

/// Reads a response to its end, so that the node does not see a client that leaves. A stream is closed after a moment.
async fn discard(mut response: Response<Body>) {
    let read = async { while let Some(Ok(_)) = response.body_mut().frame().await {} };
    let _ = timeout(BODY_WAIT, read).await;
}

/// Reads the whole body. If it is too long, slow, broken or has trailers, the error is the request with its body intact.
pub(super) async fn buffer(request: Request<Body>, limit: usize) -> Result<Request<Bytes>, Request<Body>> {
    let (head, mut body) = request.into_parts();
    let mut frames = Vec::new();
    let mut bytes = Vec::new();
    let deadline = Instant::now() + BODY_WAIT;
    while let Ok(frame) = timeout_at(deadline, body.frame()).await {
        let Some(frame) = frame else { return Ok(Request::from_parts(head, bytes.into())) };
        let data = frame.as_ref().ok().and_then(|frame| frame.data_ref().cloned());
        frames.push(frame);
        match data {
            Some(data) if bytes.len() + data.len() <= limit => bytes.extend_from_slice(&data),
            _ => break,
        }
    }
    let body = StreamBody::new(stream::iter(frames).chain(BodyStream::new(body)));
    Err(Request::from_parts(head, BodyExt::boxed_unsync(body)))
}
