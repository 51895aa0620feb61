//! The modules that answer, as all requests see them: one pointer to a table, and a change puts another table there.

use super::router::Router;
use super::site::Site;
use crate::error::StartError;
use crate::grant::Cost;
use crate::module::Module;
use crate::runtime::Runtime;
use arc_swap::ArcSwap;
use http::{Request, StatusCode};
use numax_policy::{Capability, Diff, KeyPattern};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// Earlier versions of a module that requests may keep for long. One endless answer keeps all its code and folders, in no quota.
const MAX_REPLACED: usize = 3;

/// For how long three times as many may be kept, so that quick reloads fail no request.
const JUST_REPLACED: Duration = Duration::from_secs(3);

/// Which module answers on which path.
pub(super) struct Routes {
    runtime: Runtime,
    workers: usize,
    table: ArcSwap<Table>,
    /// Held while a table is made from the one before.
    /// It has the routes of modules that do not run yet.
    changing: Mutex<Vec<KeyPattern>>,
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
    /// See [`Site::withdrawn`].
    withdrawn: CancellationToken,
    /// The oldest first.
    replaced: Vec<Replaced>,
}

/// An earlier version that may still have requests.
#[derive(Clone)]
struct Replaced {
    sites: Vec<Weak<Site>>,
    withdrawn: CancellationToken,
    since: Instant,
}

impl Served {
    /// It and the versions before it: those that go on beside the `next`, and those that do not.
    fn give_way_to(self, next: &Module) -> (Vec<Replaced>, Vec<Replaced>) {
        let Served { module, sites, withdrawn, mut replaced } = self;
        replaced.retain(|version| version.sites.iter().any(|site| site.strong_count() > 0));
        replaced.push(Replaced {
            sites: sites.iter().map(Arc::downgrade).collect(),
            withdrawn,
            since: Instant::now(),
        });
        let old = replaced.partition_point(|version| version.since.elapsed() >= JUST_REPLACED);
        let ending = match Diff::restricts(module.grant().policy(), next.grant().policy()) {
            true => replaced.len(),
            false => replaced
                .len()
                .saturating_sub(MAX_REPLACED)
                .min(old)
                .max(replaced.len().saturating_sub(3 * MAX_REPLACED)),
        };
        (replaced.split_off(ending), replaced)
    }
}

impl Routes {
    /// No module yet; so many threads will ask.
    pub(super) fn new(runtime: Runtime, workers: usize) -> Routes {
        Routes { runtime, workers, table: ArcSwap::default(), changing: Mutex::default() }
    }

    /// Adds a module, or puts it in the place of the one with its name. Requests that the old one has go on; if it could
    /// do more than this one, only for a while.
    pub(super) fn add(&self, module: &Module) -> Result<(), StartError> {
        // So that the log names a missing line at the start; each request is refused by itself.
        let _ = module.grant().authorise(Capability::Serve, "", Cost::Free);
        let mut ending = Vec::new();
        self.change(|served| {
            let before = served.extract_if(.., |served| served.module.name() == module.name()).next();
            let (withdrawn, replaced) =
                (CancellationToken::new(), before.map(|before| before.give_way_to(module)));
            let site = |_| Site::new(self.runtime.clone(), module.clone(), withdrawn.clone());
            let (sites, (replaced, ended)) =
                ((0..self.workers).map(site).collect(), replaced.unwrap_or_default());
            ending = ended;
            served.push(Served { module: module.clone(), sites, withdrawn, replaced });
        })?;
        ending.iter().for_each(|version| version.withdrawn.cancel());
        Ok(())
    }

    /// Takes a module out, unless another is in its place already.
    pub(super) fn remove(&self, module: &Module) -> Result<(), StartError> {
        self.change(|served| {
            let gone = served.extract_if(.., |served| Arc::ptr_eq(served.module.grant(), module.grant()));
            for served in gone {
                served.withdrawn.cancel();
                served.replaced.iter().for_each(|version| version.withdrawn.cancel());
            }
        })
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Served>)) -> Result<(), StartError> {
        let awaited = self.changing.lock().unwrap_or_else(PoisonError::into_inner);
        let mut served = self.table.load().served.clone();
        change(&mut served);
        let router = Router::new(served.iter().map(|served| &served.module), &awaited)?;
        self.table.store(Arc::new(Table { router, served }));
        Ok(())
    }

    /// Sets the routes of modules that do not run yet.
    pub(super) fn set_awaited(&self, routes: Vec<KeyPattern>) -> Result<(), StartError> {
        *self.changing.lock().unwrap_or_else(PoisonError::into_inner) = routes;
        self.change(|_| {})
    }

    /// The module for a request, as one worker serves it; else the status of the answer, and why.
    pub(super) fn find<B>(
        &self,
        request: &Request<B>,
        worker: usize,
    ) -> Result<Arc<Site>, (StatusCode, &'static str)> {
        let table = self.table.load();
        let why = match table.router.has_hosts() {
            true => "no module has this path on this host; see `hosts` in numax.toml",
            false => "no module has this path",
        };
        let module = table.router.route(request).ok_or((StatusCode::NOT_FOUND, why))?;
        let site = table.served.get(module).and_then(|served| served.sites.get(worker));
        site.cloned()
            .ok_or((StatusCode::SERVICE_UNAVAILABLE, "the module of this path is starting or has failed"))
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
