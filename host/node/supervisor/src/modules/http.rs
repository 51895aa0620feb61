//! The one listener of all modules that answer HTTP, there as soon as one of them does.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

use numax_config::{ByteSize, ModuleConfig, NodeConfig};
use numax_policy::{Capability, KeyPattern, Policy};
use numax_runtime::{Embedded, HttpConfig, HttpServer, Module, Runtime, StartError, TlsFiles};
use tokio::sync::{Mutex, OwnedRwLockReadGuard, RwLock, SetOnce};

use super::ModuleError;
use super::last::Last;
use super::trial::Trials;

#[derive(Default)]
pub(super) struct Http {
    datastore: PathBuf,
    /// The hosts of all modules as routes without a path: they keep others off, whatever has become of their owners.
    hosts: Vec<KeyPattern>,
    server: Mutex<Option<HttpServer>>,
    address: SetOnce<SocketAddr>,
    /// Versions that answer, or will when their `init` has run.
    claims: Mutex<Vec<Weak<Module>>>,
    /// The routes of modules that do not run yet, by name.
    awaited: Mutex<BTreeMap<String, Awaited>>,
    /// Stopped modules. Their routes stay in `awaited` until they are released.
    reserved: Mutex<BTreeSet<String>>,
    /// Shared by those who are about to name theirs; nothing answers before they have.
    announcing: Arc<RwLock<()>>,
    /// Held while routes are read. Else each module starts a thread, the loads go round all of them, and each leaves pages of its heap.
    reading: Mutex<()>,
    /// Versions that must be approved before they take traffic.
    pub(super) trials: Trials,
}

/// The routes that a module last ran with, and those of its policy.
struct Awaited {
    last: Vec<KeyPattern>,
    meant: Vec<KeyPattern>,
    /// A policy that is broken or refused gives up no route.
    is_valid: bool,
}

impl Awaited {
    /// A broken policy gains no route by a restart that its reload was refused.
    fn routes(&self) -> impl Iterator<Item = &KeyPattern> {
        self.last.iter().chain(self.meant.iter().filter(|_| self.is_valid || self.last.is_empty()))
    }

    fn keeps(&self, route: &KeyPattern) -> bool {
        self.last.contains(route) && (!self.is_valid || self.meant.contains(route))
    }
}

impl Http {
    pub(super) fn new(config: &NodeConfig) -> Self {
        let hosts = config.modules.iter().flat_map(|module| &module.hosts);
        let hosts = hosts.flat_map(|host| KeyPattern::parse(host)).collect();
        Self { datastore: config.datastore.value.clone(), hosts, ..Self::default() }
    }

    /// Keeps the requests for a module from other modules until it has [`arrived`](Self::arrived): those of the routes that it last had,
    /// and of those in a policy, if one is given. It counts from this call on.
    pub(super) fn announce(
        self: &Arc<Self>,
        module: &ModuleConfig,
        policy: Option<PathBuf>,
    ) -> impl Future<Output = ()> + use<> {
        let http = self.clone();
        let announcing = self.announcing.clone().try_read_owned();
        let name = module.name();
        let hosts = module.hosts.clone();
        let last = Last::routes(&self.datastore, &name);
        // What is wrong with the policy is said when the module is loaded.
        let routes = move || Awaited {
            last: last
                .read()
                .iter()
                .flat_map(|route| KeyPattern::parse(route))
                .filter(|route| is_on(route, &hosts))
                .collect(),
            meant: KeyPattern::on_hosts(
                policy.as_deref().map(Policy::meant_routes).unwrap_or_default(),
                &hosts,
            ),
            is_valid: policy.is_some_and(|path| Policy::load_regular(&path).is_ok()),
        };
        async move {
            let turn = http.reading.lock().await;
            let routes = numax_tasks::spawn_blocking(routes).await;
            drop(turn);
            if let Ok(routes) = routes {
                http.change_awaited(|all| all.insert(name, routes)).await;
            }
            drop(announcing);
        }
    }

    /// Notes the routes of a version that runs, for the next start.
    pub(super) async fn remember(&self, module: &Module) {
        let last = Last::routes(&self.datastore, module.name());
        let routes = served_routes(module).to_vec();
        if let Ok(Err(error)) = numax_tasks::spawn_blocking(move || last.write(&routes)).await {
            tracing::debug!(module = module.name(), %error, "cannot note the module's routes");
        }
    }

    /// An announced module answers by itself now, or never will.
    pub(super) async fn arrived(&self, name: &str) {
        let reserved = self.reserved.lock().await;
        if !reserved.contains(name) {
            self.change_awaited(|all| all.remove(name)).await;
        }
    }

    /// Keeps the routes of a stopped module, so that no other module receives its requests.
    pub(super) async fn reserve(self: &Arc<Self>, module: &ModuleConfig) {
        self.reserved.lock().await.insert(module.name());
        let is_announced = self.awaited.lock().await.contains_key(&module.name());
        if !is_announced {
            self.announce(module, None).await;
        }
    }

    /// No module begins to serve while the guard is held.
    pub(super) fn defer_serving(&self) -> Option<OwnedRwLockReadGuard<()>> {
        self.announcing.clone().try_read_owned().ok()
    }

    /// Ends a reservation, if the module has one.
    pub(super) async fn release(&self, name: &str) {
        let was_reserved = self.reserved.lock().await.remove(name);
        if was_reserved {
            self.arrived(name).await;
        }
    }

    async fn change_awaited<T>(&self, change: impl FnOnce(&mut BTreeMap<String, Awaited>) -> T) {
        let server = self.server.lock().await;
        change(&mut *self.awaited.lock().await);
        if let Some(server) = &*server {
            server.set_awaited(self.awaited().await);
        }
    }

    async fn awaited(&self) -> Vec<KeyPattern> {
        self.awaited.lock().await.values().flat_map(Awaited::routes).chain(&self.hosts).cloned().collect()
    }

    /// Keeps other modules from a version's routes for as long as the answer is held.
    pub(super) async fn claim(&self, module: &Module) -> Result<Arc<Module>, StartError> {
        let claim = Arc::new(module.clone());
        if module.kind().http {
            self.check_kept(module).await?;
            let mut claims = self.claims.lock().await;
            claims.retain(|other| other.strong_count() > 0);
            let others =
                || claims.iter().filter_map(Weak::upgrade).filter(|other| other.name() != module.name());
            others().try_for_each(|other| HttpServer::check_routes(&other, module))?;
            for other in others() {
                tell_of_nesting(module, &other);
                tell_of_nesting(&other, module);
            }
            claims.push(Arc::downgrade(&claim));
        }
        Ok(claim)
    }

    /// A route stays with the module that last ran with it and still wants it, whichever is loaded first.
    async fn check_kept(&self, module: &Module) -> Result<(), StartError> {
        drop(self.announcing.write().await);
        let awaited = self.awaited.lock().await;
        let had = |route: &&KeyPattern| awaited.get(module.name()).is_some_and(|own| own.keeps(route));
        for route in served_routes(module).iter().filter(|route| !had(route)) {
            if let Some((first, _)) = awaited.iter().find(|(_, other)| other.keeps(route)) {
                let route = route.to_string();
                let first = first.clone();
                let second = module.name().to_owned();
                return Err(StartError::Route { route, first, second });
            }
        }
        Ok(())
    }

    /// Lets a module answer, in the place of the one with its name.
    pub(super) async fn add(
        &self,
        config: &NodeConfig,
        runtime: &Runtime,
        module: &Module,
    ) -> Result<(), ModuleError> {
        drop(self.announcing.write().await);
        let mut server = self.server.lock().await;
        match &*server {
            Some(server) => server.add(module)?,
            None => {
                let server = server.insert(listen(config, runtime, module, self.awaited().await).await?);
                // A listener that starts during shutdown finds the address already set.
                let _ = self.address.set(server.local_addr());
            }
        }
        Ok(())
    }

    pub(super) async fn remove(&self, module: &Module) {
        if let Some(server) = &*self.server.lock().await {
            server.remove(module);
        }
    }

    pub(super) fn address(&self) -> Option<SocketAddr> {
        self.address.get().copied()
    }

    pub(super) async fn wait_for_address(&self) -> SocketAddr {
        *self.address.wait().await
    }

    pub(super) async fn take(&self) -> Option<HttpServer> {
        self.server.lock().await.take()
    }
}

/// Says if one module's route takes paths from another's. Whoever has `/*` expects that.
fn tell_of_nesting(inner: &Module, outer: &Module) {
    let is_all = |route: &KeyPattern| route.start().split_once('/').is_none_or(|(_, path)| path.is_empty());
    for route in served_routes(inner) {
        if let Some(within) = served_routes(outer).iter().find(|it| !is_all(it) && it.covers(route)) {
            let inner = inner.name();
            let outer = outer.name();
            tracing::info!(
                "{inner} receives the requests for {route}, which is within the route {within} of {outer}"
            );
        }
    }
}

fn served_routes(module: &Module) -> &[KeyPattern] {
    let policy = module.grant().policy();
    if module.kind().http && policy.allows(Capability::Serve, "") { &policy.http().routes } else { &[] }
}

/// Whether a module with these hosts can have a route. Its operator may have taken one from it.
fn is_on(route: &KeyPattern, hosts: &[String]) -> bool {
    match route.start().split('/').next() {
        Some("") | None => hosts.is_empty(),
        Some(host) => hosts.iter().any(|given| given == host),
    }
}

/// Opens the listener, with the first module behind it already; a default port that is taken gives way to a free one.
async fn listen(
    config: &NodeConfig,
    runtime: &Runtime,
    first: &Module,
    awaited: Vec<KeyPattern>,
) -> Result<HttpServer, ModuleError> {
    let start = |at| {
        HttpServer::start_with(
            runtime,
            vec![first.clone()],
            at,
            HttpConfig { awaited: awaited.clone(), ..settings(config) },
        )
    };
    let at = &config.http;
    match start(at.value).await {
        Err(StartError::Listen { source, .. }) if source.kind() == ErrorKind::AddrInUse && !at.explicit() => {
            tracing::warn!("{} is in use, so HTTP listens on a free port; choose one with --http", at.value);
            Ok(start(SocketAddr::new(at.value.ip(), 0)).await?)
        }
        Err(error @ StartError::Listen { .. }) => {
            Err(ModuleError::Listen { error, setting: at.source.clone() })
        }
        started => Ok(started?),
    }
}

/// The bundle of `@numax/client`.
const BROWSER_CLIENT: &[u8] = include_bytes!("../../../../../sdk-js/client/dist/client.js");

fn settings(config: &NodeConfig) -> HttpConfig {
    let default = HttpConfig::default();
    let bytes = |size: ByteSize| usize::try_from(size.0).unwrap_or(usize::MAX);
    let cert = config.http_cert.value.as_ref();
    let key = config.http_key.value.as_ref();
    HttpConfig {
        // One file may hold both. A key alone is then an error, and never plain HTTP.
        tls: cert.or(key).cloned().zip(key.or(cert).cloned()).map(|(cert, key)| TlsFiles { cert, key }),
        browser_client: Some(Embedded::new("/_numax/client.js", BROWSER_CLIENT)),
        show_errors: config.show_errors,
        max_connections: config.http_max_connections.value.unwrap_or(default.max_connections),
        max_body: bytes(config.http_max_body.value),
        first_body: bytes(config.http_first_body.value),
        max_head: config.http_max_head.value.0,
        max_headers: config.http_max_headers.value.0,
        slow_timeout: config.http_slow_timeout.value.0,
        keep_alive_timeout: config.http_keep_alive_timeout.value.0,
        trusted_proxies: config.http_trusted_proxies.value.clone(),
        access_log: config.http_access_log.value,
        timeout: config.http_timeout.value.0,
        // Cut off early enough for all else to end in order.
        drain: config.shutdown_timeout.value / 2,
        ..default
    }
}
