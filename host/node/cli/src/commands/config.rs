//! `numax config`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use numax_node::config::{Show, load, template};
use numax_policy::{Capability, Policy, path_for};
use numax_runtime::StartError;

use super::print;
use crate::exit::{FAILED, Failure};
use crate::settings::{self, SettingsArgs};
use crate::target::Running;

#[derive(Debug, Args)]
pub(crate) struct ConfigArgs {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Write a configuration file that lists every setting with its description and default
    #[command(after_help = "Example:\n  numax config init      writes numax.toml")]
    Init {
        /// File to write
        #[arg(value_name = "FILE", default_value = "numax.toml")]
        file: PathBuf,
        /// The same as FILE
        #[arg(long, value_name = "FILE", conflicts_with = "file")]
        output: Option<PathBuf>,
        /// Overwrite an existing file
        #[arg(long)]
        force: bool,
    },
    /// Check the configuration and its modules' policies without running anything
    #[command(after_help = "Example:\n  numax config validate ./numax.toml")]
    Validate {
        /// File to check; the same as --config
        #[arg(value_name = "FILE", conflicts_with = "config")]
        file: Option<PathBuf>,
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Print the settings as TOML, with each value's source and the values that it overrides
    #[command(after_help = "Example:\n  NX_DURABILITY=fsync numax config show --effective")]
    Show {
        /// Include default values
        #[arg(long)]
        effective: bool,
        /// Include the values of modules' environment variables, which may be secret
        #[arg(long)]
        secrets: bool,
        /// Show the settings that the running node is using
        #[arg(long, conflicts_with = "secrets")]
        running: bool,
        #[command(flatten)]
        settings: SettingsArgs,
    },
}

pub(crate) fn run(args: &ConfigArgs) -> Result<(), Failure> {
    match &args.command {
        ConfigCommand::Init { file, output, force } => init(output.as_ref().unwrap_or(file), *force),
        ConfigCommand::Validate { file, settings } => validate(file.clone(), settings),
        ConfigCommand::Show { effective, secrets, running, settings } => {
            let config = load(&settings.inputs()).map_err(settings::failure)?;
            let text = match running {
                true => Running::at(&config.datastore.value)?
                    .call(async |node| node.get("config", false).await)?,
                false => config.written(Show { defaults: *effective, secrets: *secrets }),
            };
            print(text.trim_end());
            Ok(())
        }
    }
}

fn init(file: &Path, force: bool) -> Result<(), Failure> {
    let failed = |error| Failure::failed(format!("cannot write {}: {error}", file.display()));
    let mut new = match fs::File::create_new(file) {
        Err(error) if error.kind() != std::io::ErrorKind::AlreadyExists => return Err(failed(error)),
        Err(_) if force => fs::File::create(file).map_err(failed)?,
        Err(_) => return Err(failed(std::io::Error::other("the file exists; overwrite it with --force"))),
        Ok(new) => new,
    };
    std::io::Write::write_all(&mut new, template().as_bytes()).map_err(failed)?;
    print(&file.display().to_string());
    Ok(())
}

fn validate(file: Option<PathBuf>, settings: &SettingsArgs) -> Result<(), Failure> {
    let mut inputs = settings.inputs();
    inputs.file = file.or(inputs.file);
    let config = load(&inputs).map_err(settings::failure)?;
    crate::logging::start(config.log_level.value, config.log_format.value);
    super::run::warn_of_unknown(&inputs, &[]);
    super::run::modules::distinct(&config.modules)?;
    super::run::api::settings(&config)?;
    super::run::dashboard::settings(&config)?;
    numax_node::Telemetry::from_config(&config).map_err(settings::failure)?;
    let mut wrong = false;
    let mut owners = BTreeMap::new();
    for module in &config.modules {
        let beside = path_for(&module.path);
        // A module that is not built yet has none beside it.
        let policy = module.policy.as_ref().or(Some(&beside).filter(|file| file.exists()));
        match policy.map(|file| Policy::load(file)) {
            Some(Ok(policy)) if policy.allows(Capability::Serve, "") => {
                for route in policy.on_hosts(&module.hosts).http().routes.iter().map(ToString::to_string) {
                    let first = owners.entry(route.clone()).or_insert(module).name();
                    let second = module.name();
                    // No error: only its component tells whether a module answers HTTP at all.
                    if first != second {
                        eprintln!("warning: {}", StartError::Route { route, first, second });
                    }
                }
            }
            Some(Err(error)) => {
                wrong = true;
                let _ = Failure::policy(error).report();
            }
            _ => {}
        }
    }
    if wrong { Err(Failure::said(FAILED)) } else { Ok(()) }
}
