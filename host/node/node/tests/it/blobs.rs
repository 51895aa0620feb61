//! The clean-up of interrupted uploads in a cluster.

use std::time::Duration;

use numax_blobs::{CHUNK_SIZE, Upload, stat};
use numax_crdt::{Key, Kind};
use numax_net::ca::Authority;
use numax_replica::Draft;

use super::world::{Running, World};

fn key() -> Key {
    Key::new("file").unwrap()
}

/// An upload that has stored two chunks. The counter `uploads` shows when a peer has them.
async fn begin(node: &Running) -> Upload {
    let mut upload = Upload::begin(&node.replica, key(), "").unwrap();
    upload.write(&vec![7; 2 * CHUNK_SIZE]).await.unwrap();
    node.increment("uploads", 1).await;
    upload
}

/// The number of chunks, and whether there is a file.
fn stored(node: &Running) -> (u64, bool) {
    let mut draft = Draft::new(node.replica.reader(), 0);
    draft.load_inline(true);
    (draft.named_count(Kind::BLOB_CHUNKS, &key()).unwrap(), stat(&draft, &key()).unwrap().is_some())
}

/// Runs rounds until one reaches all nodes.
async fn clean_up(node: &Running) -> usize {
    let rounds = async {
        loop {
            match node.node.remove_leftovers(Duration::ZERO).await {
                Ok(removed) => return removed,
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(60), rounds).await.expect("no round reached all nodes")
}

/// As after a crash, the next process cannot continue this one's origin.
async fn stop_without_handover(node: Running) {
    let handover = format!("{}/numax-{}", numax_os::memory::FOLDER, node.replica.node());
    node.stop().await;
    // Systems without that folder have no handover.
    let _ = std::fs::remove_file(handover);
}

fn copy(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &to.join(entry.file_name())),
            false => _ = std::fs::copy(entry.path(), to.join(entry.file_name())).unwrap(),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_upload_is_kept_and_an_interrupted_one_waits_for_every_node() {
    let world = World::new();
    let a = world.node("a", &[]).await;
    let b = world.node("b", &[&a]).await;
    let upload = begin(&a).await;
    b.reaches("uploads", 1).await;
    a.sees(&[&a, &b]).await;
    assert_eq!((clean_up(&a).await, clean_up(&b).await), (0, 0));
    stop_without_handover(a).await;
    drop(upload);
    assert_eq!(clean_up(&b).await, 0);
    b.stop().await;

    let a = world.node("a", &[]).await;
    let reason = a.node.remove_leftovers(Duration::ZERO).await.unwrap_err();
    assert!(reason.contains("does not respond") && reason.contains("numax retire"), "{reason}");
    assert_eq!(stored(&a), (2, false));
    let b = world.node("b", &[&a]).await;
    assert_eq!((clean_up(&a).await, stored(&a)), (1, (0, false)));
    a.increment("uploads", 1).await;
    b.reaches("uploads", 2).await;
    assert_eq!(stored(&b), (0, false));
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_lost_its_manifest_keeps_the_chunks_until_it_comes_back() {
    let world = World::new();
    let a = world.node("a", &[]).await;
    let b = world.node("b", &[&a]).await;
    let mut upload = begin(&a).await;
    b.reaches("uploads", 1).await;
    a.sees(&[&a, &b]).await;
    a.stop().await;
    copy(&world.path("a"), &world.path("a-before"));

    // The manifest reaches b. Then a loses it, as in a power cut.
    let a = world.node("a", &[&b]).await;
    let mut draft = Draft::new(a.replica.reader(), 0);
    let mut sweep = numax_blobs::Sweep::new(a.replica.clone());
    draft.load_inline(true);
    upload.publish(&mut draft, &mut sweep).unwrap();
    sweep.commit(draft.take()).await.unwrap();
    a.increment("uploads", 1).await;
    b.reaches("uploads", 2).await;
    a.stop().await;
    b.stop().await;

    let a = world.node("a-before", &[]).await;
    assert!(a.node.remove_leftovers(Duration::ZERO).await.is_err());
    assert_eq!(stored(&a), (2, false));
    let b = world.node("b", &[&a]).await;
    assert_eq!((clean_up(&a).await, stored(&a), stored(&b)), (0, (2, true), (2, true)));
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_upload_of_a_lost_node_is_removed_when_that_node_is_retired() {
    let world = World::new();
    let a = world.node("a", &[]).await;
    let b = world.node("b", &[&a]).await;
    let upload = begin(&b).await;
    let lost = b.replica.node();
    a.reaches("uploads", 1).await;
    b.stop().await;
    drop(upload);
    assert_eq!((clean_up(&a).await, stored(&a)), (0, (2, false)));
    a.stop().await;
    let authority = Authority::open(&world.path("ca")).unwrap();
    authority.record(authority.sign_retirement(lost).unwrap()).unwrap();
    authority.hand_revoked_to(&world.path("a")).unwrap();
    let a = world.node("a", &[]).await;
    assert_eq!((clean_up(&a).await, stored(&a)), (1, (0, false)));
    a.stop().await;
}
