//! Live connections: real sockets to a real guest.

mod access;
mod client;
mod editors;
mod feeds;
mod keyed;
mod own_writes;
mod presence;
mod queries;
mod reads;
