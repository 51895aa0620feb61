//! Random numbers come in from outside, so that a run can be repeated.

use std::{
    fmt,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use rand::{TryRng, rngs::SysRng};

/// Draws 64-bit numbers. Origins are unique because these are.
#[derive(Clone)]
pub struct Random(Arc<dyn Fn() -> u64 + Send + Sync>);

impl Random {
    /// One that draws in this way.
    pub fn new(draw: impl Fn() -> u64 + Send + Sync + 'static) -> Self {
        Self(Arc::new(draw))
    }

    /// The system's, with the clock mixed in: two virtual machines restored from one image may get the same random
    /// bytes.
    pub fn system() -> Self {
        Self::new(|| {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            let nanos = (now.as_nanos() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            SysRng.try_next_u64().unwrap_or_default() ^ nanos ^ (nanos >> 32)
        })
    }

    pub(crate) fn draw(&self) -> u64 {
        (self.0)()
    }
}

impl fmt::Debug for Random {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Random")
    }
}
