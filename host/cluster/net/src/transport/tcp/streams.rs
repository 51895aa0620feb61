//! The streams of one TCP connection, without I/O: which record is sent next, and what an arriving one does.
//!
//! A sender has credit for what the receiver has room for, stream by stream. So the socket can always be read, and a
//! stream that nobody takes from holds up no other.

use std::collections::{BTreeMap, VecDeque};

use bytes::{Bytes, BytesMut};

use super::record::{MAX_DATA, Record};
use crate::close::{CloseCode, Closed};
use crate::transport::rank;

/// The credit that a stream begins with; part of the protocol. 2 MiB is a gigabit at 16 ms.
const WINDOW: usize = 2 * 1024 * 1024;
/// Streams that a peer may open: one per class, the link's own, and room for later versions.
const STREAMS: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Streams {
    sending: BTreeMap<u8, Sending>,
    receiving: BTreeMap<u8, Receiving>,
    /// Classes that the peer opened and nobody has accepted yet.
    pub(super) opened: VecDeque<u8>,
    /// Why the connection ended.
    pub(super) closed: Option<Closed>,
}

#[derive(Debug, Default)]
struct Sending {
    pieces: VecDeque<Bytes>,
    /// Sent, and not yet given back as credit.
    in_flight: usize,
    /// Bytes that it has sent more than others of its rank, lately.
    lead: usize,
    /// The end is to be sent behind the pieces.
    ends: bool,
}

#[derive(Debug, Default)]
struct Receiving {
    bytes: BytesMut,
    /// Taken, and not yet given back as credit.
    taken: usize,
    ended: bool,
}

impl Streams {
    pub(super) fn send(&mut self, class: u8, pieces: &[Bytes], ends: bool) {
        let stream = self.sending.entry(class).or_default();
        stream.pieces.extend(pieces.iter().cloned());
        stream.ends = ends;
    }

    pub(super) fn is_sent(&self, class: u8) -> bool {
        self.sending.get(&class).is_none_or(|stream| stream.pieces.is_empty() && !stream.ends)
    }

    /// What has arrived on a stream: `Some(None)` at its end, `None` if the reader has to wait.
    pub(super) fn take(&mut self, class: u8) -> Option<Option<Bytes>> {
        let stream = self.receiving.get_mut(&class)?;
        if stream.bytes.is_empty() {
            return stream.ended.then_some(None);
        }
        stream.taken += stream.bytes.len();
        Some(Some(std::mem::take(&mut stream.bytes).freeze()))
    }

    /// The record to send next: credit first, then the class of lowest rank that has something and may send it.
    pub(super) fn next_record(&mut self) -> Option<Record> {
        if let Some((class, stream)) =
            self.receiving.iter_mut().find(|(_, stream)| stream.taken >= WINDOW / 4)
        {
            let credit = u32::try_from(std::mem::take(&mut stream.taken)).unwrap_or(u32::MAX);
            return Some(Record::Credit(*class, credit));
        }
        let ready = self.sending.iter_mut().filter(|(_, stream)| match stream.pieces.is_empty() {
            true => stream.ends,
            false => stream.in_flight < WINDOW,
        });
        let (&class, stream) = ready.min_by_key(|(class, stream)| (rank(**class), stream.lead))?;
        let Some(piece) = stream.pieces.front_mut() else {
            stream.ends = false;
            return Some(Record::End(class));
        };
        let data = piece.split_to(piece.len().min(WINDOW - stream.in_flight).min(MAX_DATA));
        if piece.is_empty() {
            stream.pieces.pop_front();
        }
        stream.in_flight += data.len();
        for (other, stream) in self.sending.iter_mut().filter(|(other, _)| rank(**other) == rank(class)) {
            stream.lead = match *other == class {
                true => MAX_DATA.min(stream.lead + data.len()),
                false => stream.lead.saturating_sub(data.len()),
            };
        }
        Some(Record::Data(class, data))
    }

    /// Takes in a record of the peer; an error ends the connection.
    pub(super) fn receive(&mut self, record: Record) -> Result<(), Closed> {
        match record {
            Record::Data(class, data) => {
                let stream = self.receiving(class)?;
                if stream.taken + stream.bytes.len() + data.len() > WINDOW {
                    return Err(malformed("it sent more than its flow control credit allows"));
                }
                stream.bytes.extend_from_slice(&data);
            }
            Record::End(class) => self.receiving(class)?.ended = true,
            Record::Credit(class, credit) => {
                let stream = self.sending.entry(class).or_default();
                let left =
                    usize::try_from(credit).ok().and_then(|credit| stream.in_flight.checked_sub(credit));
                stream.in_flight = left
                    .ok_or_else(|| malformed("it granted flow control credit for data that was not sent"))?;
            }
            Record::KeepAlive => {}
            Record::Close(code, reason) => return Err(Closed::peer(code, &reason)),
        }
        Ok(())
    }

    fn receiving(&mut self, class: u8) -> Result<&mut Receiving, Closed> {
        if !self.receiving.contains_key(&class) {
            if self.receiving.len() == STREAMS {
                return Err(malformed("it opened too many streams"));
            }
            self.opened.push_back(class);
        }
        let stream = self.receiving.entry(class).or_default();
        if stream.ended { Err(malformed("it sent data on a stream that it had closed")) } else { Ok(stream) }
    }
}

pub(super) fn malformed(what: impl Into<String>) -> Closed {
    Closed::here(CloseCode::MALFORMED, what)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_class_overtakes_and_a_full_window_holds_up_only_its_own() {
        let mut here = Streams::default();
        let mut there = Streams::default();
        here.send(1, &[vec![0; WINDOW + 1].into()], false);
        there.receive(here.next_record().unwrap()).unwrap();
        here.send(0, &["ping".into()], false);
        here.send(255, &["revoked".into()], false);
        assert_eq!(here.next_record(), Some(Record::Data(255, "revoked".into())));
        assert_eq!(here.next_record(), Some(Record::Data(0, "ping".into())));
        here.send(2, &["late".into()], false);
        while let Some(record) = here.next_record() {
            there.receive(record).unwrap();
        }
        assert!(here.is_sent(2) && !here.is_sent(1));
        assert_eq!(there.take(1).flatten().unwrap().len(), WINDOW);
        here.receive(there.next_record().unwrap()).unwrap();
        assert_eq!(here.next_record(), Some(Record::Data(1, vec![0].into())));
    }

    #[test]
    fn a_peer_cannot_make_us_hold_more_than_the_windows() {
        let data = |class, length| Record::Data(class, vec![0; length].into());
        for (records, what) in [
            (vec![data(1, WINDOW), data(1, 1)], "more than its flow control credit"),
            ((0..=8).map(|class| data(class, 1)).collect(), "too many streams"),
            (vec![Record::End(1), data(1, 1)], "had closed"),
            (vec![Record::Credit(1, 1)], "data that was not sent"),
        ] {
            let mut streams = Streams::default();
            let closed = records.into_iter().try_for_each(|record| streams.receive(record)).unwrap_err();
            assert!(closed.to_string().contains(what), "{closed}");
        }
    }

    #[test]
    fn small_messages_do_not_wait_for_a_flood_of_another_class() {
        for (flood, small) in [(1, 2), (2, 1)] {
            let mut here = Streams::default();
            here.send(flood, &[vec![0; 4 * MAX_DATA].into()], false);
            here.send(small, &vec!["hello".into(); 100], false);
            (0..102).for_each(|_| drop(here.next_record()));
            assert!(here.is_sent(small) && !here.is_sent(flood));
        }
    }
}
