//! The y-websocket and hocuspocus messages of editors.

use bytes::Bytes;
use numax_live::hocuspocus::{Address, Request};
use numax_live::{Frame, Receipts};

/// Reads the input in both protocols.
pub(crate) fn frame(input: Bytes) -> bool {
    y_websocket(input.clone()) | hocuspocus(input)
}

/// A reply goes to the address that the message came from, and one message earns at most one receipt.
fn hocuspocus(input: Bytes) -> bool {
    let Ok((address, payload)) = Address::split(input.clone()) else { return false };
    assert_eq!([&address.encode()[..], &payload].concat(), input);
    assert!(!address.document().is_empty());
    let request = Request::decode(&payload);
    let Ok(Request::Frame { is_sync_response }) = request else { return request.is_ok() };
    let Ok(frame) = Frame::decode(payload.clone()) else { return false };
    assert_eq!(is_sync_response, matches!(frame, Frame::SyncResponse(_)));
    let mut receipts = Receipts::default();
    receipts.count(&Frame::SyncRequest(input));
    receipts.count(&Frame::SyncResponse(Bytes::new()));
    assert_eq!(receipts.take(), Some(1));
    receipts.count(&frame);
    assert!(matches!(receipts.take(), Some(0 | 1)));
    y_websocket(payload)
}

/// Whatever the host accepts and passes on, with or without a name, other nodes can parse again.
fn y_websocket(input: Bytes) -> bool {
    let Ok(frame) = Frame::decode(input) else { return false };
    assert_eq!(Frame::decode(frame.encode()).unwrap(), frame);
    if let Frame::Cursors(cursors) = frame {
        let named =
            Frame::Cursors(cursors.into_iter().filter_map(|cursor| cursor.named("\"Ada\"")).collect());
        assert_eq!(Frame::decode(named.encode()).unwrap(), named);
    }
    true
}

pub(crate) fn seeds() -> Vec<Bytes> {
    let shared =
        ["\0\0\x01\0", "\0\x01\x02\0\0", "\0\x02\x02\0\0", "\x01\x0f\x01\x07\x01\x0b{\"user\":{}}", "\x03"];
    let own = ["\x02\0\x05token\x054.8.0", "\x05\x02hi", "\x07", "\0\x02\x04\x01\x01\x07\x05"];
    let addressed = shared.iter().chain(&own).map(|payload| Bytes::from(format!("\x06plan\0s{payload}")));
    shared.map(Bytes::from).into_iter().chain(addressed).collect()
}
