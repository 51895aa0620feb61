//! What is sent inside TLS: records of kind (`u8`), class (`u8`), length (`u16`, big endian) and payload.

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The bytes of a TLS record that we send, and at most of a record in it. The peer sees nothing of either until it is complete,
/// and takes two seconds of silence for a failure. This size arrives in one second at 32 kbit/s.
pub(super) const RECORD_BYTES: usize = 4 * 1024;
/// The most data in a record that we send.
pub(super) const MAX_DATA: usize = RECORD_BYTES - HEAD;
const HEAD: usize = 4;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Record {
    /// The next bytes of the sender's stream of a class. The first such record opens it.
    Data(u8, Bytes),
    /// The end of the sender's stream of a class.
    End(u8),
    /// The sender has room for so many more bytes of a class.
    Credit(u8, u32),
    /// The sender is still there.
    KeepAlive,
    /// The last record, with a close code and a reason.
    Close(u32, Bytes),
}

impl Record {
    pub(super) fn encode(&self, out: &mut BytesMut) {
        let (kind, class, number, bytes): (u8, u8, Option<u32>, &[u8]) = match self {
            Self::Data(class, bytes) => (0, *class, None, bytes),
            Self::End(class) => (1, *class, None, &[]),
            Self::Credit(class, bytes) => (2, *class, Some(*bytes), &[]),
            Self::KeepAlive => (3, 0, None, &[]),
            Self::Close(code, reason) => (4, 0, Some(*code), &reason[..reason.len().min(MAX_DATA)]),
        };
        out.put_slice(&[kind, class]);
        out.put_u16(u16::try_from(number.map_or(0, |_| 4) + bytes.len()).unwrap_or(u16::MAX));
        number.into_iter().for_each(|number| out.put_u32(number));
        out.put_slice(bytes);
    }

    /// Takes the first record, if all of it is there.
    pub(crate) fn decode(input: &mut BytesMut) -> Result<Option<Self>, String> {
        let Some(&[kind, class, high, low]) = input.first_chunk() else { return Ok(None) };
        let length = usize::from(u16::from_be_bytes([high, low]));
        if input.len() < HEAD + length {
            return Ok(None);
        }
        input.advance(HEAD);
        let mut payload = input.split_to(length).freeze();
        Ok(Some(match (kind, length) {
            (0, _) => Self::Data(class, payload),
            (1, 0) => Self::End(class),
            (2, 4) => Self::Credit(class, payload.get_u32()),
            (3, 0) => Self::KeepAlive,
            (4, 4..) => Self::Close(payload.get_u32(), payload),
            _ => return Err(format!("it sent an invalid record of kind {kind} with {length} bytes")),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn golden_bytes() {
        for (record, bytes) in [
            (Record::Data(1, "ab".into()), &b"\x00\x01\0\x02ab"[..]),
            (Record::End(2), b"\x01\x02\0\0"),
            (Record::Credit(1, 258), b"\x02\x01\0\x04\0\0\x01\x02"),
            (Record::KeepAlive, b"\x03\0\0\0"),
            (Record::Close(7, "x".into()), b"\x04\0\0\x05\0\0\0\x07x"),
        ] {
            let mut out = BytesMut::new();
            record.encode(&mut out);
            assert_eq!(out, bytes);
            for cut in 0..bytes.len() {
                assert_eq!(Record::decode(&mut bytes[..cut].into()), Ok(None));
            }
            assert_eq!(Record::decode(&mut out), Ok(Some(record)));
        }
    }
}
