//! The y-websocket messages of editors.

use bytes::Bytes;
use numax_live::Frame;

/// Whatever the host accepts and passes on, with or without a name, other nodes can parse again.
pub(crate) fn frame(input: Bytes) -> bool {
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
    ["\0\0\x01\0", "\0\x01\x02\0\0", "\0\x02\x02\0\0", "\x01\x0f\x01\x07\x01\x0b{\"user\":{}}", "\x03"]
        .map(Bytes::from)
        .into()
}
