//! Wraps the functions that take a body out of a message, or put one in.
//!
//! If a new message gets the stream of a received body, wasmtime 48 connects the two directly. That drops the bytes which
//! it has buffered after a partial read. So such a stream is relayed through another one.

use super::TYPES;
use crate::instance::Data;
use crate::linker::headers::counted;
use crate::linker::wrap::must_exist;
use crate::wasi::WAITING;
use bytes::Bytes;
use numax_limits::Reservation;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::sync::mpsc;
use tokio_util::sync::PollSender;
use wasmtime::component::{
    Access, Destination, FutureReader, Linker, Resource, Source, StreamConsumer, StreamProducer,
    StreamReader, StreamResult,
};
use wasmtime::{AsContextMut, Result, StoreContextMut};
use wasmtime_wasi_http::p3::bindings::http::types::{
    ErrorCode, HostRequestWithStore, HostResponseWithStore, Request, RequestOptions, Response,
};
use wasmtime_wasi_http::{FieldMap, WasiHttp, WasiHttpView};

/// Bytes that a relay copies at once.
const CHUNK: usize = 64 << 10;

type Store<'a> = StoreContextMut<'a, Data>;
type Contents = StreamReader<u8>;
type Fields = Resource<FieldMap>;
type Outcome = FutureReader<Result<(), ErrorCode>>;
type Trailers = FutureReader<Result<Option<Fields>, ErrorCode>>;
type NewRequest = (Fields, Option<Contents>, Trailers, Option<Resource<RequestOptions>>);
type NewResponse = (Fields, Option<Contents>, Trailers);

pub(super) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    for name in ["request.new", "response.new", "request.consume-body", "response.consume-body"] {
        must_exist(l, TYPES, &format!("[static]{name}"))?;
    }
    let mut l = l.instance(TYPES)?;
    l.func_wrap("[static]request.new", |mut cx, (headers, contents, trailers, options): NewRequest| {
        let contents = contents.map(|contents| relay_if_received(&mut cx, contents)).transpose()?;
        let (request, sent) = HostRequestWithStore::new(http(&mut cx), headers, contents, trailers, options)?;
        // A request with options does not take the place of its headers in the table.
        Ok(((counted(cx.data_mut(), request)?, sent),))
    })?;
    l.func_wrap("[static]response.new", |mut cx, (headers, contents, trailers): NewResponse| {
        let contents = contents.map(|contents| relay_if_received(&mut cx, contents)).transpose()?;
        Ok((HostResponseWithStore::new(http(&mut cx), headers, contents, trailers)?,))
    })?;
    l.func_wrap(
        "[static]request.consume-body",
        |mut cx, (request, outcome): (Resource<Request>, Outcome)| {
            let (contents, trailers) = HostRequestWithStore::consume_body(http(&mut cx), request, outcome)?;
            Ok(((note_received(&mut cx, contents)?, trailers),))
        },
    )?;
    l.func_wrap(
        "[static]response.consume-body",
        |mut cx, (response, outcome): (Resource<Response>, Outcome)| {
            let (contents, trailers) = HostResponseWithStore::consume_body(http(&mut cx), response, outcome)?;
            Ok(((note_received(&mut cx, contents)?, trailers),))
        },
    )
}

fn http<'a>(store: &'a mut Store<'_>) -> Access<'a, Data, WasiHttp> {
    Access::<Data, WasiHttp>::new(store.as_context_mut(), Data::http)
}

/// wasmtime reuses the ids of streams, which bounds the list. An outdated entry only causes a needless relay.
fn note_received(store: &mut Store<'_>, contents: Contents) -> Result<Contents> {
    let stream = contents.try_into_stream_any(&mut *store)?;
    let received = &mut store.data_mut().concurrent.received_bodies;
    if !received.contains(&stream) {
        received.push(stream.clone());
    }
    stream.try_into_stream_reader()
}

fn relay_if_received(store: &mut Store<'_>, contents: Contents) -> Result<Contents> {
    let stream = contents.try_into_stream_any(&mut *store)?;
    let received = &mut store.data_mut().concurrent.received_bodies;
    let Some(at) = received.iter().position(|known| *known == stream) else {
        return stream.try_into_stream_reader();
    };
    received.swap_remove(at);
    let memory = store.data().session.memory.reserve(WAITING)?;
    let (sender, chunks) = mpsc::channel(1);
    stream.try_into_stream_reader::<u8>()?.pipe(&mut *store, RelayInput(PollSender::new(sender)))?;
    StreamReader::new(store, RelayOutput { chunks, _memory: memory })
}

struct RelayInput(PollSender<Bytes>);

impl StreamConsumer<Data> for RelayInput {
    type Item = u8;

    fn poll_consume(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        store: Store<'_>,
        source: Source<'_, u8>,
        finish: bool,
    ) -> Poll<Result<StreamResult>> {
        let room = self.0.poll_reserve(cx);
        if room.is_pending() && finish {
            return Poll::Ready(Ok(StreamResult::Cancelled));
        }
        if ready!(room).is_err() {
            return Poll::Ready(Ok(StreamResult::Dropped));
        }
        let mut source = source.as_direct(store);
        let available = source.remaining();
        let chunk = Bytes::copy_from_slice(&available[..available.len().min(CHUNK)]);
        source.mark_read(chunk.len());
        let is_open = chunk.is_empty() || self.0.send_item(chunk).is_ok();
        Poll::Ready(Ok(if is_open { StreamResult::Completed } else { StreamResult::Dropped }))
    }
}

struct RelayOutput {
    chunks: mpsc::Receiver<Bytes>,
    _memory: Reservation,
}

impl StreamProducer<Data> for RelayOutput {
    type Item = u8;
    type Buffer = Bytes;

    fn poll_produce<'a>(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        _: Store<'a>,
        mut destination: Destination<'a, u8, Bytes>,
        finish: bool,
    ) -> Poll<Result<StreamResult>> {
        Poll::Ready(Ok(match self.chunks.poll_recv(cx) {
            Poll::Ready(Some(chunk)) => {
                destination.set_buffer(chunk);
                StreamResult::Completed
            }
            Poll::Ready(None) => StreamResult::Dropped,
            Poll::Pending if finish => StreamResult::Cancelled,
            Poll::Pending => return Poll::Pending,
        }))
    }
}
