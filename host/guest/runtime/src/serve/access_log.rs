//! The access log: one event for each request.

use http::{Method, Request, StatusCode, Uri};
use numax_traces::Scope;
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
    trace: Scope,
}

impl<'a> AccessEntry<'a> {
    pub(super) fn begin<B>(
        request: &Request<B>,
        client: IpAddr,
        module: Option<&'a str>,
        trace: Scope,
    ) -> Box<Self> {
        let method = request.method().clone();
        let target = request.uri().clone();
        Box::new(AccessEntry {
            client,
            method,
            target,
            module,
            start: Instant::now(),
            status: CANCELLED,
            trace,
        })
    }

    pub(super) fn finish(mut self, status: StatusCode) {
        self.status = status.as_u16();
    }

    fn log(&self) {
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

impl Drop for AccessEntry<'_> {
    fn drop(&mut self) {
        std::mem::take(&mut self.trace).run(|| self.log());
    }
}
