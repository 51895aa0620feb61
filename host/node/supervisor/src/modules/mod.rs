//! Everything that runs on a node: modules that stay, and commands.
//!
//! Each module that stays has a task, its [`keeper`], which loads and starts it, and starts it again when it fails. So
//! one that fails ends nobody else. Calls lead one way: from here to a keeper, and from there to its files and routes.

mod backoff;
mod by_file;
mod checks;
mod error;
mod facts;
mod guarded;
mod http;
mod keeper;
mod last;
mod load;
mod managed;
pub(crate) mod problems;
mod rotate;
mod tables;
mod trial;
mod troubles;
mod watch;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use numax_api_types::ReleaseProgress;
use numax_config::{ModuleConfig, NodeConfig};
use numax_runtime::{Module, ModuleOptions};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::mpsc::Sender;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::host::Host;
pub use error::ModuleError;
pub use guarded::guarded;
use http::Http;
use keeper::{First, Kept};
pub use keeper::{State, Status};
use load::Loader;
pub(crate) use load::sha256;
pub use load::{audit_log, load};
pub(crate) use managed::ChangeGuard;
pub(crate) use trial::Candidate;

/// Everything that runs on a node. Clones are the same.
#[derive(Clone)]
pub struct Supervisor(Arc<Inner>);

struct Inner {
    loader: Arc<Loader>,
    http: Arc<Http>,
    kept: Mutex<BTreeMap<String, Kept>>,
    /// Commands that run.
    commands: Mutex<Vec<Arc<Status>>>,
    managed: Mutex<managed::Managed>,
    release_progress: Mutex<BTreeMap<String, ReleaseProgress>>,
    in_startup: tokio::sync::watch::Sender<bool>,
    started: SystemTime,
    tasks: Mutex<JoinSet<()>>,
    stop: CancellationToken,
}

impl Supervisor {
    /// None yet. Compiled code is kept in the folder `cache`, if there is one. Needs a tokio runtime.
    #[must_use]
    pub fn new(host: Arc<dyn Host>, config: &NodeConfig, cache: Option<PathBuf>) -> Self {
        let inner = Arc::new(Inner {
            loader: Arc::new(Loader::new(host, config.clone(), cache)),
            http: Arc::new(Http::new(config)),
            kept: Mutex::default(),
            commands: Mutex::default(),
            managed: Mutex::default(),
            release_progress: Mutex::default(),
            in_startup: tokio::sync::watch::Sender::new(false),
            started: SystemTime::now(),
            tasks: Mutex::default(),
            stop: CancellationToken::new(),
        });
        numax_tasks::spawn(Self::watch_variables(Arc::downgrade(&inner)));
        Self(inner)
    }

    /// Starts a module, at once, and answers what came of the first attempt. After one that failed it is tried again,
    /// until it runs or is stopped. A module that is only a command is loaded, and left to [`Supervisor::run`].
    pub fn start(
        &self,
        config: ModuleConfig,
    ) -> impl Future<Output = Result<Module, ModuleError>> + Send + use<> {
        let name = config.name();
        let (tell, first) = oneshot::channel();
        let mut kept = self.0.kept();
        if kept.contains_key(&name) {
            // It is heard below.
            let _ = tell.send(Err(ModuleError::Taken { name: name.clone() }));
        } else {
            kept.insert(name.clone(), self.keep(config, tell));
        }
        async move { first.await.unwrap_or(Err(ModuleError::Stopped { name })) }
    }

    /// Reads a module's files anew and puts what is there in the place of what runs. The old version answers requests until
    /// the new one is compiled and its `init` has run, and goes on if either fails; but not where the same code gets a policy that takes
    /// something away.
    /// Requests under way end on the old version; values, counters and what is used of quotas stay.
    ///
    /// # Errors
    /// Why the new one cannot start.
    pub async fn reload(&self, name: &str) -> Result<Module, ModuleError> {
        self.kept(name)?.offer(None).await?.await
    }

    /// The same with other files, or another environment.
    ///
    /// # Errors
    /// As [`Supervisor::reload`].
    pub async fn replace(&self, config: ModuleConfig) -> Result<Module, ModuleError> {
        self.kept(&config.name())?.offer(Some(config)).await?.await
    }

    fn kept(&self, name: &str) -> Result<Kept, ModuleError> {
        self.0.kept().get(name).cloned().ok_or_else(|| ModuleError::Unknown { name: name.to_owned() })
    }

    fn keep(&self, config: ModuleConfig, first: First) -> Kept {
        let Inner { loader, http, stop, .. } = &*self.0;
        let (kept, task) = keeper::keep(loader.clone(), http.clone(), stop.child_token(), config, first);
        let mut tasks = self.0.tasks.lock();
        while tasks.try_join_next().is_some() {}
        tasks.spawn(task);
        kept
    }

    /// Loads a module, which is not started by that and has no guarantee, whatever its name.
    pub async fn load(&self, config: &ModuleConfig) -> Result<Module, ModuleError> {
        self.0.loader.load_with(config, ModuleOptions::default()).await
    }

    /// Ends a module: its running calls end, then it is told.
    ///
    /// # Errors
    /// If there is none of this name.
    pub async fn stop(&self, name: &str) -> Result<(), ModuleError> {
        let kept = self.0.kept().remove(name);
        kept.ok_or_else(|| ModuleError::Unknown { name: name.to_owned() })?.end().await;
        Ok(())
    }

    /// Runs a command to its end and answers its exit code; none if the node is stopped before.
    /// Its output is this process's own, or goes to somebody elsewhere: standard output, and error.
    pub async fn run(
        &self,
        module: &Module,
        output: Option<[Sender<Bytes>; 2]>,
    ) -> Option<Result<i32, ModuleError>> {
        let status = Arc::new(Status { module: Some(module.clone()), ..Status::new(State::Running) });
        self.0.commands.lock().push(status.clone());
        let _running = Command { modules: &self.0, status };
        let is_alone = self.0.kept().keys().all(|name| name == module.name());
        let command = async {
            let runtime = self.0.loader.runtime().await?;
            let ended = match output {
                Some(output) => runtime.run_command_for(module, output).await,
                None if is_alone => runtime.run_command(module).await,
                None => runtime.run_command_beside(module).await,
            };
            ended.map_err(|source| ModuleError::Run { name: module.name().to_owned(), source })
        };
        self.0.stop.run_until_cancelled(command).await
    }

    /// All modules that stay, by name, and how they are.
    #[must_use]
    pub fn list(&self) -> Vec<(String, Status)> {
        self.0.kept().iter().map(|(name, kept)| (name.clone(), kept.status())).collect()
    }

    /// Why the audit log cannot be written.
    fn audit_failure(&self) -> Option<String> {
        self.0.loader.engine()?.audit()?.failure()
    }

    /// How one of them is.
    #[must_use]
    pub fn status(&self, name: &str) -> Option<Status> {
        self.0.kept().get(name).map(Kept::status)
    }

    /// Commands that run.
    pub fn commands(&self) -> Vec<Status> {
        self.0.commands.lock().iter().map(|command| Status::clone(command)).collect()
    }

    /// How far the node has followed the releases of each module. It is kept here, because a module that follows a release
    /// refuses other changes.
    pub(crate) fn release_progress(&self) -> MutexGuard<'_, BTreeMap<String, ReleaseProgress>> {
        self.0.release_progress.lock()
    }

    pub(crate) fn host(&self) -> &dyn Host {
        &*self.0.loader.host
    }

    /// The configuration with which the supervisor started.
    pub fn config(&self) -> &NodeConfig {
        &self.0.loader.config
    }

    /// When the supervisor was created.
    pub fn started(&self) -> SystemTime {
        self.0.started
    }

    /// Where modules are reached over HTTP, if some are by now.
    pub fn http_address(&self) -> Option<SocketAddr> {
        self.0.http.address()
    }

    /// Where modules are reached over HTTP, once those that were started have been loaded; none if none of them answers.
    pub async fn listening(&self) -> Option<SocketAddr> {
        let kept: Vec<Kept> = self.0.kept().values().cloned().collect();
        for kept in kept {
            kept.settled().await;
        }
        self.0.http.address()
    }

    /// Like [`Supervisor::listening`], but if no module serves HTTP yet, waits until one does.
    pub async fn wait_for_listener(&self) -> SocketAddr {
        self.listening().await;
        self.0.http.wait_for_address().await
    }

    /// Ends everything, all at once: a request that does not end keeps no module from its own shutdown. What is not done
    /// within the limit is cut off.
    pub async fn shutdown(&self, limit: Duration) {
        // First, so that nobody is told that there is no such module.
        let server = self.0.http.take().await;
        self.0.stop.cancel();
        let mut tasks = std::mem::take(&mut *self.0.tasks.lock());
        let requests = async {
            if let Some(server) = server {
                server.shutdown().await;
            }
        };
        let modules = async { while tasks.join_next().await.is_some() {} };
        let ended = async { tokio::join!(requests, modules) };
        if tokio::time::timeout(limit, ended).await.is_err() {
            tracing::warn!(
                "modules did not stop within {limit:?} and were aborted; their open turns are rolled back"
            );
        }
        let Some(engine) = self.0.loader.engine() else { return };
        if let Some(audit) = engine.audit().cloned() {
            // It reports its other failures itself.
            if tokio::time::timeout(limit, numax_tasks::spawn_blocking(move || audit.flush())).await.is_err()
            {
                tracing::error!("the audit log was not written within {limit:?}; its last records are lost");
            }
        }
        engine.write_profiles();
    }
}

impl Inner {
    /// Those whose task has not ended.
    fn kept(&self) -> MutexGuard<'_, BTreeMap<String, Kept>> {
        let mut kept = self.kept.lock();
        kept.retain(|_, kept| !kept.ended());
        kept
    }
}

/// A command that runs; one no more when it is dropped.
struct Command<'a> {
    modules: &'a Inner,
    status: Arc<Status>,
}

impl Drop for Command<'_> {
    fn drop(&mut self) {
        self.modules.commands.lock().retain(|command| !Arc::ptr_eq(command, &self.status));
    }
}
