//! Sends an HTTP/2 response one frame at a time, so that h2 buffers nothing for a stream that has given up its slot.

use super::grpc;
use super::spare::SentHeads;
use crate::clock::Clock;
use crate::headers::{allows_body, content_length};
use bytes::Bytes;
use h2::server::SendResponse;
use h2::{Error, Reason, SendStream};
use http::header::DATE;
use http::{HeaderMap, HeaderValue, Response};
use http_body::{Body, Frame};
use http_body_util::BodyExt;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::SystemTime;
use tokio::sync::oneshot;

/// The size of one DATA frame. Streams take turns by frame, so a larger chunk would make a busy stream look stalled.
const CHUNK: usize = 16 << 10;

/// Resolves when h2 has dropped the bytes that it belongs to.
type Released = oneshot::Receiver<()>;

pub(super) struct Sender<'a> {
    pub(super) clock: Clock,
    pub(super) heads: &'a SentHeads,
}

impl Sender<'_> {
    pub(super) async fn send(
        &mut self,
        response: Response<impl Body<Data = Bytes> + Unpin>,
        is_head: bool,
        respond: &mut SendResponse<Bytes>,
    ) -> Result<(), Error> {
        let (mut head, mut body) = response.into_parts();
        let length = content_length(&head.headers).or(body.size_hint().exact());
        let has_body = !is_head && allows_body(head.status);
        let mut is_empty = !has_body || length == Some(0);
        let mut first = None;
        if has_body && grpc::must_hold_head(&head.headers, length) {
            first = tokio::select! {
                biased;
                _ = poll_fn(|cx| respond.poll_reset(cx)) => return Ok(()),
                first = grpc::first_bytes(&mut body, &mut head.headers) => first?,
            };
            is_empty |= first.is_none();
        }
        if !self.heads.make_room(&head.headers) {
            return Err(Reason::ENHANCE_YOUR_CALM.into());
        }
        let now = || httpdate::fmt_http_date(SystemTime::now()).into_bytes();
        let (date, released) =
            tracked_header(head.headers.get(DATE).map_or_else(now, |date| date.as_bytes().into()))?;
        head.headers.insert(DATE, date);
        let stream = respond.send_response(Response::from_parts(head, ()), is_empty)?;
        self.wait_until_sent(released, 0).await?;
        if is_empty { Ok(()) } else { self.send_body(first, body, length, stream).await }
    }

    /// `first` are bytes that have already been taken from the body.
    async fn send_body(
        &mut self,
        mut first: Option<Bytes>,
        mut body: impl Body<Data = Bytes> + Unpin,
        mut left: Option<u64>,
        mut stream: SendStream<Bytes>,
    ) -> Result<(), Error> {
        while left != Some(0) {
            let frame = match first.take() {
                Some(bytes) => Some(Frame::data(bytes)),
                None => tokio::select! {
                    biased;
                    _ = poll_fn(|cx| stream.poll_reset(cx)) => return Ok(()),
                    frame = body.frame() => frame.transpose().map_err(|_| Reason::INTERNAL_ERROR)?,
                },
            };
            let mut bytes = match frame.map(Frame::into_data) {
                Some(Ok(bytes)) => bytes,
                Some(Err(frame)) => {
                    return self.send_trailers(frame.into_trailers().unwrap_or_default(), stream).await;
                }
                None => return stream.send_data(Bytes::new(), true),
            };
            while !bytes.is_empty() {
                let length = bytes.len().min(CHUNK);
                let (chunk, released) = tracked(bytes.split_to(length));
                left = left.map(|left| left.saturating_sub(length as u64));
                stream.send_data(chunk, left == Some(0))?;
                self.wait_until_sent(released, length).await?;
            }
        }
        Ok(())
    }

    async fn send_trailers(
        &mut self,
        mut trailers: HeaderMap,
        mut stream: SendStream<Bytes>,
    ) -> Result<(), Error> {
        if !self.heads.make_room(&trailers) {
            return Err(Reason::ENHANCE_YOUR_CALM.into());
        }
        let Some(first) = trailers.values_mut().next() else { return stream.send_data(Bytes::new(), true) };
        let released;
        (*first, released) = tracked_header(first.as_bytes().into())?;
        stream.send_trailers(trailers)?;
        Ok(self.wait_until_sent(released, 0).await?)
    }

    /// Waits until h2 has written `length` bytes. Bytes of other streams earn time too: on a slow link they take turns.
    async fn wait_until_sent(&mut self, mut released: Released, length: usize) -> Result<(), Reason> {
        let clock = &mut self.clock;
        let mut credited = clock.count_transferred(0);
        let mut has_yielded = false;
        poll_fn(|cx| {
            if Pin::new(&mut released).poll(cx).is_ready() {
                clock.progress(clock.count_transferred(length).wrapping_sub(credited));
                return Poll::Ready(Ok(()));
            }
            // The client's time starts only after the connection's task has had a turn to write.
            if !std::mem::replace(&mut has_yielded, true) {
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            while clock.wait(cx) {
                let total = clock.count_transferred(0);
                if total == credited {
                    return Poll::Ready(Err(Reason::CANCEL));
                }
                clock.progress(total.wrapping_sub(std::mem::replace(&mut credited, total)));
            }
            Poll::Pending
        })
        .await
    }
}

struct Tracked {
    bytes: Bytes,
    _release: oneshot::Sender<()>,
}

impl AsRef<[u8]> for Tracked {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

fn tracked(bytes: Bytes) -> (Bytes, Released) {
    let (_release, released) = oneshot::channel();
    (Bytes::from_owner(Tracked { bytes, _release }), released)
}

/// The value is marked sensitive, so that h2 does not keep it in its header table.
fn tracked_header(bytes: Vec<u8>) -> Result<(HeaderValue, Released), Reason> {
    let (bytes, released) = tracked(bytes.into());
    let mut value = HeaderValue::from_maybe_shared(bytes).map_err(|_| Reason::INTERNAL_ERROR)?;
    value.set_sensitive(true);
    Ok((value, released))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::connection::Direction;
    use crate::http2::spare::Spare;
    use std::time::Duration;

    #[tokio::test]
    async fn a_stream_lasts_until_its_trailers_have_left() {
        for first in ["", "1"] {
            let (client, server) = tokio::io::duplex(64 << 10);
            let (mut requests, client) = h2::client::handshake(client).await.unwrap();
            tokio::spawn(client);
            let (response, _) =
                requests.send_request(http::Request::get("http://x/").body(()).unwrap(), true).unwrap();
            let mut h2 = h2::server::handshake(server).await.unwrap();
            let stream =
                h2.accept().await.unwrap().unwrap().1.send_response(Response::new(()), false).unwrap();
            let trailers = HeaderMap::from_iter([(http::header::COOKIE, HeaderValue::from_static(first))]);
            let clock = Clock::new(Duration::from_secs(60), Default::default(), Direction::Response);
            let mut sender = Sender { clock, heads: &SentHeads::new(Spare::of(0)) };
            let mut sending = std::pin::pin!(sender.send_trailers(trailers.clone(), stream));
            for _ in 0..2 {
                assert!(poll_fn(|cx| Poll::Ready(sending.as_mut().poll(cx).is_pending())).await);
            }
            tokio::spawn(async move { h2.accept().await.is_none() });
            sending.await.unwrap();
            assert_eq!(response.await.unwrap().into_body().trailers().await.unwrap(), Some(trailers));
        }
    }
}
