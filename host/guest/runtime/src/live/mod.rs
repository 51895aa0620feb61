//! The data of live connections: feeds of rows, queries, topics, and documents with their cursors.
//!
//! An event is serialized once, into a bounded `Channel`. Each connection has only a position in that channel, and reads
//! the current state again if it falls behind. Cursors work alike, but only the latest state of each is kept.
//! `serve::live` accepts the connections and asks the guest.

mod backlog;
mod changes;
mod channel;
mod close;
mod confirmer;
mod context;
mod cursors;
mod difference;
mod doubt;
mod editor;
mod feed;
mod follower;
mod hub;
mod own_writes;
mod query;
mod result;
mod results;
mod rhythm;
mod room;
mod rows;
mod transport;
mod watches;

pub(crate) use backlog::Backlog;
pub(crate) use close::Close;
pub(crate) use doubt::{Cause, Doubt};
pub(crate) use editor::Editor;
pub(crate) use follower::Follower;
pub(crate) use hub::Hub;
pub(crate) use rows::text;
pub(crate) use transport::{Output, Transport};
pub(crate) use watches::Watches;
