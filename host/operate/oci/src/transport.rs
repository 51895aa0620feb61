//! HTTP requests that time out only when no byte moves in either direction.
//!
//! On a slow uplink, the system can hold megabytes that it has not sent yet. Only the socket shows that they still flow, and
//! ready-made HTTP clients hide it. So each request has a connection of its own here, whose socket is watched.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, HOST, LOCATION, PROXY_AUTHORIZATION, USER_AGENT};
use http::{HeaderName, HeaderValue, Method, Uri};
use http_body_util::{BodyExt, Empty, StreamBody};
use hyper::body::Frame;
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tower_service::Service;
use url::{Position, Url};

use crate::error::{printable, root_cause};
use crate::{Error, tls};

const MAX_REDIRECTS: usize = 10;

/// The limit for a response that is not a blob. Registries must take manifests of up to this size.
const MAX_DOCUMENT: u64 = 4 << 20;

/// A body is handed to the connection in pieces of this size, and each piece counts as progress.
const PIECE: usize = 16 << 10;

/// How often progress is sampled within one timeout.
const SAMPLES: u32 = 30;

pub(crate) type Response = http::Response<Bytes>;

#[derive(Clone)]
pub(crate) struct Request {
    pub method: Method,
    pub url: Url,
    pub headers: Vec<(HeaderName, String)>,
    pub body: Bytes,
    /// Reading stops when a successful response has more bytes than this.
    pub limit: u64,
}

impl Request {
    pub(crate) fn new(method: Method, url: Url) -> Self {
        Self { method, url, headers: Vec::new(), body: Bytes::new(), limit: MAX_DOCUMENT }
    }

    pub(crate) fn header(mut self, name: HeaderName, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn body(self, content_type: &str, body: Bytes) -> Self {
        Self { body, ..self }.header(http::header::CONTENT_TYPE, content_type)
    }
}

/// The text of a response's header.
pub(crate) fn header<'a>(response: &'a Response, name: &str) -> Option<&'a str> {
    response.headers().get(name)?.to_str().ok()
}

/// The `Location` of a response from `url`.
pub(crate) fn location(response: &Response, url: &Url) -> Option<Url> {
    url.join(header(response, LOCATION.as_str()).filter(|location| !location.is_empty())?).ok()
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

pub(crate) struct Transport {
    registry: String,
    timeout: Duration,
    proxies: Matcher,
    /// Made on first use, so that plain HTTP needs no certificate authorities.
    tls: Option<TlsConnector>,
}

impl Transport {
    pub(crate) fn new(registry: &str, timeout: Duration) -> Self {
        Self { registry: registry.to_owned(), timeout, proxies: Matcher::from_env(), tls: None }
    }

    /// Sends a request, and follows redirects. Returns the last URL with its response. Credentials stay with their origin.
    pub(crate) async fn send(&mut self, mut request: Request) -> Result<(Url, Response), Error> {
        for _ in 0..=MAX_REDIRECTS {
            let response = self.exchange(&request).await?;
            let is_redirect = match response.status().as_u16() {
                301..=303 => request.method.is_safe(),
                status => matches!(status, 307 | 308),
            };
            let Some(next) = location(&response, &request.url).filter(|_| is_redirect) else {
                return Ok((request.url, response));
            };
            if next.origin() != request.url.origin() {
                request.headers.retain(|(name, _)| *name != AUTHORIZATION);
            }
            request.url = next;
        }
        Err(Error::Registry(format!("it was redirected more than {MAX_REDIRECTS} times")))
    }

    async fn exchange(&mut self, request: &Request) -> Result<Response, Error> {
        let Request { method, url, headers, body, limit } = request;
        let invalid = |error: &dyn std::error::Error| Error::Registry(root_cause(error));
        let authority = &url[Position::BeforeHost..Position::AfterPort];
        let path = &url[Position::BeforePath..Position::AfterQuery];
        let uri: Uri =
            format!("{}://{authority}{path}", url.scheme()).parse().map_err(|error| invalid(&error))?;
        let proxy = self.proxies.intercept(&uri);
        let mut head = http::Request::builder().method(method).uri(path).header(HOST, authority);
        head = head.header(USER_AGENT, concat!("numax/", env!("CARGO_PKG_VERSION")));
        if let Some(proxy) = proxy.as_ref().filter(|_| url.scheme() == "http") {
            head = with_proxy_login(head.uri(&uri), proxy);
        }
        if !method.is_safe() {
            head = head.header(CONTENT_LENGTH, body.len());
        }
        for (name, value) in headers {
            head = head.header(name, HeaderValue::try_from(value).map_err(|error| invalid(&error))?);
        }
        let moved = Arc::new(AtomicUsize::new(0));
        let sent = Arc::clone(&moved);
        let body = body.clone();
        let pieces = (0..body.len()).step_by(PIECE).map(move |start| {
            sent.fetch_add(1, Relaxed);
            Ok::<_, Infallible>(Frame::data(body.slice(start..body.len().min(start + PIECE))))
        });
        let request = head.body(StreamBody::new(stream::iter(pieces))).map_err(|error| invalid(&error))?;

        let timeout = self.timeout;
        let (socket, stream) = while_moving(timeout, || (), self.connect(&uri, proxy.as_ref())).await?;
        let interrupted = |error: hyper::Error| Error::Interrupted(root_cause(&error));
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(interrupted)?;
        let response = async {
            let (head, mut body) = sender.send_request(request).await.map_err(interrupted)?.into_parts();
            let limit = if head.status.is_success() { *limit } else { MAX_DOCUMENT };
            let mut bytes = Vec::new();
            while bytes.len() as u64 <= limit
                && let Some(frame) = body.frame().await
            {
                moved.fetch_add(1, Relaxed);
                bytes.extend_from_slice(&frame.map_err(interrupted)?.into_data().unwrap_or_default());
            }
            Ok(Response::from_parts(head, bytes.into()))
        };
        let progress = || (moved.load(Relaxed), numax_os::tcp::undelivered(&socket));
        while_moving(timeout, progress, driving(connection, response)).await
    }

    /// Returns a second handle of the socket, and the stream for the request.
    async fn connect(
        &mut self,
        uri: &Uri,
        proxy: Option<&Intercept>,
    ) -> Result<(TcpStream, Box<dyn Stream>), Error> {
        let failed = |error: &dyn std::error::Error| match proxy {
            Some(proxy) => {
                Error::Connect(format!("{} (through the proxy {})", root_cause(error), proxy.uri()))
            }
            None => Error::Connect(root_cause(error)),
        };
        let first = proxy.map_or(uri, Intercept::uri);
        if let Some(other) = [first, uri].iter().find(|it| !matches!(it.scheme_str(), Some("http" | "https")))
        {
            return Err(Error::Registry(printable(format!("{other} is not an HTTP or HTTPS address"))));
        }
        let mut connector = HttpConnector::new();
        connector.enforce_http(false);
        connector.set_nodelay(true);
        let socket = connector.call(first.clone()).await.map_err(|error| failed(&error))?.into_inner();
        let handles = socket.into_std().and_then(|socket| {
            let second = socket.try_clone()?;
            second.set_nonblocking(true)?;
            Ok((TcpStream::from_std(second)?, TcpStream::from_std(socket)?))
        });
        let (watched, socket) = handles.map_err(|error| failed(&error))?;
        let mut stream = self.secure(first, Box::new(socket)).await?;
        if let Some(proxy) = proxy.filter(|_| uri.scheme_str() == Some("https")) {
            let tunnel = tunnel(stream, uri, proxy).await.map_err(|error| failed(&*error))?;
            stream = self.secure(uri, tunnel).await?;
        }
        Ok((watched, stream))
    }

    /// Starts TLS if the address asks for it.
    async fn secure(&mut self, uri: &Uri, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, Error> {
        if uri.scheme_str() != Some("https") {
            return Ok(stream);
        }
        let connector = match &self.tls {
            Some(connector) => connector.clone(),
            None => self.tls.insert(tls::connector(&self.registry)?).clone(),
        };
        let file = tls::folders(&self.registry).next().unwrap_or_default().join("ca.crt");
        let failed =
            |error: &dyn std::error::Error| Error::Tls(root_cause(error), file.display().to_string());
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']).to_owned();
        let name = ServerName::try_from(host).map_err(|error| failed(&error))?;
        Ok(Box::new(connector.connect(name, stream).await.map_err(|error| failed(&error))?))
    }
}

/// Asks a proxy for a connection to `uri`.
async fn tunnel(
    stream: Box<dyn Stream>,
    uri: &Uri,
    proxy: &Intercept,
) -> Result<Box<dyn Stream>, Box<dyn std::error::Error + Send + Sync>> {
    let target = format!("{}:{}", uri.host().unwrap_or_default(), uri.port_u16().unwrap_or(443));
    let request = with_proxy_login(http::Request::connect(&target).header(HOST, &target), proxy);
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let response = sender.send_request(request.body(Empty::<Bytes>::new())?);
    let mut connection = pin!(async {
        let _ = connection.with_upgrades().await;
        pending::<()>().await;
    });
    let response = driving(&mut connection, response).await?;
    if !response.status().is_success() {
        return Err(format!("the proxy responded with {}", response.status()).into());
    }
    Ok(Box::new(TokioIo::new(driving(connection, hyper::upgrade::on(response)).await?)))
}

fn with_proxy_login(request: http::request::Builder, proxy: &Intercept) -> http::request::Builder {
    match proxy.basic_auth() {
        Some(login) => request.header(PROXY_AUTHORIZATION, login),
        None => request,
    }
}

/// Runs a connection until `work` ends. A failure of the connection reaches `work`.
async fn driving<T>(connection: impl Future, work: impl Future<Output = T>) -> T {
    let connection = async {
        let _ = connection.await;
        pending::<T>().await
    };
    tokio::select! {
        output = work => output,
        output = connection => output,
    }
}

/// Waits for `work` until `progress` has stayed the same for `timeout`.
async fn while_moving<T, P: PartialEq>(
    timeout: Duration,
    progress: impl Fn() -> P,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let mut work = pin!(work);
    let mut last = progress();
    let mut idle_samples = 0;
    while idle_samples < SAMPLES {
        if let Ok(result) = tokio::time::timeout(timeout / SAMPLES, &mut work).await {
            return result;
        }
        let now = progress();
        idle_samples = if now == last { idle_samples + 1 } else { 0 };
        last = now;
    }
    Err(Error::Timeout(timeout.as_secs()))
}
