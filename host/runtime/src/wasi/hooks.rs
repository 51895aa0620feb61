//! What wasi:http leaves to its host.

use crate::gate::Gate;
use crate::outbound::{Exchange, Network, send};
use std::sync::Arc;
use wasmtime_wasi_http::p2::bindings::http::types::ErrorCode;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody, WasiHttpHooks};

/// Sends the requests of a guest.
pub(crate) struct Hooks {
    pub(crate) gate: Arc<Gate>,
    pub(crate) network: Network,
}

/// Bytes of an answer that a guest may write at once. Two such pieces wait outside of its memory for a client who reads
/// slowly.
const PIECE: usize = 64 << 10;

/// Bytes of both, and of trailers.
pub(crate) const WAITING: u64 = 3 * (64 << 10);

impl WasiHttpHooks for Hooks {
    fn p2_outgoing_body_chunk_size(&mut self) -> usize {
        PIECE
    }

    /// Every client that leaves in the middle of its request comes by here: no warning each.
    fn p2_error_from_hyper(&mut self, error: &hyper::Error) -> ErrorCode {
        tracing::debug!(%error, "a body broke off");
        ErrorCode::HttpProtocolError
    }

    fn send_request(
        &mut self,
        request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
        _sent: Box<dyn Future<Output = Result<(), Error>> + Send>,
    ) -> Box<dyn Future<Output = Result<Exchange, Error>> + Send> {
        Box::new(send(self.network.clone(), self.gate.clone(), request, options.unwrap_or_default()))
    }
}
