//! The files of a module's SQL tables through starts, reloads, damage and snapshots.

use std::path::{Path, PathBuf};
use std::time::Duration;

use numax_harness::nonblocking::until;
use numax_node::config::ModuleConfig;
use numax_node::{Modules, State};
use numax_runtime::SqlValue;

use crate::built::built;
use crate::world::Running;

const USERS: &str = "[tables.users]\nregisters = 'user:*'\ncolumns = { name = 'text' }\n";

/// A node with one module, `app`.
struct Site {
    node: Running,
    modules: Modules,
    folder: PathBuf,
}

impl Site {
    async fn start(folder: &Path) -> Self {
        let node = Running::start(&folder.join("data"), &[], &[("--http", "127.0.0.1:0")]).await.unwrap();
        let modules = Modules::new(&node.node, &node.config, Some(numax_testing::code_cache()));
        Self { node, modules, folder: folder.to_owned() }
    }

    /// Writes the module's policy.
    fn module(&self, tables: &str) -> ModuleConfig {
        let policy = self.folder.join("app.toml");
        std::fs::write(&policy, format!("[capabilities]\nnetwork.serve = true\nregisters = ['*']\n{tables}"))
            .unwrap();
        let file = ModuleConfig::file(built().join("examples/web.wasm"));
        ModuleConfig { policy: Some(policy), name: Some("app".to_owned()), ..file }
    }

    async fn assert_names(&self, table: &str, names: &[&str]) {
        let module = self.modules.status("app").unwrap().module.unwrap();
        let answer =
            self.modules.query(&module, format!("SELECT name FROM {table} ORDER BY id"), Vec::new()).await;
        let names = Vec::from_iter(names.iter().map(|name| SqlValue::Text((*name).to_owned())));
        assert_eq!(answer.unwrap().rows.concat(), names);
    }

    async fn stop(self) {
        self.modules.shutdown(Duration::from_secs(10)).await;
        self.node.stop().await;
    }
}

/// The SQLite databases in the datastore.
fn databases(folder: &Path) -> Vec<PathBuf> {
    let list =
        |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_database = |file: &PathBuf| file.extension().is_some_and(|extension| extension == "sqlite");
    list(folder.join("data/tables")).flat_map(list).filter(is_database).collect()
}

#[tokio::test]
async fn each_version_starts_with_its_tables_and_unused_files_are_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path()).await;
    site.node.set("user:a", r#"{"name":"Ada"}"#).await;
    site.modules.start(site.module("")).await.unwrap();
    assert!(!folder.path().join("data/tables").exists());

    site.modules.replace(site.module(USERS)).await.unwrap();
    assert!(site.modules.tables("app").unwrap().database.ready);
    site.assert_names("users", &["Ada"]).await;
    let first = databases(folder.path());
    let rebuilds = site.modules.tables("app").unwrap().database.rebuilds;
    assert_eq!(first.len(), 1);
    let files = site.node.node.snapshot().await.unwrap().files;
    assert!(!files.is_empty() && !format!("{files:?}").contains("sqlite"), "{files:?}");

    site.modules.reload("app").await.unwrap();
    assert_eq!(site.modules.tables("app").unwrap().database.rebuilds, rebuilds);

    site.modules.replace(site.module(&USERS.replace("users", "people"))).await.unwrap();
    site.assert_names("people", &["Ada"]).await;
    until("the old file is deleted", || !first[0].exists()).await;
    assert_eq!(databases(folder.path()).len(), 1);

    site.modules.replace(site.module("")).await.unwrap();
    until("the last file is deleted", || databases(folder.path()).is_empty()).await;
    site.stop().await;
}

#[tokio::test]
async fn a_restart_keeps_the_tables_and_rebuilds_a_damaged_file() {
    let folder = tempfile::tempdir().unwrap();
    for (is_damaged, rebuilds) in [(false, 1), (false, 0), (true, 1)] {
        if is_damaged {
            let file = databases(folder.path()).remove(0);
            std::fs::write(&file, vec![0xa5; 20_000]).unwrap();
            // SQLite could take the damaged pages from its write-ahead log.
            let _ = std::fs::remove_file(file.with_extension("sqlite-wal"));
        }
        let site = Site::start(folder.path()).await;
        site.modules.start(site.module(USERS)).await.unwrap();
        site.node.set("user:a", r#"{"name":"Ada"}"#).await;
        site.assert_names("users", &["Ada"]).await;
        assert_eq!(site.modules.tables("app").unwrap().database.rebuilds, rebuilds);
        site.stop().await;
    }
}

#[tokio::test]
async fn tables_that_cannot_be_written_refuse_a_reload_and_delay_a_start() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path()).await;
    site.modules.start(site.module("")).await.unwrap();
    let obstacle = folder.path().join("data/tables");
    std::fs::write(&obstacle, "not a folder").unwrap();
    let error = site.modules.replace(site.module(USERS)).await.unwrap_err().to_string();
    assert!(error.contains("tables"), "{error}");
    let status = site.modules.status("app").unwrap();
    assert_eq!((status.state, status.reloads), (State::Running, 0));

    site.modules.stop("app").await.unwrap();
    site.modules.start(site.module(USERS)).await.unwrap_err();
    std::fs::remove_file(&obstacle).unwrap();
    until("the module starts", || site.modules.status("app").unwrap().state == State::Running).await;
    site.assert_names("users", &[]).await;
    site.stop().await;
}
