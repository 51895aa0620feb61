//! Bad releases get a clear error, and the old version keeps serving.

use std::collections::BTreeMap;

use numax_api_types::{NodeState, Publication, ReleaseControl};
use numax_blobs::{Upload, stat};
use numax_crdt::{Key, Kind};
use numax_net::NodeKey;
use numax_node::config::ModuleConfig;
use numax_releases::{Files, INDEX, Record, Statement};
use numax_replica::{Draft, DraftError};

use super::site::{App, Member, POLICY, Site, sign};
use crate::built::built;

/// Commits a change of reserved rows, as any member can.
async fn edit_rows(node: &Member, edit: impl FnOnce(&mut Draft) -> Result<(), DraftError>) {
    let mut draft = Draft::new(node.running.replica.reader(), 0);
    draft.load_inline(true);
    draft.as_system(edit).unwrap();
    node.running.replica.commit(draft.take()).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_canary_publishes_nothing_that_it_refuses() {
    let site = Site::new();
    let good = App::new("good");
    let new = App::new("new");
    let a = site.start("a", &[]).await;
    let signed = async |app: &App| sign(&site.key, a.next(app.action()).await);
    let refused = async |record: &Record, app: &App, checks: &[&str], reason: &str| {
        let before = a.running.replica.vector();
        let problem = a.publish(record, app, checks).await.unwrap_err();
        assert!(problem.detail.contains(reason) && problem.status < 500, "{problem:?}");
        before == a.running.replica.vector()
    };
    assert!(refused(&signed(&new).await, &new, &["/trap"], "/trap").await);
    assert!(a.modules.all().is_empty());
    let first = site.deploy(&a, &good).await;

    let own_key = NodeKey::load_or_create(&site.world.path("a")).unwrap();
    assert!(refused(&sign(&own_key, a.next(new.action()).await), &new, &[], "is not trusted").await);
    let altered = Record::parse(first.text().replace("\"number\":1", "\"number\":2").as_bytes()).unwrap();
    assert!(refused(&altered, &good, &[], "altered").await);
    assert!(refused(&first, &good, &[], "already knows release 1").await);
    let other_module = Statement { module: "other".to_owned(), ..a.next(new.action()).await };
    assert!(refused(&sign(&site.key, other_module), &new, &[], "\"other\"").await);
    assert!(refused(&signed(&new).await, &new, &["/instance", "/trap"], "/trap").await);
    let needs_token = App::of("web", "new", &["TOKEN"]);
    assert!(refused(&signed(&needs_token).await, &needs_token, &[], "TOKEN").await);
    site.set_secret("a", "FAIL_INIT");
    let failing = App::of("reactor", "new", &["FAIL_INIT"]);
    refused(&signed(&failing).await, &failing, &[], "init").await;

    let record = signed(&new).await.text().to_owned().into();
    let changed_byte = Publication { record, files: vec!["nex".into()], dry_run: false };
    let problem = a.modules.releases().publish("app".to_owned(), changed_byte, Vec::new()).await.unwrap_err();
    assert!(problem.detail.contains("version.txt"), "{problem:?}");
    assert_eq!((a.numbers().await, a.label().await), (vec![1], "good".to_owned()));
    assert_eq!(std::fs::read_dir(site.world.path("a/uploaded-modules/app")).unwrap().count(), 2);
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_can_neither_forge_a_release_nor_bring_an_old_one_back() {
    let site = Site::new();
    let evil = App::new("evil");
    let a = site.start("a", &[]).await;
    let own_key = NodeKey::load_or_create(&site.world.path("a")).unwrap();
    let forged = sign(&own_key, Statement { number: 99, ..a.next(evil.action()).await });
    a.write_rows(&forged, evil.files.clone()).await;
    a.stop().await;
    let a = site.start("a", &[]).await;
    a.reports("it ignores release 99").await;
    assert!(a.modules.all().is_empty());
    assert!(a.modules.releases().list(None).await.unwrap().ignored[0].contains("is not trusted"));

    let first = site.deploy(&a, &App::new("one")).await;
    let second = site.deploy(&a, &App::new("two")).await;
    a.modules.shutdown(std::time::Duration::from_secs(10)).await;
    // Now only the old release is listed.
    let entry = format!("app/{}", numax_releases::Hash::of(second.text().as_bytes()));
    let index = Key::new(INDEX).unwrap();
    edit_rows(&a, |draft| draft.set_remove(&index, entry.as_bytes())).await;
    a.write_rows(&first, BTreeMap::new()).await;
    a.stop().await;
    let a = site.start("a", &[]).await;
    a.follows(&second).await;
    assert_eq!((a.label().await, a.numbers().await), ("two".to_owned(), vec![101, 100]));
    // The node has stored the newer release again, so an empty node ends on it.
    let b = site.start("b", &[&a]).await;
    b.follows(&second).await;
    tokio::join!(a.stop(), b.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn junk_neither_makes_a_serving_node_unready_nor_uses_up_the_numbers() {
    let site = Site::new();
    let evil = App::new("evil");
    let a = site.start("a", &[]).await;
    site.deploy(&a, &App::new("one")).await;
    let own_key = NodeKey::load_or_create(&site.world.path("a")).unwrap();
    for (module, number) in [("app", (1 << 53) - 1), ("app", 7), ("other", 1)] {
        let junk = Statement { module: module.to_owned(), number, ..a.next(evil.action()).await };
        a.write_rows(&sign(&own_key, junk), BTreeMap::new()).await;
    }
    a.reports("of other").await;
    assert!(a.troubles().contains("it ignores release 7"), "{}", a.troubles());
    assert_eq!((a.state(), a.label().await), (NodeState::Ready, "one".to_owned()));
    assert_eq!(site.deploy(&a, &App::new("two")).await.statement().number, 8);
    assert!(!a.troubles().contains("of app"), "{}", a.troubles());
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_its_old_version_until_the_files_and_variables_of_a_release_are_there() {
    let site = Site::new();
    let new = App::of("web", "new", &["TOKEN"]);
    let a = site.start("a", &[]).await;
    site.deploy(&a, &App::new("old")).await;
    let key = Files::of(&a.running.replica, "app").key(new.content.files["version.txt"]).unwrap();
    let store = async |content: &[u8]| {
        let mut upload = Upload::begin(&a.running.replica, key.clone(), "").unwrap();
        upload.write(content).await.unwrap();
        upload.commit().await.unwrap();
    };
    store(b"new").await;
    let remove_chunk = |draft: &mut Draft| {
        let chunk = stat(draft, &key)?.unwrap().chunk_row(0);
        draft.named_remove(Kind::BLOB_CHUNKS, &key, &chunk)
    };
    edit_rows(&a, remove_chunk).await;
    let record = sign(&site.key, a.next(new.action()).await);
    a.write_rows(&record, BTreeMap::new()).await;
    let empty = site.start("empty", &[&a]).await;
    for (node, state, what) in [
        (&a, NodeState::Ready, "app keeps its old version instead of release 2"),
        (&empty, NodeState::Unavailable, "it has no version of app, and cannot run release 2"),
    ] {
        node.reports("TOKEN").await;
        assert!(node.troubles().contains(what), "{}", node.troubles());
        node.until("in its state", async |node| node.state() == state).await;
    }
    site.set_secret("a", "TOKEN");
    site.set_secret("empty", "TOKEN");
    a.reports("the static file \"version.txt\"").await;
    assert_eq!((a.label().await, a.progress().running.unwrap().number), ("old".to_owned(), 1));
    store(b"new").await;
    for node in [&a, &empty] {
        node.follows(&record).await;
        assert_eq!((node.label().await, node.state()), ("new".to_owned(), NodeState::Ready));
    }
    // The nodes that run the release undo a changed byte.
    store(b"nex").await;
    a.until("restored the file", async |node| node.missing(&new).await.is_empty()).await;
    tokio::join!(a.stop(), empty.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_cannot_write_the_version_tries_again() {
    let site = Site::new();
    let new = App::new("new");
    let a = site.start("a", &[]).await;
    site.deploy(&a, &App::new("old")).await;
    let record = sign(&site.key, a.next(new.action()).await);
    let obstacle = site.world.path(&format!("a/uploaded-modules/app/{}", record.id()));
    std::fs::write(&obstacle, "").unwrap();
    a.write_rows(&record, new.files.clone()).await;
    a.reports("cannot store the upload").await;
    assert_eq!(a.label().await, "old");
    std::fs::remove_file(obstacle).unwrap();
    a.follows(&record).await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_configured_module_of_the_same_name_stays_and_the_node_says_so() {
    let site = Site::new();
    let app = App::new("released");
    let policy = site.world.path("policy.toml");
    std::fs::write(&policy, POLICY.replace("files = \"public\"", "")).unwrap();
    let file = ModuleConfig::file(built().join("examples/web.wasm"));
    let config = ModuleConfig { name: Some("app".to_owned()), policy: Some(policy), ..file };
    let a = site.start_with("a", &[], Some(config.clone())).await;
    let record = sign(&site.key, a.next(app.action()).await);
    assert!(a.publish(&record, &app, &[]).await.unwrap_err().detail.contains("numax.toml"));
    a.write_rows(&record, app.files.clone()).await;
    a.reports("numax.toml").await;
    assert_eq!((a.modules.status("app").unwrap().config, a.state()), (Some(config), NodeState::Ready));
    a.stop().await;
    let a = site.start("a", &[]).await;
    a.follows(&record).await;
    a.stop().await;
}
