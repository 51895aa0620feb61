//! The access log: one event for each request.

use http::{Method, Request, StatusCode, Uri};
use std::net::IpAddr;
use std::time::Instant;

/// The status of a request that was cancelled before its response began, as in nginx.
const CANCELLED: u16 = 499;

/// Logs a request when it is dropped.
pub(super) struct AccessEntry<'a> {
    client: IpAddr,
    method: Method,
    target: Uri,
    module: Option<&'a str>,
    start: Instant,
    status: u16,
}

impl<'a> AccessEntry<'a> {
    pub(super) fn begin<B>(request: &Request<B>, client: IpAddr, module: Option<&'a str>) -> Box<Self> {
        let (method, target) = (request.method().clone(), request.uri().clone());
        Box::new(AccessEntry { client, method, target, module, start: Instant::now(), status: CANCELLED })
    }

    pub(super) fn finish(mut self, status: StatusCode) {
        self.status = status.as_u16();
    }
}

impl Drop for AccessEntry<'_> {
    fn drop(&mut self) {
        tracing::info!(
            target: "access",
            client = %self.client,
            method = format!("{:.32}", self.method.as_str()),
            // The query may contain secrets.
            path = format!("{:.1000}", self.target.path()),
            status = self.status,
            duration_ms = self.start.elapsed().as_micros() as f64 / 1000.0,
            module = self.module,
            "request"
        );
    }
}
