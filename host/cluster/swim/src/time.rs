//! Time, which comes from outside.

/// A monotonic time in milliseconds, from any start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Millis(pub u64);

impl Millis {
    /// No time at all.
    pub const NEVER: Self = Self(u64::MAX);

    /// This time and `ms` milliseconds.
    #[must_use]
    pub fn plus(self, ms: u64) -> Self {
        Self(self.0.saturating_add(ms))
    }

    /// Milliseconds since an earlier time.
    #[must_use]
    pub fn since(self, before: Self) -> u64 {
        self.0.saturating_sub(before.0)
    }
}
