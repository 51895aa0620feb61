//! Sends one request to a node.

use std::error::Error;

use http::{Request, Response, StatusCode};
use http_body::Body;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// Sends a request over a new connection to a node. Both bodies are streamed. If the node accepts an upgrade, such as a
/// WebSocket, a task copies the bytes in both directions, and holds `guard` until they end.
///
/// # Errors
/// The connection ends before the response's head, or the request's body fails.
pub async fn forward<B>(
    node: TcpStream,
    mut request: Request<B>,
    guard: impl Send + 'static,
) -> hyper::Result<Response<Incoming>>
where
    B: Body<Data: Send, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
{
    let client = hyper::upgrade::on(&mut request);
    let _ = node.set_nodelay(true);
    let (mut sender, connection) = http1::handshake(TokioIo::new(node)).await?;
    // The request receives the connection's errors.
    numax_tasks::spawn_with_result(connection.with_upgrades());
    let mut response = sender.send_request(request).await?;
    if response.status() == StatusCode::SWITCHING_PROTOCOLS {
        let node = hyper::upgrade::on(&mut response);
        numax_tasks::spawn(async move {
            let _guard = guard;
            if let Ok((client, node)) = tokio::try_join!(client, node) {
                let _ =
                    tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(node)).await;
            }
        });
    }
    Ok(response)
}
