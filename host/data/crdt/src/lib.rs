//! Replicated data types as pure functions: names, clocks, batches of operations, and how rows change and merge.
//!
//! Nothing here performs I/O, reads a clock or draws a random number; time comes in as an argument and rows come in
//! through [`Rows`]. That is what lets one implementation serve the node, the simulator and the tools alike.
//!
//! **The idea.** Every row names the writes in it, and every node knows exactly which batches its rows include. So
//! when two replicas differ in a row, they can tell a new write from a removed one, and a removal leaves nothing
//! behind.
//!
//! The map of the crate:
//! - [`id`], [`vector`], [`hlc`]: who wrote what, how much of it is known, and when;
//! - [`names`]: how origins, batches and times are written for people;
//! - [`key`], [`kind`], [`limits`]: how data is named and how large it may be;
//! - [`op`], [`batch`]: what one turn wrote and its frozen binary form;
//! - [`row`], [`apply`](mod@apply): how an operation changes a row, and the rule by which two replicas merge one;
//! - [`rows`], [`family`]: what is seen of storage, and what rows mean to the readers of each family;
//! - [`position`]: places in lists; [`text`]: documents;
//! - [`exchange`]: what datastores and the protocol between nodes tell each other.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

pub mod apply;
pub mod batch;
pub mod codec;
mod copies;
pub mod exchange;
pub mod family;
mod folds;
pub mod hlc;
pub mod id;
pub mod key;
pub mod kind;
pub mod limits;
pub mod names;
pub mod op;
pub mod position;
pub mod row;
pub mod rows;
pub mod text;
pub mod vector;

pub use apply::apply;
pub use batch::{Batch, BatchHeader};
pub use codec::{CodecError, mix};
pub use copies::CopyCount;
pub use exchange::{Ask, Ingested, LogPage, PageRequest, Read, Told, TransferState};
pub use family::{RowFacts, describe::HeadFacts};
pub use hlc::{Hlc, HlcClock, SkewReport};
pub use id::{Dot, NodeId, Origin, ParseNodeIdError};
pub use key::Key;
pub use kind::{Kind, OpKind};
pub use limits::LimitError;
pub use op::{Op, Put, RowName};
pub use position::{ParsePositionError, Position};
pub use row::Write;
pub use rows::{ApplyError, Range, RowError, Rows, RowsInOrder, RowsMut};
pub use vector::VersionVector;
