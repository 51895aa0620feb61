//! The rows of a key of [`Kind::EXPIRING`]. Integers have eight big-endian bytes, and deadlines are Unix milliseconds.
//!
//! | Row name | Each write holds |
//! |---|---|
//! | `c`, the end of a window, its length | What one origin has counted in that window |
//! | `t`, the name of another row | A [`Timer`] for that row: its deadline, duration, run and start |
//! | `v` | The deadline, and then the value |

use bytes::Bytes;
use numax_crdt::{ApplyError, Kind, Range, RowsInOrder, family::entries, family::named, row};

use crate::timer::Timer;

/// The name of the row that holds the value.
pub(crate) const VALUE: &[u8] = b"v";
const COUNTER: u8 = b'c';

/// A value with its deadline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timed {
    /// The first millisecond in which the value has expired.
    pub deadline_ms: u64,
    /// The value.
    pub value: Bytes,
}

impl Timed {
    pub(crate) fn encode(&self) -> Bytes {
        [&self.deadline_ms.to_be_bytes()[..], &self.value].concat().into()
    }

    pub(crate) fn decode(write: &Bytes) -> Option<Self> {
        let (deadline, value) = write.split_first_chunk()?;
        Some(Self { deadline_ms: u64::from_be_bytes(*deadline), value: write.slice_ref(value) })
    }
}

/// The period that one counter covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Window {
    /// The first millisecond after the window.
    pub end_ms: u64,
    /// Its length.
    pub length_ms: u64,
}

impl Window {
    /// The window of this length that contains `now_ms`. Windows are aligned to the epoch, so nodes agree on them.
    #[must_use]
    pub fn at(now_ms: u64, length_ms: u64) -> Self {
        let start = now_ms - now_ms.checked_rem(length_ms).unwrap_or(0);
        Self { end_ms: start.saturating_add(length_ms), length_ms }
    }

    pub(crate) fn start_ms(self) -> u64 {
        self.end_ms.saturating_sub(self.length_ms)
    }

    pub(crate) fn name(self) -> Vec<u8> {
        [&[COUNTER][..], &self.end_ms.to_be_bytes(), &self.length_ms.to_be_bytes()].concat()
    }

    pub(crate) fn parse(name: &[u8]) -> Option<Self> {
        let (end, length) = name.strip_prefix(&[COUNTER])?.split_first_chunk()?;
        Some(Self {
            end_ms: u64::from_be_bytes(*end),
            length_ms: u64::from_be_bytes(length.try_into().ok()?),
        })
    }

    /// The names of the windows that have not ended at `now_ms`.
    pub(crate) fn open_at(now_ms: u64) -> Range {
        let first = Self { end_ms: now_ms.saturating_add(1), length_ms: 0 };
        Range { from: first.name().into(), to: Some(Bytes::from_static(&[COUNTER + 1])), back: false }
    }
}

/// What one write of a row says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Row {
    /// The key's value.
    Value(Timed),
    /// What one origin has counted in a window.
    Count(Window, u64),
    /// How long another row lasts at most.
    Timer(Timer),
}

impl Row {
    /// Returns `None` for a row that this version does not write.
    #[must_use]
    pub fn decode(name: &[u8], write: &Bytes) -> Option<Self> {
        if name == VALUE {
            return Timed::decode(write).map(Self::Value);
        }
        if Timer::target(name).is_some() {
            return Timer::decode(write).map(Self::Timer);
        }
        Some(Self::Count(Window::parse(name)?, u64::from_be_bytes(write[..].try_into().ok()?)))
    }
}

/// The deadline of a row with this visible write.
pub(crate) fn deadline(name: &[u8], write: &[u8]) -> Option<u64> {
    match name {
        VALUE => write.first_chunk().copied().map(u64::from_be_bytes),
        _ => Window::parse(name).map(|window| window.end_ms),
    }
}

/// Everything under a key that has not expired.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Entry {
    /// The value.
    pub value: Option<Timed>,
    /// The total of each window, in the order of the windows.
    pub counters: Vec<(Window, u64)>,
}

impl Entry {
    /// Reads the committed rows of a key.
    ///
    /// # Errors
    /// The rows cannot be read, or are damaged.
    pub fn read(rows: &dyn RowsInOrder, now_ms: u64) -> Result<Self, ApplyError> {
        const KIND: Kind = Kind::EXPIRING;
        let value = entries::get(rows, KIND, VALUE)?.as_ref().and_then(Timed::decode);
        let mut counters = Vec::new();
        for (name, _) in entries::list(rows, KIND, &Window::open_at(now_ms), usize::MAX)? {
            let (Some(window), Some(stored)) = (Window::parse(&name), rows.get(&named(KIND, &name))?) else {
                continue;
            };
            let counts = row::writes(KIND, rows, &stored)?.into_iter();
            let counts = counts.filter_map(|write| write.value[..].try_into().ok().map(u64::from_be_bytes));
            counters.push((window, counts.fold(0, u64::saturating_add)));
        }
        Ok(Self { value, counters }.at(now_ms))
    }

    /// The parts that have not expired at `now_ms`.
    #[must_use]
    pub fn at(mut self, now_ms: u64) -> Self {
        self.value.take_if(|value| value.deadline_ms <= now_ms);
        self.counters.retain(|(window, _)| window.end_ms > now_ms);
        self
    }

    /// Whether it has neither a value nor a counter.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.value.is_none() && self.counters.is_empty()
    }
}
