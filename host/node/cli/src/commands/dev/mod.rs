//! `numax dev`: builds and runs a module, and again after each save.

mod dashboard;
mod front;
mod node;
mod offer;
mod screen;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{fs, thread};

use clap::Args;
use numax_builder::watch::Files;
use numax_builder::{BuildError, BuildOptions, BuildOutput, Progress, Project, build, files};
use numax_node::ModuleError;
use numax_node::config::{Inputs, ModuleConfig, NodeConfig, load};
use numax_policy::Policy;
use tokio::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::sync::oneshot;
use tracing::Span;

use super::local;
use super::run::modules::variables;
use super::run::signals::Signals;
use crate::exit::Failure;
use crate::settings;
use node::Site;
use offer::Offer;
use screen::{NODE, Screen};

/// How long a version may take to start before that is said, and a later save takes its place.
const PATIENCE: Duration = Duration::from_secs(3);

#[derive(Debug, Args)]
pub(crate) struct DevArgs {
    /// Project directory
    #[arg(value_name = "DIR", default_value = ".")]
    dir: PathBuf,
    /// Number of nodes to run as a local cluster, each with its own HTTP port
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: u8,
    /// Address to serve the app on [default: 127.0.0.1:8080, or the next free port]
    #[arg(long, value_name = "ADDR")]
    http: Option<String>,
    /// Loopback address of the dashboard; further nodes take the next ports [default: 127.0.0.1:9101, or a free port]
    #[arg(long, alias = "dashboard-listen", value_name = "ADDR", num_args = 0..=1)]
    #[arg(default_missing_value = settings::DASHBOARD_ADDRESS)]
    dashboard: Option<String>,
    /// Set an environment variable for the module, if its policy grants it (repeatable)
    #[arg(long, value_name = "NAME=VALUE")]
    env: Vec<String>,
}

pub(crate) fn run(args: &DevArgs) -> Result<(), Failure> {
    let project = Project::open(&args.dir).map_err(Failure::usage)?;
    let env = variables(&args.env)?;
    let http = args.http.iter().map(|address| ("--http", vec![address.clone()]));
    let dashboard = args.dashboard.iter().map(|address| ("--dashboard-listen", vec![address.clone()]));
    let (inputs, mut config) = local::project_settings(&project, http.chain(dashboard).collect())?;
    if args.dashboard.is_some() && config.dashboard_listen.value.is_some_and(|it| !it.ip.is_loopback()) {
        return Err(Failure::usage(
            "--dashboard: `numax dev` serves its dashboard only on loopback; write an address such as 127.0.0.1:9200",
        ));
    }
    if !config.datastore.explicit() {
        config.datastore.value = project.dir.join(&config.datastore.value);
    }
    let screen = Screen::new();
    // Before the spans, which are the log's.
    let denied = screen.log();
    let span = |number| if args.nodes > 1 { tracing::error_span!(NODE, number) } else { Span::none() };
    let nodes = (1..=args.nodes).map(span).map(threads).collect::<Result<Vec<_>, _>>();
    let all = nodes.and_then(|nodes| Ok((nodes, threads(Span::none())?)));
    let (nodes, main) = all.inspect_err(|_| screen.leave())?;
    let sites = node::sites(&config, &nodes);
    let result = main.block_on(Session::run(&screen, project, (inputs, config), sites, env, denied));
    screen.leave();
    // Whatever still waits for files to change, or for a key.
    nodes.into_iter().chain([main]).for_each(Runtime::shutdown_background);
    result
}

/// Threads that spend their life in a span, so that the log knows whose their lines are.
fn threads(span: Span) -> Result<Runtime, Failure> {
    let same = span.clone();
    let enter = move || span.with_subscriber(|(id, log)| log.enter(id)).unwrap_or_default();
    let exit = move || same.with_subscriber(|(id, log)| log.exit(id)).unwrap_or_default();
    Builder::new_multi_thread()
        .on_thread_start(enter)
        .on_thread_stop(exit)
        .enable_all()
        .build()
        .map_err(Failure::failed)
}

/// What the thread that builds tells.
enum Build {
    /// These files have changed.
    Begins(Vec<PathBuf>),
    Step(String),
    /// The project's `numax.toml` has.
    Settings,
    /// These files have changed, which the node serves as they are.
    Served(Vec<PathBuf>),
    Done {
        built: Result<BuildOutput, BuildError>,
        /// What the tools have printed.
        said: Vec<String>,
        took: Duration,
        /// Closed when the next build begins.
        outdated: oneshot::Receiver<()>,
    },
}

struct Session<'a> {
    screen: &'a Arc<Screen>,
    project: Project,
    inputs: Inputs,
    /// What the settings say of modules; this one may be among them.
    described: Vec<ModuleConfig>,
    env: Vec<(String, String)>,
    sites: Vec<Site>,
    runs: Option<ModuleConfig>,
    /// Of the component and the policy that run, if they are the same on all nodes.
    fingerprint: Option<u64>,
    changed: Vec<PathBuf>,
    /// The step that a build is at.
    doing: String,
    offer: Offer,
}

impl<'a> Session<'a> {
    async fn run(
        screen: &'a Arc<Screen>,
        project: Project,
        (inputs, config): (Inputs, NodeConfig),
        sites: Vec<Site>,
        env: Vec<(String, String)>,
        mut denied: UnboundedReceiver<String>,
    ) -> Result<(), Failure> {
        let signals = Signals::take(config.log_format.value)?;
        let (mut keys, quit) = Screen::pressed();
        let mut session = Session {
            screen,
            project,
            inputs,
            described: config.modules.clone(),
            env,
            sites,
            runs: None,
            fingerprint: None,
            changed: Vec::new(),
            doing: String::new(),
            offer: Offer::default(),
        };
        screen.say(&format!("numax dev: {}, in {}", session.project.name, session.project.language));
        let mut at = config.http.value;
        for site in &mut session.sites {
            let listener = listen(&mut at, config.http.explicit()).await?;
            site.is_behind(at);
            screen.say(&format!("  http://{at}"));
            at.set_port(if config.http.value.port() == 0 { 0 } else { at.port().wrapping_add(1) });
            numax_tasks::spawn(front::serve(listener, site.state.subscribe(), config.http.explicit()));
        }
        if let Err(error) = dashboard::start_all(&mut session.sites, &config, screen).await {
            tracing::warn!("the dashboard is not available: {error}");
        }
        for number in 0..session.sites.len() {
            session.start(number, number).await?;
        }
        let (tell, mut builds) = unbounded_channel();
        let project = session.project.clone();
        let colour = screen.colour();
        thread::spawn(move || build_always(&project, colour, &tell));
        let work = async {
            loop {
                session.name_keys();
                tokio::select! {
                    Some(build) = builds.recv() => session.hear(build).await,
                    Some(line) = denied.recv() => session.offer.add(&line, &session.project, screen),
                    Some(key) = keys.recv() => match key {
                        'p' => session.offer.take(&session.project, screen),
                        _ => session.cut_or_join(key).await?,
                    },
                }
            }
        };
        let ended = tokio::select! {
            failed = work => failed,
            Ok(()) = quit => Ok(()),
            () = signals.stopped() => Ok(()),
        };
        screen.leave();
        numax_builder::stop();
        for site in &mut session.sites {
            site.stop().await;
        }
        ended
    }

    /// Starts a node, with the first `known` of the others as its peers.
    async fn start(&mut self, number: usize, known: usize) -> Result<(), Failure> {
        let others = self.sites.iter().take(known).enumerate().filter(|(other, _)| *other != number);
        let others: Vec<SocketAddr> = others.filter_map(|(_, site)| site.address()).collect();
        match self.sites.get_mut(number) {
            Some(site) => site.start(&others).await,
            None => Ok(()),
        }
    }

    async fn hear(&mut self, build: Build) {
        match build {
            Build::Begins(changed) => {
                self.changed = changed;
                self.doing = "building".to_owned();
                self.tell("building …");
                self.publish();
            }
            Build::Served(changed) => {
                self.changed = changed;
                self.screen.say(&format!("{} {}served", self.screen.paint(32, "✓"), self.changed()));
                self.renew();
            }
            Build::Settings => match load(&self.inputs) {
                Ok(_) => {
                    self.screen.say("numax.toml changed: restart numax dev to apply most of its settings")
                }
                Err(error) => {
                    let why = settings::failure(error).text(self.screen.colour());
                    self.screen.say(&format!(
                        "{} numax.toml is not valid; keeping the previous settings\n{why}",
                        self.screen.paint(31, "✗")
                    ));
                }
            },
            Build::Step(step) => {
                self.tell(&format!("{step} …"));
                self.doing = step;
            }
            Build::Done { built: Ok(output), said, took, outdated } => {
                said.iter().for_each(|line| self.screen.say(line));
                let screen = self.screen;
                let gives_way = async {
                    tokio::time::sleep(PATIENCE).await;
                    screen.say("waiting for the module's `init` to return; saving again cancels it");
                    outdated.await
                };
                tokio::select! {
                    () = self.take(&output, took) => {}
                    _ = gives_way => {}
                }
                self.doing.clear();
            }
            Build::Done { built: Err(error), .. } => {
                self.doing.clear();
                let why = match error {
                    // The command line says nothing to who has not typed it.
                    BuildError::ToolFailed { tail, hint, .. } => format!("{}\n{hint}", tail.trim_end()),
                    BuildError::Policy(error) => Failure::policy(error).text(self.screen.colour()),
                    other => other.to_string(),
                };
                self.fail("not built", &why, true);
            }
        }
    }

    /// Runs what was built, unless it is what runs.
    async fn take(&mut self, output: &BuildOutput, took: Duration) {
        let new = fingerprint(output);
        if self.fingerprint == Some(new) {
            self.screen.say(&format!(
                "{} {}the running module is up to date",
                self.screen.paint(32, "✓"),
                self.changed()
            ));
            return self.tell("");
        }
        let module = local::module(&self.described, &output.wasm, &self.env);
        let began = Instant::now();
        self.fingerprint = None;
        self.tell("starting …");
        for site in &mut self.sites {
            match site.take(&module).await {
                Ok(Some(taken)) if taken.kind().command => site.run(taken),
                Ok(_) => {}
                Err(error) => {
                    let goes_on = !matches!(error, ModuleError::Revoked { .. });
                    return self.fail(
                        "is not running",
                        &Failure::module(error).text(self.screen.colour()),
                        goes_on,
                    );
                }
            }
        }
        let seconds = (took + began.elapsed()).as_secs_f32();
        let what = self.changed();
        self.screen.say(&format!("{} {what}runs after {seconds:.2} s", self.screen.paint(32, "✓")));
        (self.runs, self.fingerprint) = (Some(module), Some(new));
        self.renew();
        self.tell("");
    }

    /// Files that the node serves by itself do not wait for the build.
    fn publish(&self) {
        let Some(module) = &self.runs else { return };
        // What is wrong is said by the build.
        let Ok(Some(folder)) = files::publish(&self.project, &module.path) else { return };
        if self.changed.iter().any(|file| file.starts_with(&folder)) {
            self.renew();
        }
    }

    /// The files that have changed, for people.
    fn changed(&self) -> String {
        let names = self.changed.iter().map(|path| path.strip_prefix(&self.project.dir).unwrap_or(path));
        let names: Vec<String> = names.map(|path| path.display().to_string()).collect();
        match &names[..] {
            [] => String::new(),
            [_] | [_, _] | [_, _, _] => format!("{} changed: ", names.join(", ")),
            [one, more @ ..] => format!("{one} and {} more changed: ", more.len()),
        }
    }

    /// There is no new version, for this reason.
    fn fail(&self, what: &str, why: &str, goes_on: bool) {
        let goes_on =
            if goes_on && self.runs.is_some() { "; the previous version keeps running" } else { "" };
        let head = format!("{}{what}{goes_on}", self.changed());
        self.screen.say(&format!("{} {head}\n{why}", self.screen.paint(31, "✗")));
        self.tell(&format!("{head}\n\n{}", plain(why)));
    }

    /// Says something in every page.
    fn tell(&self, news: &str) {
        self.sites.iter().for_each(|site| site.state.send_modify(|state| state.news = news.to_owned()));
    }

    /// Has every page loaded again.
    fn renew(&self) {
        self.sites.iter().for_each(|site| site.state.send_modify(|state| state.version += 1));
    }

    /// A node leaves the others, or comes back to them.
    async fn cut_or_join(&mut self, key: char) -> Result<(), Failure> {
        let number = key.to_digit(10).and_then(|digit| usize::try_from(digit).ok()?.checked_sub(1));
        let (Some(number), all @ 2..) = (number, self.sites.len()) else { return Ok(()) };
        let Some(site) = self.sites.get_mut(number) else { return Ok(()) };
        site.joined = !site.joined;
        let joined = site.joined;
        site.stop().await;
        self.start(number, all).await?;
        if let (Some(module), Some(site)) = (&self.runs, self.sites.get_mut(number))
            && let Err(error) = site.take(module).await
        {
            // Its files are those of the last build, which may be one that did not start.
            self.fingerprint = None;
            let why = Failure::module(error).text(self.screen.colour());
            self.screen.say(&format!(
                "{} node {} has no module until the next save\n{why}",
                self.screen.paint(31, "✗"),
                number + 1
            ));
        }
        let now = if joined { "is reconnected" } else { "is cut off" };
        self.screen.say(&format!("node {} {now}", number + 1));
        Ok(())
    }

    fn name_keys(&self) {
        let mut keys = Vec::new();
        if !self.doing.is_empty() {
            keys.push(format!("{} …", self.doing));
        }
        if self.offer.is_open() {
            keys.push("p allow".to_owned());
        }
        if self.sites.len() > 1 {
            keys.push(format!("1–{} cut off, join", self.sites.len()));
        }
        keys.push("q quit".to_owned());
        self.screen.name_keys(&keys.join(" · "));
    }
}

/// Builds at once, and then whenever files have changed since the last build began.
fn build_always(project: &Project, colour: bool, tell: &UnboundedSender<Build>) {
    let mut changed = Vec::new();
    let mut data = Vec::new();
    loop {
        let mut files = Files::of(vec![project.dir.clone()]);
        let began = Instant::now();
        let _ = tell.send(Build::Begins(changed));
        let (say, said) = std::sync::mpsc::channel();
        let steps = tell.clone();
        let on_progress = Box::new(move |progress: Progress<'_>| match progress {
            Progress::Step(step) => drop(steps.send(Build::Step(step.to_owned()))),
            Progress::Output(line) => drop(say.send(line.to_owned())),
        });
        let options = BuildOptions {
            colour,
            precompile: true,
            on_progress: Some(on_progress),
            ..BuildOptions::default()
        };
        let built = build(&project.dir, options);
        // cargo writes it while it builds.
        files.accept(&project.dir.join("Cargo.lock"));
        let output = built.as_ref().ok().cloned();
        output.iter().for_each(|output| files.and(&output.sources));
        // After a build that fails the last version goes on writing.
        data = output.as_ref().map_or(data, |output| data_folders(project, output));
        let (_newest, outdated) = oneshot::channel();
        if tell
            .send(Build::Done { built, said: said.iter().collect(), took: began.elapsed(), outdated })
            .is_err()
        {
            return;
        }
        changed = loop {
            let mut changed = files.changed();
            if changed.extract_if(.., |file| *file == project.dir.join("numax.toml")).count() > 0 {
                let _ = tell.send(Build::Settings);
            }
            match &output {
                _ if changed.is_empty() => {}
                Some(output) if only_served(project, output, &changed) => {
                    drop(tell.send(Build::Served(changed)))
                }
                _ if changed.iter().all(|file| data.iter().any(|folder| file.starts_with(folder))) => {}
                _ => break changed,
            }
        };
    }
}

/// The folders within the project into which the module may write: each write would build it again.
fn data_folders(project: &Project, output: &BuildOutput) -> Vec<PathBuf> {
    let (Ok(policy), Ok(root)) = (Policy::load_beside(&output.wasm), project.dir.canonicalize()) else {
        return Vec::new();
    };
    let writable =
        policy.fs().iter().filter(|grant| grant.write).flat_map(|grant| grant.path().canonicalize());
    writable
        .filter(|folder| *folder != root)
        .flat_map(|folder| folder.strip_prefix(&root).map(|within| project.dir.join(within)))
        .filter(|folder| !output.sources.iter().any(|source| source.starts_with(folder)))
        .collect()
}

/// Puts the files that the node serves beside the component, and says whether only those have changed, and none of them is in
/// the component too.
fn only_served(project: &Project, output: &BuildOutput, changed: &[PathBuf]) -> bool {
    let served = files::publish(project, &output.wasm).ok().flatten();
    served.is_some_and(|folder| {
        changed.iter().all(|file| file.starts_with(&folder) && !output.sources.contains(file))
    })
}

/// Listens, on the next free port if nobody asked for this one.
async fn listen(at: &mut SocketAddr, explicit: bool) -> Result<TcpListener, Failure> {
    loop {
        match TcpListener::bind(*at).await {
            Ok(listener) => {
                *at = listener.local_addr().map_err(Failure::failed)?;
                return Ok(listener);
            }
            Err(error) if error.kind() == ErrorKind::AddrInUse && !explicit && at.port() < u16::MAX => {
                at.set_port(at.port() + 1);
            }
            Err(error) => {
                let what = format!("cannot listen on {at}: {error}; choose another address with --http");
                return Err(Failure::failed(what));
            }
        }
    }
}

/// Differs when the component or its policy does.
fn fingerprint(output: &BuildOutput) -> u64 {
    let mut hasher = DefaultHasher::new();
    let read = |path: &Path| fs::read(path).unwrap_or_default();
    (read(&output.wasm), read(&output.policy)).hash(&mut hasher);
    hasher.finish()
}

/// The text without colours.
fn plain(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |all, part| all + part.split_once('m').map_or("", |(_, rest)| rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_for_terminals() {
        assert_eq!(plain("\x1b[1;31merror\x1b[0m: no \x1b[32mx\x1b[0m"), "error: no x");
        assert_eq!(plain("none"), "none");
    }
}
