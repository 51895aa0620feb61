//! Who is there: the members of a cluster, found, watched and told of, as a pure state machine.
//!
//! [`Swim::step`] takes the time and an [`Event`] and gives [`Effect`]s. It opens no connection, reads no clock, and draws
//! randomness only from its seed; the same events give the same effects. It knows nothing of data: a wrong belief costs
//! time, never a write.
//!
//! - **Links.** All living members stand on pseudo-random rings ([`rings`]). Each node keeps links with its neighbours
//!   there, some fourteen of fifty and nineteen of two hundred, and with everybody in a small cluster.
//! - **Watching.** A node asks its neighbours in turn, the one it has heard of least lately first. Who does not answer is
//!   accused; its other neighbours ask it at once, and accuse it too or not. The more accuse, the sooner it counts as dead,
//!   but never before it had time to object. Both waits restart whenever bytes of the member arrive, because its answer may be
//!   queued behind them.
//! - **Updates** ([`Update`]) go to all neighbours, who pass on what is new to them. The accused begins a new [`Life`], which
//!   replaces all that was said of the one before. Two nodes that meet, and two random neighbours now and then, compare
//!   digests and tell each other what differs.
//! - **Coming back.** Members that seem dead are dialled again, one at a time, for a day: this is what joins a cluster that
//!   fell apart.
//!
//! Links carry messages reliably and in order. So whoever hears that a life is accused has heard of that life before, and
//! updates need no repetition.

#![forbid(unsafe_code)]
#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod event;
mod message;
pub mod rings;
mod swim;
mod table;
mod time;
mod update;

pub use event::{Effect, Event, Report};
pub use message::{MAX_PARTS, MAX_UPDATES, Message};
pub use swim::{ReconnectDelays, Swim};
pub use table::{MAX_MEMBERS, Member, State};
pub use time::Millis;
pub use update::{
    Accuser, Life, MAX_ACCUSERS, MAX_ADDRESS, MAX_ADDRESSES, MAX_FACTS, MAX_NAME, Profile, Says, Update,
};
