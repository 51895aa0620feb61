//! The server's part in a request to a guest that runs natively.

use super::blobs::{Conditions, Download};
use super::reply::{body_of, failed, forbidden, plain, refused};
use crate::error::RunError;
use crate::session::Session;
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use http_body_util::BodyExt;
use numax_http::BodyError;
use numax_http::files::Readers;
use std::net::Ipv4Addr;
use wasmtime_wasi_http::WasiBody;

/// A request from the node's own machine, until its response begins.
pub struct Exchange(Conditions);

impl Exchange {
    /// Begins a request whose body has `length` bytes. `max_body` is the node's setting.
    ///
    /// # Errors
    /// The response, if the server refuses the request without calling the guest.
    pub async fn begin(
        session: &mut Session,
        request: &Request<()>,
        length: u64,
        max_body: u64,
    ) -> Result<Exchange, Box<Response<Bytes>>> {
        let limit = session.grant().policy().http().body_limit(request.uri().path()).unwrap_or(max_body);
        let too_large = || refused(&BodyError::TooLarge(usize::try_from(limit).unwrap_or(usize::MAX)));
        if let Some(refusal) = forbidden(session.grant()).or_else(|| (length > limit).then(too_large)) {
            return Err(Box::new(collect(refusal).await));
        }
        session.live.begin_request(request.method() == Method::GET);
        session.blobs.offers.begin_request();
        session.client = Some(Ipv4Addr::LOCALHOST.into());
        Ok(Exchange(Conditions::of(request)))
    }

    /// Takes the head of the guest's response, after the commit before it. Returns the response for the client. That has no body
    /// if the guest's own body is sent.
    pub async fn respond(self, session: &mut Session, head: Response<()>) -> Response<Option<Bytes>> {
        session.live.finish();
        let mut response = head.map(|()| body_of(Bytes::new()));
        *response.status_mut() = session.gate().status_for_client(response.status());
        let Some(download) = Download::take(&mut response, session.blobs.offers.finish(), self.0) else {
            return response.map(|_| None);
        };
        let headers = std::mem::take(response.headers_mut());
        let sent = download.respond(headers, Readers::new(1)).await;
        let sent = sent.unwrap_or_else(|mistake| plain(StatusCode::INTERNAL_SERVER_ERROR, &mistake));
        collect(sent).await.map(Some)
    }
}

/// The response to a request whose guest was stopped before it responded.
pub async fn failure_response(error: &RunError) -> Response<Bytes> {
    collect(failed(error)).await
}

/// Reads a whole response. Only a file that is replaced meanwhile can fail, and its body is then empty.
async fn collect(response: Response<WasiBody>) -> Response<Bytes> {
    let (head, body) = response.into_parts();
    let body = body.collect().await.map(|body| body.to_bytes());
    Response::from_parts(head, body.unwrap_or_default())
}
