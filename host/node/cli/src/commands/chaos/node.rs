//! One node of `numax chaos`. It is a process of its own, so that it can be killed and paused.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use numax_builder::Project;
use numax_node::config::load;

use crate::commands::local;
use crate::commands::run::modules::variables;
use crate::exit::Failure;
use crate::settings::{self, SettingsArgs};

#[derive(Debug, Args)]
pub(crate) struct ChaosNodeArgs {
    /// Project directory
    dir: PathBuf,
    /// A variable for the module
    #[arg(long)]
    env: Vec<String>,
    #[command(flatten)]
    settings: SettingsArgs,
}

pub(crate) fn run(args: &ChaosNodeArgs) -> Result<(), Failure> {
    let project = Project::open(&args.dir).map_err(Failure::usage)?;
    let (_, of_project) = local::project_settings(&project, BTreeMap::new())?;
    let mut module = local::module(&of_project.modules, &project.default_out(), &variables(&args.env)?);
    // Clients know only the proxy's address.
    module.hosts.clear();

    let mut inputs = args.settings.inputs();
    inputs.variables.clear();
    let mut config = load(&inputs).map_err(settings::failure)?;
    // Only the settings that change what the app sees apply. The others may name the peers, ports and backups of a deployment.
    config.copies = of_project.copies;
    config.copies_short = of_project.copies_short;
    config.copies_wait = of_project.copies_wait;
    config.http_max_body = of_project.http_max_body;
    config.http_max_head = of_project.http_max_head;
    config.http_max_headers = of_project.http_max_headers;
    config.http_first_body = of_project.http_first_body;
    config.http_timeout = of_project.http_timeout;
    config.http_origins = of_project.http_origins;
    config.call_cpu = of_project.call_cpu;
    config.secrets_dir = of_project.secrets_dir;
    config.secrets_env_file = of_project.secrets_env_file;
    crate::commands::run::serve_one(config, module)
}
