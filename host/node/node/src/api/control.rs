//! The node's implementation of [`RuntimeControl`].

use bytes::Bytes;
use numax_api_types::problem::{blocking, unavailable};
use numax_api_types::{
    Activation, Command, CommandInput, FoundNode, ImportOptions, Imported, JobAction, JobDetail,
    JobSelection, JobsChanged, KeyWrite, LockKind, LockList, ModuleFacts, Problem, QueueFacts, QueueList,
    ReleaseControl, ReleaseQuery, Released, RetireRequest, RetiredNode, RuntimeControl, SnapshotFacts,
    Upload, UploadMode, Uploaded,
};
use numax_config::{ModuleConfig, entry_warning};
use numax_net::PeerAddr;
use numax_runtime::Module;
use numax_snapshots::{Location, quiet};
use numax_store_tools::import;
use numax_supervisor::{Change, ModuleError, State, Supervisor, load_command, of_module};
use numax_tasks::spawn_blocking;
use tokio::sync::mpsc::Sender;

use crate::api::introspect::{look, snapshot_facts};
use crate::backups::configured::ConfiguredDatastore;
use crate::modules::Modules;
use crate::views::jobs::find_queue;

/// Runs a change in its own task, so that a client that disconnects cannot leave it half done.
async fn detached<T: Send + 'static>(
    work: impl Future<Output = Result<T, Problem>> + Send + 'static,
) -> Result<T, Problem> {
    numax_tasks::spawn_with_result(work).await.map_err(unavailable)?
}

async fn run_loaded(
    modules: &Supervisor,
    module: Module,
    output: [Sender<Bytes>; 2],
) -> Result<i32, Problem> {
    let name = module.name();
    if !module.kind().command {
        return Err(Problem::usage(format!("{name} is not a command; start it with `numax deploy`")));
    }
    output[0].send(Bytes::new()).await.map_err(unavailable)?;
    let interrupted = || {
        unavailable(format!(
            "the node is shutting down and ended {name}; its uncommitted writes were rolled back"
        ))
    };
    modules.run(&module, Some(output)).await.ok_or_else(interrupted)?.map_err(of_module)
}

#[async_trait::async_trait]
impl RuntimeControl for Modules {
    fn releases(&self) -> &dyn ReleaseControl {
        Modules::releases(self)
    }

    async fn run(&self, command: Command, output: [Sender<Bytes>; 2]) -> Result<i32, Problem> {
        let Command { path, policy, name, env, input } = command;
        let config = ModuleConfig { policy, name, env, ..ModuleConfig::file(path) }.with_input(input);
        run_loaded(self, self.load(&config).await.map_err(of_module)?, output).await
    }

    async fn run_upload(
        &self,
        name: String,
        upload: Upload,
        input: CommandInput,
        output: [Sender<Bytes>; 2],
    ) -> Result<i32, Problem> {
        let module = detached(load_command(self.supervisor().clone(), name, upload, input)).await?;
        run_loaded(self, module, output).await
    }

    async fn reload(&self, module: String) -> Result<ModuleFacts, Problem> {
        let modules = self.clone();
        let module = spawn_blocking(move || modules.name_of(module)).await.map_err(unavailable)??;
        let status = self.all().remove(&module);
        if status.as_ref().is_some_and(|status| status.state == State::Stopped) {
            return Err(Problem::conflict(format!(
                "{module} is stopped; start it with `numax start {module}`"
            )));
        }
        // A configured module is not locked: a second reload may overtake one whose `init` hangs.
        let _change = match status.and_then(|status| status.config?.version) {
            Some(_) => Some(Change::begin(self.supervisor().clone(), &module).await?),
            None => None,
        };
        let reloaded = Supervisor::reload(self, &module).await;
        // The log must show attempts with an old or a forged signature.
        let reloaded = reloaded.inspect_err(|error| tracing::warn!(module, %error, "a reload failed"));
        reloaded.map_err(|error| match of_module(error) {
            // Its `init` failed, and the old version keeps running.
            Problem { status: 422, detail } => Problem::conflict(detail),
            other => other,
        })?;
        tracing::info!(module, "reloaded, with its policy");
        let status = self.status(&module);
        let status = status.ok_or_else(|| of_module(ModuleError::Stopped { name: module.clone() }))?;
        let config = status.config.clone();
        let name = module.clone();
        let in_force = self.node().settings().borrow().clone();
        let warning = move || {
            let all = [entry_warning(&in_force, &name), config.and_then(|config| config.policy_warning())];
            all.into_iter().flatten().reduce(|one, other| format!("{one}; also, {other}"))
        };
        let warning = spawn_blocking(warning).await.unwrap_or_default();
        Ok(ModuleFacts { warning, ..self.facts(module, &status) })
    }

    async fn upload_module(
        &self,
        name: String,
        upload: Upload,
        mode: UploadMode,
    ) -> Result<Uploaded, Problem> {
        let mut change = Change::begin(self.supervisor().clone(), &name).await?;
        let (uploaded, status) =
            detached(async move { Ok((change.upload(upload, mode).await?, change.status())) }).await?;
        let module =
            status.ok().filter(|_| mode == UploadMode::Activate).map(|status| self.facts(name, &status));
        Ok(Uploaded { module, ..uploaded })
    }

    async fn activate_module(&self, name: String, activation: Activation) -> Result<ModuleFacts, Problem> {
        let mut change = Change::begin(self.supervisor().clone(), &name).await?;
        change.set_checks(activation.checks.clone());
        let status = detached(async move { change.activate(activation).await.and(change.status()) }).await?;
        Ok(self.facts(name, &status))
    }

    async fn stop_module(&self, name: String) -> Result<ModuleFacts, Problem> {
        let mut change = Change::begin(self.supervisor().clone(), &name).await?;
        let status = detached(async move { change.stop().await.and(change.status()) }).await?;
        Ok(self.facts(name, &status))
    }

    async fn start_module(&self, name: String) -> Result<ModuleFacts, Problem> {
        let mut change = Change::begin(self.supervisor().clone(), &name).await?;
        let status = detached(async move { change.start().await.and(change.status()) }).await?;
        Ok(self.facts(name, &status))
    }

    async fn remove_module(&self, name: String) -> Result<(), Problem> {
        let mut change = Change::begin(self.supervisor().clone(), &name).await?;
        detached(async move { change.remove().await }).await
    }

    async fn add_peer(&self, address: String) -> Result<String, Problem> {
        let peer = address.parse::<PeerAddr>().map_err(|error| Problem::invalid(error.to_string()))?;
        let added = self.node().added_peers.clone().ok_or_else(|| {
            Problem::conflict(
                "this node runs without a cluster; restart it with --listen, or `listen` under [network]",
            )
        })?;
        // The same rule applies as for a peer in the configuration.
        let address = peer.to_string();
        let mut config = self.config().clone();
        config.peers.value.push(peer);
        let certified = crate::identity::is_certified(&config, self.node().datastore());
        certified.map_err(|error| Problem::conflict(error.to_string()))?;
        blocking(move || {
            added.update(|all| all.insert(address.clone())).map(|_| {
                tracing::info!(address, "added a peer address");
                address
            })
        })
        .await
    }

    async fn find_node(&self, name: &str) -> Result<FoundNode, Problem> {
        self.node().find_node(name).await
    }

    async fn retire_node(&self, name: String, request: RetireRequest) -> Result<RetiredNode, Problem> {
        let node = self.node().clone();
        detached(async move { node.retire(&name, request).await }).await
    }

    async fn remove_peer(&self, address: String) -> Result<(), Problem> {
        let absent = Problem::absent(format!(
            "the address {address:?} was not added through the API; GET /api/v1/peer-addresses lists those that were"
        ));
        let (Some(added), Ok(peer)) = (self.node().added_peers.clone(), address.parse::<PeerAddr>()) else {
            return Err(absent);
        };
        blocking(move || added.update(|all| all.remove(&peer.to_string()))).await?.then_some(()).ok_or(absent)
    }

    async fn set_key(&self, write: KeyWrite) -> Result<(), Problem> {
        let replica = writable(self).await?;
        let is_replicated = import::is_replicated(&write.family);
        crate::api::copies::write(self.node(), replica, is_replicated, move |replica| {
            import::set(replica, &write)
        })
        .await
    }

    async fn import(&self, text: Bytes, options: ImportOptions) -> Result<Imported, Problem> {
        crate::api::import::import(self.node(), writable(self).await?, text, options).await
    }

    async fn delete_key(&self, key: String, family: Option<String>) -> Result<(), Problem> {
        let replica = writable(self).await?;
        let name = key.clone();
        let families =
            look(self, move |store| numax_store_tools::look::families_of(store, &name, family.as_deref()))
                .await?;
        let is_replicated = families.iter().any(|family| import::is_replicated(family));
        crate::api::copies::write(self.node(), replica, is_replicated, move |replica| {
            import::delete(replica, &key, &families)
        })
        .await
    }

    async fn undo(
        &self,
        request: numax_api_types::UndoRequest,
    ) -> Result<tokio::sync::mpsc::Receiver<numax_api_types::UndoEvent>, Problem> {
        crate::api::undo::start(self.node(), writable(self).await?, request).await
    }

    async fn release_lock(&self, module: String, name: String, kind: LockKind) -> Result<LockList, Problem> {
        crate::api::release_lock::release(self.node(), writable(self).await?, (&module, &name, kind)).await
    }

    async fn release_claim(&self, key: String, query: ReleaseQuery) -> Result<Released, Problem> {
        crate::api::release_claim::release(self.node(), writable(self).await?, &key, query).await
    }

    async fn enqueue_job(
        &self,
        module: String,
        queue: String,
        payload: Option<String>,
    ) -> Result<JobDetail, Problem> {
        crate::api::enqueue::enqueue(self, writable(self).await?, &module, &queue, payload).await
    }

    async fn change_jobs(
        &self,
        module: String,
        queue: String,
        action: JobAction,
        selection: JobSelection,
    ) -> Result<JobsChanged, Problem> {
        crate::api::jobs::change(self, find_queue(self, &module, &queue).await?, action, selection).await
    }

    async fn set_queue_paused(
        &self,
        module: String,
        queue: String,
        paused: bool,
    ) -> Result<QueueFacts, Problem> {
        crate::api::jobs::set_paused(self, find_queue(self, &module, &queue).await?, paused).await
    }

    async fn resume_jobs_after_restore(&self) -> Result<QueueList, Problem> {
        let modules = self.clone();
        detached(async move { crate::api::jobs::resume_after_restore(&modules).await }).await
    }

    async fn create_snapshot(&self, location: Option<String>) -> Result<SnapshotFacts, Problem> {
        let location = location.map(|text| text.parse::<Location>()).transpose();
        let location = location.map_err(|error| Problem::usage(error.to_string()))?;
        let config = self.config().clone();
        let replica = self.node().open_with_data().await.map_err(unavailable)?;
        let snapshot = match location.filter(|other| !is_same(other, &config.snapshot_location())) {
            None => self.node().snapshots().create_with(None).await.map_err(unavailable)?,
            Some(other) => {
                blocking(move || {
                    let options = config.snapshot_options(replica.node())?;
                    config.snapshots_at(&other)?.create(&replica, &options, &quiet)
                })
                .await?
            }
        };
        Ok(snapshot_facts(&snapshot))
    }
}

/// Setting a value depends on the current one, which a node that is catching up does not have yet.
async fn writable(modules: &Modules) -> Result<numax_replica::Replica, Problem> {
    if !modules.node().is_caught_up() {
        return Err(unavailable(
            "the node is still fetching data from its peers; try again when it is ready",
        ));
    }
    modules.node().open().await.map_err(unavailable)
}

fn is_same(one: &Location, other: &Location) -> bool {
    match (one, other) {
        (Location::Folder(one), Location::Folder(other)) => {
            std::path::absolute(one).ok() == std::path::absolute(other).ok()
        }
        _ => one == other,
    }
}
