//! Accepts the streams of one HTTP/2 connection, and runs each in its own task.

use super::frame_budget::{BudgetedInput, FrameBudget};
use super::queue::{Budgets, StreamQueue, Ticket};
use super::received::{Received, WINDOW};
use super::request::{copy_uri, header_count, queued_size};
use super::response::Sender;
use super::spare::SentHeads;
use crate::body::RequestBody;
use crate::clock::Clock;
use crate::connection::{Connection, Direction};
use crate::handler::Handler;
use crate::headers::content_length;
use crate::headers::join_cookies;
use crate::socket::Socket;
use crate::worker::Worker;
use bytes::Bytes;
use h2::server::{Builder, SendResponse};
use h2::{Error, Reason, RecvStream};
use http::{Method, Request, Response, StatusCode};
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Concurrent streams of one connection: the minimum that RFC 9113 recommends.
const MAX_STREAMS: u32 = 100;

/// Streams that h2 may retain for one connection. It never frees a stream that was cancelled while it waited for the
/// connection's window. At half this number the server asks the client to reconnect.
const MAX_RETAINED: usize = 10 * MAX_STREAMS as usize;

/// How long a client without streams has to acknowledge GOAWAY.
const GOAWAY_TIMEOUT: Duration = Duration::from_secs(1);

/// What the streams of a connection share.
struct Session<H> {
    worker: Arc<Worker<H>>,
    peer: SocketAddr,
    queue: Arc<StreamQueue>,
    heads: SentHeads,
}

pub(crate) async fn serve<H: Handler>(
    worker: &Arc<Worker<H>>,
    budgets: &Arc<Budgets>,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    socket: &Socket,
    peer: SocketAddr,
) -> Result<(), Error> {
    let budget = FrameBudget::default();
    let spare = budgets.spare();
    let (input, output) = tokio::io::split(stream);
    let stream = tokio::io::join(BudgetedInput::new(input, &budget, spare.clone()), output);
    let queue = StreamQueue::new(budgets.clone(), socket.connection().clone());
    let session = Arc::new(Session { worker: worker.clone(), peer, queue, heads: SentHeads::new(spare) });
    let mut serving = pin!(session.run(stream, socket, &budget));
    poll_fn(|cx| {
        budget.begin();
        serving.as_mut().poll(cx)
    })
    .await
}

impl<H: Handler> Session<H> {
    async fn run(
        self: Arc<Self>,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        socket: &Socket,
        budget: &FrameBudget,
    ) -> Result<(), Error> {
        let config = &self.worker.shared.config;
        let handshake = Builder::new()
            .max_concurrent_streams(MAX_STREAMS)
            // See `Pinned`.
            .header_table_size(0)
            // A browser that leaves a page cancels everything it has just requested.
            .max_pending_accept_reset_streams(MAX_STREAMS as usize)
            // h2 counts these over a connection's lifetime, which a proxy would exceed. `MAX_RETAINED` bounds the unsent ones.
            .max_local_error_reset_streams(None)
            .max_header_list_size(u32::try_from(config.max_head).unwrap_or(u32::MAX))
            .initial_window_size(WINDOW)
            // An unread body must not block the other streams.
            .initial_connection_window_size(WINDOW * MAX_STREAMS)
            .handshake(stream);
        let mut h2 =
            timeout(config.slow_timeout, handshake).await.map_err(|_| Reason::SETTINGS_TIMEOUT)??;
        let mut tasks = JoinSet::new();
        let mut is_closing = false;
        let mut idle_timeout = config.slow_timeout;
        loop {
            // Streams are accepted without a pause, because the decoded headers that h2 holds are in no budget.
            let next = poll_fn(|cx| {
                budget.count_streams(h2.num_wired_streams());
                match h2.num_wired_streams() {
                    ..=MAX_RETAINED => h2.poll_accept(cx),
                    _ => Some(Err(Reason::ENHANCE_YOUR_CALM.into())).into(),
                }
            });
            tokio::select! {
                biased;
                Some(_) = tasks.join_next() => continue,
                () = socket.stop.cancelled(), if !is_closing => {}
                next = next => {
                    let Some((request, respond)) = next.transpose()? else { return Ok(()) };
                    self.accept(request, respond, &mut tasks);
                    idle_timeout = config.keep_alive_timeout;
                    if is_closing || !budget.is_full() && h2.num_wired_streams() <= MAX_RETAINED / 2 {
                        continue;
                    }
                }
                () = sleep(if is_closing { GOAWAY_TIMEOUT } else { idle_timeout }), if tasks.is_empty() => {
                    // The socket's own timeout covers a response that is still buffered.
                    if is_closing && !socket.connection().owes_response() {
                        return Ok(());
                    }
                }
            }
            is_closing = true;
            h2.graceful_shutdown();
        }
    }

    /// Refuses a new stream, or spawns its task.
    fn accept(
        self: &Arc<Self>,
        mut request: Request<RecvStream>,
        mut respond: SendResponse<Bytes>,
        tasks: &mut JoinSet<()>,
    ) {
        let config = &self.worker.shared.config;
        if header_count(request.headers()) > config.max_headers {
            let mut refusal = Response::new(());
            *refusal.status_mut() = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
            // This fails if the client has cancelled the stream.
            let _ = respond.send_response(refusal, true);
            return;
        }
        let Some(uri) = copy_uri(request.uri()) else { return respond.send_reset(Reason::PROTOCOL_ERROR) };
        *request.uri_mut() = uri;
        let Some(ticket) = self.queue.enter(|| queued_size(&request, config.max_head)) else {
            return respond.send_reset(Reason::REFUSED_STREAM);
        };
        let length = content_length(request.headers());
        let request = request.map(|body| Received::new(body, length));
        tasks.spawn(self.clone().serve_stream(ticket, request, respond));
    }

    async fn serve_stream(
        self: Arc<Self>,
        ticket: Ticket,
        request: Request<Received>,
        mut respond: SendResponse<Bytes>,
    ) {
        let running = tokio::select! {
            biased;
            _ = poll_fn(|cx| respond.poll_reset(cx)) => return,
            running = self.queue.wait(ticket) => running,
        };
        let Some(running) = running else { return respond.send_reset(Reason::REFUSED_STREAM) };
        let stream = running.connection();
        let result = tokio::select! {
            biased;
            // REFUSED_STREAM tells the client that nothing has run, so that it may retry.
            () = stream.closed() => Err(if stream.is_admitted() { Reason::CANCEL } else { Reason::REFUSED_STREAM }.into()),
            // Boxed to keep the task of a queued stream small.
            result = Box::pin(self.exchange(stream, request, &mut respond)) => result,
        };
        if let Err(error) = result {
            respond.send_reset(error.reason().unwrap_or(Reason::INTERNAL_ERROR));
        }
    }

    async fn exchange(
        &self,
        stream: &Arc<Connection>,
        mut request: Request<Received>,
        respond: &mut SendResponse<Bytes>,
    ) -> Result<(), Error> {
        let config = &self.worker.shared.config;
        let exchange = stream.begin_request();
        join_cookies(request.headers_mut());
        let is_head = request.method() == Method::HEAD;
        let request = request.map(|body| RequestBody::new(body, config, stream));
        // No `100 Continue` is sent: HAProxy 2.6 drops the body of a response that it reads together with one.
        let response = tokio::select! {
            biased;
            _ = poll_fn(|cx| respond.poll_reset(cx)) => return Ok(()),
            response = self.worker.handle(request, self.peer, &exchange) => response,
        };
        let clock = Clock::new(config.slow_timeout, stream.clone(), Direction::Response);
        Sender { clock, heads: &self.heads }.send(response, is_head, respond).await
    }
}
