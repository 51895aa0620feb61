//! Modules whose files change while they run.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use numax_config::ModuleConfig;
use numax_os::files::Stamp;
use numax_policy::signature;

use super::keeper::PATIENCE;
use super::{ModuleError, Supervisor};

/// How often the files are looked at. One that has changed since the last look is still being written.
const PAUSE: Duration = Duration::from_millis(50);

/// Looks for which an empty file is still being written. An empty policy is valid, and would take all grants away.
const EMPTY_FOR: u32 = 20;

/// Looks after which a project's own policy is compared with the copy that is watched.
const SOURCE_EVERY: u32 = 20;

impl Supervisor {
    /// Reloads a module whenever its component or its policy changes, until there is none of this name. What is wrong with
    /// new files stands in the log, and the old version goes on.
    pub async fn watch(&self, name: &str) {
        let files = || Some(stamps(&self.status(name)?.config?));
        let Some(mut loaded) = files() else { return };
        // Of what is so from the start its loading has warned.
        let mut last = loaded;
        let mut is_warned = self.policy_warning(name).await.is_some();
        let mut unchanged = 0u32;
        for look in (0..SOURCE_EVERY).cycle() {
            tokio::time::sleep(PAUSE).await;
            if look == 0 {
                let warning = self.policy_warning(name).await;
                if !std::mem::replace(&mut is_warned, warning.is_some())
                    && let Some(warning) = warning
                {
                    tracing::warn!("{name}: {warning}");
                }
            }
            let Some(now) = files() else { return };
            unchanged =
                if std::mem::replace(&mut last, now) == now { unchanged.saturating_add(1) } else { 0 };
            let settled = unchanged >= if now.iter().flatten().any(Stamp::is_empty) { EMPTY_FOR } else { 1 };
            // Without a component there is nothing to load yet.
            if !settled || now == loaded || now[0].is_none() {
                continue;
            }
            loaded = now;
            let began = Instant::now();
            let outdated = async {
                tokio::time::sleep(PATIENCE).await;
                while files() == Some(loaded) {
                    tokio::time::sleep(PAUSE).await;
                }
            };
            // Compiling is not given up: it would go on all the same, and the next version would wait behind it.
            let offered = async { self.kept(name)?.offer(None).await }.await;
            tokio::select! {
                biased;
                reloaded = async { offered?.await } => match reloaded {
                    Ok(_) => tracing::info!(module = name, took = ?began.elapsed(), "reloaded"),
                    Err(error @ ModuleError::Revoked { .. }) => tracing::error!("{error}"),
                    Err(error) => tracing::error!("{name} was not reloaded, and the old version keeps running: {error}"),
                },
                () = outdated => {}
            }
        }
    }

    async fn policy_warning(&self, name: &str) -> Option<String> {
        let config = self.status(name)?.config?;
        numax_tasks::spawn_blocking(move || config.policy_warning()).await.ok()?
    }
}

/// The component's, the policy's and the signature's; none for a file that is not there.
fn stamps(module: &ModuleConfig) -> [Option<Stamp>; 3] {
    let policy = module.policy_path();
    let stamp = |file: &Path| fs::metadata(file).ok().map(|about| Stamp::of(&about));
    [stamp(&module.path), stamp(&policy), stamp(&signature::path_for(&policy))]
}
