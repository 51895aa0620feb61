//! Files are uploaded again.

use numax_api_types::UndoOutcome::{AlreadyRestored, ChangedAgain, Restored};
use numax_blobs::{CHUNK_SIZE, Upload, read, remove_file, stat};
use numax_crdt::{Batch, Kind};

use crate::node::{Node, RUNTIME, Recorder, key, nodes, options, outcomes};

fn upload(node: &Node, name: &str, content: &[u8]) {
    node.wait(10);
    let mut upload = Upload::begin(&node.replica, key(name), "image/png").unwrap();
    RUNTIME.block_on(upload.write(content)).unwrap();
    RUNTIME.block_on(upload.commit()).unwrap();
}

fn content(node: &Node, name: &str) -> Option<Vec<u8>> {
    node.turn(|draft| {
        let Some(manifest) = stat(draft, &key(name))? else { return Ok(None) };
        let chunks =
            (0..manifest.size).step_by(CHUNK_SIZE).map(|offset| read(draft, &key(name), &manifest, offset));
        Ok(Some(chunks.collect::<Result<Vec<_>, _>>()?.concat()))
    })
}

fn chunks(node: &Node, name: &str) -> u64 {
    node.turn(|draft| draft.named_count(Kind::BLOB_CHUNKS, &key(name)))
}

#[test]
fn files_return_with_their_chunks_first_and_leave_no_chunks_behind() {
    let _runtime = RUNTIME.enter();
    let [node] = nodes();
    let photo = Vec::from_iter((0..2 * CHUNK_SIZE + 9).map(|index| (index % 251) as u8));
    upload(&node, "a-deleted", &photo);
    upload(&node, "a-replaced", b"");
    let period = node.during(|| {
        RUNTIME.block_on(remove_file(&node.replica, key("a-deleted"))).unwrap();
        upload(&node, "a-new", b"bad");
        upload(&node, "a-replaced", b"bad");
    });
    let names = ["a-deleted", "a-new", "a-replaced"];
    assert_eq!(outcomes(&node.undo(&period)), names.map(|name| (name, Restored)));
    assert!(names.map(|name| content(&node, name)) == [Some(photo), None, Some(Vec::new())]);
    assert_eq!(names.map(|name| chunks(&node, name)), [3, 0, 0]);
    assert_eq!(outcomes(&node.undo(&period)), names.map(|name| (name, AlreadyRestored)));

    let ops =
        node.batches_after(period.1.vector()).into_iter().flat_map(|bytes| Batch::decode(bytes).unwrap().ops);
    let kinds = Vec::from_iter(ops.filter(|op| op.key == key("a-deleted")).map(|op| op.kind));
    assert_eq!(kinds, [Kind::BLOB_CHUNKS, Kind::BLOB_CHUNKS, Kind::BLOB_CHUNKS, Kind::BLOBS]);
}

#[test]
fn a_file_that_is_uploaded_during_the_restore_stays() {
    let _runtime = RUNTIME.enter();
    let [node] = nodes();
    upload(&node, "a", &vec![1; 2 * CHUNK_SIZE]);
    let period = node.during(|| RUNTIME.block_on(remove_file(&node.replica, key("a"))).unwrap());
    // The third call comes before the second chunk.
    let interfere = |compared| {
        if compared == 3 {
            upload(&node, "a", b"later");
        }
        true
    };
    let mut host = Recorder { on_progress: Some(&interfere), ..Recorder::default() };
    node.undo_with(&period, options("a"), &mut host).unwrap();
    assert_eq!(outcomes(&host.entries), [("a", ChangedAgain)]);
    assert_eq!((content(&node, "a"), chunks(&node, "a")), (Some(b"later".to_vec()), 1));
}
