//! What is read before there is a message.

use bytes::Bytes;
use numax_net::{FrameDecoder, FrameError, PeerAddr};

/// A stream gives the same frames however it is cut. The first byte says how.
pub(crate) fn frames(input: Bytes) -> bool {
    let Some((cut, stream)) = input.split_first() else { return false };
    let read = |piece: usize| -> Result<Vec<Bytes>, FrameError> {
        let mut decoder = FrameDecoder::default();
        let mut frames = Vec::new();
        for piece in stream.chunks(piece) {
            decoder.push(input.slice_ref(piece));
            while let Some(frame) = decoder.next_frame()? {
                frames.push(frame);
            }
        }
        decoder.finish().map(|()| frames)
    };
    let whole = read(usize::MAX);
    assert_eq!(whole, read(1 + usize::from(*cut)));
    whole.is_ok()
}

pub(crate) fn frame_seeds() -> Vec<Bytes> {
    vec!["\x02\0\0\0\x03abc\0\0\0\x01d".into()]
}

pub(crate) fn record_seeds() -> Vec<Bytes> {
    vec!["\0\x01\0\x02ab\x01\x02\0\0\x02\x01\0\x04\0\0\x01\x02\x03\0\0\0\x04\0\0\x05\0\0\0\x07x".into()]
}

pub(crate) fn ready_seeds() -> Vec<Bytes> {
    vec!["\x01instance\x04shop".into()]
}

/// Members and discovery name addresses as text. One that is read prints as the same address.
pub(crate) fn address(input: Bytes) -> bool {
    let Ok(address) = String::from_utf8_lossy(&input).parse::<PeerAddr>() else { return false };
    assert_eq!(address.to_string().parse::<PeerAddr>().unwrap(), address);
    true
}

pub(crate) fn address_seeds() -> Vec<Bytes> {
    vec!["10.0.0.1:7000".into(), "[::1]:1".into(), format!("{}@a.example:9", "1f".repeat(32)).into()]
}
