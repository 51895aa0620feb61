//! Profiles of guests for Firefox's profiler. The stack of whichever instance runs at a tick is a sample of its module, so
//! requests that are much shorter than a tick show too, when there are many.

use crate::compiled::Compiled;
use crate::ticker::TICK;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use wasmtime::{AsContext, GuestProfiler};

/// Samples of one module: five minutes of a processor. They stay in memory.
const MAX_SAMPLES: usize = 60_000;

/// The profile of the newest version of each component, with the number of its samples.
pub struct Profiles {
    folder: PathBuf,
    modules: Mutex<BTreeMap<String, (GuestProfiler, usize)>>,
}

impl Profiles {
    pub(crate) fn new(folder: PathBuf) -> Profiles {
        Profiles { folder, modules: Mutex::default() }
    }

    /// Starts a module's profile, in place of that of its previous version.
    pub fn begin(&self, module: &str, Compiled { component, engines, .. }: &Compiled) {
        match GuestProfiler::new_component(
            component.engine(),
            module,
            TICK,
            component.clone(),
            engines.clone(),
        ) {
            Ok(profiler) => drop(self.modules.lock().insert(module.to_owned(), (profiler, 0))),
            Err(error) => tracing::warn!(module, %error, "cannot profile the module"),
        }
    }

    /// Records the stack of the guest that runs in `store`.
    pub fn sample(&self, module: &str, store: impl AsContext) {
        if let Some((profiler, samples @ ..MAX_SAMPLES)) = self.modules.lock().get_mut(module) {
            profiler.sample(store, TICK);
            *samples += 1;
        }
    }

    /// Writes `MODULE.profile.json` for each module. Blocking.
    pub fn write(&self) {
        for (module, (profiler, samples)) in std::mem::take(&mut *self.modules.lock()) {
            let path = self.folder.join(format!("{module}.profile.json"));
            let mut json = Vec::new();
            let written = profiler.finish(&mut json).and_then(|()| {
                std::fs::create_dir_all(&self.folder)?;
                Ok(std::fs::write(&path, json)?)
            });
            match written {
                Ok(()) => tracing::info!(samples, "open {} in https://profiler.firefox.com", path.display()),
                Err(error) => tracing::warn!(%error, "cannot write {}", path.display()),
            }
        }
    }
}
