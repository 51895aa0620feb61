//! A batch: what one turn of one guest wrote. The unit of the log, the wire, deduplication and visibility.
//!
//! # Format, version 1
//! Frozen: the log and every peer hold these bytes, and batches are forwarded as they came. Integers are varints
//! ([`codec`](crate::codec)) unless said otherwise.
//!
//! ```text
//! batch  = version u8 (1) | origins | seq | hlc (8 bytes, big-endian) | heads | count | count x op
//! origins= count | count x (node 32 bytes | start 8 bytes, big-endian)             index 0 is the batch's own
//! heads  = count | count x (origin index | seq)
//! op     = form u8 | [kind u8 | key] | [row] | [takes] | [time] | [value]
//! ```
//! Keys, rows and values are a length and bytes; `takes` is as `heads`. The form says what is there:
//!
//! | bits | |
//! |---|---|
//! | 1 | kind and key are those of the operation before |
//! | 2, 4 | the row: 0 the empty name, 1 a name, 2 a name without what it shares with the one before (the number of those bytes comes first), 3 the row of the batch's origin |
//! | 8 | it takes writes out |
//! | 16, 32 | it puts a write in: 0 none, 1 at the batch's time, 2 at time zero, 3 at a time that follows, as the zigzag of the wrapping difference to the batch's |
//!
//! Every batch has exactly one encoding: varints are shortest, the origin table is in order of first use without
//! repetition or spare entries, forms are the shortest that fit, and nothing follows the last operation. Decoding refuses
//! everything else, and operations that are [none of their family](crate::Op::check).

mod decode;
mod encode;
mod origins;
mod skim;

pub use skim::{SkimmedOps, Skimmer};

use crate::{
    hlc::Hlc,
    id::{Dot, Origin},
    op::Op,
    vector::VersionVector,
};

/// The format version that this program writes and reads.
pub const FORMAT_VERSION: u8 = 1;

/// Kind and key are those of the operation before.
const SAME_VALUE: u8 = 1;
/// How the row is named.
const ROW: u8 = 6;
const ROW_NAMED: u8 = 2;
const ROW_SHARED: u8 = 4;
const ROW_OWN: u8 = 6;
/// Writes are taken out.
const TAKES: u8 = 8;
/// When a write is put in.
const PUT: u8 = 48;
const PUT_NOW: u8 = 16;
const PUT_ZERO: u8 = 32;
const PUT_AT: u8 = 48;

/// So many bytes must names share for it to be worth while.
const MIN_SHARED: usize = 8;

/// What one turn wrote, under one dot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Batch {
    /// Who wrote it.
    pub origin: Origin,
    /// Its number among the origin's batches, from 1.
    pub seq: u64,
    /// When it was committed.
    pub hlc: Hlc,
    /// The heads that its writer had: who covers them covers everything that the writer had seen.
    pub heads: Vec<Dot>,
    /// The operations, in order.
    pub ops: Vec<Op>,
}

impl Batch {
    /// The batch's name.
    pub fn dot(&self) -> Dot {
        Dot { origin: self.origin, seq: self.seq }
    }
}

/// The head of a batch, read without its operations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BatchHeader {
    /// Who wrote it.
    pub origin: Origin,
    /// Its number, from 1.
    pub seq: u64,
    /// When it was committed.
    pub hlc: Hlc,
    /// See [`Batch::heads`].
    pub heads: Vec<Dot>,
}

impl BatchHeader {
    /// The batch's name.
    pub fn dot(&self) -> Dot {
        Dot { origin: self.origin, seq: self.seq }
    }

    /// A batch that has to be applied before this one and is not in `vector`; none when this one may be applied.
    pub fn missing(&self, vector: &VersionVector) -> Option<Dot> {
        let before = Dot { origin: self.origin, seq: self.seq.saturating_sub(1) };
        [before].iter().chain(&self.heads).find(|dot| !vector.covers(**dot)).copied()
    }
}
