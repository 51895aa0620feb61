//! What `numax dev` and `numax chaos` share: a project's settings, and its module as local nodes run it.

use std::collections::BTreeMap;
use std::path::Path;

use numax_builder::Project;
use numax_node::config::{Inputs, ModuleConfig, NodeConfig, load};

use crate::exit::Failure;
use crate::settings;

/// Loads the project's own `numax.toml`, from whichever folder the command is started.
pub(crate) fn project_settings(
    project: &Project,
    flags: BTreeMap<&'static str, Vec<String>>,
) -> Result<(Inputs, NodeConfig), Failure> {
    let mut inputs = settings::inputs(None, flags);
    inputs.file = Some(project.dir.join("numax.toml"))
        .filter(|file| file.is_file() && !inputs.variables.contains_key("NX_CONFIG"));
    let config = load(&inputs).map_err(settings::failure)?;
    Ok((inputs, config))
}

/// The built component, with what the settings say about it. The variables of `--env` override those of the settings.
pub(crate) fn module(described: &[ModuleConfig], wasm: &Path, env: &[(String, String)]) -> ModuleConfig {
    let is_this = |module: &&ModuleConfig| module.path.canonicalize().ok() == wasm.canonicalize().ok();
    let mut module = described.iter().find(is_this).cloned().unwrap_or_else(|| ModuleConfig::file(wasm));
    module.env.retain(|(name, _)| env.iter().all(|(given, _)| given != name));
    module.env.extend_from_slice(env);
    module
}
