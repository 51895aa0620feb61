//! Loads the rows that a step has missed.

use super::{Session, SessionError};
use numax_replica::{Loaded, Miss};
use std::time::Instant;

impl Session {
    /// A few rows are read on the guest's thread while the module's loads are quick, as they are from the system's cache.
    /// `held` is kept until the load has ended.
    pub(super) async fn load(
        &mut self,
        miss: Miss,
        held: impl Send + 'static,
    ) -> Result<Loaded, SessionError> {
        let grant = self.grant.clone();
        let is_small = miss.is_small();
        let load = move || {
            let _held = held;
            let began = Instant::now();
            (miss.load(), began.elapsed())
        };
        let speed = &grant.blocking().load_speed;
        let done = if is_small && speed.is_quick() && self.cpu.may_run_briefly() {
            self.cpu.run_briefly(load).await.map_err(unavailable)
        } else {
            let permit = grant.blocking().loads.acquire().await;
            let load = move || {
                let _permit = permit;
                load()
            };
            grant.processors().load(load).await.map_err(unavailable)
        };
        let (loaded, time) = done?;
        if is_small {
            speed.note(time);
        }
        loaded.map_err(unavailable)
    }
}

fn unavailable(error: impl ToString) -> SessionError {
    SessionError::Unavailable(error.to_string())
}
