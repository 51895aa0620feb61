//! The calling convention: arguments and results lie in buffers of the guest, and errors are negative numbers.

use crate::error::RunError;
use crate::instance::Data;
use crate::session::{CallMemory, Session, SessionError, fits};
use bytes::Bytes;
use numax_crdt::limits::{MAX_KEY, MAX_VALUE, RESERVED_PREFIX};
use std::ops::Range;
use wasmtime::Caller;

/// Largest output buffer that the ABI accepts.
pub(super) const MAX_BUFFER: usize = 1 << 20;

/// The code of every failure that has none of its own.
pub(super) const INTERNAL: i32 = -3;

/// Why a call has no result.
#[derive(Debug)]
pub(super) enum Failure {
    NotFound,
    BufferTooSmall,
    ReservedKey,
    /// The guest sees [`INTERNAL`]; the reason goes to the log.
    Internal(SessionError),
    /// The guest must not run on.
    Fatal(wasmtime::Error),
}

/// What a function answers: by default a number of bytes written, 0 for success, or 1 for true.
pub(super) type Answer<T = usize> = Result<T, Failure>;

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Failure {
        Failure::Internal(error)
    }
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        Failure::Fatal(error.into())
    }
}

pub(super) fn invalid(what: impl Into<String>) -> Failure {
    SessionError::Invalid(what.into()).into()
}

/// The number that the guest gets for an answer.
pub(super) fn code(session: &Session, function: &str, answer: Answer) -> wasmtime::Result<i32> {
    Ok(match answer {
        Ok(number) => i32::try_from(number)?,
        Err(Failure::NotFound) => -1,
        Err(Failure::BufferTooSmall) => -2,
        Err(Failure::ReservedKey) => -4,
        // Denials are logged where they are decided.
        Err(Failure::Internal(SessionError::Denied(_))) => INTERNAL,
        Err(Failure::Internal(error)) => {
            if session.grant().may_log(&[&error.to_string()]) {
                tracing::warn!(module = %session.grant().name(), "{function} answers {INTERNAL}: {error}");
            }
            INTERNAL
        }
        Err(Failure::Fatal(error)) => return Err(error),
    })
}

/// A pointer and a length, as the guest passed them: not yet checked.
#[derive(Clone, Copy)]
pub(super) struct Span {
    pub(super) ptr: u32,
    pub(super) len: u32,
}

impl Span {
    pub(super) fn len(self) -> usize {
        self.len as usize
    }

    /// Refuses an output buffer that is larger than the ABI allows.
    pub(super) fn check_capacity(self) -> Answer<()> {
        Ok(fits("output buffer", self.len(), MAX_BUFFER)?)
    }

    /// Refuses an output buffer that cannot take so many bytes.
    pub(super) fn holds(self, bytes: usize) -> Answer<()> {
        if bytes > self.len() { Err(Failure::BufferTooSmall) } else { Ok(()) }
    }

    fn first(self, bytes: usize) -> Range<usize> {
        self.ptr as usize..(self.ptr as usize).saturating_add(bytes)
    }
}

/// The guest's linear memory.
pub(super) struct Memory<'a>(pub(super) &'a mut [u8]);

impl Memory<'_> {
    pub(super) fn bytes(&self, what: &'static str, span: Span, limit: usize) -> Answer<&[u8]> {
        fits(what, span.len(), limit)?;
        self.0.get(span.first(span.len())).ok_or_else(|| outside(what))
    }

    pub(super) fn text(&self, what: &'static str, span: Span, limit: usize) -> Answer<&str> {
        str::from_utf8(self.bytes(what, span, limit)?)
            .map_err(|_| invalid(format!("the {what} is not UTF-8")))
    }

    pub(super) fn value(&self, span: Span) -> Answer<Bytes> {
        self.bytes("value", span, MAX_VALUE).map(Bytes::copy_from_slice)
    }

    /// The key of a local value: any bytes.
    pub(super) fn raw_key(&self, span: Span) -> Answer<&[u8]> {
        unreserved(self.bytes("key", span, MAX_KEY)?)
    }

    /// The key of a replicated value: text.
    pub(super) fn key(&self, span: Span) -> Answer<&str> {
        unreserved(self.text("key", span, MAX_KEY)?)
    }

    /// The first bytes of an output buffer.
    pub(super) fn output(&mut self, out: Span, bytes: usize) -> Answer<&mut [u8]> {
        out.holds(bytes)?;
        self.0.get_mut(out.first(bytes)).ok_or_else(|| outside("output buffer"))
    }

    /// Writes all of a result, or nothing.
    pub(super) fn write(&mut self, out: Span, result: &[u8]) -> Answer {
        self.output(out, result.len())?.copy_from_slice(result);
        Ok(result.len())
    }
}

fn outside(what: &str) -> Failure {
    invalid(format!("the {what} lies outside of the module's memory"))
}

fn unreserved<K: AsRef<[u8]>>(key: K) -> Answer<K> {
    if key.as_ref().starts_with(RESERVED_PREFIX.as_bytes()) { Err(Failure::ReservedKey) } else { Ok(key) }
}

/// One call of the guest.
pub(super) struct Call<'a> {
    pub(super) memory: Memory<'a>,
    pub(super) data: &'a mut Data,
}

impl<'a> Call<'a> {
    pub(super) fn of(caller: &'a mut Caller<'_, Data>) -> Answer<Call<'a>> {
        let memory = caller.get_export("memory").and_then(wasmtime::Extern::into_memory);
        let memory = memory.ok_or_else(|| invalid("the module exports no `memory`"))?;
        let (memory, data) = memory.data_and_store_mut(caller);
        Ok(Call { memory: Memory(memory), data })
    }
}

/// The session, with room in its batch for one more call that writes.
///
/// The ABI has no function that commits, and modules of 0.1 could write without limit. So a full batch is a commit point
/// here, where a component would get an error.
pub(super) async fn with_room(session: &mut Session) -> Answer<&mut Session> {
    if session.is_nearly_full() {
        session.commit().await?;
    }
    Ok(session)
}

/// A list as the ABI encodes it: a count, then the items. It never grows beyond the guest's buffer.
pub(super) struct Listing {
    out: Span,
    count: u32,
    items: Vec<u8>,
    memory: CallMemory,
}

impl Listing {
    pub(super) fn new(out: Span, session: &Session) -> Answer<Listing> {
        out.check_capacity()?;
        Ok(Listing { out, count: 0, items: Vec::new(), memory: session.hold() })
    }

    pub(super) fn count(&self) -> u32 {
        self.count
    }

    /// Adds an item: the lengths of its parts, then the parts.
    pub(super) fn push(&mut self, parts: &[&[u8]]) -> Answer<()> {
        self.count += 1;
        self.extend(parts)
    }

    /// Adds further parts to the last item.
    pub(super) fn extend(&mut self, parts: &[&[u8]]) -> Answer<()> {
        let more: usize = parts.iter().map(|part| size_of::<u32>() + part.len()).sum();
        self.out.holds(size_of::<u32>() + self.items.len() + more)?;
        self.memory.resize(self.items.len() + more)?;
        // The parts fit the buffer, so their lengths fit 32 bits.
        self.items.extend(parts.iter().flat_map(|part| (part.len() as u32).to_le_bytes()));
        parts.iter().for_each(|part| self.items.extend_from_slice(part));
        Ok(())
    }

    pub(super) fn write(self, memory: &mut Memory<'_>) -> Answer {
        memory.write(self.out, &[&self.count.to_le_bytes(), self.items.as_slice()].concat())
    }
}
