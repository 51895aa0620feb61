//! The bytes of messages. Two versions of the program must read each other: a change that breaks one of these needs a new
//! version of the protocol.

use bytes::Bytes;
use numax_crdt::{CodecError, NodeId};
use numax_swim::{Accuser, Life, MAX_FACTS, MAX_UPDATES, Message, Profile, Says, Update};
use std::sync::Arc;

fn bytes(hex: &str) -> Bytes {
    let hex = hex.replace(' ', "");
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn check(message: &Message, want: &str) {
    assert_eq!(message.encode(), bytes(want), "{message:?}");
    assert_eq!(Message::decode(bytes(want)).as_ref(), Ok(message));
}

fn refused(hex: &str) -> CodecError {
    Message::decode(bytes(hex)).unwrap_err()
}

#[test]
fn messages_keep_their_bytes() {
    let update = |says| Update { node: NodeId([0x11; 32]), life: Life { began: 300, renewed: 2 }, says };
    let profile = Profile::new("n1".into(), vec!["h:1".into()], Bytes::from_static(b"f")).unwrap();
    let alive = update(Says::Alive(Arc::new(profile)));
    let suspect = update(Says::Suspect(vec![Accuser([1; 4]), Accuser([2; 4])]));
    let n11 = "11".repeat(32);
    check(&Message::Ping(1), "00 01");
    check(&Message::Pong(200), "01 c801");
    check(
        &Message::Updates(vec![alive, suspect]),
        &format!("02 02 {n11} ac02 02 00 026e31 01 03683a31 0166 {n11} ac02 02 01 02 01010101 02020202"),
    );
    check(&Message::Updates(vec![update(Says::Dead)]), &format!("02 01 {n11} ac02 02 02"));
    check(&Message::Updates(vec![update(Says::Left)]), &format!("02 01 {n11} ac02 02 03"));
    check(&Message::Digest { parts: vec![9], answer: false }, "03 01 0000000000000009");
    check(&Message::Digest { parts: vec![9, 1], answer: true }, "04 02 0000000000000009 0000000000000001");
}

#[test]
fn what_is_beyond_the_limits_is_refused_with_its_reason() {
    let n11 = "11".repeat(32);
    let alive = format!("02 01 {n11} 00 00 00 00 00");
    let long = refused(&format!("{alive} 8104 {}", "00".repeat(MAX_FACTS + 1)));
    assert_eq!(long.to_string(), "member's facts too large: 513, the limit is 512");
    let many = refused(&format!("02 41 {}", "00".repeat(35 * (MAX_UPDATES + 1))));
    assert_eq!(many.to_string(), "number of updates too large: 65, the limit is 64");
    let renewed = refused(&format!("02 01 {n11} 00 8080808010 02"));
    assert_eq!(renewed, CodecError::Malformed { what: "update" });
    for accusers in ["00", "02 02020202 01010101", "02 01010101 01010101"] {
        let error = refused(&format!("02 01 {n11} 00 00 01 {accusers}"));
        assert_eq!(error, CodecError::Malformed { what: "accusers" });
    }
    let parts = refused(&format!("03 03 {}", "00".repeat(24)));
    assert_eq!(parts, CodecError::Malformed { what: "digest of members" });
    assert_eq!(refused("07"), CodecError::Tag { what: "membership message", tag: 7 });
    assert_eq!(refused("00 01 00"), CodecError::Trailing { count: 1 });
}
