//! The interface between the server and the application.

use crate::body::RequestBody;
use crate::connection::Exchange;
use crate::proxy::Client;
use bytes::Bytes;
use http::{Request, Response};

/// Responds to the requests of one worker thread.
pub trait Handler: Send + Sync + 'static {
    /// The response body. After an error the server ends the response so that the client sees it is incomplete.
    type Body: http_body::Body<Data = Bytes, Error: std::error::Error + Send + Sync> + Send + Unpin + 'static;

    /// Produces the response to a request. The server drops the future if the client leaves.
    fn handle(
        &self,
        request: Request<RequestBody>,
        client: Client,
        exchange: &Exchange,
    ) -> impl Future<Output = Response<Self::Body>> + Send;

    /// Runs in the background until the worker stops.
    fn maintain(&self) -> impl Future<Output = ()> + Send;

    /// Waits for work that outlives its connection. Called once at shutdown, after the last connection has closed.
    fn drain(&self) -> impl Future<Output = ()> + Send;
}
