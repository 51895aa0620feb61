//! Commit points of wasi:io, wasi:http and wasi:cli.

use super::files::{counted, file_permit, may_grow, stream_permit};
use super::point::{Wraps, point};
use super::sockets;
use crate::instance::{Data, Direct};
use crate::outbound::{let_task_begin, pace_write};
use crate::wasi::Growth;
use tokio::sync::OwnedSemaphorePermit;
use wasmtime::Result;
use wasmtime::component::{Resource, ResourceTable};
use wasmtime_wasi::I32Exit;
use wasmtime_wasi::p2::bindings::io::poll::{Host as PollHost, HostPollable};
use wasmtime_wasi::p2::bindings::io::streams::{self, HostInputStream as In, HostOutputStream as Out};
use wasmtime_wasi::p2::{DynInputStream, DynOutputStream, DynPollable, StreamError, StreamResult};
use wasmtime_wasi_http::WasiHttpView;
use wasmtime_wasi_http::p2::HttpResult;
use wasmtime_wasi_http::p2::bindings::http::{outgoing_handler, types};
use wasmtime_wasi_http::p2::types::{HostOutgoingRequest, HostOutgoingResponse, HostResponseOutparam};

/// Bytes that one write to the stream of a file may have: no fewer than `check-write` permits.
const FILE_WRITE: usize = 1 << 20;

/// Bytes that are kept of the text in an error that a guest answers with.
const ERROR_TEXT: usize = 200;

type Input = Resource<DynInputStream>;
type Output = Resource<DynOutputStream>;
type Answer<T, E> = Result<(std::result::Result<T, E>,)>;

/// The error of a stream call as WIT has it; what is no error of a stream ends the guest.
fn stream<T>(table: &mut ResourceTable, result: StreamResult<T>) -> Answer<T, streams::StreamError> {
    Ok((match result {
        Ok(value) => Ok(value),
        Err(e) => Err(streams::Host::convert_stream_error(table, e)?),
    },))
}

/// The same for wasi:http.
pub(super) fn http<T>(data: &mut Data, result: HttpResult<T>) -> Answer<T, types::ErrorCode> {
    Ok((match result {
        Ok(value) => Ok(value),
        Err(e) => Err(types::Host::convert_error_code(&mut data.http(), e)?),
    },))
}

/// Whether a stream is one of the standard ones.
fn stdio(data: &Data, stream: &Output) -> bool {
    data.outputs.stdio.contains(&stream.rep())
}

fn is_response(data: &Data, stream: &Output) -> bool {
    data.outputs.responses.contains(&stream.rep())
}

/// What is written to a socket or a file leaves at once, so there the guest itself waits at the gate.
/// A file's write is to hold the permit: all that wait for one would else have found the same room.
async fn may_write(
    data: &mut Data,
    stream: &Output,
    bytes: u64,
) -> StreamResult<Option<OwnedSemaphorePermit>> {
    let Some(&direct) = data.outputs.direct.get(&stream.rep()) else { return Ok(None) };
    data.session.wait_durable().await.map_err(|error| StreamError::Trap(error.into()))?;
    if direct == Direct::Socket {
        if bytes > 0 && data.session.grant().has_send_quota() {
            Box::pin(pace_write(data.session.grant().clone(), usize::try_from(bytes).unwrap_or(usize::MAX)))
                .await;
        }
        return Ok(None);
    }
    counted(data).await;
    let permit = file_permit(data).await;
    if !may_grow(data, Growth::Bytes(bytes.min(FILE_WRITE as u64))).await {
        return Err(StreamError::LastOperationFailed(numax_os::files::disk_full().into()));
    }
    Ok(permit)
}

/// Whether a stream leads to a socket, and its module has `bytes_sent_per_sec`.
fn is_paced(data: &Data, stream: &Output) -> bool {
    data.session.grant().has_send_quota() && data.outputs.direct.get(&stream.rep()) == Some(&Direct::Socket)
}

/// A splice into a socket that is paced by its bytes, which are known only once they are read.
async fn paced_splice(
    data: &mut Data,
    output: Output,
    input: Input,
    most: u64,
    blocks: bool,
) -> StreamResult<u64> {
    let stream = data.table.get_mut(&output)?;
    let most = most.min(if blocks { stream.write_ready().await? } else { stream.check_write()? } as u64);
    let bytes = match blocks {
        _ if most == 0 => return Ok(0),
        true => In::blocking_read(&mut data.table, input, most).await?,
        false => In::read(&mut data.table, input, most)?,
    };
    let length = bytes.len() as u64;
    may_write(data, &output, length).await?;
    let stream = data.table.get_mut(&output)?;
    match blocks {
        true => stream.blocking_write_and_flush(bytes.into()).await?,
        false => stream.write(bytes.into())?,
    }
    Ok(length)
}

/// Waits for one of these, and meanwhile ends attempts to connect that take too long.
async fn poll(data: &mut Data, list: Vec<Resource<DynPollable>>) -> Result<Vec<u32>> {
    // What is made of the list while it waits, and then the answer.
    data.session.must_hold_answer(2 * size_of_val(&list[..]))?;
    while let Some(end) = data.sockets.deadline() {
        let list = list.iter().map(|pollable| Resource::new_borrow(pollable.rep())).collect();
        match tokio::time::timeout_at(end, PollHost::poll(&mut data.table, list)).await {
            Ok(ready) => return ready,
            Err(_) => sockets::expire(data)?,
        }
    }
    PollHost::poll(&mut data.table, list).await
}

pub(super) fn add_to_linker(l: &mut Wraps<'_>) -> Result<()> {
    waits(l)?;
    output_streams(l)?;
    requests_and_responses(l)?;
    exit(l)
}

fn waits(l: &mut Wraps<'_>) -> Result<()> {
    point!(l, "wasi:io/poll", "poll", |d, list: Vec<Resource<DynPollable>>| Ok((poll(d, list).await?,)));
    point!(l, "wasi:io/poll", "[method]pollable.block", |d, p: Resource<DynPollable>| {
        match d.sockets.deadline() {
            Some(_) => poll(d, vec![p]).await.map(drop),
            None => HostPollable::block(&mut d.table, p).await,
        }
    });
    point!(l, "wasi:io/streams", "[method]input-stream.blocking-read", |d, i: Input, n: u64| {
        let r = In::blocking_read(&mut d.table, i, n).await;
        stream(&mut d.table, r)
    });
    point!(l, "wasi:io/streams", "[method]input-stream.blocking-skip", |d, i: Input, n: u64| {
        let r = In::blocking_skip(&mut d.table, i, n).await;
        stream(&mut d.table, r)
    });
    Ok(())
}

/// A call of an output stream, once the stream may be written to.
macro_rules! written {
    ($d:ident, $o:ident, $bytes:expr, $call:expr) => {{
        let handle = $o.rep();
        let r = match may_write($d, &$o, $bytes).await {
            Ok(permit) => {
                let r = $call;
                // A write to a file goes on after its call. It keeps its place, or any number would have found the same room.
                if permit.is_some() {
                    $d.table.get_mut(&Output::new_borrow(handle))?.ready().await;
                }
                r
            }
            Err(e) => Err(e),
        };
        stream(&mut $d.table, r)
    }};
}

fn output_streams(l: &mut Wraps<'_>) -> Result<()> {
    point!(l, "wasi:io/streams", "[method]output-stream.write", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output, b: Vec<u8>| {
        // wasmtime would take any length for a file.
        if d.outputs.direct.get(&o.rep()) == Some(&Direct::File) && b.len() > FILE_WRITE {
            wasmtime::bail!("a write of {} bytes exceeds what check-write permitted", b.len());
        }
        written!(d, o, b.len() as u64, Out::write(&mut d.table, o, b))
    });
    point!(l, "wasi:io/streams", "[method]output-stream.write-zeroes", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output, n: u64| {
        written!(d, o, n, Out::write_zeroes(&mut d.table, o, n))
    });
    point!(l, "wasi:io/streams", "[method]output-stream.blocking-write-and-flush", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output, b: Vec<u8>| {
        written!(d, o, b.len() as u64, Out::blocking_write_and_flush(&mut d.table, o, b).await)
    });
    point!(l, "wasi:io/streams", "[method]output-stream.blocking-write-zeroes-and-flush", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output, n: u64| {
        written!(d, o, n, Out::blocking_write_zeroes_and_flush(&mut d.table, o, n).await)
    });
    point!(l, "wasi:io/streams", "[method]output-stream.flush", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output| {
        let r = Out::flush(&mut d.table, o);
        stream(&mut d.table, r)
    });
    point!(l, "wasi:io/streams", "[method]output-stream.blocking-flush", unless stdio(d, &o), responds is_response(d, &o), |d, o: Output| {
        let _permit = stream_permit(d, o.rep()).await;
        let r = Out::blocking_flush(&mut d.table, o).await;
        stream(&mut d.table, r)
    });
    // A splice into a standard stream waits for the other side like any read: it stays a point.
    point!(l, "wasi:io/streams", "[method]output-stream.splice", |d, o: Output, i: Input, n: u64| {
        if is_paced(d, &o) {
            let r = paced_splice(d, o, i, n, false).await;
            return stream(&mut d.table, r);
        }
        written!(d, o, n, Out::splice(&mut d.table, o, i, n))
    });
    point!(
        l,
        "wasi:io/streams",
        "[method]output-stream.blocking-splice",
        |d, o: Output, i: Input, n: u64| {
            if is_paced(d, &o) {
                let r = paced_splice(d, o, i, n, true).await;
                return stream(&mut d.table, r);
            }
            // Without the permit: the other side may take as long as it likes.
            let r = match may_write(d, &o, n).await.map(drop) {
                Ok(()) => Out::blocking_splice(&mut d.table, o, i, n).await,
                Err(e) => Err(e),
            };
            stream(&mut d.table, r)
        }
    );
    Ok(())
}

type Request = Resource<HostOutgoingRequest>;
type Options = Option<Resource<types::RequestOptions>>;
type Response = std::result::Result<Resource<HostOutgoingResponse>, types::ErrorCode>;

fn requests_and_responses(l: &mut Wraps<'_>) -> Result<()> {
    point!(l, "wasi:http/outgoing-handler", "handle", |d, request: Request, options: Options| {
        // No path means the empty path, which wasmtime would refuse.
        d.table.get_mut(&request)?.path_with_query.get_or_insert_default();
        // The options are given away, and wasmtime leaves them in the table: an instance that lives long would fill its module's memory.
        let lent = options.as_ref().map(|options| Resource::new_borrow(options.rep()));
        let r = outgoing_handler::Host::handle(&mut d.http(), request, lent);
        options.map(|options| d.table.delete(options)).transpose()?;
        let_task_begin().await;
        http(d, r)
    });
    point!(
        l,
        "wasi:http/types",
        "[static]response-outparam.set",
        unless roll_back_if(fails(&d.table, &r), d).await?,
        responds true,
        |d, out: Resource<HostResponseOutparam>, r: Response| {
            types::HostResponseOutparam::set(&mut d.http(), out, r.map_err(shortened))
        }
    );
    Ok(())
}

/// An error with the beginning of its text. That can have megabytes, which would be written out for the log in no module's time or memory.
fn shortened(mut code: types::ErrorCode) -> types::ErrorCode {
    use types::ErrorCode as E;
    let text = match &mut code {
        E::DnsError(about) => &mut about.rcode,
        E::TlsAlertReceived(about) => &mut about.alert_message,
        E::HttpRequestHeaderSize(Some(about))
        | E::HttpRequestTrailerSize(about)
        | E::HttpResponseHeaderSize(about)
        | E::HttpResponseTrailerSize(about) => &mut about.field_name,
        E::HttpResponseTransferCoding(text) | E::HttpResponseContentCoding(text) | E::InternalError(text) => {
            text
        }
        _ => return code,
    };
    *text = text.as_ref().map(|text| text[..text.floor_char_boundary(ERROR_TEXT)].to_owned());
    code
}

/// Whether an answer says that the server has failed: then what led to it was for nothing.
fn fails(table: &ResourceTable, response: &Response) -> bool {
    let status = response.as_ref().ok().and_then(|response| Some(table.get(response).ok()?.status));
    status.is_none_or(|status| status.as_u16() >= 500)
}

/// `exit(ok)` is a return and commits; any other exit is a failure and rolls the turn back.
fn exit(l: &mut Wraps<'_>) -> Result<()> {
    point!(l, "wasi:cli/exit", "exit", unless roll_back_if(status.is_err(), d).await?, responds true, |d, status: std::result::Result<(), ()>| {
        let _ = d;
        Err::<(), _>(exited(if status.is_ok() { 0 } else { 1 }))
    });
    point!(l, "wasi:cli/exit", "exit-with-code", unless roll_back_if(code != 0, d).await?, responds true, |d, code: u8| {
        let _ = d;
        Err::<(), _>(exited(i32::from(code)))
    });
    Ok(())
}

async fn roll_back_if(failed: bool, data: &mut Data) -> Result<bool> {
    if failed {
        data.session.fail_turn().await?;
    }
    Ok(failed)
}

fn exited(code: i32) -> wasmtime::Error {
    wasmtime::Error::from(I32Exit(code))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_beginning_of_an_errors_text_is_kept() {
        let code = shortened(types::ErrorCode::InternalError(Some(format!("x{}", "ü".repeat(1 << 20)))));
        assert!(matches!(code, types::ErrorCode::InternalError(Some(text)) if text.len() == ERROR_TEXT - 1));
    }
}
