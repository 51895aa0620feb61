//! Compresses the large responses and the event streams of the TCP listeners.

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use http::header::CONTENT_TYPE;
use http_body::Body as _;
use numax_gzip::GzipBody;

/// The middleware.
pub(crate) async fn gzip(request: Request, next: Next) -> Response {
    let is_accepted = numax_gzip::is_accepted(request.headers());
    let mut response = next.run(request).await;
    let length = response.body().size_hint().exact();
    let headers = response.headers_mut();
    if !headers.get(CONTENT_TYPE).is_some_and(|media_type| numax_gzip::gains(media_type, length)) {
        return response;
    }
    numax_gzip::mark_negotiated(headers);
    if is_accepted && numax_gzip::mark_encoded(headers) {
        return response.map(|body| Body::new(GzipBody::new(body)));
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::Router;
    use axum::middleware::from_fn;
    use axum::routing::get;
    use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING};
    use hyper::service::Service;
    use hyper_util::service::TowerToHyperService;

    #[tokio::test]
    async fn only_a_long_response_to_a_client_that_accepts_gzip_is_compressed() {
        for (length, accepted, is_gzip) in
            [(50_000, "gzip", true), (50_000, "identity", false), (50, "gzip", false)]
        {
            let router = Router::new().route("/", get(async move || "a".repeat(length))).layer(from_fn(gzip));
            let request = Request::get("/").header(ACCEPT_ENCODING, accepted).body(Body::empty()).unwrap();
            let response = TowerToHyperService::new(router).call(request).await.unwrap();
            assert_eq!(response.headers().contains_key(CONTENT_ENCODING), is_gzip);
            let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
            assert_eq!(body.len() < length, is_gzip);
        }
    }
}
