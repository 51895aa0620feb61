//! What browsers talk to while a module is developed. Requests go on to the node, and pages get a script by which they are
//! loaded again after each change. It is there before the first version is, and while a node starts again.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http::header::{self, HeaderValue};
use http::{Method, Request, Response, StatusCode};
use http_body::{Body, Frame};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::Incoming;
use hyper::{server, service::service_fn};
use hyper_util::rt::TokioIo;
use numax_os::ports::{OwnPort, Protocol};
use serde_json::json;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

/// What pages are told by the host itself. No module can have these paths here.
const NEWS: &str = "/__numax/dev";
const SCRIPT: &str = "/__numax/dev.js";

const HTML: &str = "text/html; charset=utf-8";

/// Bytes of an error that is made a page; of a longer one the status is shown.
const MAX_ERROR: usize = 1 << 20;

/// How long a request waits for a node that starts.
const START: Duration = Duration::from_secs(30);

/// How things are.
#[derive(Clone, Debug, Default)]
pub(super) struct State {
    /// Where the node answers, if it does.
    pub node: Option<SocketAddr>,
    /// Another one for each version of what pages show.
    pub version: u64,
    /// What people should read beside the page: that something is being built, or why not.
    pub news: String,
}

type Answer = Response<UnsyncBoxBody<Bytes, hyper::Error>>;

/// Serves for as long as it is polled. Unless `any_host`, only those who call this machine by its own names.
pub(super) async fn serve(listener: TcpListener, state: watch::Receiver<State>, any_host: bool) {
    let _port = listener.local_addr().map(|bound| OwnPort::new(Protocol::Tcp, bound));
    loop {
        let (stream, _) = numax_os::tcp::accept(&listener, drop).await;
        // Or the script behind a page waits for the browser to acknowledge that.
        let _ = stream.set_nodelay(true);
        let state = state.clone();
        let service = service_fn(move |request: Request<Incoming>| {
            let state = state.clone();
            async move {
                if any_host || request.headers().get(header::HOST).is_none_or(is_own_name) {
                    return Ok::<_, Infallible>(answer(request, state).await);
                }
                let mut refusal = whole(
                    "text/plain",
                    "numax dev serves only localhost; pass --http to serve other host names\n",
                );
                *refusal.status_mut() = StatusCode::FORBIDDEN;
                Ok(refusal)
            }
        });
        // A client that leaves is no trouble.
        numax_tasks::spawn_with_result(
            server::conn::http1::Builder::new()
                .serve_connection(TokioIo::new(stream), service)
                .with_upgrades(),
        );
    }
}

/// Any site can have its own name lead here, and would then read the module's answers and its sources in errors.
fn is_own_name(host: &HeaderValue) -> bool {
    let Ok(host) = http::uri::Authority::try_from(host.as_bytes()) else { return false };
    let name = host.host().trim_matches(['[', ']']);
    name == "localhost" || name.ends_with(".localhost") || name.parse::<std::net::IpAddr>().is_ok()
}

async fn answer(mut request: Request<Incoming>, state: watch::Receiver<State>) -> Answer {
    match request.uri().path() {
        NEWS => return news(state),
        SCRIPT => return whole("text/javascript", include_str!("page.js")),
        _ => {}
    }
    let accepted = request.headers().get(header::ACCEPT).map(HeaderValue::as_bytes).unwrap_or_default();
    let is_page = request.method() == Method::GET && accepted.starts_with(b"text/html");
    let State { node, version, .. } = state.borrow().clone();
    if !is_page {
        return forward(request, state).await;
    }
    if node.is_none() {
        let text = if version == 0 {
            "The module is not running yet."
        } else {
            "No module handles HTTP requests here."
        };
        return whole(HTML, own_page(text, version));
    }
    // The page that a browser has kept names an older version. The script cannot be appended to a compressed page.
    for name in [header::IF_NONE_MATCH, header::IF_MODIFIED_SINCE, header::ACCEPT_ENCODING] {
        request.headers_mut().remove(name);
    }
    let mut page = forward(request, state).await;
    let failed = page.status().as_u16() >= 400;
    let headers = page.headers_mut();
    let kind = headers.get(header::CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    // As plain text an error would stay in the browser when it is mended.
    let plain_error = failed && kind.starts_with(b"text/plain");
    if !(plain_error || kind.starts_with(b"text/html")) || headers.contains_key(header::CONTENT_ENCODING) {
        return page;
    }
    headers.remove(header::CONTENT_LENGTH);
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    if plain_error {
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(HTML));
        let text = Limited::new(page.body_mut(), MAX_ERROR).collect().await.unwrap_or_default().to_bytes();
        let text = format!("{}\n\n{}", page.status(), String::from_utf8_lossy(&text));
        return page.map(|_| whole(HTML, own_page(&text, version)).into_body());
    }
    page.map(|page| Longer { page, end: Some(script(version).into()) }.boxed_unsync())
}

/// A page of a text alone.
fn own_page(text: &str, version: u64) -> String {
    format!(
        "<!doctype html><meta name=color-scheme content='light dark'><link rel=icon href=data:,><title>numax dev</title>\
         <pre style='margin:2em;white-space:pre-wrap'>{}</pre>{}",
        text.replace('&', "&amp;").replace('<', "&lt;"),
        script(version)
    )
}

fn script(version: u64) -> String {
    format!("\n<script src=\"{SCRIPT}\" data-version=\"{version}\"></script>\n")
}

fn whole(kind: &'static str, text: impl Into<Bytes>) -> Answer {
    let mut answer = Response::new(Full::new(text.into()).map_err(|never| match never {}).boxed_unsync());
    answer.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    answer
}

/// How things are, now and after each change, for as long as the page is open.
fn news(mut state: watch::Receiver<State>) -> Answer {
    state.mark_changed();
    let changes = stream::unfold(state, |mut state| async move {
        state.changed().await.ok()?;
        let State { version, news, .. } = state.borrow_and_update().clone();
        let event = format!("data: {}\n\n", json!({ "version": version, "news": news }));
        Some((Ok(Frame::data(event.into())), state))
    });
    let mut answer = whole("text/event-stream", "");
    *answer.body_mut() = BodyExt::boxed_unsync(StreamBody::new(changes));
    answer
}

/// Asks the node, as soon as it is there.
async fn forward(request: Request<Incoming>, mut state: watch::Receiver<State>) -> Answer {
    let connect = async {
        loop {
            let node = state.wait_for(|state| state.node.is_some()).await.ok()?.node?;
            match TcpStream::connect(node).await {
                Ok(stream) => return Some(stream),
                Err(_) => sleep(Duration::from_millis(20)).await,
            }
        }
    };
    let asked = async {
        let stream = timeout(START, connect).await.ok()??;
        Some(numax_chaos::forward(stream, request, ()).await)
    };
    let (status, text) = match asked.await {
        Some(Ok(answer)) => return answer.map(BodyExt::boxed_unsync),
        // The error of the request's own body.
        Some(Err(error)) if error.is_user() => (StatusCode::BAD_REQUEST, "the request body is incomplete\n"),
        _ => (StatusCode::BAD_GATEWAY, "the module did not respond; see the terminal for the reason\n"),
    };
    let mut answer = whole("text/plain", text);
    *answer.status_mut() = status;
    answer
}

/// A body with something behind its end.
struct Longer<B> {
    page: B,
    end: Option<Bytes>,
}

impl<B: Body<Data = Bytes> + Unpin> Body for Longer<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let frame = ready!(Pin::new(&mut self.page).poll_frame(cx));
        Poll::Ready(frame.or_else(|| self.end.take().map(|end| Ok(Frame::data(end)))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_strangers_own_are_not_this_machine() {
        let own = |host| is_own_name(&HeaderValue::from_static(host));
        assert!(["localhost:8080", "shop.localhost", "127.0.0.1:8080", "[::1]:8080"].into_iter().all(own));
        assert!(
            !["evil.example:8080", "localhost.evil.example", "127.0.0.1.evil.example"].into_iter().any(own)
        );
    }
}
