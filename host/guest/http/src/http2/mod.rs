//! HTTP/2, directly on h2.
//!
//! A client can stall one stream by flow control while its socket stays active. hyper would hide that, and cannot cancel
//! a single stream. Here each stream has the slot, the timeouts and the eviction rules of an HTTP/1 connection.
//!
//! `frame_budget`, `peaks`, `pinned`, `received` and `spare` bound the memory that a client can make h2 hold.

mod frame_budget;
mod frames;
mod grpc;
mod peaks;
mod pinned;
mod queue;
mod received;
mod request;
mod response;
mod session;
mod spare;

pub(crate) use frames::pass_on;
pub(crate) use queue::Budgets;
pub(crate) use session::serve;
