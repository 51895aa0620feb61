//! What clean-up removes, and what it must keep.

use numax_blobs::{CHUNK_SIZE, StoredUpload, find_leftovers, remove_file};
use numax_crdt::{Kind, Range};
use numax_yjs::{Piece, Upload};
use yrs::{Doc, Map, Transact};

use crate::node::{Node, content, key};

#[tokio::test]
async fn an_upload_is_kept_while_it_runs_and_after_its_manifest_has_arrived() {
    let node = Node::new(1);
    let peer = Node::new(2);
    let bytes = content(1, 2 * CHUNK_SIZE);
    let upload = node.upload("file", &bytes).await;
    peer.pull(&node).await;
    let running = find_leftovers(&node.replica).await.unwrap().remove(0);
    let remote = find_leftovers(&peer.replica).await.unwrap().remove(0);
    assert!(!running.remove(&node.replica).await.unwrap());
    assert!(running.is_local(&node.replica) && !remote.is_local(&peer.replica));
    upload.commit().await.unwrap();
    peer.pull(&node).await;
    assert!(!remote.remove(&peer.replica).await.unwrap());
    assert!(peer.get("file") == Some(bytes));
    assert_eq!(find_leftovers(&peer.replica).await.unwrap(), []);
}

#[tokio::test]
async fn a_node_that_is_behind_removes_only_the_chunks_that_its_peer_has_removed() {
    let node = Node::new(1);
    let peer = Node::new(2);
    let bytes = content(1, 9 * CHUNK_SIZE);
    peer.put("kept", &bytes).await;
    node.pull(&peer).await;
    node.put("unsent", &bytes).await;
    peer.put("deleted", &bytes).await;
    remove_file(&peer.replica, key("deleted")).await.unwrap();
    // The node has room for only a part of the file at a time.
    for _ in 0..2 {
        for _ in 0..4 {
            node.pull_one(&peer).await;
        }
        for upload in StoredUpload::list(&node.replica, Range::default()).await.unwrap().items {
            let is_removed = upload.is_removed(&peer.replica).await.unwrap();
            assert_eq!(is_removed, upload.key == key("deleted"));
            assert!(!is_removed || upload.remove_chunks(&node.replica).await.unwrap());
        }
        assert_eq!(node.chunks("deleted"), 0);
    }
    node.pull(&peer).await;
    peer.pull(&node).await;
    assert_eq!(node.replica.state_hash().unwrap(), peer.replica.state_hash().unwrap());
    assert_eq!((node.markers(), node.chunks("deleted"), node.get("kept")), (2, 0, Some(bytes)));
}

#[tokio::test]
async fn leftovers_are_found_among_many_files() {
    let node = Node::new(1);
    for number in 0..300 {
        node.put(&number.to_string(), b"x").await;
    }
    let mut uploads = Vec::new();
    for _ in 0..8 {
        uploads.push(node.upload("0", &content(1, CHUNK_SIZE)).await);
    }
    assert_eq!(find_leftovers(&node.replica).await.unwrap().len(), 8);
}

/// The pieces of a document update that does not fit one batch.
fn pieces(node: &Node) -> Vec<Piece> {
    let editor = Doc::with_client_id(1);
    let map = editor.get_or_insert_map("map");
    let mut transaction = editor.transact_mut();
    for field in 0..9 {
        map.insert(&mut transaction, field.to_string(), "x".repeat(400_000));
    }
    match node.draft().text_split_update(&key("doc"), &transaction.encode_update_v1()).unwrap() {
        Upload::Pieces(pieces) => pieces,
        Upload::Whole(_) => panic!("the update fits in a turn"),
    }
}

#[tokio::test]
async fn the_pieces_of_an_interrupted_document_update_are_removed_and_it_can_be_sent_again() {
    let node = Node::new(1);
    let pieces = pieces(&node);
    let mut draft = node.draft();
    let rows = || node.draft().named_count(Kind::DOC_SEGMENTS, &key("doc")).unwrap();
    draft.text_stage(&key("doc"), &pieces[0]).unwrap();
    node.replica.commit(draft.take()).await.unwrap();
    let leftover = find_leftovers(&node.replica).await.unwrap().remove(0);
    assert!(!leftover.is_local(&node.replica) && !leftover.remove(&node.replica).await.unwrap());
    assert!(rows() > 0);
    drop(draft);
    assert!(leftover.remove(&node.replica).await.unwrap());
    assert_eq!((rows(), node.markers()), (0, 0));

    let mut draft = node.draft();
    for piece in &pieces {
        draft.text_stage(&key("doc"), piece).unwrap();
        node.replica.commit(draft.take()).await.unwrap();
    }
    draft.text_publish(&key("doc"), &pieces).unwrap();
    node.replica.commit(draft.take()).await.unwrap();
    drop(draft);
    assert!(!leftover.remove(&node.replica).await.unwrap());
    assert_eq!(node.markers(), 0);
    assert!(node.draft().text_json(&key("doc")).unwrap().len() > 9 * 400_000);
}
