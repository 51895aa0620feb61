//! Rows: how a value's rows are named, and the layers between a reader and the engine.
//!
//! A read passes, in this order: rows that a group has staged but not appended ([`staging`]), committed rows that the
//! engine does not hold yet ([`overlay`]), rows kept in memory ([`cache`]), and the engine. A draft of a session first passes that
//! session's [`layer`].

pub(crate) mod cache;
pub(crate) mod closed;
pub(crate) mod growth;
pub(crate) mod layer;
pub(crate) mod leases;
pub(crate) mod map;
pub(crate) mod name;
pub(crate) mod notes;
pub(crate) mod origins;
pub(crate) mod overlay;
pub(crate) mod ranges;
pub(crate) mod scan;
pub(crate) mod shared;
pub(crate) mod staging;
pub(crate) mod state;
pub(crate) mod state_view;
pub(crate) mod stored;
pub(crate) mod sum;
pub(crate) mod view;
