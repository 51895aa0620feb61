//! Settings that change while a node runs.

use std::path::PathBuf;
use std::time::Duration;

use numax_tasks::spawn_blocking;
use tokio::sync::watch;
use tokio::time::timeout;

use crate::layers::{Inputs, load};
use crate::settings::{NodeConfig, Said};
use crate::{ConfigError, Source};

/// How often the file is read.
const READ_AGAIN: Duration = Duration::from_secs(1);

/// The configuration in force: this one, with each change that its file makes to a live setting.
pub fn follow(config: &NodeConfig) -> watch::Receiver<NodeConfig> {
    let (in_force, seen) = watch::channel(config.clone());
    numax_tasks::spawn(async move {
        while timeout(READ_AGAIN, in_force.closed()).await.is_err() {
            let file = in_force.borrow().file.clone();
            let warnings = match spawn_blocking(|| read(file)).await {
                Ok(Some(Ok(new))) => take_over(&in_force, &new),
                Ok(Some(Err(error))) => {
                    let file = in_force.borrow().file.display().to_string();
                    vec![format!("{file} is not valid; keeping the previous settings\n{error}")]
                }
                Ok(None) => Vec::new(),
                Err(_) => continue,
            };
            for warning in warnings.iter().filter(|warning| !in_force.borrow().pending.contains(*warning)) {
                tracing::warn!("{warning}");
            }
            // No setting has changed, so nobody is woken.
            in_force.send_if_modified(|config| {
                config.pending = warnings;
                false
            });
        }
    });
    seen
}

/// Blocking. Not a pipe, which can be read only once.
fn read(file: PathBuf) -> Option<Result<NodeConfig, ConfigError>> {
    file.is_file().then(|| load(&Inputs { file: Some(file), ..Inputs::default() }))
}

/// What to tell who reloads a module after a change of the file: he may believe that another policy counts now, or that a signature was required. Blocking.
pub fn entry_warning(in_force: &NodeConfig, name: &str) -> Option<String> {
    let entry = |config: &NodeConfig| config.modules.iter().find(|module| module.name() == name).cloned();
    let file = in_force.file.display();
    let Ok(new) = read(in_force.file.clone())? else {
        return Some(format!(
            "{file} is not valid, so its changes are ignored; `numax config validate` says why"
        ));
    };
    let required = &in_force.require_signature;
    let is_overridden = matches!(required.source, Source::Flag(_) | Source::Variable(_));
    let changed = [
        (entry(in_force) != entry(&new)).then(|| format!("the [[module]] of {name}")),
        (new.require_signature.value && !required.value && !is_overridden)
            .then(|| "`policy.require_signature`".to_owned()),
    ];
    let what = changed.into_iter().flatten().reduce(|one, other| format!("{one}, as well as {other},"))?;
    Some(format!("{what} has changed in {file}; that needs a restart, and a reload keeps the old value"))
}

/// Puts in force what can be, and answers what to say of the other changes.
fn take_over(in_force: &watch::Sender<NodeConfig>, new: &NodeConfig) -> Vec<String> {
    let old = in_force.borrow().layers.clone();
    let file = new.file.display();
    let mut warnings = Vec::new();
    for ((key, was), (_, is)) in old.iter().zip(&new.layers) {
        let section = key.section;
        let name = key.name;
        match (was.first(), is.first()) {
            (Some(Said { source: Source::Flag(_) | Source::Variable(_), .. }), _) => {}
            // The file is read without the variables, so its silence shows as the built-in default.
            (
                Some(Said { source: Source::DefaultVariable(_), .. }),
                Some(Said { source: Source::Default, .. }),
            ) => {}
            (was, is) if was.map(|said| &said.words) == is.map(|said| &said.words) => {}
            // Never back to a default: a file that is half written must not let every peer in.
            (_, Some(Said { source: Source::File { .. }, .. })) if key.live => {
                in_force.send_modify(|config| config.adopt(key, new));
                tracing::info!("applied `{section}.{name}` from {file}");
            }
            _ => warnings.push(format!("`{section}.{name}` has changed in {file}; that needs a restart")),
        }
    }
    if in_force.borrow().modules != new.modules {
        warnings.push(format!("a [[module]] has changed in {file}; that needs a restart"));
    }
    warnings
}
