//! What one client has of one module. Within a module clients are compared by that alone, or a slow neighbour that holds a visitor's
//! requests would have him turned away everywhere.

use super::client::FEW;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Tally {
    /// Those that the module has taken, and guests that go on after their answer.
    pub(super) requests: usize,
    /// Instances that run for it.
    pub(super) guests: usize,
    /// Bytes of memory that those have.
    pub(super) memory: u64,
}

impl Tally {
    /// Whether its requests give way to the other's, whatever they are doing; so many more make no difference.
    pub(super) fn crowds(self, other: Tally, slack: usize) -> bool {
        self.requests > 2 * other.requests + FEW + slack
    }

    /// The same without slack, in a module that is full with so many requests. That may be fewer than a browser makes.
    pub(super) fn fills(self, other: Tally, requests: usize) -> bool {
        self.requests > 2 * other.requests + FEW.min(requests / 4)
    }

    /// The same by their instances, in a module that is full with so many.
    pub(super) fn fills_places(self, other: Tally, places: usize) -> bool {
        self.guests > 2 * other.guests + FEW.min(places / 4)
    }

    /// Whether its instances have more memory than the other's will with what it `wants`, and are far more; or have far more memory, and
    /// a large part of `all` that a module has. So the two do not change places, and nobody ends small guests for a large one.
    pub(super) fn has_far_more_than(self, other: Tally, wants: u64, all: u64) -> bool {
        let (own, wanted) = (self.memory, other.memory.saturating_add(wants));
        own > wanted
            && (self.guests >= 2 * other.guests + FEW / 2
                || own - wanted > other.memory + wants / 2 && own >= all / FEW as u64)
    }
}
