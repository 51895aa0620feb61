//! A restore says which release will run.

use numax_net::NodeKey;
use numax_net::ca::{self, IssueOptions};
use numax_node::ConfiguredDatastore;
use numax_node::config::NodeConfig;
use numax_snapshots::{AwsVariables, Repository, RestoreOptions, quiet};
use serde_json::{Value, json};

use super::site::{App, Site};

/// Restores the latest snapshot of `from` into the datastore of `config`.
async fn restore(from: &NodeConfig, config: NodeConfig) -> Value {
    let place = from.snapshot_location();
    let restore = move || {
        let datastore = &config.datastore.value;
        let repository =
            Repository::open(&place, &AwsVariables::default(), &datastore.join("snapshots")).unwrap();
        let node = NodeKey::load_or_create(datastore).unwrap().id();
        let options = RestoreOptions { node, engine: None, cluster: None, other_cluster: true };
        repository.find("latest").unwrap().restore(datastore, &options, &quiet).unwrap();
        json!(config.releases_after_restore().unwrap()[0])
    };
    tokio::task::spawn_blocking(restore).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_names_the_release_that_will_run_and_what_it_needs() {
    let site = Site::new();
    let a = site.start("a", &[]).await;
    let first = site.deploy(&a, &App::new("one")).await;
    a.running.node.snapshot().await.unwrap();
    let second = site.deploy(&a, &App::new("two")).await;
    let saved = a.running.config.clone();
    a.stop().await;
    let config = |name: &str, keys| {
        let mut config = saved.clone();
        (config.datastore.value, config.trusted_keys.value) = (site.world.path(name), keys);
        config
    };
    ca::issue(&site.world.path("ca"), &site.world.path("b"), &IssueOptions::default(), None).unwrap();
    let key = site.key.id();
    let other_key = numax_crdt::NodeId([1; 32]);
    for (name, keys, state, runs, needs_key, words) in [
        ("a", vec![], "kept", Some(2), false, "numax rollback app --to 1"),
        ("a", vec![other_key], "kept", Some(2), true, "had accepted release 2"),
        ("b", vec![key], "restored", Some(1), false, "of app will run"),
        ("b", vec![], "restored", Some(1), true, "will run if `trusted_keys` has the key"),
        ("b", vec![other_key], "ignored", None, true, "is not in `trusted_keys`"),
        ("uncertified", vec![], "ignored", None, true, "--other-cluster"),
        ("uncertified", vec![], "ignored", None, true, "of app will run if the node starts with the CA"),
    ] {
        let said = restore(&saved, config(name, keys)).await;
        let found = (said["state"].as_str(), said["runs"]["number"].as_u64(), said["needs_key"].is_string());
        assert_eq!(found, (Some(state), runs, needs_key), "{said}");
        assert!(said["message"].as_str().unwrap().contains(words), "{said}");
    }
    for (name, record) in [("a", second), ("b", first)] {
        let node = site.start(name, &[]).await;
        node.follows(&record).await;
        node.stop().await;
    }
}
