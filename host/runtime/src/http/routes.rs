//! The modules that answer, as all requests see them: one pointer to a table, and a change puts another table there.

use super::router::Router;
use super::site::Site;
use crate::error::StartError;
use crate::grant::Cost;
use crate::module::Module;
use crate::runtime::Runtime;
use arc_swap::ArcSwap;
use numax_policy::Capability;
use std::sync::{Arc, Mutex, PoisonError};

/// Which module answers on which path.
pub(super) struct Routes {
    runtime: Runtime,
    workers: usize,
    table: ArcSwap<Table>,
    /// Held while a table is made from the one before.
    changing: Mutex<()>,
}

#[derive(Default)]
struct Table {
    router: Router,
    served: Vec<Served>,
}

#[derive(Clone)]
struct Served {
    module: Module,
    /// One for each worker.
    sites: Arc<[Arc<Site>]>,
}

impl Routes {
    /// No module yet; so many threads will ask.
    pub(super) fn new(runtime: Runtime, workers: usize) -> Routes {
        Routes { runtime, workers, table: ArcSwap::default(), changing: Mutex::default() }
    }

    /// Adds a module, or puts it in the place of the one with its name. Requests that the old one has go on.
    pub(super) fn add(&self, module: &Module) -> Result<(), StartError> {
        // So that the log names a missing line at the start; each request is refused by itself.
        let _ = module.grant().authorise(Capability::Serve, "", Cost::Free);
        let sites = (0..self.workers).map(|_| Site::new(self.runtime.clone(), module.clone())).collect();
        self.change(|served| {
            served.retain(|served| served.module.name() != module.name());
            served.push(Served { module: module.clone(), sites });
        })
    }

    /// Takes a module out, unless another is in its place already.
    pub(super) fn remove(&self, module: &Module) -> Result<(), StartError> {
        self.change(|served| served.retain(|served| !Arc::ptr_eq(served.module.grant(), module.grant())))
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Served>)) -> Result<(), StartError> {
        let _changing = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let mut served = self.table.load().served.clone();
        change(&mut served);
        let router = Router::new(served.iter().map(|served| &served.module))?;
        self.table.store(Arc::new(Table { router, served }));
        Ok(())
    }

    /// The module for a path, as one worker serves it.
    pub(super) fn find(&self, path: &str, worker: usize) -> Option<Arc<Site>> {
        let table = self.table.load();
        table.served.get(table.router.find(path)?)?.sites.get(worker).cloned()
    }

    /// All modules, as one worker serves them.
    pub(super) fn sites(&self, worker: usize) -> Vec<Arc<Site>> {
        self.table.load().served.iter().filter_map(|served| served.sites.get(worker).cloned()).collect()
    }
}

impl std::fmt::Debug for Routes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.table.load().served.iter().map(|served| served.module.name())).finish()
    }
}
