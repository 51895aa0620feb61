//! Requests of guests, in HTTP/1.1, each on a connection of its own.

use super::pacing::Paced;
use super::{Lingering, Network};
use crate::gate::Gate;
use crate::gate::settled_body::{SettledBody, Source};
use crate::grant::Cost;
use bytes::Bytes;
use http::header::{CONNECTION, HeaderValue};
use http::uri::PathAndQuery;
use http::{Request, Response, Uri};
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use numax_http::ReadBudget;
use numax_http::headers::{content_length, join_cookies};
use numax_policy::Capability;
use numax_policy::network::{Host, Outbound, is_public};
use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep, timeout, timeout_at};
use tokio_util::either::Either;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use wasmtime_wasi_http::{Error, RequestOptions, WasiBody};

/// Bytes of a set of headers, with what the host needs to keep them apart.
pub(crate) const HEADERS: usize = 64 << 10;

/// How long a server may be silent, before its answer and within it, unless the guest says otherwise. A language model
/// can think for minutes, so the limit of the guest's request or job should come first. Timers and other events have no such
/// limit: without this one, a dead server would stop them for ever.
const SILENCE: Duration = Duration::from_secs(600);

/// An answer, and what holds its connection for as long as the guest has a part of it.
pub(crate) type Exchange = (Response<WasiBody>, Box<dyn Future<Output = Result<(), Error>> + Send>);

/// Sends a request once all is durable that its guest has written or seen by now.
pub(crate) fn send(
    network: Network,
    gate: Arc<Gate>,
    mut request: Request<WasiBody>,
    options: RequestOptions,
) -> impl Future<Output = Result<Exchange, Error>> + Send {
    gate.count_request();
    let settled = gate.settled();
    let is_concurrent = gate.progress().is_some();
    if is_concurrent && !request.body().is_end_stream() {
        let length = content_length(request.headers());
        let source = watch::Sender::new(Source::Ahead);
        request = request.map(|body| SettledBody::new(body, gate.clone(), false, source).gated(length, None));
    }
    // At once, so that requests which wait are counted too, and refused ones hold no head.
    let admitted = origin(&network, request.uri()).and_then(|origin| {
        *request.uri_mut() = target(request.uri())?;
        join_cookies(request.headers_mut());
        // Whoever closes first cannot use that pair of ports for a minute, and a machine has few for its calls of one server.
        request.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        Ok((origin, request, network.socket_permit().ok_or(Error::ConnectionLimitReached)?))
    });
    async move {
        let tag = settled.await.ok_or(Error::ConnectionTerminated)?;
        if !gate.wait(tag).await {
            return Err(Error::InternalError(Some("the log failed".to_owned())));
        }
        let (origin, mut request, permit) = admitted?;
        let deadline = total(&options).and_then(|total| Instant::now().checked_add(total));
        let end = Instant::now() + options.connect_timeout.unwrap_or(Duration::MAX).min(network.timeout());
        let addresses =
            timeout_at(end, addresses(&network, &origin)).await.map_err(|_| Error::DnsTimeout)??;
        let (stream, remote) = connect(&network, &addresses, end).await?;
        let local = stream.local_addr().map_err(|_| Error::ConnectionTerminated)?;
        let permit = Arc::new(Lingering::new(permit, local, remote));
        let (input, output) = stream.into_split();
        let output = match network.grant.has_send_quota() {
            true => Either::Left(Paced::new(output, network.grant.clone())),
            false => Either::Right(output),
        };
        let stream = tokio::io::join(ReadBudget::new(input), output);
        let stream = if origin.tls {
            let secure = network.uplink.tls.secure(&network, &origin.host, stream);
            Either::Left(timeout_at(end, secure).await.map_err(|_| Error::ConnectionTimeout)??)
        } else {
            Either::Right(stream)
        };
        let (mut sender, connection) =
            http1::Builder::new().max_buf_size(HEADERS).handshake(TokioIo::new(stream)).await?;
        // Errors of the connection show in the answer or in its body.
        let connection = network.grant.processors().clone().beside(connection);
        // On another thread it can still write when the guest has let go.
        let of_task = permit.clone();
        let connection = AbortOnDropHandle::new(tokio::spawn(async move { (connection.await, of_task).0 }));
        let chatter = too_many_interim_answers(&mut request);
        let answer = timeout(within(deadline, options.first_byte_timeout), sender.send_request(request));
        let answer = chatter
            .run_until_cancelled(answer)
            .await
            .filter(|_| !chatter.is_cancelled())
            .ok_or(Error::HttpProtocolError)?;
        let answer = answer.map_err(|_| Error::HttpResponseTimeout)??;
        let silence = options.between_bytes_timeout;
        let of_body = is_concurrent.then(|| permit.clone());
        let held = async move {
            let _permit = permit;
            if is_concurrent {
                // A WASI 0.3 guest can wait for this future, to learn that its request was sent.
                return connection.await.map_err(|_| Error::ConnectionTerminated)?.map_err(Error::from);
            }
            std::future::pending().await
        };
        Ok((
            answer.map(|body| Timed { body, silence, deadline, end: None, _permit: of_body }.boxed_unsync()),
            Box::new(held) as _,
        ))
    }
}

/// The target of the request line. An empty path is sent as `/` (RFC 9112, 3.2.1).
fn target(uri: &Uri) -> Result<Uri, Error> {
    // The text of a path and query starts with that slash.
    let text = uri.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string);
    PathAndQuery::try_from(text).map(Uri::from).map_err(|_| Error::HttpRequestUriInvalid)
}

/// Cancelled when a server has sent more of those than any honest one. They never reach the guest, and are in no quota.
fn too_many_interim_answers<B>(request: &mut Request<B>) -> CancellationToken {
    const MOST: usize = 100;
    let token = CancellationToken::new();
    let count = AtomicUsize::new(0);
    let too_many = token.clone();
    hyper::ext::on_informational(request, move |_| {
        if count.fetch_add(1, Ordering::Relaxed) == MOST {
            too_many.cancel();
        }
    });
    token
}

/// The time for the whole of a request, if its guest has given one time for all three of its parts. wasi:http has no other way to say
/// it, a guest may have no clock, and a server that sends a byte now and then would hold it for ever.
fn total(options: &RequestOptions) -> Option<Duration> {
    let time = options.connect_timeout;
    time.filter(|_| options.first_byte_timeout == time && options.between_bytes_timeout == time)
}

/// How long a server may be silent from now on.
fn within(deadline: Option<Instant>, silence: Option<Duration>) -> Duration {
    let left = deadline.map_or(Duration::MAX, |at| at.saturating_duration_since(Instant::now()));
    silence.unwrap_or(SILENCE).min(left)
}

/// The origin of a request, if the policy grants it.
fn origin(network: &Network, uri: &Uri) -> Result<Outbound, Error> {
    let (scheme, authority) = uri.scheme().zip(uri.authority()).ok_or(Error::HttpRequestUriInvalid)?;
    let origin = Outbound::parse(&format!("{scheme}://{authority}")).ok();
    let origin = origin.filter(|origin| matches!(origin.host, Host::Name(_) | Host::Address(_)));
    let origin = origin.ok_or(Error::HttpRequestUriInvalid)?;
    // Before the policy, which would name a line that does not help.
    if matches!(origin.host, Host::Address(ip) if network.is_own(Capability::Outbound, (ip, origin.port).into()))
    {
        return Err(Error::DestinationIpProhibited);
    }
    match network.grant.authorise(Capability::Outbound, &origin.to_string(), Cost::Free).is_ok()
        && network.exists()
    {
        true => Ok(origin),
        false => Err(Error::HttpRequestDenied),
    }
}

/// Those addresses of a granted origin to which the module may connect.
async fn addresses(network: &Network, origin: &Outbound) -> Result<Vec<SocketAddr>, Error> {
    let mut found = match &origin.host {
        Host::Address(address) => vec![*address],
        name => network.resolve(name.to_string()).await,
    };
    if found.is_empty() {
        return Err(Error::DnsError { rcode: None, info_code: None });
    }
    found.retain(|ip| !network.is_own(Capability::Outbound, (*ip, origin.port).into()));
    let first = *found.first().ok_or(Error::DestinationIpProhibited)?;
    let subject = |address: IpAddr| Outbound { host: Host::Address(address), ..*origin }.to_string();
    let granted =
        |ip: &IpAddr| is_public(*ip) || network.grant.policy().allows(Capability::Outbound, &subject(*ip));
    let open: Vec<_> = found.into_iter().filter(granted).map(|ip| SocketAddr::new(ip, origin.port)).collect();
    if open.is_empty() {
        // So that the log names the line that is missing.
        let _denied = network.grant.authorise(Capability::Outbound, &subject(first), Cost::Free);
        return Err(Error::DestinationIpProhibited);
    }
    Ok(open)
}

/// Connects to the first address that answers. Each but the last gets half of the time that is left.
async fn connect(
    network: &Network,
    addresses: &[SocketAddr],
    end: Instant,
) -> Result<(TcpStream, SocketAddr), Error> {
    let mut error = Error::DestinationNotFound;
    for address in addresses {
        let left = end.saturating_duration_since(Instant::now());
        let time = if Some(address) == addresses.last() { left } else { left / 2 };
        let attempt = async {
            network.grant.pace_connect(*address).await;
            TcpStream::connect(address).await
        };
        error = match timeout(time, attempt).await {
            Ok(Ok(stream)) => {
                // The system would hold megabytes for a server that does not read.
                numax_os::ports::limit_unsent(&socket2::SockRef::from(&stream), 128 << 10);
                // And for a guest that has stopped reading.
                let _ = socket2::SockRef::from(&stream).set_recv_buffer_size(128 << 10);
                // Without it a body waits for the acknowledgement of its head; if it fails, it does.
                let _ = stream.set_nodelay(true);
                return Ok((stream, *address));
            }
            Ok(Err(e)) if e.kind() == ErrorKind::ConnectionRefused => Error::ConnectionRefused,
            Ok(Err(e)) if e.kind() == ErrorKind::AddrNotAvailable => Error::ConnectionLimitReached,
            Ok(Err(_)) => Error::DestinationIpUnroutable,
            Err(_) => Error::ConnectionTimeout,
        };
    }
    Err(error)
}

/// An answer's body that ends with an error when its server is silent for too long, or at its deadline.
struct Timed {
    body: Incoming,
    silence: Option<Duration>,
    deadline: Option<Instant>,
    end: Option<Pin<Box<Sleep>>>,
    /// For WASI 0.3, where the response can outlive the future that holds the connection.
    _permit: Option<Arc<Lingering>>,
}

impl Body for Timed {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let me = self.get_mut();
        if me.deadline.is_some_and(|at| at <= Instant::now()) && !me.body.is_end_stream() {
            return Poll::Ready(Some(Err(Error::ConnectionReadTimeout)));
        }
        if let Poll::Ready(frame) = Pin::new(&mut me.body).poll_frame(cx) {
            me.end = None;
            return Poll::Ready(frame.map(|frame| frame.map_err(|_| Error::HttpResponseIncomplete)));
        }
        ready!(
            me.end.get_or_insert_with(|| Box::pin(sleep(within(me.deadline, me.silence)))).as_mut().poll(cx)
        );
        Poll::Ready(Some(Err(Error::ConnectionReadTimeout)))
    }
}
