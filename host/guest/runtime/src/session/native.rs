//! What only the session of a guest that runs natively needs.

use super::{ModuleGrant, Session};
use numax_replica::WriterId;
use std::sync::Arc;

impl Session {
    /// Authorises the later calls by another grant of the same module. The open turn continues.
    pub fn set_grant(&mut self, grant: Arc<ModuleGrant>) {
        self.grant = grant;
    }

    /// Gives a session that has made no call yet the mark of another one.
    pub(crate) fn set_writer(&mut self, writer: WriterId) {
        self.writer = writer;
    }
}
