//! Reloads a module when one of the variables that it names changes on this node.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use tokio::task::JoinHandle;

use super::{Inner, ModuleError, State, Supervisor};
use crate::variables::{self, Sources, Values, VariableError};

/// How often the variables are read. A change counts when two readings agree, so a half-written file is not loaded.
const INTERVAL: Duration = Duration::from_millis(500);

/// An `init` that hangs must not block later changes to the module.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(120);

type Reading = Result<Values, VariableError>;

/// The state of the watch over one module.
#[derive(Default)]
struct Watched {
    /// The upload or release that the other fields are about.
    version: Option<String>,
    last: Option<Reading>,
    /// The reading that caused the last reload. A reload that fails is not repeated for the same reading.
    tried: Option<Reading>,
    reload: Option<JoinHandle<()>>,
}

impl Supervisor {
    /// Checks that the node has these variables for a module. It loads nothing.
    ///
    /// # Errors
    /// If a variable is missing, or its file cannot be read.
    pub async fn check_variables(&self, module: &str, names: &[String]) -> Result<(), ModuleError> {
        self.0.loader.check_variables(module, names).await
    }

    /// Runs until the modules are stopped or dropped.
    pub(super) async fn watch_variables(modules: Weak<Inner>) {
        let mut watched = BTreeMap::<String, Watched>::new();
        loop {
            tokio::time::sleep(INTERVAL).await;
            let Some(modules) = modules.upgrade().map(Self).filter(|it| !it.is_stopping()) else { return };
            let readings = modules.read_variables().await;
            watched.retain(|name, _| readings.contains_key(name));
            for (name, reading) in readings {
                let watch = watched.entry(name.clone()).or_default();
                modules.reload_if_changed(name, reading, watch).await;
            }
        }
    }

    /// The current values for each module that names variables.
    async fn read_variables(&self) -> BTreeMap<String, Reading> {
        let configs = self
            .list()
            .into_iter()
            .filter_map(|(name, status)| Some((name, variables::names(&status.config?))));
        let wanted = Vec::from_iter(configs.filter(|(_, names)| !names.is_empty()));
        if wanted.is_empty() {
            return BTreeMap::new();
        }
        let sources = Sources::new(self.config());
        let read = move || {
            wanted
                .iter()
                .map(|(module, names)| (module.clone(), sources.read(module, names)))
                .collect::<BTreeMap<_, _>>()
        };
        numax_tasks::spawn_blocking(read).await.unwrap_or_default()
    }

    async fn reload_if_changed(&self, name: String, reading: Reading, watch: &mut Watched) {
        let Some(status) = self.status(&name) else { return };
        let version = status.config.and_then(|config| config.version);
        if watch.version != version {
            *watch = Watched { version, ..Watched::default() };
        }
        let is_settled = watch.last.replace(reading.clone()).as_ref() == Some(&reading);
        let is_busy = watch.reload.as_ref().is_some_and(|reload| !reload.is_finished())
            || matches!(status.state, State::Loading | State::Starting)
            || self.is_in_startup();
        if !is_settled || is_busy || watch.tried.as_ref() == Some(&reading) {
            return;
        }
        let in_use = status.module.and_then(|module| self.0.loader.variables_of(&module));
        if in_use.is_none() && (watch.tried.is_none() || reading.is_err()) {
            // The module has not loaded, and its keeper retries. Only new values are a reason to try sooner.
            watch.tried = Some(reading);
            return;
        }
        if in_use.as_ref() == reading.as_ref().ok() {
            // The files have the running values again, so the failure of the last reload is out of date.
            if watch.tried.take().is_some() {
                self.clear_refusal(&name);
            }
            return;
        }
        // Without the lock, a reload could bring back the version that an upload or a release is replacing.
        let Some(lock) = self.lock_for_change(&name).await else { return };
        watch.tried = Some(reading);
        let modules = self.clone();
        watch.reload = Some(numax_tasks::spawn(async move {
            let reloaded = tokio::time::timeout(RELOAD_TIMEOUT, modules.reload(&name)).await;
            drop(lock);
            match reloaded
                .unwrap_or_else(|_| Err(ModuleError::Timeout { name: name.clone(), limit: RELOAD_TIMEOUT }))
            {
                Ok(_) => tracing::info!(module = name, "reloaded, because a variable changed"),
                Err(error) => {
                    tracing::error!(module = name, %error, "a variable changed, but the module was not reloaded")
                }
            }
        }));
    }
}
