//! One change to one module: upload, release, activate, stop, start or remove.
//!
//! A version is recorded as active only after it has started, so a crash during a change brings back the old version.

use std::collections::BTreeSet;
use std::io;
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use numax_api_types::problem::{blocking, unavailable};
use numax_api_types::{Activation, CommandInput, Problem, Upload, UploadMode, Uploaded};
use numax_config::ModuleConfig;
use numax_policy::Diff;
use numax_runtime::Module;

use super::store::{FromRelease, ModuleStore, Record, Version};
use super::{compare, validate, voters};
use crate::modules::{ChangeGuard, ModuleError, State, Status, Supervisor, problems};

/// How long a compiled version may take to start. Without a limit, an `init` that hangs would block every later change.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Stores a release in the replica.
type Publish<'a> = BoxFuture<'a, Result<(), Problem>>;

/// Exclusive access to a module, whether or not it exists yet.
pub struct Change {
    modules: Supervisor,
    store: ModuleStore,
    /// Empty unless the module was uploaded.
    record: Record,
    checks: Vec<String>,
    _guard: ChangeGuard,
}

impl Change {
    /// Locks the module. Fails if another change to it is in progress.
    pub async fn begin(modules: Supervisor, name: &str) -> Result<Self, Problem> {
        let busy = || {
            Problem::conflict(format!(
                "another change to {name} is in progress; try again when it has finished"
            ))
        };
        let guard = modules.lock_for_change(name).await.ok_or_else(busy)?;
        Self::with_guard(modules, name, guard).await
    }

    /// Like [`Change::begin`], but waits for a change that is in progress.
    pub(crate) async fn begin_when_free(modules: Supervisor, name: &str) -> Result<Self, Problem> {
        let began = Instant::now();
        while began.elapsed() < 2 * START_TIMEOUT {
            if let Some(guard) = modules.lock_for_change(name).await {
                return Self::with_guard(modules, name, guard).await;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Self::begin(modules, name).await
    }

    async fn with_guard(modules: Supervisor, name: &str, _guard: ChangeGuard) -> Result<Self, Problem> {
        modules.host().open().await.map_err(unavailable)?;
        let store = ModuleStore::new(modules.host().datastore(), name);
        let mut change = Self { modules, store, record: Record::default(), checks: Vec::new(), _guard };
        if validate::is_module_name(name) && !change.is_configured() {
            change.record = change.on_disk(ModuleStore::record).await?;
        }
        Ok(change)
    }

    /// Sets the requests that a new version must pass before it takes traffic.
    pub fn set_checks(&mut self, checks: Vec<String>) {
        self.checks = checks;
    }

    /// Validates an upload, and stores or activates it as `mode` says.
    pub async fn upload(&mut self, upload: Upload, mode: UploadMode) -> Result<Uploaded, Problem> {
        if mode != UploadMode::DryRun {
            self.refuse_released()?;
        }
        validate::not_vulnerable(&upload.component)?;
        let policy = validate::upload(self.name(), &upload)?;
        let purpose = voters::purpose(&policy, || voters::imports_atomics(&upload.component));
        self.require_voters(purpose, Vec::new())?;
        self.modules.check_schema(self.name(), &policy).await?;
        let (version, uploaded) = self.add(upload, None, mode).await?;
        let installed = self.install(&version, mode).await;
        self.prune().await?;
        installed.map(|()| uploaded)
    }

    /// Switches to a release. `publish` runs after its `init` and its checks, and before it takes traffic.
    ///
    /// The serial of a signed policy is not recorded. The release number already prevents a replay, and a rollback must stay possible.
    pub(crate) async fn release(
        &mut self,
        upload: Upload,
        release: FromRelease,
        mode: UploadMode,
        publish: Option<Publish<'_>>,
    ) -> Result<Uploaded, Problem> {
        let (version, uploaded) = self.add(upload, Some(release), mode).await?;
        let installed = async {
            let _compiled = self.check(&version).await?;
            if mode == UploadMode::Activate {
                self.switch(&version, publish).await?;
                self.delete_replaced_values().await;
            }
            Ok(uploaded)
        }
        .await;
        self.prune().await?;
        installed
    }

    /// Finds what would keep this node from starting a release, without running its code. The version does not stay on disk.
    /// While the result is held, a switch reuses the compiled code.
    pub(crate) async fn try_release(
        &mut self,
        upload: Upload,
        release: FromRelease,
    ) -> Result<Module, Problem> {
        if self.record.stopped {
            return Err(self.stopped());
        }
        let (version, _) = self.add(upload, Some(release), UploadMode::DryRun).await?;
        let compiled = self.check(&version).await;
        self.prune().await?;
        compiled
    }

    /// Stores a version, and compares it with the active one.
    async fn add(
        &self,
        upload: Upload,
        release: Option<FromRelease>,
        mode: UploadMode,
    ) -> Result<(Version, Uploaded), Problem> {
        let policy = validate::upload(self.name(), &upload)?;
        self.refuse_configured()?;
        let previous = self.record.active.clone();
        self.on_disk(move |store| {
            let old = previous.as_ref().and_then(|id| store.version(id).ok()).map(|old| old.config);
            let version = store.add(&upload, release)?;
            let Diff { won: gained, lost, changed } = compare::versions(old, &version.config, &policy);
            let uploaded = Uploaded {
                name: store.name.clone(),
                sha256: version.sha256.clone(),
                version: (mode != UploadMode::DryRun).then(|| version.id.clone()),
                previous,
                gained,
                lost,
                changed,
                module: None,
            };
            Ok((version, uploaded))
        })
        .await
    }

    async fn install(&mut self, version: &Version, mode: UploadMode) -> Result<(), Problem> {
        // Held until the end, so that the switch reuses the compiled code.
        let _compiled = self.check(version).await?;
        match mode {
            UploadMode::DryRun => Ok(()),
            UploadMode::Stage => {
                self.save(Record { staged: Some(version.id.clone()), ..self.record.clone() }).await
            }
            UploadMode::Activate => {
                self.switch(version, None).await?;
                self.accept(version).await
            }
        }
    }

    /// Switches to a stored version.
    pub async fn activate(&mut self, activation: Activation) -> Result<(), Problem> {
        let Activation { version: id, provisional, .. } = activation;
        self.refuse_configured()?;
        self.refuse_released()?;
        if self.record.versions().all(|known| known != id) {
            return Err(Problem::absent(format!(
                "{} has no version {id:?}; a node keeps only the active, the previous and the last staged version",
                self.name()
            )));
        }
        let version = self.on_disk(move |store| store.version(&id)).await?;
        if !self.runs(&version) {
            let compiled = self.check(&version).await?;
            // A rollback must stay possible.
            if self.record.staged.as_ref() == Some(&version.id) {
                let purpose = voters::purpose(compiled.grant().policy(), || compiled.imports_atomics());
                self.require_voters(purpose, Vec::new())?;
                self.modules.check_schema(self.name(), compiled.grant().policy()).await?;
            }
            self.switch(&version, None).await?;
            self.prune().await?;
        } else if !self.checks.is_empty() {
            return Err(Problem::conflict(format!(
                "this version of {} is already active, so it cannot be checked before it takes traffic",
                self.name()
            )));
        }
        if provisional { Ok(()) } else { self.accept(&version).await }
    }

    /// Stops the module. It keeps its routes and folders.
    pub async fn stop(&mut self) -> Result<(), Problem> {
        let status = self.status()?;
        if status.state == State::Stopped {
            return Ok(());
        }
        self.save_stopped(true).await?;
        let sha256 = self.modules.sha256(&status);
        self.modules
            .set_stopped(self.name(), status.config.map(|config| Status::stopped(config, sha256)))
            .await;
        self.modules.stop(self.name()).await.map_err(problems::of_module)
    }

    /// Starts a stopped module.
    pub async fn start(&mut self) -> Result<(), Problem> {
        let status = self.status()?;
        if status.state != State::Stopped {
            return Ok(());
        }
        let config = status.config.ok_or_else(|| Problem::conflict(status.trouble.unwrap_or_default()))?;
        let _compiled = self.modules.check(&config).await.map_err(problems::of_upload)?;
        self.run(config).await.map_err(problems::of_upload)?;
        if let Err(problem) = self.save_stopped(false).await {
            self.halt().await;
            return Err(problem);
        }
        self.modules.set_stopped(self.name(), None).await;
        Ok(())
    }

    /// Stops the module, and deletes its uploaded versions.
    pub async fn remove(&mut self) -> Result<(), Problem> {
        self.refuse_configured()?;
        self.refuse_released()?;
        if self.record.versions().next().is_none() {
            return Err(self.unknown());
        }
        self.remove_uploaded().await
    }

    /// Removes all uploaded versions and releases, if there are any. A configured module stays.
    pub(crate) async fn remove_uploaded(&mut self) -> Result<(), Problem> {
        if self.record.versions().next().is_none() {
            return Ok(());
        }
        self.save(Record::default()).await?;
        self.halt().await;
        self.modules.set_stopped(self.name(), None).await;
        self.modules.remove_tables(self.name()).await;
        self.prune().await
    }

    /// The status of the module, also if it is stopped.
    pub fn status(&self) -> Result<Status, Problem> {
        self.modules.all().remove(self.name()).ok_or_else(|| self.unknown())
    }

    /// Compiles a version and checks its signature, imports and routes. None of its code runs.
    async fn check(&self, version: &Version) -> Result<Module, Problem> {
        let module = self.modules.check(&version.config).await.map_err(|error| version.problem(error))?;
        if !module.kind().http && !module.kind().reactive() && !module.kind().job {
            return Err(Problem::invalid(format!(
                "{0} is a command and cannot be deployed; run it with `numax run --node` or POST /api/v1/modules/{0}/run",
                self.name()
            )));
        }
        Ok(module)
    }

    /// Makes a version the active one. A stopped module stays stopped.
    async fn switch(&mut self, version: &Version, publish: Option<Publish<'_>>) -> Result<(), Problem> {
        let mut record = self.record.clone();
        record.staged.take_if(|staged| *staged == version.id);
        record.previous = record.active.replace(version.id.clone());
        if record.stopped {
            if publish.is_some() || !self.checks.is_empty() {
                return Err(self.stopped());
            }
            self.save(record).await?;
            let status = Status::stopped(version.config.clone(), Some(version.sha256.clone()));
            self.modules.set_stopped(self.name(), Some(status)).await;
            return Ok(());
        }
        let old = self.modules.status(self.name()).and_then(|status| status.config);
        let started = self.run_on_trial(version, publish).await;
        // A stricter policy for the same code takes effect even if `init` fails, so the result alone does not decide.
        if started.is_err() && !self.runs(version) {
            return started;
        }
        if let Err(problem) = self.save(record).await {
            match old {
                Some(old) => self.run(old).await.map_err(problems::of_upload)?,
                None => self.halt().await,
            }
            return Err(problem);
        }
        self.modules.set_stopped(self.name(), None).await;
        tracing::info!(
            module = self.name(),
            version = version.id,
            sha256 = version.sha256,
            "switched version"
        );
        started
    }

    /// Starts a version. Between its `init` and its first request, the checks run and then `publish`.
    async fn run_on_trial(&self, version: &Version, publish: Option<Publish<'_>>) -> Result<(), Problem> {
        let candidate = self.modules.begin_trial(&version.id);
        let start = async {
            let started = self.run(version.config.clone()).await;
            self.modules.end_trial(&version.id);
            started.map_err(|error| version.problem(error))
        };
        // If the version does not start or stops waiting, `start` has the reason.
        let judge = async {
            let Ok(candidate) = candidate.await else { return Ok(()) };
            self.modules.run_checks(&candidate.module, &self.checks).await?;
            if let Some(publish) = publish.filter(|_| !candidate.is_withdrawn()) {
                publish.await?;
            }
            candidate.approve();
            Ok::<(), Problem>(())
        };
        let (started, judged) = tokio::join!(start, judge);
        judged.and(started)
    }

    /// Starts the module or replaces the running version. A first start that fails is not retried.
    async fn run(&self, config: ModuleConfig) -> Result<(), ModuleError> {
        let is_new = self.modules.status(self.name()).is_none();
        let start = async {
            if is_new { self.modules.start(config).await } else { self.modules.replace(config).await }
        };
        let started = tokio::time::timeout(START_TIMEOUT, start).await.unwrap_or_else(|_| {
            Err(ModuleError::Timeout { name: self.name().to_owned(), limit: START_TIMEOUT })
        });
        if started.is_err() {
            if is_new {
                self.halt().await;
            }
            // Unlike after a failed reload, the files of the old version are intact, so no warning remains.
            self.modules.clear_refusal(self.name());
        }
        started.map(drop)
    }

    async fn halt(&self) {
        // The only error is that the module is not running.
        let _ = self.modules.stop(self.name()).await;
    }

    async fn accept(&self, version: &Version) -> Result<(), Problem> {
        self.modules.accept_signature(&version.config).await.map_err(|error| version.problem(error))?;
        self.delete_replaced_values().await;
        Ok(())
    }

    /// The new version runs by now, so a failure does not fail the change.
    async fn delete_replaced_values(&self) {
        if let Err(error) = self.on_disk(ModuleStore::delete_replaced_values).await {
            tracing::warn!(module = self.name(), %error, "the replaced values of variables stay on disk");
        }
    }

    fn runs(&self, version: &Version) -> bool {
        self.status().is_ok_and(|status| status.config.as_ref() == Some(&version.config))
    }

    fn is_configured(&self) -> bool {
        self.status().is_ok_and(|status| status.config.is_some_and(|config| config.version.is_none()))
    }

    pub(crate) fn refuse_configured(&self) -> Result<(), Problem> {
        if self.is_configured() {
            return Err(Problem::conflict(format!(
                "{} comes from the node's numax.toml or command line; change its files and reload it, or remove it there and restart the node",
                self.name()
            )));
        }
        Ok(())
    }

    /// Refuses a release that needs voters, if this node or a linked peer has none, and one whose schema does not fit the rows.
    /// Also refuses one whose `variables` lack one that the module has now and still asks for.
    pub(crate) async fn check_for_cluster(
        &self,
        upload: &Upload,
        variables: &BTreeSet<String>,
    ) -> Result<(), Problem> {
        let policy = validate::upload(self.name(), upload)?;
        let active = self.record.active.clone();
        let old = self.on_disk(move |store| Ok(active.and_then(|id| store.version(&id).ok()))).await?;
        if let Some(old) = old {
            compare::require_variables(&old.config, variables, &policy)?;
        }
        let purpose = voters::purpose(&policy, || voters::imports_atomics(&upload.component));
        self.require_voters(purpose, self.modules.host().peers_without_voters().await)?;
        self.modules.check_schema(self.name(), &policy).await
    }

    /// `lacking` names the other nodes that would run the version and have no voters.
    fn require_voters(&self, purpose: Option<&str>, mut lacking: Vec<String>) -> Result<(), Problem> {
        lacking.sort();
        if self.modules.host().lacks_voters() {
            lacking.insert(0, "this node".to_owned());
        }
        voters::require_voters(self.name(), purpose, &lacking)
    }

    /// The node would replace such a change with the release again.
    fn refuse_released(&self) -> Result<(), Problem> {
        match self.modules.release_progress().get(self.name()) {
            Some(progress) if !progress.is_removal => Err(Problem::conflict(format!(
                "{} follows release {} of the cluster; change it with --cluster, or remove it first with `numax undeploy --cluster`",
                self.name(),
                progress.wanted
            ))),
            _ => Ok(()),
        }
    }

    fn name(&self) -> &str {
        &self.store.name
    }

    fn stopped(&self) -> Problem {
        Problem::conflict(format!(
            "{0} is stopped on this node, so a new version cannot be tried here; run `numax start {0}` first",
            self.name()
        ))
    }

    fn unknown(&self) -> Problem {
        problems::of_module(ModuleError::Unknown { name: self.name().to_owned() })
    }

    /// A configured module has no record: it starts again with the node.
    async fn save_stopped(&mut self, stopped: bool) -> Result<(), Problem> {
        if self.record.active.is_none() {
            return Ok(());
        }
        self.save(Record { stopped, ..self.record.clone() }).await
    }

    async fn save(&mut self, record: Record) -> Result<(), Problem> {
        self.record = self.on_disk(|store| store.save(&record).map(|()| record)).await?;
        Ok(())
    }

    async fn prune(&self) -> Result<(), Problem> {
        let store = self.store.clone();
        numax_tasks::spawn_blocking(move || store.prune()).await.map_err(unavailable)
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&ModuleStore) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Problem> {
        let store = self.store.clone();
        blocking(move || work(&store)).await
    }
}

/// Loads an uploaded command. Its files are deleted as soon as it is compiled.
pub async fn load_command(
    modules: Supervisor,
    name: String,
    upload: Upload,
    input: CommandInput,
) -> Result<Module, Problem> {
    validate::upload(&name, &upload)?;
    validate::not_vulnerable(&upload.component)?;
    modules.wait_for_startup().await;
    let store = ModuleStore::for_command(modules.host().datastore(), &name);
    let (version, store) = blocking(move || store.add(&upload, None).map(|version| (version, store))).await?;
    let load = async {
        let module = modules.load(&version.config.clone().with_input(input)).await?;
        if module.kind().command {
            modules.accept_signature(&version.config).await?;
        }
        Ok(module)
    };
    let loaded = load.await.map_err(|error| version.problem(error));
    numax_tasks::spawn_blocking(move || store.discard(&version.id)).await.map_err(unavailable)?;
    loaded
}
