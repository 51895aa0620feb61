//! The modules that answer, as all requests see them: one pointer to a table, and a change puts another table there.

use super::instances::InstancePool;
use super::router::Router;
use super::spin;
use crate::error::StartError;
use crate::grant::Cost;
use crate::module::Module;
use crate::runtime::Runtime;
use arc_swap::ArcSwap;
use http::{Request, StatusCode};
use numax_http::Client;
use numax_http::files::Readers;
use numax_policy::{Capability, Diff, KeyPattern};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Earlier versions of a module that requests may keep for long. One endless answer keeps all its code and folders, in no quota.
const MAX_REPLACED: usize = 3;

/// For how long three times as many may be kept, so that quick reloads fail no request.
const JUST_REPLACED: Duration = Duration::from_secs(3);

/// Concurrent reads of one module's static files. Each holds a blocking thread, and all modules share those.
const FILE_READS: usize = 8;

/// Which module answers on which path.
pub(super) struct Routes {
    runtime: Runtime,
    workers: usize,
    table: ArcSwap<Table>,
    changed: watch::Sender<()>,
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
    pools: Arc<[Arc<InstancePool>]>,
    /// See [`InstancePool::withdrawn`].
    withdrawn: CancellationToken,
    /// The oldest first.
    replaced: Vec<Replaced>,
}

/// An earlier version that may still have requests.
#[derive(Clone)]
struct Replaced {
    pools: Vec<Weak<InstancePool>>,
    withdrawn: CancellationToken,
    since: Instant,
}

impl Served {
    /// It and the versions before it: those that go on beside the `next`, and those that do not.
    fn replace_with(self, next: &Module) -> (Vec<Replaced>, Vec<Replaced>) {
        let Served { module, pools, withdrawn, mut replaced } = self;
        replaced.retain(|version| version.pools.iter().any(|pool| pool.strong_count() > 0));
        replaced.push(Replaced {
            pools: pools.iter().map(Arc::downgrade).collect(),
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
        Routes {
            runtime,
            workers,
            table: ArcSwap::default(),
            changed: watch::Sender::default(),
            changing: Mutex::default(),
        }
    }

    /// Adds a module, or puts it in the place of the one with its name. Requests that the old one has go on; if it could
    /// do more than this one, only for a while.
    pub(super) fn add(&self, module: &Module) -> Result<(), StartError> {
        module.grant().begin_traffic();
        // So that the log names a missing line at the start; each request is refused by itself.
        let _ = module.grant().authorise(Capability::Serve, "", Cost::Free);
        let mut ending = Vec::new();
        self.change(|served| {
            let before = served.extract_if(.., |served| served.module.name() == module.name()).next();
            let readers = before.as_ref().and_then(|before| Some(before.pools.first()?.readers.clone()));
            let readers = readers.unwrap_or_else(|| Readers::new(FILE_READS));
            let withdrawn = CancellationToken::new();
            let replaced = before.map(|before| before.replace_with(module));
            let pool = |_| {
                // Each request locks its pool's token, so the workers do not share one.
                let withdrawn = withdrawn.child_token();
                InstancePool::new(self.runtime.clone(), module.clone(), withdrawn, readers.clone())
            };
            let pools = (0..self.workers).map(pool).collect();
            let (replaced, ended) = replaced.unwrap_or_default();
            ending = ended;
            served.push(Served { module: module.clone(), pools, withdrawn, replaced });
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
        let awaited = self.changing.lock();
        let mut served = self.table.load().served.clone();
        change(&mut served);
        let router = Router::new(served.iter().map(|served| &served.module), &awaited)?;
        self.table.store(Arc::new(Table { router, served }));
        self.changed.send_replace(());
        Ok(())
    }

    /// Signals each time a module is added, replaced or removed.
    pub(super) fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Sets the routes of modules that do not run yet.
    pub(super) fn set_awaited(&self, routes: Vec<KeyPattern>) -> Result<(), StartError> {
        *self.changing.lock() = routes;
        self.change(|_| {})
    }

    /// Finds a worker's pool for a request, and adds the headers that describe the route. The error is a status and its reason.
    pub(super) fn route<B>(
        &self,
        request: &mut Request<B>,
        client: Client,
        worker: usize,
    ) -> Result<Arc<InstancePool>, (StatusCode, &'static str)> {
        let table = self.table.load();
        let why = match table.router.has_hosts() {
            true => "no module has this path on this host; see `hosts` in numax.toml",
            false => "no module has this path",
        };
        let (module, route) = table.router.route(request).ok_or((StatusCode::NOT_FOUND, why))?;
        let pool = table.served.get(module).and_then(|served| served.pools.get(worker));
        let pool = pool
            .ok_or((StatusCode::SERVICE_UNAVAILABLE, "the module of this path is starting or has failed"))?;
        spin::set_headers(request, &pool.module, route, client);
        Ok(pool.clone())
    }

    /// All modules, as one worker serves them.
    pub(super) fn pools(&self, worker: usize) -> Vec<Arc<InstancePool>> {
        self.table.load().served.iter().filter_map(|served| served.pools.get(worker).cloned()).collect()
    }
}

impl std::fmt::Debug for Routes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.table.load().served.iter().map(|served| served.module.name())).finish()
    }
}
