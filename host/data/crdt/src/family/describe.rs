//! Decodes rows for tools and checks.

use bytes::Bytes;

use super::{HEAD, counters, head::Count, is_replicated, text};
use crate::{
    codec::Reader,
    id::Dot,
    kind::Kind,
    row::{self, Write},
    rows::{ApplyError, Rows, damaged},
};

/// A decoded row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RowFacts {
    /// Its writes, the visible one first.
    Writes {
        /// The field, the element, the position; of a counter what its row is called.
        name: Bytes,
        /// The writes.
        writes: Vec<Write>,
    },
    /// A value's head.
    Head {
        /// The last batch that touched the value.
        last: Dot,
        /// What it says of the other rows.
        content: HeadFacts,
    },
    /// A part of a text, of so many bytes.
    Part(u64),
    /// It only puts moved elements in their places.
    Order,
}

/// What a head says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HeadFacts {
    /// What all have added, and subtracted.
    Sums {
        /// Added.
        up: u128,
        /// Subtracted; 0 for counters that only grow.
        down: u128,
    },
    /// How many entries there are.
    Count(u64),
    /// Bytes of a text.
    Bytes(u64),
}

/// What a row says.
///
/// # Errors
/// When the row is damaged or names an unknown origin.
pub fn describe(kind: Kind, rows: &dyn Rows, sub: &Bytes, row: &Bytes) -> Result<RowFacts, ApplyError> {
    let head = |last: (u32, u64), content| {
        let last = Dot { origin: rows.origin(last.0)?, seq: last.1 };
        Ok(RowFacts::Head { last, content })
    };
    let size = row.len() as u64;
    match kind {
        Kind::Doc if sub == HEAD => {
            let text = text::Head::decode(row.clone())?;
            head(text.last, HeadFacts::Bytes(text.stored()))
        }
        Kind::Doc => Ok(RowFacts::Part(size)),
        _ if is_replicated(kind, sub) => {
            let name = sub.slice(1.min(sub.len())..);
            Ok(RowFacts::Writes { name, writes: row::writes(kind, rows, row)? })
        }
        Kind::Counter => {
            let (last, [up]) = counters::read_head(kind, row)?;
            head(last, HeadFacts::Sums { up, down: 0 })
        }
        Kind::PnCounter => {
            let (last, [up, down]) = counters::read_head(kind, row)?;
            head(last, HeadFacts::Sums { up, down })
        }
        _ if sub == HEAD => {
            let count = Count::read(kind, row)?;
            head(count.last, HeadFacts::Count(count.live))
        }
        _ => Ok(RowFacts::Order),
    }
}

/// Sums up the rows of a value, to be compared with its head.
#[derive(Debug, Clone)]
pub struct Sum {
    kind: Kind,
    up: u128,
    down: u128,
    live: u64,
    head: Option<HeadFacts>,
}

impl Sum {
    /// Of a value without rows.
    pub fn new(kind: Kind) -> Self {
        Self { kind, up: 0, down: 0, live: 0, head: None }
    }

    /// Counts a row, the head too.
    ///
    /// # Errors
    /// When a counter's row is damaged.
    pub fn add(&mut self, row: &RowFacts) -> Result<(), ApplyError> {
        match row {
            RowFacts::Head { content, .. } => self.head = Some(*content),
            RowFacts::Writes { writes, .. } if matches!(self.kind, Kind::Counter | Kind::PnCounter) => {
                let mut reader =
                    Reader::new(writes.first().map(|write| write.value.clone()).unwrap_or_default());
                self.up += u128::from(reader.varint("total").map_err(damaged(self.kind))?);
                if self.kind == Kind::PnCounter {
                    self.down += u128::from(reader.varint("total").map_err(damaged(self.kind))?);
                }
            }
            // A row that holds the place of a list's moved element is no entry.
            RowFacts::Writes { name, .. }
                if self.kind != Kind::List || crate::Position::parse(name.clone()).is_some() =>
            {
                self.live += 1;
            }
            _ => {}
        }
        Ok(())
    }

    /// Whether the head agrees. A value without a head must have nothing to count.
    #[must_use]
    pub fn fits(&self) -> bool {
        match &self.head {
            None => {
                (self.up, self.down, self.live) == (0, 0, 0)
                    || matches!(self.kind, Kind::Register | Kind::Heads)
            }
            Some(HeadFacts::Sums { up, down }) => (*up, *down) == (self.up, self.down),
            Some(HeadFacts::Count(count)) => *count == self.live,
            Some(HeadFacts::Bytes(_)) => true,
        }
    }
}
