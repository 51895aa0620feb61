//! Reports to the operator when the disk is nearly full, and when it is not any more.

use numax_store::Low;

/// Whether writes are refused for want of space.
#[derive(Debug, Default)]
pub(super) struct LowSpace {
    is_low: bool,
    /// How often a write was refused for want of space.
    pub refusals: u64,
}

impl LowSpace {
    /// Records what was found.
    pub(super) fn note(&mut self, room: Result<(), Low>) {
        match room {
            Err(low) if !self.is_low => tracing::error!(
                free_bytes = low.free,
                kept_bytes = low.kept,
                "the disk is nearly full: the node refuses writes and still serves reads; free some space, and it \
                 will accept writes again"
            ),
            Ok(()) if self.is_low => tracing::info!("the disk has free space again; the node accepts writes"),
            _ => {}
        }
        self.is_low = room.is_err();
    }
}
