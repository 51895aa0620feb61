//! `numax:runtime/timers`.

use super::Answer;
use super::bindings::host::timers::{Host, Scope};
use crate::session::{Cost, Session};
use numax_policy::Capability;

impl Host for Session {
    async fn every(&mut self, name: String, period_ms: u32) -> Answer<()> {
        self.authorise(Capability::Time, "", Cost::Free)?;
        Session::every(self, name, period_ms)
    }

    async fn cron(&mut self, name: String, expression: String, scope: Scope) -> Answer<()> {
        self.authorise(Capability::Time, "", Cost::Free)?;
        Session::cron(self, name, &expression, scope == Scope::OneNode)
    }
}
