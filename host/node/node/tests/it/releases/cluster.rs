//! Releases reach every node.

use numax_api_types::{NodeState, RuntimeControl, UploadMode};
use numax_crdt::{Key, Kind};
use numax_net::NodeKey;
use numax_releases::{Action, Files};
use numax_replica::Draft;
use numax_snapshots::{AwsVariables, Repository, RestoreOptions, quiet};

use super::site::{App, Site, sign};

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_return_or_join_follow_a_release_a_rollback_and_a_removal() {
    let site = Site::new();
    let one = App::new("one");
    let two = App::new("two");
    let a = site.start("a", &[]).await;
    let b = site.start("b", &[&a]).await;
    b.modules
        .upload_module("app".to_owned(), App::new("by hand").upload(), UploadMode::Activate)
        .await
        .unwrap();
    b.follows(&site.deploy(&a, &one).await).await;
    assert_eq!((a.label().await, b.label().await), ("one".to_owned(), "one".to_owned()));
    let by_hand = b.modules.upload_module("app".to_owned(), two.upload(), UploadMode::Activate).await;
    assert!(by_hand.unwrap_err().detail.contains("--cluster"));
    assert_eq!(b.modules.remove_module("app".to_owned()).await.unwrap_err().status, 409);
    b.stop().await;

    assert_eq!(a.missing(&two).await, [two.content.files["version.txt"]]);
    let second = site.deploy(&a, &two).await;
    let b = site.start("b", &[&a]).await;
    let empty = site.start("empty", &[&a]).await;
    // An empty node is never ready without the module.
    empty.until("ready", async |node| node.state() == NodeState::Ready).await;
    assert_eq!(empty.label().await, "two");
    b.follows(&second).await;
    assert_eq!(b.label().await, "two");

    assert_eq!(b.missing(&one).await, []);
    let rollback =
        sign(&site.key, b.next(Action::Rollback { restores: 1, content: one.content.clone() }).await);
    b.publish(&rollback, &one, &["/instance"]).await.unwrap();
    for node in [&a, &b, &empty] {
        node.follows(&rollback).await;
        assert_eq!((node.label().await, node.progress().lost), ("one".to_owned(), vec![]));
    }

    let removal = sign(&site.key, a.next(Action::Removal).await);
    a.publish(&removal, &one, &[]).await.unwrap();
    for node in [&a, &b, &empty] {
        node.follows(&removal).await;
        assert!(node.modules.all().is_empty());
    }
    // A removal is carried out once, so the name is free again.
    b.modules.upload_module("app".to_owned(), two.upload(), UploadMode::Activate).await.unwrap();
    b.stop().await;
    let b = site.start("b", &[&a]).await;
    b.follows(&removal).await;
    assert_eq!(b.label().await, "two");
    tokio::join!(a.stop(), b.stop(), empty.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn two_releases_of_a_partition_end_with_one_winner_and_a_named_loser() {
    let site = Site::new();
    let a = site.start("a", &[]).await;
    let b = site.start("b", &[]).await;
    let left = site.deploy(&a, &App::new("left")).await;
    let right = site.deploy(&b, &App::new("right")).await;
    assert!(left.rank() < right.rank() && left.statement().number == right.statement().number);
    a.modules.add_peer(b.running.address()).await.unwrap();
    for node in [&a, &b] {
        node.follows(&right).await;
        node.reports(&format!(
            "release 1 ({:.8}) of app lost against release 1 ({:.8})",
            left.id(),
            right.id()
        ))
        .await;
        assert_eq!(node.label().await, "right");
    }
    b.follows(&site.deploy(&a, &App::new("next")).await).await;
    assert!(!a.troubles().contains("lost") && !b.troubles().contains("lost"));
    tokio::join!(a.stop(), b.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_one_side_of_a_partition_prunes_is_restored_for_the_other_sides_release() {
    let site = Site::new();
    let old = App::new("old");
    let a = site.start("a", &[]).await;
    let first = site.deploy(&a, &old).await;
    let b = site.start("b", &[&a]).await;
    b.follows(&first).await;
    b.stop().await;
    for label in ["2", "3", "4", "5", "6"] {
        site.deploy(&a, &App::new(label)).await;
    }
    assert_eq!((a.numbers().await, a.missing(&old).await.len()), (vec![6, 5, 4, 3, 2], 1));
    a.stop().await;

    let b = site.start("b", &[]).await;
    let statement = numax_releases::Statement { number: 7, ..b.next(old.action()).await };
    let winner = sign(&site.key, statement);
    assert_eq!(b.missing(&old).await, []);
    b.publish(&winner, &old, &[]).await.unwrap();
    let a = site.start("a", &[&b]).await;
    a.follows(&winner).await;
    assert_eq!(a.label().await, "old");
    tokio::join!(a.stop(), b.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_release_gets_back_a_file_that_is_deleted_two_switches_later() {
    let site = Site::new();
    let lost = App::new("lost");
    let a = site.start("a", &[]).await;
    let concurrent = a.next(App::new("2").action()).await;
    site.deploy(&a, &lost).await;
    for (number, label) in [(2, "2"), (3, "3")] {
        let app = App::new(label);
        let statement = numax_releases::Statement { number, action: app.action(), ..concurrent.clone() };
        let record = sign(&site.key, statement);
        a.write_rows(&record, app.files).await;
        a.follows(&record).await;
    }
    let lists = Key::new("__nx/release-pieces/app/lists".to_owned()).unwrap();
    let file = lost.content.files["version.txt"];
    let mut draft = Draft::new(a.running.replica.reader(), 0);
    draft.load_inline(true);
    assert!(draft.as_system(|draft| draft.named_get(Kind::BLOB_CHUNKS, &lists, &file.0)).unwrap().is_some());
    draft.as_system(|draft| draft.named_remove(Kind::BLOB_CHUNKS, &lists, &file.0)).unwrap();
    a.running.replica.commit(draft.take()).await.unwrap();
    a.follows(&site.deploy(&a, &App::new("4")).await).await;
    a.until("stored the file again", async |node| node.missing(&lost).await.is_empty()).await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_runs_the_release_in_a_restored_snapshot() {
    let site = Site::new();
    let app = App::new("saved");
    let a = site.start("a", &[]).await;
    let record = site.deploy(&a, &app).await;
    a.running.node.snapshot().await.unwrap();
    let place = a.running.config.snapshot_location();
    let datastore = site.world.path("b");
    a.stop().await;
    let restore = move || {
        let repository =
            Repository::open(&place, &AwsVariables::default(), &datastore.join("snapshots")).unwrap();
        let node = NodeKey::load_or_create(&datastore).unwrap().id();
        let options = RestoreOptions { node, engine: None, cluster: None, other_cluster: false };
        repository.find("latest").unwrap().restore(&datastore, &options, &quiet).unwrap();
    };
    tokio::task::spawn_blocking(restore).await.unwrap();
    let b = site.start("b", &[]).await;
    b.follows(&record).await;
    assert_eq!(b.label().await, "saved");
    // The management API cannot change these rows.
    let file = Files::of(&b.running.replica, "app").key(app.content.component).unwrap();
    for key in [numax_releases::INDEX, file.as_str().unwrap()] {
        assert!(b.modules.delete_key(key.to_owned(), None).await.is_err());
    }
    assert_eq!((b.numbers().await, b.missing(&app).await), (vec![1], vec![]));
    b.stop().await;
}
