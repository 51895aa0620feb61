//! The task that keeps one module running, one version after the other.

use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant, SystemTime};

use numax_config::ModuleConfig;
use numax_jobs_driver::ModuleJobs;
use numax_policy::Diff;
use numax_runtime::{Module, Reactive, RunError};
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::ModuleError;
use super::backoff::Backoff;
use super::http::Http;
use super::load::Loader;

/// Bytes of a failure that are logged at each further attempt. Why a module does not load can take a megabyte.
const MAX_REPEATED: usize = 4 << 10;

/// How long a version may take to start before that is said, and a later one takes its place.
pub(super) const PATIENCE: Duration = Duration::from_secs(3);

/// Hears what came of an attempt.
pub(super) type First = oneshot::Sender<Result<Module, ModuleError>>;

/// A version that is to take the place of what runs.
struct Next {
    /// Boxed, since each module's channel has room for dozens.
    config: Box<ModuleConfig>,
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
    /// Its tables are built, or its `init` runs.
    Starting,
    /// It runs.
    Running,
    /// It ran, has failed, and is started again.
    Restarting,
    /// It has never run, and is tried again.
    Failing,
    /// An operator has stopped it.
    Stopped,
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
            Self::Stopped => "stopped",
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
    /// Why its last reload has left the old version in place.
    pub refused: Option<String>,
    /// How often it was started again.
    pub restarts: u64,
    /// How often another version took its place.
    pub reloads: u64,
    /// What runs, once it is loaded.
    pub module: Option<Module>,
    /// Where it comes from. None for a command that somebody runs here.
    pub config: Option<ModuleConfig>,
    /// The hash of a stopped module's component, which is not loaded.
    pub(crate) stopped_sha256: Option<String>,
    /// Whether a stricter policy has ended the old version before the new one started.
    pub(crate) is_revoked: bool,
}

impl Status {
    pub(crate) fn new(state: State) -> Self {
        let trouble = None;
        let module = None;
        let config = None;
        Self {
            state,
            since: SystemTime::now(),
            trouble,
            refused: None,
            restarts: 0,
            reloads: 0,
            module,
            config,
            stopped_sha256: None,
            is_revoked: false,
        }
    }

    pub(crate) fn stopped(config: ModuleConfig, sha256: Option<String>) -> Self {
        Self { config: Some(config), stopped_sha256: sha256, ..Self::new(State::Stopped) }
    }

    /// A module keeps serving HTTP while its event handlers restart.
    pub fn can_serve(&self) -> bool {
        let serves_http = !self.is_revoked && self.module.as_ref().is_some_and(|module| module.kind().http);
        self.state == State::Running || self.state == State::Restarting && serves_http
    }

    fn turn(&mut self, state: State) {
        self.is_revoked &= state != State::Running;
        if self.state != state {
            (self.state, self.since) = (state, SystemTime::now());
        }
    }
}

/// A module's task, as others hold it.
#[derive(Clone)]
pub(super) struct Kept {
    name: String,
    loader: Arc<Loader>,
    stop: CancellationToken,
    next: mpsc::Sender<Next>,
    /// Closed when the task has ended.
    status: watch::Receiver<Status>,
    /// For files that cannot be loaded, of which the task never hears.
    reports: Weak<watch::Sender<Status>>,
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

    /// Loads another version, by default from the same files, and begins to put it in the place of what runs. That goes on if this
    /// fails or either future is dropped.
    pub(super) async fn offer(
        self,
        config: Option<ModuleConfig>,
    ) -> Result<impl Future<Output = Result<Module, ModuleError>>, ModuleError> {
        let stopped = || ModuleError::Stopped { name: self.name.clone() };
        // Before the files are read, so that an older version never overtakes a newer one.
        let place = self.next.reserve().await.map_err(|_| stopped())?;
        let now = self.status();
        let config = config.or(now.config).ok_or_else(stopped)?;
        let module = self.loader.load(&config, now.module).await;
        self.set_refusal(module.as_ref().err().map(ToString::to_string));
        let module = module?;
        let stop = self.stop.child_token();
        let (tell, told) = oneshot::channel();
        let waits = stop.clone().drop_guard();
        place.send(Next { config: Box::new(config), module, stop, tell });
        Ok(async move {
            let _waits = waits;
            // What is sent to a task that has ended is neither taken nor dropped.
            tokio::select! {
                biased;
                Ok(told) = told => told,
                () = self.next.closed() => Err(ModuleError::Stopped { name: self.name.clone() }),
            }
        })
    }

    pub(super) fn set_refusal(&self, refusal: Option<String>) {
        if let Some(status) = self.reports.upgrade() {
            status.send_modify(|status| status.refused = refusal);
        }
    }

    /// Ends the module and waits for that.
    pub(super) async fn end(mut self) {
        self.stop.cancel();
        while self.status.changed().await.is_ok() {}
    }
}

/// The task that keeps a module until `stop`, and the way to it.
pub(super) fn keep(
    loader: Arc<Loader>,
    http: Arc<Http>,
    stop: CancellationToken,
    config: ModuleConfig,
    first: First,
) -> (Kept, impl Future<Output = ()>) {
    let (status, seen) =
        watch::channel(Status { config: Some(config.clone()), ..Status::new(State::Loading) });
    let status = Arc::new(status);
    let (next, versions) = mpsc::channel(1);
    let reports = Arc::downgrade(&status);
    let kept =
        Kept { name: config.name(), loader: loader.clone(), stop: stop.clone(), next, status: seen, reports };
    let first = Some(first);
    let reactive = None;
    let running = None;
    let backoff = Backoff::new();
    let announced = http.announce(&config, Some(config.policy_path()));
    let jobs = loader.host.jobs().for_module();
    let keeper = Keeper { loader, http, config, first, stop, status, reactive, jobs, running, backoff };
    (kept, async move {
        announced.await;
        keeper.keep(versions).await;
    })
}

struct Keeper {
    loader: Arc<Loader>,
    http: Arc<Http>,
    config: ModuleConfig,
    first: Option<First>,
    stop: CancellationToken,
    status: Arc<watch::Sender<Status>>,
    /// Made for the first version.
    reactive: Option<Reactive>,
    jobs: ModuleJobs,
    /// What answers requests, and has an instance unless that has failed. It is the claim to its routes.
    running: Option<Arc<Module>>,
    backoff: Backoff,
}

impl Keeper {
    async fn keep(mut self, mut versions: mpsc::Receiver<Next>) {
        let stop = self.stop.clone();
        while let Some(mut next) =
            self.run(async { stop.run_until_cancelled(wanted(&mut versions)).await? }).await
        {
            while let Some(later) = self.replace(next, &mut versions).await {
                next = later;
            }
        }
        self.jobs.stop(self.loader.config.shutdown_timeout.value);
        if let Some(reactive) = &mut self.reactive {
            reactive.turn_to(None).await;
        }
        if let Some(module) = self.running.take() {
            self.http.remove(&module).await;
        }
        self.http.arrived(&self.config.name()).await;
        self.jobs.drained().await;
    }

    /// Runs the module, and again whenever it fails, until the next version comes or its end.
    async fn run(&mut self, next: impl Future<Output = Option<Next>>) -> Option<Next> {
        let mut next = pin!(next);
        loop {
            let pause = match self.attempt(&mut next).await {
                Ok(next) => return next,
                Err(error) => self.report(error),
            };
            if let Ok(next) = tokio::time::timeout(pause, &mut next).await {
                return next;
            }
        }
    }

    /// The same until it fails.
    async fn attempt(
        &mut self,
        mut next: impl Future<Output = Option<Next>> + Unpin,
    ) -> Result<Option<Next>, ModuleError> {
        if self.status.borrow().state != State::Running {
            let module = tokio::select! {
                biased;
                // An `init` that never ends must not keep out the version that mends it.
                next = &mut next => return Ok(next),
                up = self.up() => up?,
            };
            self.started(&module);
            if !stays(&module) {
                return Ok(None);
            }
        }
        let Some(reactive) = &mut self.reactive else { return Ok(None) };
        reactive.serve(next).await.map_err(|error| failed(&self.config, error))
    }

    fn started(&mut self, module: &Module) {
        if let Some(first) = self.first.take() {
            // Nobody may wait for it.
            let _ = first.send(Ok(module.clone()));
        }
    }

    /// Makes a failure known, and answers how long to wait before the next attempt.
    fn report(&mut self, error: ModuleError) -> Duration {
        self.status.send_modify(|status| {
            status.turn(if status.state.has_run() { State::Restarting } else { State::Failing });
            status.restarts += 1;
            status.trouble = Some(error.to_string());
        });
        if self.reactive.as_mut().is_some_and(Reactive::take_moved_on) {
            // Or whoever can store bad values would stop the handler for a minute with each.
            self.backoff = Backoff::new();
        }
        let pause = self.backoff.failed(Instant::now());
        match self.first.take() {
            // Whoever hears it says it.
            Some(first) => drop(first.send(Err(error))),
            None => {
                let module = self.config.name();
                let mut error = error.to_string();
                if error.len() > MAX_REPEATED {
                    error.truncate(error.floor_char_boundary(MAX_REPEATED));
                    error.push_str(" ... (`numax modules --json` has the rest)");
                }
                // It can fail several times a second, each time with kilobytes of stack.
                if self.status.borrow().module.as_ref().is_none_or(|it| it.grant().may_log(&[&error])) {
                    tracing::warn!(module, %error, ?pause, "the module failed; restarting it");
                }
            }
        }
        pause
    }

    /// Does what is left to do until it runs.
    async fn up(&mut self) -> Result<Module, ModuleError> {
        let loaded = self.status.borrow().module.clone();
        let module = match loaded {
            Some(module) => module,
            None => {
                let module = self.loader.load(&self.config, None).await;
                let unsigned = module.is_err() && self.loader.config.require_signature.value;
                if unsigned || matches!(module, Err(ModuleError::Signature(_))) {
                    // A policy that nobody may have signed takes no paths from others.
                    self.http.announce(&self.config, None).await;
                }
                let module = module?;
                self.status
                    .send_modify(|status| (status.module, status.refused) = (Some(module.clone()), None));
                module
            }
        };
        if stays(&module) {
            let takes_time = module.kind().reactive() || has_tables(&module);
            if takes_time && self.status.borrow().state == State::Loading {
                self.status.send_modify(|status| status.turn(State::Starting));
            }
            self.enter(&module, self.config.version.clone(), &self.stop.clone()).await?;
            self.status.send_modify(|status| status.turn(State::Running));
        }
        Ok(module)
    }

    /// Tries the next version. One that takes long gives way to a later one, which is returned.
    async fn replace(&mut self, next: Next, versions: &mut mpsc::Receiver<Next>) -> Option<Next> {
        let Next { config, module, stop, tell } = next;
        let name = module.name().to_owned();
        let mut later = None;
        // It runs, or would be started again.
        let old = self.status.borrow().module.clone();
        let old = old.filter(|old| Diff::revokes(old.grant().policy(), module.grant().policy()));
        // A module can fail on purpose, to keep what it has. Other code may have failed for any reason.
        let restricts = old.is_some();
        let revokes = old.is_some_and(|old| old.has_code_of(&module));
        // A node that cannot run a release keeps its old version.
        let revokes = revokes && config.release.is_none();
        // A revocation goes on when nobody waits for it any more: a module could outwait its operator.
        let stop = if revokes { self.stop.child_token() } else { stop };
        let limit = if revokes { self.loader.config.shutdown_timeout.value } else { Duration::MAX };
        let gives_way = async {
            tokio::time::sleep(PATIENCE).await;
            tracing::warn!(
                module = name,
                "the new version is slow to start; timers, changes and messages are queued until it does"
            );
            later = tokio::time::timeout(limit, wanted(versions)).await.ok().flatten();
            stop.cancel();
            std::future::pending().await
        };
        let entered = tokio::select! {
            entered = async {
                match stays(&module) {
                    true => self.enter(&module, config.version.clone(), &stop).await,
                    false => Err(ModuleError::Command { name: name.clone() }),
                }
            } => entered,
            never = gives_way => never,
        };
        let entered = match entered {
            Err(ModuleError::Stopped { name }) if later.is_some() => Err(ModuleError::Overtaken { name }),
            // If `stop` is not cancelled, a check has refused the version.
            Err(ModuleError::Stopped { .. })
                if revokes && stop.is_cancelled() && !self.stop.is_cancelled() =>
            {
                Err(self.revoke(&config, &module, format!("{name}: its `init` has not returned")).await)
            }
            Err(error @ ModuleError::Run { .. }) if revokes => {
                Err(self.revoke(&config, &module, error.to_string()).await)
            }
            Err(error @ ModuleError::Run { .. }) if restricts => {
                let error = ModuleError::NotRevoked { why: error.to_string() };
                tracing::error!(module = name, "{error}");
                Err(error)
            }
            other => other,
        };
        if entered.is_ok() {
            // The failures of the version before say nothing of this one.
            (self.config, self.backoff) = (*config, Backoff::new());
            self.status.send_modify(|status| {
                let reloads = status.reloads + 1;
                let module = Some(module.clone());
                let config = Some(self.config.clone());
                let new = Status { module, config, ..Status::new(State::Running) };
                *status =
                    Status { restarts: status.restarts, reloads, refused: status.refused.take(), ..new };
            });
            self.started(&module);
        }
        match &entered {
            Ok(_) | Err(ModuleError::Revoked { .. } | ModuleError::Overtaken { .. }) => {}
            // A later version, which is loaded already, has the last word.
            Err(_) if !versions.is_empty() => {}
            Err(error) => self.status.send_modify(|status| status.refused = Some(error.to_string())),
        }
        // Whoever asked may have gone.
        let _ = tell.send(entered.map(|()| module));
        later
    }

    /// Ends what runs for a version that has not started. That is tried again like one that has failed.
    async fn revoke(&mut self, config: &ModuleConfig, module: &Module, why: String) -> ModuleError {
        let error = ModuleError::Revoked { why };
        self.jobs.stop(self.job_grace(module));
        self.http.announce(config, None).await;
        if let Some(old) = self.running.take() {
            self.http.remove(&old).await;
        }
        if let Some(reactive) = &mut self.reactive {
            reactive.turn_to(None).await;
        }
        self.config = config.clone();
        self.status.send_modify(|status| {
            status.turn(if status.state.has_run() { State::Restarting } else { State::Failing });
            (status.module, status.config) = (Some(module.clone()), Some(config.clone()));
            status.is_revoked = true;
            status.trouble = Some(error.to_string());
        });
        error
    }

    /// How long the running attempts may go on when this version comes. As for requests, a stricter policy halves the time.
    fn job_grace(&self, next: &Module) -> Duration {
        let is_stricter = self
            .running
            .as_ref()
            .is_some_and(|old| Diff::revokes(old.grant().policy(), next.grant().policy()));
        self.loader.config.shutdown_timeout.value / if is_stricter { 2 } else { 1 }
    }

    /// Puts a version in the place of what runs. Until its `init` has succeeded, that goes on.
    async fn enter(
        &mut self,
        module: &Module,
        version: Option<String>,
        stop: &CancellationToken,
    ) -> Result<(), ModuleError> {
        // First, because what `init` writes stays.
        let claim = self.http.claim(module).await?;
        let job_grace = self.job_grace(module);
        let loader = &self.loader;
        let kind = module.kind();
        let runtime = loader.runtime().await?;
        if module.grant().policy().reaches_data() {
            // A command may end without it; this one would go on without what it is for.
            loader.host.open().await?;
        }
        let stopped = || ModuleError::Stopped { name: module.name().to_owned() };
        if has_tables(module) {
            let prepared =
                stop.run_until_cancelled(runtime.prepare_tables(module)).await.ok_or_else(stopped)?;
            prepared.map_err(|error| failed(&self.config, error))?;
        } else if self.running.is_none() {
            // The module may have had tables before the node restarted.
            runtime.remove_tables(module.name()).await;
        }
        let reactive = self
            .reactive
            .get_or_insert_with(|| Reactive::new(runtime.clone(), loader.config.shutdown_timeout.value));
        let next = match kind.reactive() {
            true => {
                let next = stop.run_until_cancelled(reactive.prepare(module)).await.ok_or_else(stopped)?;
                Some(next.map_err(|error| failed(&self.config, error))?)
            }
            false => None,
        };
        stop.run_until_cancelled(self.http.trials.pass(version, module))
            .await
            .flatten()
            .ok_or_else(stopped)?;
        self.http.remember(module).await;
        let same = self.running.as_ref().is_some_and(|old| Arc::ptr_eq(old.grant(), module.grant()));
        match &self.running {
            _ if same => {}
            _ if kind.http => self.http.add(&loader.config, runtime, module).await?,
            Some(old) => self.http.remove(old).await,
            None => {}
        }
        if !same {
            self.jobs.turn_to(runtime, module, job_grace);
        }
        self.http.arrived(module.name()).await;
        reactive.turn_to(next).await;
        let previous = self.running.replace(claim);
        if previous.is_some_and(|previous| has_tables(&previous)) && !has_tables(module) {
            runtime.remove_tables(module.name()).await;
        }
        self.backoff.started(Instant::now());
        Ok(())
    }
}

/// The next version that somebody still waits for.
async fn wanted(versions: &mut mpsc::Receiver<Next>) -> Option<Next> {
    loop {
        let next = versions.recv().await?;
        if !next.stop.is_cancelled() {
            return Some(next);
        }
    }
}

/// Whether a module runs on by itself: a command is run by whoever asks for it.
fn stays(module: &Module) -> bool {
    module.kind().http || module.kind().reactive() || module.kind().job
}

fn has_tables(module: &Module) -> bool {
    module.grant().policy().has_sql()
}

fn failed(module: &ModuleConfig, source: RunError) -> ModuleError {
    ModuleError::Run { name: module.name(), source }
}
