//! The problems of modules that `numax status` shows.

use numax_api_types::format::counted;
use numax_api_types::{QueueList, Trouble};

use super::{State, Status, Supervisor};

impl Supervisor {
    /// The problem of an audit log that cannot be written.
    #[must_use]
    pub fn audit_trouble(&self) -> Option<Trouble> {
        self.audit_failure().map(|why| Trouble {
            what: format!("its audit log is losing records: {why}"),
            next: "fix that file or its reader; logging then resumes".to_owned(),
        })
    }

    /// The problem of a module whose SQL tables cannot be updated, or hide stored rows.
    #[must_use]
    pub fn tables_trouble(&self, name: &str) -> Option<Trouble> {
        let status = self.tables(name)?.database;
        if let Some(why) = status.failure {
            return Some(Trouble {
                what: format!("{name} cannot update its tables, so its queries fail: {why}"),
                next: "fix the cause; the node keeps retrying".to_owned(),
            });
        }
        (status.set_aside > 0).then(|| Trouble {
            what: format!(
                "{name} has set {} aside for breaking its schema",
                counted(status.set_aside, "row", "rows")
            ),
            next: format!("`numax sql {name} --checks` lists them"),
        })
    }
}

impl Status {
    /// The problems with starting, reloading and running the module `name`.
    #[must_use]
    pub fn lifecycle_troubles(&self, name: &str) -> Vec<Trouble> {
        let prefix = format!("{name}: ");
        let mut troubles = Vec::new();
        if self.state == State::Starting && !self.is_awaited() {
            let next = "its log may say what it waits for".to_owned();
            troubles.push(Trouble { what: format!("{name} is still in its `init`"), next });
        }
        if self.state.has_run()
            && let Some(why) = &self.refused
        {
            let next = format!(
                "fix the cause and run `numax reload {name}`; after a restart, the old version would be gone"
            );
            let why = why.strip_prefix(&prefix).unwrap_or(why);
            troubles.push(Trouble { what: format!("{name} was not reloaded: {why}"), next });
        }
        if matches!(self.state, State::Restarting | State::Failing)
            && let Some(why) = &self.trouble
        {
            let next = "the node keeps retrying; `numax modules` shows the module's state".to_owned();
            let why = why.strip_prefix(&prefix).unwrap_or(why);
            troubles.push(Trouble { what: format!("{name} has failed: {why}"), next });
        }
        troubles
    }

    /// The timers, event handlers and queues of the running version that keep failing. An empty queue does not count.
    pub fn handler_troubles(&self, list: &QueueList) -> Vec<Trouble> {
        let Some(module) = &self.module else { return Vec::new() };
        let has_jobs = |queue: &str| {
            list.queues.iter().any(|it| it.module == module.name() && it.queue == queue && it.stored() > 0)
        };
        Vec::from_iter(module.grant().failing_handlers(has_jobs).into_iter().map(|(handler, times)| {
            Trouble {
                what: format!("the {handler} of {} has failed {times} times in a row", module.name()),
                next: "`numax logs` has the reasons".to_owned(),
            }
        }))
    }
}
