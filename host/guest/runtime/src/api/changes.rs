//! `numax:runtime/changes`: what a module wants to hear of, said from its `init`.

use super::bindings::host::changes::Host;
use super::{Answer, pattern};
use crate::session::Session;

impl Host for Session {
    async fn watch(&mut self, family: String, keys: String) -> Answer<()> {
        let kind = super::family(&family)?;
        let keys = pattern(&keys)?;
        self.watch(kind, keys)
    }
}
