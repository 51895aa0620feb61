//! The settings of a node as flags, out of the table that the file and the variables are read by, too.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use numax_node::config::{ConfigError, Inputs, KEYS, Key, load};
use numax_snapshots::AwsVariables;

use crate::exit::{Failure, USAGE};

/// Flags whose address is optional, each with its short form and the address that it then means.
const LISTENERS: [(&str, &str, &str); 2] =
    [("--api-listen", "api", "127.0.0.1:9102"), ("--dashboard-listen", "dashboard", DASHBOARD_ADDRESS)];

pub(crate) const DASHBOARD_ADDRESS: &str = "127.0.0.1:9101";

/// What was given, by flag, as the configuration takes it.
#[derive(Debug)]
pub(crate) struct Flags(BTreeMap<&'static str, Vec<String>>);

impl FromArgMatches for Flags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given =
            |key: &Key| Some((key.flag, matches.get_many::<String>(key.flag)?.cloned().collect::<Vec<_>>()));
        Ok(Self(KEYS.iter().filter_map(given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for Flags {
    fn augment_args(command: Command) -> Command {
        command.args(KEYS.iter().map(arg))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

fn arg(key: &Key) -> Arg {
    let default = match key.default.join(",") {
        none if none.is_empty() => none,
        default => format!("; default: {default}"),
    };
    let arg = Arg::new(key.flag)
        .long(key.flag.trim_start_matches("--"))
        .value_name(key.value)
        .help(format!("{} [{}{default}]", key.help, key.variable))
        .help_heading(key.section)
        .action(if key.many { ArgAction::Append } else { ArgAction::Set });
    match LISTENERS.into_iter().find(|(flag, ..)| *flag == key.flag) {
        Some((_, short, address)) => arg.visible_alias(short).num_args(0..=1).default_missing_value(address),
        None if key.flag == "--datastore-path" => arg.visible_alias("data"),
        None => arg,
    }
}

/// Everything that decides a node's settings.
#[derive(Debug, Args)]
pub(crate) struct SettingsArgs {
    /// Configuration file [NX_CONFIG; default: ./numax.toml, if it exists]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    flags: Flags,
}

impl SettingsArgs {
    /// Returns the files with these extensions that were parsed as the optional address of a flag, as in `--api app.wasm`.
    /// Such a flag gets its default address.
    pub(crate) fn take_files(&mut self, extensions: &[&str]) -> Vec<PathBuf> {
        let mut files = Vec::new();
        for (flag, _, address) in LISTENERS {
            for value in self.flags.0.get_mut(flag).into_iter().flatten() {
                let is_file =
                    value.rsplit_once('.').is_some_and(|(_, extension)| extensions.contains(&extension));
                if is_file || value.starts_with("oci://") {
                    files.push(std::mem::replace(value, address.to_owned()).into());
                }
            }
        }
        files
    }

    /// With the variables of this process.
    pub(crate) fn inputs(&self) -> Inputs {
        inputs(self.config.clone(), self.flags.0.clone())
    }
}

/// Which datastore a command is about.
#[derive(Debug, Args)]
pub(crate) struct DataArgs {
    /// Datastore directory [NX_DATASTORE_PATH; default: from ./numax.toml, or .numax/data]
    #[arg(long, visible_alias = "data", value_name = "DIR")]
    datastore_path: Option<PathBuf>,
}

impl DataArgs {
    /// Its folder: where a node that is started here would have it.
    pub(crate) fn dir(&self) -> Result<PathBuf, Failure> {
        match &self.datastore_path {
            Some(dir) => Ok(dir.clone()),
            None => {
                load(&inputs(None, BTreeMap::new())).map(|config| config.datastore.value).map_err(|error| {
                    eprintln!(
                        "cannot find the datastore because the configuration is not valid; fix it, or pass --data"
                    );
                    failure(error)
                })
            }
        }
    }
}

/// The file, the flags and the variables of this process.
pub(crate) fn inputs(file: Option<PathBuf>, flags: BTreeMap<&'static str, Vec<String>>) -> Inputs {
    let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
    let ours = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
    let variables = ours.filter(|(name, _)| name.starts_with("NX_")).collect();
    Inputs { file, flags, variables, aws: AwsVariables::from_env() }
}

/// A configuration that cannot be used is wrong usage.
pub(crate) fn failure(error: ConfigError) -> Failure {
    match error {
        ConfigError::File(error) => Failure::toml(USAGE, error),
        other => Failure::usage(other),
    }
}
