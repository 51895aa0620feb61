//! One run, in its order: node, engine, modules, listeners; then the same backwards.

use std::sync::Arc;
use std::time::Duration;

use numax_admin::{ApiConfig, ApiListener, Door, Observed};
use numax_dashboard::Dashboard;
use numax_node::config::{LogFormat, ModuleConfig, NodeConfig, Transport};
use numax_node::{ModuleError, Modules, Node, NodeError, State, Status, Telemetry, has_uploads};
use numax_os::process::raise_open_files;
use numax_os::signals::{Listener, Signal};
use numax_runtime::Module;
use numax_store_tools::store::Store;
use numax_store_tools::{DatastoreError, look};
use tokio::task::JoinSet;

use super::print::{self, PrintArgs};
use super::signals::Signals;
use crate::exit::Failure;
use crate::logging::{self, announce};

/// What a process runs, and for how long.
pub(super) struct Plan {
    pub modules: Vec<ModuleConfig>,
    pub watch: bool,
    pub lifetime: Lifetime,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Lifetime {
    /// Runs only the given modules, and exits when none is left. A one-off command must not start a server.
    Plain,
    /// Also starts the API listener, the dashboard and the uploaded modules.
    Managed,
    /// Like `Managed`, but keeps running without modules.
    UntilSignal,
}

/// The validated settings of the listeners for operators.
#[derive(Default)]
struct Management {
    api: Option<ApiConfig>,
    dashboard: Option<ApiConfig>,
}

/// Starts the node, runs the modules, ends the node, whatever happened between.
pub(super) async fn run(config: &NodeConfig, plan: Plan, wanted_values: PrintArgs) -> Result<(), Failure> {
    let management = match plan.lifetime {
        Lifetime::Plain => Management::default(),
        _ => {
            Management { api: super::api::settings(config)?, dashboard: super::dashboard::settings(config)? }
        }
    };
    let telemetry = Telemetry::from_config(config).map_err(Failure::usage)?;
    let signals = Signals::take(config.log_format.value)?;
    raise_open_files();
    let node = Node::start(config).await.map_err(|error| match error {
        NodeError::Setting(_) => Failure::usage(error),
        error => Failure::failed(error),
    })?;
    numax_tasks::spawn(logging::follow(node.settings()));
    if let Some(address) = node.cluster_address() {
        let over = match config.transport.value {
            Transport::Both => "UDP and TCP",
            Transport::Quic => "UDP",
            Transport::Tcp => "TCP",
        };
        let text = match address.listen {
            Some(listen) => format!("cluster listening on {listen} ({over}) as {}", address.node),
            None => format!("in the cluster as {}", address.node),
        };
        announce(config.log_format.value, &text);
    }
    snapshots_on_demand(node.clone(), config.log_format.value)?;
    // The files of all are guarded from the start, also of those on the command line.
    let mut with_all = config.clone();
    with_all.modules.extend(plan.modules.iter().filter(|module| !config.modules.contains(module)).cloned());
    with_all.guarantees = ModuleConfig::guarantees(&plan.modules);
    let modules = Modules::new(&node, &with_all, numax_builder::cache::code());
    if plan.lifetime != Lifetime::Plain {
        modules.begin_startup();
    }
    let door = numax_tasks::spawn(door(node.clone(), modules.clone()));
    let _observed = observed(config, &modules).await?;
    let _telemetry = telemetry.map(|telemetry| modules.start_telemetry(telemetry));
    let values = Arc::new(wanted_values);
    let result = with_node(config, &node, &modules, plan, management, &values, &signals).await;
    // Its files go before another node can have the datastore.
    door.abort();
    let _ = door.await;
    let ended = tokio::time::timeout(config.shutdown_timeout.value, node.shutdown()).await;
    // A supervisor restarts the node only if it fails.
    node.check_log().map_err(Failure::failed)?;
    if ended.is_err() {
        tracing::error!(
            "the node did not stop within {:?}; no acknowledged write is lost",
            config.shutdown_timeout.value
        );
        return result.and(Err(Failure::failed(
            "shutdown timed out; if modules need more time, raise --shutdown-timeout",
        )));
    }
    result
}

/// The control socket: there as soon as the datastore is open, until this is dropped.
pub(crate) async fn door(node: Node, modules: Modules) {
    node.opened().await;
    match Door::open(node.datastore(), Arc::new(modules)) {
        Ok(_door) => std::future::pending().await,
        Err(error) => {
            tracing::warn!("cannot open the control socket; `numax status` is unavailable: {error}")
        }
    }
}

/// The address for health and metrics, if one is wanted.
async fn observed(config: &NodeConfig, modules: &Modules) -> Result<Option<Observed>, Failure> {
    let setting = &config.observability_listen;
    let Some(at) = setting.value else { return Ok(None) };
    let observed = Observed::listen(at.into(), Arc::new(modules.clone())).await;
    let observed = observed.map_err(|error| Failure::failed(format!("{}: {error}", setting.source)))?;
    announce(config.log_format.value, &format!("metrics on http://{}/metrics", observed.address()));
    Ok(Some(observed))
}

/// SIGUSR1 makes a snapshot, for scripts that have no other way to the running node.
fn snapshots_on_demand(node: Node, format: LogFormat) -> Result<(), Failure> {
    let asked = Listener::new(&[Signal::USER]);
    let mut asked = asked.map_err(|error| Failure::failed(format!("cannot listen for signals: {error}")))?;
    numax_tasks::spawn(async move {
        loop {
            asked.recv().await;
            match node.snapshot().await {
                Ok(made) => announce(format, &format!("snapshot {}", made.id)),
                Err(error) => tracing::error!("cannot create the snapshot: {error}"),
            }
        }
    });
    Ok(())
}

async fn listen_for_api(
    config: &NodeConfig,
    api: Option<ApiConfig>,
    modules: &Modules,
) -> Result<Option<ApiListener>, Failure> {
    let Some(api) = api else { return Ok(None) };
    let address = api.listen;
    let source = &config.api_listen.source;
    let listener = ApiListener::start(api, Arc::new(modules.clone())).await;
    let listener = listener
        .map_err(|error| Failure::failed(format!("{source}: the API cannot listen on {address}: {error}")))?;
    announce(config.log_format.value, &format!("API on {}", listener.url()));
    Ok(Some(listener))
}

async fn start_dashboard(
    config: &NodeConfig,
    settings: Option<ApiConfig>,
    modules: &Modules,
) -> Result<Option<Dashboard>, Failure> {
    let Some(settings) = settings else { return Ok(None) };
    let address = settings.listen;
    let source = &config.dashboard_listen.source;
    let dashboard = super::dashboard::start(settings).await.map_err(|error| {
        Failure::failed(format!("{source}: the dashboard cannot listen on {address}: {error}"))
    })?;
    dashboard.attach(Arc::new(modules.clone()));
    announce(config.log_format.value, &format!("dashboard on {}", dashboard.url()));
    Ok(Some(dashboard))
}

async fn with_node(
    config: &NodeConfig,
    node: &Node,
    modules: &Modules,
    plan: Plan,
    management: Management,
    values: &Arc<PrintArgs>,
    signals: &Signals,
) -> Result<(), Failure> {
    if !values.is_empty() || plan.lifetime != Lifetime::Plain {
        // The datastore is needed later, so report at once if it cannot be opened.
        node.open().await.map_err(Failure::failed)?;
    }
    let _api = listen_for_api(config, management.api, modules).await?;
    let _dashboard = start_dashboard(config, management.dashboard, modules).await?;
    if !plan.modules.is_empty() || has_uploads(node.datastore()) {
        pause(config.wait_before_run.value, signals).await;
    }
    if !config.is_server && (!plan.modules.is_empty() || !values.is_empty()) {
        tokio::select! {
            fetched = node.wait_for_data() => fetched.map_err(Failure::failed)?,
            () = signals.stopped() => return Ok(()),
        }
    }
    let mut result = Ok(());
    tokio::select! {
        () = supervise(node) => {}
        () = until_done(config, node, modules, plan, &mut result) => pause(config.settle_for.value, signals).await,
        () = signals.stopped() => {}
    }
    modules.shutdown(config.shutdown_timeout.value).await;
    print_values(node, values).await?;
    result
}

/// Logs why an empty node is not ready, and returns when the node has to exit for a restart.
async fn supervise(node: &Node) {
    let warn = async {
        if let Err(error) = node.wait_for_data().await {
            tracing::warn!("{error}");
        }
        std::future::pending().await
    };
    tokio::select! {
        () = warn => {}
        () = node.needs_restart() => {}
    }
}

/// Starts modules and waits for those that end. What fails is said at once, and the others go on.
async fn until_done(
    config: &NodeConfig,
    node: &Node,
    modules: &Modules,
    plan: Plan,
    result: &mut Result<(), Failure>,
) {
    let Plan { modules: wanted, watch, lifetime } = plan;
    let mut running = JoinSet::new();
    for module in wanted {
        let (modules, name, started) = (modules.clone(), module.name(), modules.start(module));
        if watch {
            let modules = modules.clone();
            numax_tasks::spawn(async move { modules.watch(&name).await });
        }
        running.spawn(async move {
            let module = started.await.map_err(|error| (false, Failure::module(error)))?;
            match module.kind().command {
                true => ended(&module, modules.run(&module, None).await).map_err(|failure| (true, failure)),
                false => Ok(()),
            }
        });
    }
    if lifetime != Lifetime::Plain {
        modules.start_uploaded().await;
    }
    if lifetime == Lifetime::UntilSignal && modules.all().is_empty() {
        tracing::info!("the node runs without modules; `numax deploy` adds one");
    }
    let serving = modules.clone();
    let node = node.clone();
    let settings = config.clone();
    numax_tasks::spawn(async move {
        let address = serving.wait_for_listener().await;
        announce(settings.log_format.value, &format!("listening on {}", settings.http_url(address)));
        // The node is asked and told through its datastore, also if its modules want none.
        if let Err(error) = node.open().await {
            tracing::warn!("cannot serve the control socket; `numax status` is unavailable: {error}");
        }
    });
    let mut not_started = Ok(());
    while let Some(ended) = running.join_next().await {
        let ended = ended.unwrap_or_else(|error| Err((true, Failure::failed(error))));
        let Err((started, failure)) = ended else { continue };
        let code = failure.code();
        let _ = failure.report();
        *(if started { &mut *result } else { &mut not_started }) = Err(Failure::said(code));
    }
    let stays = |status: Status| {
        let is_uploaded = status.config.is_some_and(|config| config.version.is_some());
        status.state.has_run() || status.state == State::Stopped || is_uploaded || watch
    };
    if lifetime == Lifetime::UntilSignal || modules.all().into_values().any(stays) {
        // What did not start may still: what it needs can come from the others, from peers, or from who mends it.
        return std::future::pending().await;
    }
    *result = std::mem::replace(result, Ok(())).and(not_started);
}

/// What a command's end means for the program.
pub(super) fn ended(module: &Module, ended: Option<Result<i32, ModuleError>>) -> Result<(), Failure> {
    match ended {
        None | Some(Ok(0)) => Ok(()),
        Some(Ok(code)) => Err(Failure::exit(module.name(), code)),
        Some(Err(error)) => Err(Failure::module(error)),
    }
}

async fn pause(duration: Duration, signals: &Signals) {
    if !duration.is_zero() {
        let _ = tokio::time::timeout(duration, signals.stopped()).await;
    }
}

pub(super) async fn print_values(node: &Node, values: &Arc<PrintArgs>) -> Result<(), Failure> {
    if values.is_empty() {
        return Ok(());
    }
    let replica = node.open().await.map_err(Failure::failed)?;
    let values = values.clone();
    let dir = node.datastore().to_path_buf();
    let read = move || {
        let store = Store::of(&replica, &dir)?;
        print::lines(&values, |name, query| Ok::<_, DatastoreError>(look::values(&store, name, query)?.text))
    };
    let lines = blocking(read).await?.map_err(Failure::failed)?;
    for line in lines {
        crate::commands::print(&line);
    }
    Ok(())
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Failure> {
    let done = numax_tasks::spawn_blocking(work).await;
    done.map_err(|error| Failure::failed(format!("a background task failed: {error}")))
}
