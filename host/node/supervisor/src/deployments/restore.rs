//! Starts the uploaded modules when a node starts.

use std::io;

use numax_api_types::Problem;
use numax_api_types::problem::{blocking, unavailable};

use super::store::{ModuleStore, Version};
use crate::modules::{State, Status, Supervisor};

/// Starts the modules that were uploaded before the last shutdown.
/// A module that fails is logged and retried, and does not affect the others.
pub async fn start_deployed(modules: &Supervisor) {
    match stored(modules).await {
        Ok(mut stored) => {
            // Stopped modules come first, so that their routes are reserved before the others serve.
            stored.sort_by_key(|(_, active)| matches!(active, Ok(Active { stopped: false, .. })));
            for (name, active) in stored {
                restore(modules, name, active).await;
            }
        }
        Err(error) => tracing::error!("uploaded modules cannot be started: {error}"),
    }
}

async fn stored(modules: &Supervisor) -> Result<Vec<(String, io::Result<Active>)>, Problem> {
    // Only the process that holds the datastore's lock may touch the uploads.
    modules.host().open().await.map_err(unavailable)?;
    let datastore = modules.host().datastore().to_owned();
    let read = |store: ModuleStore| {
        // A crash can leave a partial upload behind.
        store.prune();
        Some((store.name.clone(), active(&store).transpose()?))
    };
    blocking(move || ModuleStore::all(&datastore).map(|all| all.into_iter().filter_map(read).collect())).await
}

async fn restore(modules: &Supervisor, module: String, active: io::Result<Active>) {
    match active {
        _ if modules.status(&module).is_some() => {
            tracing::warn!(
                module,
                "the uploaded version is ignored, because a configured module has the same name"
            );
        }
        Ok(Active { version, stopped: true }) => {
            modules.set_stopped(&module, Some(Status::stopped(version.config, Some(version.sha256)))).await;
        }
        Ok(Active { version, stopped: false }) => {
            let started = modules.start(version.config);
            numax_tasks::spawn(async move {
                if let Err(error) = started.await {
                    tracing::error!(module, "the uploaded module did not start: {error}");
                }
            });
        }
        Err(error) => {
            tracing::error!(module, "the uploaded module cannot be started: {error}");
            let trouble = Some(error.to_string());
            modules.set_stopped(&module, Some(Status { trouble, ..Status::new(State::Stopped) })).await;
        }
    }
}

struct Active {
    version: Version,
    stopped: bool,
}

fn active(store: &ModuleStore) -> io::Result<Option<Active>> {
    let record = store.record()?;
    record.active.map(|id| Ok(Active { version: store.version(&id)?, stopped: record.stopped })).transpose()
}
