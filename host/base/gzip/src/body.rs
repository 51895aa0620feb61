//! A response body that is compressed while it is sent.

use crate::Encoder;
use bytes::Bytes;
use http_body::{Body, Frame};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

/// The data of another body, in gzip. Each frame is passed on at once. Trailers are dropped.
#[derive(Debug)]
pub struct GzipBody<B> {
    plain: B,
    /// What is left of its last frame.
    rest: Bytes,
    /// None after the end.
    encoder: Option<Encoder>,
}

impl<B> GzipBody<B> {
    /// Wraps a body. Its response needs [`mark_encoded`](crate::mark_encoded).
    pub fn new(plain: B) -> Self {
        Self { plain, rest: Bytes::new(), encoder: Some(Encoder::default()) }
    }
}

impl<B: Body<Data = Bytes> + Unpin> Body for GzipBody<B> {
    type Data = Bytes;
    type Error = B::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, B::Error>>> {
        let this = self.get_mut();
        let Some(encoder) = &mut this.encoder else { return Poll::Ready(None) };
        while this.rest.is_empty() {
            match ready!(Pin::new(&mut this.plain).poll_frame(cx)?) {
                Some(frame) => this.rest = frame.into_data().unwrap_or_default(),
                None => return Poll::Ready(this.encoder.take().map(|it| Ok(Frame::data(it.finish())))),
            }
        }
        Poll::Ready(Some(Ok(Frame::data(encoder.encode(&mut this.rest)))))
    }

    fn is_end_stream(&self) -> bool {
        self.encoder.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt, stream};
    use http_body_util::{BodyExt, StreamBody};
    use std::io::read_to_string;

    fn collect(frames: Vec<Result<&str, &'static str>>) -> Result<Bytes, &'static str> {
        let frames =
            frames.into_iter().map(|frame| frame.map(|text| Frame::data(Bytes::from(text.to_owned()))));
        let body = GzipBody::new(StreamBody::new(stream::iter(frames)));
        Ok(body.collect().now_or_never().unwrap()?.to_bytes())
    }

    #[test]
    fn a_body_arrives_whole_or_fails() {
        let long = "a line of text\n".repeat(10_000);
        let encoded = collect(vec![Ok("first"), Ok(""), Ok(&long)]).unwrap();
        assert!(encoded.len() < long.len() / 10);
        assert!(
            read_to_string(flate2::read::GzDecoder::new(&encoded[..])).unwrap() == format!("first{long}")
        );
        assert_eq!(collect(vec![Ok(&long), Err("the file has changed")]), Err("the file has changed"));
    }
}
