//! How many receipts a hocuspocus provider expects.
//!
//! A receipt names no edit. The provider only counts: a sync request sets its counter to 1, an edit adds 1, a receipt
//! subtracts 1, and 0 means "saved". After a reconnect it also sends the edits that it queued while offline, which the
//! counter no longer includes. A receipt for one of those would confirm a later edit that may not even have arrived.
//!
//! The state vector in the sync request tells the two kinds apart, because it covers exactly the earlier edits. An edit
//! that only deletes does not show in a state vector. If its neighbours do not settle the question, the count is unknown.

use crate::frame::Frame;
use bytes::Bytes;
use numax_crdt::CodecError;
use numax_crdt::codec::Reader;

/// The server's copy of one provider's counter.
#[derive(Debug, Default)]
pub struct Receipts {
    /// From the provider's latest sync request.
    vector: Bytes,
    /// The next sync response earns the receipt for that request.
    awaits_response: bool,
    /// The provider sends its whole queue before its first sync response.
    is_past_queue: bool,
    has_queued_edit: bool,
    deletes_before_queue: bool,
    deletes_after_queue: bool,
    owed: usize,
}

impl Receipts {
    /// Counts a message that the server has accepted.
    pub fn count(&mut self, frame: &Frame) {
        match frame {
            // The queue can hold an old request too.
            Frame::SyncRequest(_) if self.awaits_response && !self.is_past_queue => {}
            Frame::SyncRequest(vector) => {
                (self.vector, self.awaits_response, self.owed) = (vector.clone(), true, 0);
            }
            Frame::SyncResponse(_) => {
                self.is_past_queue = true;
                self.owed += usize::from(std::mem::take(&mut self.awaits_response));
            }
            Frame::Update(update) => match first_insertion(update) {
                Some((client, clock)) if clock < clock_of(&self.vector, client).unwrap_or(0) => {
                    self.has_queued_edit = true;
                    // The queue arrives in one piece, so deletions between two queued edits were queued too.
                    self.deletes_after_queue &= self.is_past_queue;
                }
                Some(_) => self.owed += 1,
                None if self.is_past_queue => self.owed += 1,
                None if self.has_queued_edit => self.deletes_after_queue = true,
                None => self.deletes_before_queue = true,
            },
            Frame::Cursors(_) | Frame::CursorQuery => {}
        }
    }

    /// Takes the number of receipts to send once all edits so far are durable.
    /// Returns None if the count is unknown. Only a new connection resets it.
    pub fn take(&mut self) -> Option<usize> {
        if self.awaits_response || !self.is_past_queue {
            return Some(0);
        }
        let is_known = !self.deletes_before_queue && !self.deletes_after_queue;
        is_known.then(|| std::mem::take(&mut self.owed))
    }
}

/// The client and clock of an update's first struct.
fn first_insertion(update: &[u8]) -> Option<(u64, u64)> {
    let mut reader = Reader::borrowing(update);
    let mut next = || reader.varint("update").ok();
    let clients = next()?;
    let _structs = next()?;
    let client = next()?;
    let clock = next()?;
    (clients > 0).then_some((client, clock))
}

fn clock_of(vector: &[u8], wanted: u64) -> Result<u64, CodecError> {
    let mut reader = Reader::borrowing(vector);
    for _ in 0..reader.varint("clients")? {
        let client = reader.varint("client")?;
        let clock = reader.varint("clock")?;
        if client == wanted {
            return Ok(clock);
        }
    }
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn receipts_for(messages: &str) -> Option<usize> {
        let mut receipts = Receipts::default();
        for message in messages.split(' ') {
            receipts.count(&match message {
                "request" => Frame::SyncRequest(vec![2, 9, 1, 7, 5].into()),
                "response" => Frame::SyncResponse(vec![0, 0].into()),
                "queued" => Frame::Update(vec![1, 1, 7, 4].into()),
                "new" => Frame::Update(vec![1, 1, 7, 5].into()),
                _ => Frame::Update(vec![0, 1, 7, 1, 0, 1].into()),
            });
        }
        receipts.take()
    }

    #[test]
    fn receipts_match_the_counter_of_the_provider() {
        for (messages, expected) in [
            ("request new", Some(0)),
            ("request response new delete", Some(3)),
            ("request new queued delete queued new response", Some(3)),
            ("request response new response", Some(2)),
            ("request response new request delete response", Some(2)),
            ("request new request response", Some(2)),
            ("request delete queued response", None),
            ("request queued delete response queued", None),
        ] {
            assert_eq!(receipts_for(messages), expected, "{messages}");
        }
    }
}
