//! What wasi:http leaves to its host.

use crate::gate::Gate;
use crate::outbound::{Exchange, Network, send};
use numax_traces::Span;
use std::pin::pin;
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

    #[cfg(feature = "wasi-03")]
    fn p3_outgoing_body_chunk_size(&mut self) -> usize {
        PIECE
    }

    #[cfg(feature = "wasi-03")]
    fn p3_error_from_hyper(
        &mut self,
        error: &hyper::Error,
    ) -> wasmtime_wasi_http::p3::bindings::http::types::ErrorCode {
        tracing::debug!(%error, "a body broke off");
        wasmtime_wasi_http::p3::bindings::http::types::ErrorCode::HttpProtocolError
    }

    fn send_request(
        &mut self,
        mut request: http::Request<WasiBody>,
        options: Option<RequestOptions>,
        _sent: Box<dyn Future<Output = Result<(), Error>> + Send>,
    ) -> Box<dyn Future<Output = Result<Exchange, Error>> + Send> {
        let mut span = Span::client(&mut request);
        let sending = send(self.network.clone(), self.gate.clone(), request, options.unwrap_or_default());
        Box::new(async move {
            let exchange = span.wrap(pin!(sending)).await;
            match &exchange {
                Ok((response, _)) => span.end_with_status(response.status()),
                Err(error) => span.fail(error_type(error)),
            }
            exchange
        })
    }
}

/// The `error.type` of an outbound request's span.
fn error_type(error: &Error) -> &'static str {
    match error {
        Error::HttpRequestDenied | Error::DestinationIpProhibited => "denied",
        Error::DnsError { .. } => "dns",
        Error::DnsTimeout | Error::ConnectionTimeout | Error::HttpResponseTimeout => "timeout",
        Error::ConnectionRefused => "refused",
        _ => "failed",
    }
}
