//! The y-websocket and hocuspocus messages of editors, and the messages about cursors between nodes.

use bytes::Bytes;
use numax_yjs_protocols::hocuspocus::{Address, FrameKind, Request};
use numax_yjs_protocols::{Frame, Presence, Receipts, Sender};
use std::time::Instant;

/// Reads the input in all three protocols.
pub(crate) fn frame(input: Bytes) -> bool {
    between_nodes(input.clone());
    y_websocket(input.clone()) | hocuspocus(input)
}

/// Whatever another node sends, editors receive only valid states.
fn between_nodes(input: Bytes) {
    let now = Instant::now();
    let mut position = 0;
    let mut presence = Presence::new(Box::new(Some), now);
    presence.receive(Sender::default(), input, now).unwrap();
    while let Some(message) = presence.read(0, &mut position) {
        assert!(matches!(Frame::decode(message), Ok(Frame::Cursors(_))));
    }
}

/// A reply goes to the address that the message came from, and one message earns at most one receipt.
fn hocuspocus(input: Bytes) -> bool {
    let Ok((address, payload)) = Address::split(input.clone()) else { return false };
    assert_eq!([&address.encode()[..], &payload].concat(), input);
    assert!(!address.document().is_empty());
    let request = Request::decode(&payload);
    let Ok(Request::Frame(kind)) = request else { return request.is_ok() };
    let Ok(frame) = Frame::decode(payload.clone()) else { return false };
    assert_eq!(kind == FrameKind::SyncResponse, matches!(frame, Frame::SyncResponse(_)));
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
            Frame::Cursors(cursors.into_iter().filter_map(|cursor| cursor.named("\"Ada\"").ok()).collect());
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
