//! What peers send for the datastore: read, merged into real rows, and read back as a guest would.

use bytes::Bytes;
use numax_crdt::text::{Document, State, read_state_vector};
use numax_crdt::{Ask, Batch, BatchHeader, Key, NodeId, PageRequest, Range, Read, Told, VersionVector};
use numax_replica::{Core, CoreConfig, Draft, OpenError, Place, Random, Request, Response};
use numax_store::{MemDisk, MemGenerations};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, LazyLock};

const NOW_MS: u64 = 1_780_000_000_000;

/// An empty datastore that does the same in every run.
pub(crate) fn datastore(node: u8) -> Core {
    open(node, Arc::default()).unwrap()
}

/// Opens a datastore that has no rows, so that it replays the whole log on `disk`.
pub(crate) fn open(node: u8, disk: Arc<MemDisk>) -> Result<Core, OpenError> {
    let drawn = AtomicU64::new(1);
    let random = Random::new(move || drawn.fetch_add(1, Ordering::Relaxed));
    let config = CoreConfig { random, ..CoreConfig::new(NodeId([node; 32])) };
    Core::open(config, disk, Arc::new(MemGenerations::default()), NOW_MS)
}

/// Asks the datastore what the protocol would.
pub(crate) fn ask(core: &mut Core, ask: Ask) -> Result<Told, String> {
    match core.run_group(vec![Request::Peer(ask)], NOW_MS).results.remove(0) {
        Ok(Response::Told(told)) => Ok(told),
        other => Err(format!("{other:?}")),
    }
}

fn draft(core: &Core) -> (Draft, Key) {
    let mut draft = Draft::new(core.reader(), 1);
    draft.load_inline(true);
    (draft, Key::new("k").unwrap())
}

/// Reads and writes a value of each family, and gives the batch. Errors are fine: peers may have left anything.
pub(crate) fn turn(core: &mut Core) -> Option<Bytes> {
    let (mut draft, key) = draft(core);
    let _ =
        (draft.counter_value(&key), draft.counter_increment(&key, 3), draft.pn_counter_increment(&key, 4));
    let _ = (draft.register_get(&key), draft.register_set(&key, "value".into()));
    let _ = (draft.map_entries(&key, &Range::default(), 9), draft.map_set(&key, b"field", "value".into()));
    let _ = (draft.set_add(&key, "element".into()), draft.list_insert(&key, &Place::Last, "item".into()));
    let _ = (draft.text_read(&key), draft.text_insert(&key, 0, "some text"), draft.text_remove(&key, 1, 2));
    core.run_group(vec![Request::Commit(draft.take())], NOW_MS)
        .applied
        .pop()
        .map(|applied| applied.bytes.clone())
}

/// Two batches of node 2, the second over the first.
pub(crate) fn batches() -> Vec<Bytes> {
    let mut core = datastore(2);
    vec![turn(&mut core).unwrap(), turn(&mut core).unwrap()]
}

/// A batch has one encoding, and a datastore goes on after it.
pub(crate) fn batch(input: Bytes) -> bool {
    static FIRST: LazyLock<Bytes> = LazyLock::new(|| batches().remove(0));
    let header = BatchHeader::peek(&input);
    let Ok(batch) = Batch::decode(input.clone()) else { return false };
    assert_eq!((batch.encode(), batch.dot()), (input.clone(), header.unwrap().dot()));
    let mut core = datastore(1);
    ask(&mut core, Ask::Ingest(vec![input, FIRST.clone()])).unwrap();
    turn(&mut core);
    core.vector().covers(batch.dot())
}

/// The state of node 2, in one page.
pub(crate) fn pages() -> Vec<Bytes> {
    let mut core = datastore(2);
    turn(&mut core);
    core.flush(true).unwrap();
    let knows = VersionVector::default();
    let needs = VersionVector::default();
    match core.begin_read(
        Read::State(PageRequest { from: Bytes::new(), knows, needs, abridged: false, max_bytes: 1 << 20 }),
        0,
    )() {
        Ok(Told::State(page)) => vec![page],
        other => panic!("{other:?}"),
    }
}

/// A page of state is merged with what is here, or refused.
pub(crate) fn page(input: Bytes) -> bool {
    let mut core = datastore(1);
    turn(&mut core);
    if ask(&mut core, Ask::TakePage(input)).is_err() {
        return false;
    }
    let ended = (0..20).any(|_| {
        let _ = core.flush(true);
        matches!(ask(&mut core, Ask::FinishTransfer), Ok(Told::Progress { transfer: None, .. }))
    });
    turn(&mut core);
    ended
}

/// Applies a client's update, which may have any Yjs content, and reads the document.
fn client_update(input: &[u8]) -> bool {
    let core = datastore(1);
    let (mut draft, key) = draft(&core);
    let applied = draft.text_apply_update(&key, input).is_ok();
    let _ = (draft.text_json(&key), draft.text_diff(&key, None), draft.text_clear(&key));
    applied
}

/// Whatever our reader of updates lets through, a document can take.
pub(crate) fn text(input: Bytes) -> bool {
    let is_accepted = client_update(&input);
    let _ = (read_state_vector(&input), State::load(&input));
    let Ok(update) = State::read_update(&input) else { return is_accepted };
    let mut document = Document::new(7);
    let applied = document.apply_update(update).is_ok();
    let _ =
        (document.insert(document.size() / 2, "x"), document.remove(0, 1), document.text(), document.state());
    applied
}

pub(crate) fn text_seeds() -> Vec<Bytes> {
    let mut core = datastore(2);
    let update = |_| {
        turn(&mut core);
        let (mut draft, key) = draft(&core);
        draft.text_diff(&key, None).unwrap()
    };
    (0..3).map(update).collect()
}
