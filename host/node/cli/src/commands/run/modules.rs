//! Which modules are to run: those of the command line, or of `numax.toml`.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

use numax_node::config::{ModuleConfig, NodeConfig, own_variables};
use numax_policy::{Handler, legacy};
use numax_runtime::Artifact;

use super::args::ServeArgs;
use crate::commands::build::{BuildArgs, build_with_progress};
use crate::exit::Failure;
use crate::registry::{self, Use};

/// Finds the modules, and builds those of `numax.toml` that can be built and are not there yet.
/// With `inherit_env`, core modules get the variables of this process.
pub(crate) fn wanted(
    args: &ServeArgs,
    config: &NodeConfig,
    inherit_env: bool,
) -> Result<Vec<ModuleConfig>, Failure> {
    let mut list: Vec<ModuleConfig> = match args.modules.is_empty() {
        true => config.modules.clone(),
        false => args.modules.iter().map(|path| named(path, config)).collect(),
    };
    if args.policy.is_some() && list.len() != 1 {
        return Err(Failure::usage(format!(
            "--policy applies to one module, but {} were given; put NAME.policy.toml beside each module instead",
            list.len()
        )));
    }
    let common = variables(&args.env)?;
    for module in &mut list {
        module.policy = args.policy.clone().or(module.policy.take());
        if registry::is_reference(&module.path) {
            registry::resolve(module, &args.registry, Use::Run(config))?;
        }
    }
    let mut missing: Vec<Failure> =
        list.iter().filter_map(|module| present(module, config.require_signature.value).err()).collect();
    // Beside others that can run, a missing one is tried again like any that fails to load.
    let fatal = if missing.len() == list.len() { missing.pop() } else { None };
    for failure in missing {
        let _ = failure.report();
    }
    fatal.map_or(Ok(()), Err)?;
    for module in &mut list {
        module.env.splice(0..0, common.iter().cloned());
        if inherit_env && is_legacy(&module.path) {
            module.env.splice(0..0, inherited());
        }
    }
    distinct(&list).map(|()| list)
}

/// A module of the command line. It keeps the guarantee and the hosts that `numax.toml` gives to that file, on which no other answers.
fn named(path: &Path, config: &NodeConfig) -> ModuleConfig {
    let real = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
    let entry = config.modules.iter().find(|entry| real(&entry.path) == real(path));
    ModuleConfig {
        hosts: entry.map(|entry| entry.hosts.clone()).unwrap_or_default(),
        guarantee_percent: entry.and_then(|entry| entry.guarantee_percent),
        ..ModuleConfig::file(path)
    }
}

/// No two have one name.
pub(crate) fn distinct(list: &[ModuleConfig]) -> Result<(), Failure> {
    let mut names: Vec<String> = list.iter().map(ModuleConfig::name).collect();
    names.sort_unstable();
    if let Some(twice) =
        names.windows(2).find(|pair| pair.first() == pair.last()).and_then(|pair| pair.first())
    {
        return Err(Failure::usage(format!(
            "two modules are called {twice}; give each a different name under [[module]] in numax.toml"
        )));
    }
    Ok(())
}

/// Whether a file is nothing but a command. A large one is not read for that: it would cost what it saves.
pub(crate) fn is_small_command(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.len() < 4 << 20) && is_command(path)
}

/// Whether a file is nothing but a command. An invalid file is reported when it is loaded.
pub(super) fn is_command(path: &Path) -> bool {
    Artifact::without_policy(path).is_ok_and(|artifact| artifact.handlers() == [Handler::Run])
}

/// Whether a file is a core module. What is wrong with the file is reported when it is loaded.
fn is_legacy(path: &Path) -> bool {
    let mut header = [0; legacy::HEADER.len()];
    path.is_file()
        && File::open(path).and_then(|mut file| file.read_exact(&mut header)).is_ok()
        && header == legacy::HEADER
}

/// The variables of this process that a core module sees, as far as its policy lists them.
fn inherited() -> impl Iterator<Item = (String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| legacy::is_variable(name) && own_variables().all(|own| own != name))
}

/// The component is there, or is built now.
fn present(module: &ModuleConfig, must_be_signed: bool) -> Result<(), Failure> {
    if module.path.exists() {
        return Ok(());
    }
    // Building runs the project's own code as this user, and no signature covers that.
    if let Some(project) = module.build.as_ref().filter(|_| !must_be_signed) {
        eprintln!("{} is not built yet; building {}", module.path.display(), project.display());
        build_with_progress(&BuildArgs {
            dir: project.into(),
            out: Some(module.path.clone()),
            ..BuildArgs::default()
        })?;
        return Ok(());
    }
    Err(absent(&module.path))
}

/// What to say of a component that is not there.
pub(crate) fn absent(wasm: &Path) -> Failure {
    let path = wasm.display();
    match project_of(wasm).map(|project| (project, built_beside(wasm))) {
        Some((_, Some(built))) => {
            Failure::failed(format!("{path} does not exist; did you mean {}?", built.display()))
        }
        Some((project, None)) => Failure::failed(format!(
            "{path} does not exist yet; {0} is a guest project, build it with:  numax build {0}",
            project.display()
        )),
        None => Failure::failed(format!("{path} does not exist")),
    }
}

/// A component in the same folder.
fn built_beside(wasm: &Path) -> Option<PathBuf> {
    let files = std::fs::read_dir(wasm.parent()?).ok()?.flatten().map(|entry| entry.path());
    files.filter(|file| file.extension().is_some_and(|it| it == "wasm") && file.is_file()).min()
}

/// The guest project that a file in its output folder would come from.
fn project_of(wasm: &Path) -> Option<PathBuf> {
    let folder = wasm.parent()?;
    let output = numax_policy::OUTPUT.iter().any(|name| folder.ends_with(name));
    let project = folder.parent().filter(|_| output)?;
    let project = if project.as_os_str().is_empty() { Path::new(".") } else { project };
    numax_builder::detect(project).is_ok().then(|| project.to_path_buf())
}

/// The values of `--env`. A name without a value takes it from the environment of this process.
pub(crate) fn variables(list: &[String]) -> Result<Vec<(String, String)>, Failure> {
    let one = |text: &String| match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        None if !text.is_empty() => match std::env::var(text) {
            Ok(value) if value.is_empty() => Err(Failure::usage(format!(
                "--env {text}: the variable is empty in your environment; set it, or write {text}= for an empty value"
            ))),
            Ok(value) => Ok((text.clone(), value)),
            Err(_) => Err(Failure::usage(format!(
                "--env {text}: your environment has no such variable; export it, or write NAME=VALUE"
            ))),
        },
        _ => Err(Failure::usage("--env needs a name; write NAME=VALUE or NAME")),
    };
    list.iter().map(one).collect()
}
