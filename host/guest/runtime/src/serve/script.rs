//! Requests without a listener, one after the other: for runs that repeat, and whose requests are written down.

use super::config::HttpConfig;
use super::instances::Head;
use super::reply::{body_of, failed, forbidden, plain};
use super::routes::Routes;
use crate::error::{RunError, StartError};
use crate::module::Module;
use crate::runtime::Runtime;
use bytes::Bytes;
use http::{Request, Response, StatusCode};
use http_body_util::BodyExt;
use numax_http::Client;
use numax_http::files::Readers;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::Poll;
use tokio::sync::oneshot;
use tokio::task::unconstrained;
use wasmtime_wasi_http::WasiBody;

/// Modules that are handed requests by the program itself.
#[derive(Debug)]
pub struct HttpScript(Routes);

impl HttpScript {
    /// Modules with their routes.
    ///
    /// # Errors
    /// If two modules have one route.
    pub fn new(runtime: &Runtime, modules: &[Module]) -> Result<HttpScript, StartError> {
        let routes = Routes::new(runtime.clone(), 1);
        modules.iter().try_for_each(|module| routes.add(module))?;
        Ok(HttpScript(routes))
    }

    /// Hands a request to the module whose route it fits, and gives the whole answer once the guest has ended. Every
    /// failure is an answer too.
    pub async fn answer(&self, request: Request<Bytes>) -> Response<Bytes> {
        whole(self.run(request).await).await
    }

    async fn run(&self, mut request: Request<Bytes>) -> Response<WasiBody> {
        let client = Client { address: ([127, 0, 0, 1], 0).into(), is_https: false };
        let Ok(pool) = self.0.route(&mut request, client, 0) else {
            return plain(StatusCode::NOT_FOUND, "no module has this path");
        };
        if let Some(refusal) = forbidden(pool.module.grant()) {
            return refusal;
        }
        let request = request.map(body_of);
        let (head, response) = oneshot::channel();
        let mut run = pin!(pool.clone().run(request, client, head, HttpConfig::default().timeout));
        let has_head = AtomicBool::new(false);
        let mut read = pin!(async {
            let head = unconstrained(response).await.ok()?;
            has_head.store(true, Relaxed);
            Some(read(head, pool.readers.clone()).await)
        });
        let mut ended = None;
        let mut answer = None;
        // The guest always comes first, and what it has given is taken behind it: the same order each time.
        poll_fn(|cx| {
            if ended.is_none()
                && let Poll::Ready(result) = run.as_mut().poll(cx)
            {
                ended = Some(result);
            }
            if answer.is_none()
                && let Poll::Ready(result) = read.as_mut().poll(cx)
            {
                answer = Some(result);
            }
            // An instance that is kept for the next request may still have the means to answer this one.
            let is_answering = answer.is_none() && has_head.load(Relaxed);
            if ended.is_some() && !is_answering { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        match (ended, answer.flatten()) {
            (Some(Err(error)), _) => {
                tracing::warn!(module = pool.module.name(), %error, "a request failed");
                failed(&error)
            }
            (_, Some(response)) => response,
            (_, None) => plain(StatusCode::INTERNAL_SERVER_ERROR, "the module gave no response"),
        }
    }
}

/// The guest's response with its whole body.
async fn read(Head { tag, gate, download, response, .. }: Head, readers: Readers) -> Response<WasiBody> {
    if !gate.wait(tag).await {
        return failed(&RunError::Commit("the log failed".to_owned()));
    }
    let Ok(response) = response else {
        return plain(StatusCode::BAD_GATEWAY, "the module responded with an error code");
    };
    let response = whole(response).await;
    match download.filter(|_| response.status() == StatusCode::OK) {
        None => response.map(body_of),
        Some(download) => match download.respond(response.into_parts().0.headers, readers).await {
            Ok(file) => file,
            Err(mistake) => plain(StatusCode::INTERNAL_SERVER_ERROR, &mistake),
        },
    }
}

/// A response whose body is all there; what was cut off is an answer of its own.
async fn whole(response: Response<WasiBody>) -> Response<Bytes> {
    let (parts, body) = response.into_parts();
    match body.collect().await {
        Ok(body) => Response::from_parts(parts, body.to_bytes()),
        Err(_) => {
            let mut cut = Response::new(Bytes::from_static(b"the module's answer was cut off"));
            *cut.status_mut() = StatusCode::BAD_GATEWAY;
            cut
        }
    }
}
