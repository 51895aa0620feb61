//! Writing, reading, replacing and removing.

use numax_blobs::{CHUNK_SIZE, MAX_FILE, Sweep, Upload, find_leftovers, read, remove_file};
use numax_crdt::Origin;
use numax_harness::nonblocking::until;
use numax_replica::DraftError;
use numax_store::FaultPlan;

use crate::node::{Node, content, key};

#[tokio::test]
async fn files_of_any_length_come_back_and_leave_nothing_when_removed() {
    let node = Node::new(1);
    for name in ["file", "__nx/release"] {
        for length in [0, 1, CHUNK_SIZE - 1, CHUNK_SIZE, CHUNK_SIZE + 1, 9 * CHUNK_SIZE + 5] {
            let bytes = content(1, length);
            let mut upload = node.upload(name, &[]).await;
            for piece in bytes.chunks(100_001) {
                upload.write(piece).await.unwrap();
            }
            let manifest = upload.commit().await.unwrap();
            assert_eq!((manifest.size, manifest.hash), (length as u64, blake3::hash(&bytes).into()));
            assert!(node.get(name) == Some(bytes), "{length}");
            assert_eq!(node.chunks(name), manifest.chunks());
        }
        remove_file(&node.replica, key(name)).await.unwrap();
        assert_eq!((node.get(name), node.chunks(name), node.markers()), (None, 0, 0));
    }
}

#[tokio::test]
async fn a_peer_sees_the_whole_old_or_the_whole_new_file_after_every_batch() {
    let node = Node::new(1);
    let peer = Node::new(2);
    let old = content(1, 2 * CHUNK_SIZE + 1);
    let new = content(2, 3 * CHUNK_SIZE);
    node.put("file", &old).await;
    node.put("file", &new).await;
    remove_file(&node.replica, key("file")).await.unwrap();
    let mut seen = Vec::new();
    while peer.pull_one(&node).await {
        seen.push(peer.get("file"));
    }
    seen.dedup();
    assert!(seen == [None, Some(old), Some(new), None]);
    assert_eq!((peer.chunks("file"), peer.markers()), (0, 0));
}

#[tokio::test]
async fn a_version_that_was_replaced_fails_to_read() {
    let node = Node::new(1);
    let old = node.put("file", b"old").await;
    node.put("file", b"new").await;
    assert!(matches!(read(&node.draft(), &key("file"), &old, 0), Err(DraftError::Unavailable(_))));
}

#[tokio::test]
async fn an_upload_that_is_dropped_or_rolled_back_removes_its_chunks_and_keeps_the_old_file() {
    let node = Node::new(1);
    node.put("file", b"old").await;
    drop(node.upload("file", &content(1, 3 * CHUNK_SIZE)).await);
    until("the dropped upload is gone", || node.chunks("file") == 1).await;

    let mut draft = node.draft();
    let mut sweep = Sweep::new(node.replica.clone());
    node.upload("file", &content(2, 2 * CHUNK_SIZE)).await.publish(&mut draft, &mut sweep).unwrap();
    sweep.remove(&mut draft, &key("file")).unwrap();
    assert_eq!(node.chunks("file"), 3);
    sweep.run().await;
    assert_eq!((node.get("file"), node.chunks("file"), node.markers()), (Some(b"old".to_vec()), 1, 1));
}

#[tokio::test]
async fn an_upload_that_fills_the_disk_keeps_the_old_file_and_is_removed_when_there_is_room() {
    let node = Node::new(1);
    node.put("file", b"old").await;
    let mut upload = node.upload("file", &content(1, 2 * CHUNK_SIZE)).await;
    node.faults.set_plan(FaultPlan { space_left: Some(0), ..FaultPlan::default() });
    let error = upload.write(&content(2, CHUNK_SIZE)).await.unwrap_err();
    assert!(matches!(error, DraftError::Unavailable(_)), "{error}");
    upload.abort().await;
    assert_eq!((node.get("file"), node.chunks("file")), (Some(b"old".to_vec()), 3));
    node.faults.set_plan(FaultPlan::default());
    let leftovers = find_leftovers(&node.replica).await.unwrap();
    assert!(leftovers[0].remove(&node.replica).await.unwrap());
    assert_eq!((node.get("file"), node.chunks("file")), (Some(b"old".to_vec()), 1));
}

#[tokio::test]
async fn a_content_type_that_cannot_be_a_header_is_refused() {
    let node = Node::new(1);
    for kind in ["a/b\r\nx: y", "a/\0", "text/grün", &"x".repeat(1025)] {
        assert!(
            matches!(Upload::begin(&node.replica, key("file"), kind), Err(DraftError::Invalid(_))),
            "{kind}"
        );
    }
}

#[tokio::test]
async fn the_largest_file_is_stored_and_removed_and_one_more_byte_is_refused() {
    let node = Node::new(1);
    let piece = content(1, 1 << 20);
    let mut upload = node.upload("file", &[]).await;
    for _ in 0..MAX_FILE >> 20 {
        upload.write(&piece).await.unwrap();
    }
    assert!(upload.fill(&mut &[0][..]).unwrap_err().to_string().contains("larger than 256 MiB"));
    assert_eq!(upload.commit().await.unwrap().chunks(), node.chunks("file"));
    remove_file(&node.replica, key("file")).await.unwrap();
    assert_eq!((node.chunks("file"), node.markers()), (0, 0));
}

/// Two nodes that have both uploads of one key. The second value is the index of the node whose upload won.
async fn concurrent_uploads() -> ([Node; 2], usize) {
    let nodes = [Node::new(1), Node::new(2)];
    nodes[0].put("file", b"old").await;
    nodes[1].pull(&nodes[0]).await;
    nodes[0].put("file", &content(0, CHUNK_SIZE + 1)).await;
    nodes[1].put("file", &content(1, CHUNK_SIZE + 1)).await;
    nodes[0].pull(&nodes[1]).await;
    nodes[1].pull(&nodes[0]).await;
    let file = nodes[0].get("file").unwrap();
    assert!(file == content(file[0], CHUNK_SIZE + 1) && nodes[1].get("file").as_ref() == Some(&file));
    (nodes, file[0].into())
}

#[tokio::test]
async fn a_removal_after_concurrent_uploads_removes_both() {
    let ([first, second], _) = concurrent_uploads().await;
    assert_eq!(first.chunks("file"), 4);
    remove_file(&first.replica, key("file")).await.unwrap();
    second.pull(&first).await;
    assert_eq!((second.get("file"), second.chunks("file"), second.markers()), (None, 0, 0));
}

#[tokio::test]
async fn the_node_whose_upload_lost_removes_it() {
    let (nodes, index) = concurrent_uploads().await;
    let winner = &nodes[index];
    let loser = &nodes[1 - index];
    assert_eq!(find_leftovers(&winner.replica).await.unwrap(), []);
    for leftover in find_leftovers(&loser.replica).await.unwrap() {
        assert!(leftover.remove(&loser.replica).await.unwrap());
    }
    winner.pull(loser).await;
    assert!(winner.get("file") == Some(content(index as u8, CHUNK_SIZE + 1)));
    assert_eq!((winner.chunks("file"), winner.markers()), (2, 1));
}

#[tokio::test]
async fn an_upload_survives_a_concurrent_removal_whole() {
    let first = Node::new(1);
    let second = Node::new(2);
    first.put("file", b"old").await;
    let upload = first.upload("file", &content(1, 2 * CHUNK_SIZE)).await;
    second.pull(&first).await;
    remove_file(&second.replica, key("file")).await.unwrap();
    upload.commit().await.unwrap();
    first.pull(&second).await;
    second.pull(&first).await;
    for node in [first, second] {
        assert!(node.get("file") == Some(content(1, 2 * CHUNK_SIZE)) && node.chunks("file") == 2);
    }
}

#[tokio::test]
async fn a_rollback_keeps_the_chunks_of_a_file_that_an_undecided_turn_has_stored() {
    let node = Node::new(1);
    let mut draft = node.draft();
    draft.set_session(Some(Origin { node: node.replica.node(), start: 9 }));
    let bytes = content(1, CHUNK_SIZE);
    let mut sweep = Sweep::new(node.replica.clone());
    node.upload("file", &bytes).await.publish(&mut draft, &mut sweep).unwrap();
    let (guard, task) = sweep.start();
    let mut batch = draft.take();
    batch.on_published(move || drop(guard));
    let proposal = node.replica.commit(batch).await.unwrap().proposed.unwrap();

    let mut sweep = Sweep::new(node.replica.clone());
    sweep.remove(&mut draft, &key("file")).unwrap();
    draft.rollback();
    sweep.run().await;

    node.replica.publish(proposal).await.unwrap();
    task.unwrap().await.unwrap();
    assert!(node.get("file") == Some(bytes));
}
