//! The task that keeps one module running, one version after the other.

use std::sync::Arc;
use std::time::{Instant, SystemTime};

use numax_runtime::{Module, Reactive, RunError};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::backoff::Backoff;
use super::{Inner, ModuleError, Modules};
use crate::config::ModuleConfig;

/// Hears what came of an attempt.
pub(super) type First = oneshot::Sender<Result<Module, ModuleError>>;

/// A version that is to take the place of what runs.
struct Next {
    config: ModuleConfig,
    module: Module,
    /// Cancelled when nobody waits for it any more.
    stop: CancellationToken,
    tell: First,
}

/// How a module is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Its files are read and compiled.
    Loading,
    /// Its `init` runs.
    Starting,
    /// It runs.
    Running,
    /// It ran, has failed, and is started again.
    Restarting,
    /// It has never run, and is tried again.
    Failing,
}

impl State {
    /// Whether it has ever run.
    #[must_use]
    pub fn has_run(self) -> bool {
        matches!(self, Self::Running | Self::Restarting)
    }

    /// Its name.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Loading => "loading",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Restarting => "restarting",
            Self::Failing => "failing",
        }
    }
}

/// How a module is, with what led there.
#[derive(Debug, Clone)]
pub struct Status {
    /// How it is.
    pub state: State,
    /// Since when.
    pub since: SystemTime,
    /// Why it failed last.
    pub trouble: Option<String>,
    /// How often it was started again.
    pub restarts: u64,
    /// How often another version took its place.
    pub reloads: u64,
    /// What runs, once it is loaded.
    pub module: Option<Module>,
    /// Where it comes from. None for a command that somebody runs here.
    pub config: Option<ModuleConfig>,
}

impl Status {
    pub(crate) fn new(state: State) -> Self {
        let (trouble, module, config) = (None, None, None);
        Self { state, since: SystemTime::now(), trouble, restarts: 0, reloads: 0, module, config }
    }

    fn turn(&mut self, state: State) {
        if self.state != state {
            (self.state, self.since) = (state, SystemTime::now());
        }
    }
}

/// A module's task, as others hold it.
#[derive(Clone)]
pub(super) struct Kept {
    stop: CancellationToken,
    next: mpsc::Sender<Next>,
    /// Closed when the task has ended.
    status: watch::Receiver<Status>,
}

impl Kept {
    pub(super) fn status(&self) -> Status {
        self.status.borrow().clone()
    }

    pub(super) fn ended(&self) -> bool {
        self.status.has_changed().is_err()
    }

    /// Waits until it is known where it is reached, or that it cannot be loaded.
    pub(super) async fn settled(mut self) {
        let comes = |status: &Status| match status.state {
            State::Loading => true,
            State::Starting => status.module.as_ref().is_some_and(|module| module.kind().http),
            _ => false,
        };
        // An error means that it has ended.
        let _ = self.status.wait_for(|status| !comes(status)).await;
    }

    /// Puts another version in the place of what runs, which goes on if that fails or this future is dropped.
    pub(super) async fn replace(&self, config: ModuleConfig, module: Module) -> Result<Module, ModuleError> {
        let (stop, (tell, told)) = (self.stop.child_token(), oneshot::channel());
        let _waits = stop.clone().drop_guard();
        let name = module.name().to_owned();
        // It may have ended: then nobody tells.
        let _ = self.next.send(Next { config, module, stop, tell }).await;
        told.await.unwrap_or(Err(ModuleError::Stopped { name }))
    }

    /// Ends the module and waits for that.
    pub(super) async fn end(mut self) {
        self.stop.cancel();
        while self.status.changed().await.is_ok() {}
    }
}

pub(super) struct Keeper {
    modules: Arc<Inner>,
    config: ModuleConfig,
    first: Option<First>,
    stop: CancellationToken,
    next: mpsc::Receiver<Next>,
    status: watch::Sender<Status>,
    /// Made for the first version.
    reactive: Option<Reactive>,
    /// What answers requests, and has an instance unless that has failed.
    running: Option<Module>,
    failed: bool,
    backoff: Backoff,
}

impl Keeper {
    pub(super) fn new(modules: Arc<Inner>, config: ModuleConfig, first: First) -> (Self, Kept) {
        let status = Status { config: Some(config.clone()), ..Status::new(State::Loading) };
        let (stop, (status, seen)) = (modules.stop.child_token(), watch::channel(status));
        let (send, next) = mpsc::channel(1);
        let kept = Kept { stop: stop.clone(), next: send, status: seen };
        let (first, backoff) = (Some(first), Backoff::new());
        let (reactive, running, failed) = (None, None, false);
        (Self { modules, config, first, stop, next, status, reactive, running, failed, backoff }, kept)
    }

    /// Until the module is stopped.
    pub(super) async fn keep(mut self) {
        while let Err(error) = self.run().await {
            self.failed = true;
            self.status.send_modify(|status| {
                status.turn(if status.state.has_run() { State::Restarting } else { State::Failing });
                status.restarts += 1;
                status.trouble = Some(error.to_string());
            });
            let pause = self.backoff.failed(Instant::now());
            match self.first.take() {
                // Whoever hears it says it.
                Some(first) => drop(first.send(Err(error))),
                None => {
                    let module = self.config.name();
                    tracing::warn!(module, %error, ?pause, "the module failed; it starts again");
                }
            }
            match tokio::time::timeout(pause, wish(&self.stop, &mut self.next)).await {
                Ok(None) => break,
                Ok(Some(next)) => self.replace(next).await,
                Err(_) => {}
            }
        }
        if let Some(reactive) = &mut self.reactive {
            reactive.turn_to(None).await;
        }
        if let Some(module) = &self.running {
            self.modules.http.remove(module).await;
        }
    }

    /// Until the module fails, or is stopped.
    async fn run(&mut self) -> Result<(), ModuleError> {
        if self.running.is_none() || self.failed {
            let stop = self.stop.clone();
            let Some(up) = stop.run_until_cancelled(self.up()).await else { return Ok(()) };
            let module = up?;
            let stays = stays(&module);
            if let Some(first) = self.first.take() {
                // Nobody may wait for it.
                let _ = first.send(Ok(module));
            }
            if !stays {
                return Ok(());
            }
        }
        while let Some(reactive) = &mut self.reactive {
            let served = reactive.serve(wish(&self.stop, &mut self.next)).await;
            match served.map_err(|error| failed(&self.config, error))? {
                Some(next) => self.replace(next).await,
                None => break,
            }
        }
        Ok(())
    }

    /// Does what is left to do until it runs.
    async fn up(&mut self) -> Result<Module, ModuleError> {
        let loaded = self.status.borrow().module.clone();
        let module = match loaded {
            Some(module) => module,
            None => {
                let module = Modules(self.modules.clone()).load(&self.config, None).await?;
                self.status.send_modify(|status| status.module = Some(module.clone()));
                module
            }
        };
        if stays(&module) {
            if module.kind().reactive() && self.status.borrow().state == State::Loading {
                self.status.send_modify(|status| status.turn(State::Starting));
            }
            self.enter(&module, &self.stop.clone()).await?;
            self.status.send_modify(|status| status.turn(State::Running));
        }
        Ok(module)
    }

    async fn replace(&mut self, next: Next) {
        let Next { config, module, stop, tell } = next;
        let entered = match stays(&module) {
            true => self.enter(&module, &stop).await,
            false => Err(ModuleError::Command { name: module.name().to_owned() }),
        };
        if entered.is_ok() {
            self.config = config;
            self.status.send_modify(|status| {
                let reloads = status.reloads + 1;
                let (module, config) = (Some(module.clone()), Some(self.config.clone()));
                let new = Status { module, config, ..Status::new(State::Running) };
                *status = Status { restarts: status.restarts, reloads, ..new };
            });
        }
        // Whoever asked may have gone.
        let _ = tell.send(entered.map(|()| module));
    }

    /// Puts a version in the place of what runs. Until its `init` has succeeded and its routes are free, that goes on.
    async fn enter(&mut self, module: &Module, stop: &CancellationToken) -> Result<(), ModuleError> {
        let (modules, kind) = (self.modules.clone(), module.kind());
        let runtime = modules.runtime().await?;
        if module.grant().policy().reaches_data() {
            // A command may end without it; this one would go on without what it is for.
            modules.node.open().await?;
        }
        let reactive = self
            .reactive
            .get_or_insert_with(|| Reactive::new(runtime.clone(), modules.config.shutdown_timeout.value));
        let next = match kind.reactive() {
            true => {
                let stopped = || ModuleError::Stopped { name: module.name().to_owned() };
                let next = stop.run_until_cancelled(reactive.prepare(module)).await.ok_or_else(stopped)?;
                Some(next.map_err(|error| failed(&self.config, error))?)
            }
            false => None,
        };
        let same = self.running.as_ref().is_some_and(|old| Arc::ptr_eq(old.grant(), module.grant()));
        match &self.running {
            _ if same => {}
            _ if kind.http => modules.http.add(&modules.config, runtime, module).await?,
            Some(old) => modules.http.remove(old).await,
            None => {}
        }
        reactive.turn_to(next).await;
        (self.running, self.failed) = (Some(module.clone()), false);
        self.backoff.started(Instant::now());
        Ok(())
    }
}

/// Whether a module runs on by itself: a command is run by whoever asks for it.
fn stays(module: &Module) -> bool {
    module.kind().http || module.kind().reactive()
}

/// What comes first: a version to put in the place of what runs, or the end.
async fn wish(stop: &CancellationToken, next: &mut mpsc::Receiver<Next>) -> Option<Next> {
    stop.run_until_cancelled(next.recv()).await.flatten()
}

fn failed(module: &ModuleConfig, source: RunError) -> ModuleError {
    ModuleError::Run { name: module.name(), source }
}
