//! How much processor time a call may burn, and how it shares the processors with others.
//!
//! Each poll of a call is measured by itself with the thread's own CPU clock, because a future may move between threads from
//! one poll to the next. Time that a guest waits does not count; host functions that it calls do. Most calls end before the
//! next tick of the epoch thread. One that does not is long, and from then on it is held to its quota.
//!
//! The quota is a bucket for each call. It refills by its size for each second that the call waits for something else than a
//! processor: so a stream is held to a share, and an endless loop is stopped, however many there are of it.
//!
//! At each tick a long call lets others go first. Of one module only as many compute at a time as there are processors, and
//! as many new ones begin: otherwise each of a thousand would hold up a neighbour's request for a tick.
//!
//! One instruction can fill hundreds of megabytes, and nothing interrupts it. A module that has missed ticks like that is polled on
//! threads for which no other task waits. Its guests run only in slices, on half of the processors.

mod meter;
mod offload;
mod processors;
mod quick;
mod stopwatch;

pub use meter::{CpuMeter, metered};
pub use offload::Size;
pub use processors::Processors;
pub use quick::Quickness;
