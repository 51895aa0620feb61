//! A command on its way from a node to whoever asked for it: pieces of its output, each behind the stream's number and its
//! length, and its end.

use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::{BufMut, Bytes, BytesMut};
use http_body::{Body, Frame};
use numax_api_types::Problem;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc::{self, Receiver, Sender};

/// The media type of this format.
pub(crate) const FRAMES: &str = "application/vnd.numax.frames";

/// Bytes of the number and the length.
const HEAD: usize = 5;

/// The number of the end; those of standard output and error are 1 and 2.
const END: u8 = 0;

/// Pieces that wait for their reader before the guest does.
const WAITING: usize = 8;

/// How a command ended.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Ended {
    Code(i32),
    Problem(Problem),
}

type Asked = dyn Future<Output = Result<i32, Problem>> + Send;

/// A running command as the body of an answer. It runs while that is sent, and ends with it.
pub(crate) struct Running {
    command: Option<Pin<Box<Asked>>>,
    output: [Receiver<Bytes>; 2],
    ended: Option<Ended>,
}

impl Running {
    pub(crate) fn start<F>(run: impl FnOnce([Sender<Bytes>; 2]) -> F) -> Self
    where
        F: Future<Output = Result<i32, Problem>> + Send + 'static,
    {
        let (out, stdout) = mpsc::channel(WAITING);
        let (err, stderr) = mpsc::channel(WAITING);
        let command = Box::pin(run([out, err]));
        Self { command: Some(command), output: [stdout, stderr], ended: None }
    }
}

impl Body for Running {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if let Some(command) = &mut self.command
            && let Poll::Ready(ended) = command.as_mut().poll(cx)
        {
            self.command = None;
            self.ended = Some(ended.map_or_else(Ended::Problem, Ended::Code));
        }
        for (number, output) in (1..).zip(&mut self.output) {
            // `poll_recv` is also pending when the task has had its share of time, and the end would overtake output.
            let next =
                output.try_recv().map_or_else(|_| output.poll_recv(cx), |bytes| Poll::Ready(Some(bytes)));
            if let Poll::Ready(Some(bytes)) = next {
                return Poll::Ready(Some(Ok(piece(number, &bytes))));
            }
        }
        if self.command.is_some() {
            return Poll::Pending;
        }
        let end = self.ended.take().and_then(|ended| serde_json::to_vec(&ended).ok());
        Poll::Ready(end.map(|end| Ok(piece(END, &end))))
    }
}

fn piece(number: u8, bytes: &[u8]) -> Frame<Bytes> {
    let mut out = BytesMut::with_capacity(HEAD + bytes.len());
    out.put_u8(number);
    // The node gives pieces of 64 KiB.
    out.put_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
    out.put_slice(bytes);
    Frame::data(out.freeze())
}

/// Takes the pieces out of what has come, and tells `print` of each; answers the end, if that has come.
pub(crate) fn read(come: &mut BytesMut, print: &mut impl FnMut(u8, &[u8])) -> Option<Ended> {
    while let Some(([number, a, b, c, d], rest)) = come.split_first_chunk::<HEAD>() {
        let number = *number;
        let len = u32::from_be_bytes([*a, *b, *c, *d]) as usize;
        if rest.len() < len {
            return None;
        }
        let piece = come.split_to(HEAD + len).split_off(HEAD);
        if number == END {
            return serde_json::from_slice(&piece).ok();
        }
        print(number, &piece);
    }
    None
}
