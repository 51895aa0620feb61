//! Files as pieces: what they share, how fast they are written, and when they are deleted.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, Range};
use numax_releases::{
    Action, Files, Hash, Layout, Peers, Progress, Record, abandon, abandon_interrupted, prune, publish,
    transfer,
};
use numax_replica::{Draft, DraftError, Replica};
use tokio::sync::Notify;

use crate::signer::{Signer, statement};
use crate::storage::{catalog, replica};

/// Peers that have every batch at once.
struct Fast;

impl Peers for Fast {
    fn ask(&self, _: Progress) {}

    async fn acknowledged(&self, _: Dot) {}
}

/// Peers that never acknowledge.
#[derive(Default)]
struct Slow {
    written: AtomicU64,
    is_awaited: Notify,
}

impl Peers for Slow {
    fn ask(&self, progress: Progress) {
        self.written.store(progress.bytes, Ordering::SeqCst);
    }

    async fn acknowledged(&self, _: Dot) {
        self.is_awaited.notify_one();
        std::future::pending().await
    }
}

/// A megabyte of hexadecimal digits, which compress to half.
fn text(seed: u64) -> Vec<u8> {
    let numbers = (0..62_500).map(|number| numax_crdt::mix((seed << 32) + number));
    numbers.flat_map(|number| format!("{number:016x}").into_bytes()).collect()
}

struct Version {
    record: Record,
    files: BTreeMap<Hash, Bytes>,
}

impl Version {
    /// Its policy is an empty file.
    fn new(signer: &Signer, number: u64, component: Vec<u8>) -> Self {
        let mut statement = statement(number, "", &[]);
        let Action::Release(content) = &mut statement.action else { panic!("not a release") };
        content.component = Hash::of(&component);
        content.policy = Hash::of(b"");
        let files = [(content.component, component.into()), (content.policy, Bytes::new())].into();
        Self { record: signer.sign(statement), files }
    }

    /// Returns the bytes that it wrote.
    async fn transfer(&self, replica: &Replica, layout: Layout) -> u64 {
        transfer(replica, &self.record, &self.files, layout, &Fast).await.unwrap()
    }

    async fn publish(&self, replica: &Replica) {
        publish(replica, &self.record, &self.files, Layout::Pieces).await.unwrap();
    }

    async fn is_stored(&self, replica: &Replica) -> bool {
        Files::of(replica, "shop").read(self.files.keys().copied().collect()).await.unwrap() == self.files
    }
}

async fn edit<T>(replica: &Replica, step: impl FnOnce(&mut Draft) -> Result<T, DraftError>) -> T {
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    let result = draft.as_system(step).unwrap();
    replica.commit(draft.take()).await.unwrap();
    result
}

async fn piece_count(replica: &Replica) -> u64 {
    let key = Files::of(replica, "shop").pieces_key().unwrap();
    edit(replica, |draft| draft.named_count(Kind::BLOB_CHUNKS, &key)).await
}

/// Publishes five small releases, so that all earlier ones expire.
async fn publish_five(replica: &Replica, signer: &Signer) {
    for number in 11..16 {
        Version::new(signer, number, b"small".into()).publish(replica).await;
    }
}

async fn clean_up(replica: &Replica, signer: &Signer) {
    prune(replica, &catalog(replica, signer).await, "shop").await.unwrap();
}

#[tokio::test]
async fn an_insertion_stores_only_the_pieces_around_it_and_they_outlive_the_first_release() {
    let replica = replica();
    let signer = Signer::new();
    let first = Version::new(&signer, 1, text(1));
    let written = first.transfer(&replica, Layout::Pieces).await;
    assert!((400_000..600_000).contains(&written), "{written}");
    first.publish(&replica).await;

    let mut changed = text(1);
    changed.splice(300_000..300_000, *b"one word");
    for number in 2..7 {
        let next = Version::new(&signer, number, changed.clone());
        let written = next.transfer(&replica, Layout::Pieces).await;
        assert!(if number == 2 { written < 50_000 } else { written == 0 }, "{written}");
        next.publish(&replica).await;
        clean_up(&replica, &signer).await;
        assert!(next.is_stored(&replica).await);
        assert_eq!(first.is_stored(&replica).await, number < 6);
    }
    publish_five(&replica, &signer).await;
    clean_up(&replica, &signer).await;
    assert_eq!(piece_count(&replica).await, 1);
}

#[tokio::test]
async fn a_transfer_waits_for_its_peers_in_both_layouts() {
    for layout in [Layout::Pieces, Layout::Whole] {
        let replica = replica();
        let version = Version::new(&Signer::new(), 1, text(1));
        let peers = Slow::default();
        tokio::select! {
            _ = transfer(&replica, &version.record, &version.files, layout, &peers) => panic!("it did not wait"),
            () = peers.is_awaited.notified() => {}
        }
        assert!((1..=128 << 10).contains(&peers.written.load(Ordering::SeqCst)));
        assert!(!version.is_stored(&replica).await);
    }
}

#[tokio::test]
async fn a_release_that_is_not_listed_yet_keeps_its_pieces_and_those_that_it_shares() {
    let replica = replica();
    let signer = Signer::new();
    Version::new(&signer, 1, text(1)).publish(&replica).await;
    let arriving = Version::new(&signer, 20, [text(1), text(2)].concat());
    arriving.transfer(&replica, Layout::Pieces).await;
    publish_five(&replica, &signer).await;
    clean_up(&replica, &signer).await;
    assert!(arriving.is_stored(&replica).await);

    // The record arrives between reading the catalog and deleting.
    let outdated = catalog(&replica, &signer).await;
    publish(&replica, &arriving.record, &BTreeMap::new(), Layout::Pieces).await.unwrap();
    prune(&replica, &outdated, "shop").await.unwrap();
    clean_up(&replica, &signer).await;
    assert!(arriving.is_stored(&replica).await);
}

#[tokio::test]
async fn the_pieces_of_an_abandoned_or_crashed_transfer_are_deleted() {
    let replica = replica();
    let signer = Signer::new();
    publish_five(&replica, &signer).await;
    let failed = Version::new(&signer, 20, text(1));
    failed.transfer(&replica, Layout::Pieces).await;
    abandon(&replica, &failed.record).await.unwrap();
    clean_up(&replica, &signer).await;
    assert_eq!(piece_count(&replica).await, 1);

    failed.transfer(&replica, Layout::Pieces).await;
    let markers = Key::new("__nx/release-pieces/shop/markers".to_owned()).unwrap();
    let two_days_ago = Bytes::copy_from_slice(&(replica.now_ms() - 48 * 3_600_000).to_be_bytes());
    edit(&replica, |draft| draft.named_put(Kind::BLOB_CHUNKS, &markers, &failed.record.id().0, two_days_ago))
        .await;
    clean_up(&replica, &signer).await;
    assert_eq!(piece_count(&replica).await, 1);
    assert_eq!(edit(&replica, |draft| draft.named_count(Kind::BLOB_CHUNKS, &markers)).await, 0);
}

#[tokio::test]
async fn a_restarted_node_ends_only_its_own_earlier_transfers() {
    let replica = replica();
    let signer = Signer::new();
    publish_five(&replica, &signer).await;
    let started_ms = replica.now_ms();
    let version = Version::new(&signer, 20, text(1));
    version.transfer(&replica, Layout::Pieces).await;
    abandon_interrupted(&replica, "shop", started_ms).await.unwrap();
    clean_up(&replica, &signer).await;
    assert!(version.is_stored(&replica).await);
    abandon_interrupted(&replica, "shop", replica.now_ms() + 1).await.unwrap();
    clean_up(&replica, &signer).await;
    assert_eq!(piece_count(&replica).await, 1);

    let markers = Key::new("__nx/release-pieces/shop/markers".to_owned()).unwrap();
    let mut of_peer = started_ms.to_be_bytes().to_vec();
    of_peer.extend([2; 32]);
    edit(&replica, |draft| {
        draft.named_put(Kind::BLOB_CHUNKS, &markers, &version.record.id().0, Bytes::from(of_peer))
    })
    .await;
    abandon_interrupted(&replica, "shop", replica.now_ms() + 1).await.unwrap();
    assert_eq!(edit(&replica, |draft| draft.named_count(Kind::BLOB_CHUNKS, &markers)).await, 1);
}

#[tokio::test]
async fn a_lost_or_altered_piece_is_stored_again_alone() {
    let replica = replica();
    let version = Version::new(&Signer::new(), 1, text(1));
    version.publish(&replica).await;
    let stored = Files::of(&replica, "shop");
    let key = stored.pieces_key().unwrap();
    let before = stored.fingerprint().await.unwrap();
    edit(&replica, |draft| {
        let rows = draft.named_list(Kind::BLOB_CHUNKS, &key, &Range::default(), 3)?.items;
        draft.named_remove(Kind::BLOB_CHUNKS, &key, &rows[0].0)?;
        draft.named_put(Kind::BLOB_CHUNKS, &key, &rows[1].0, rows[2].1.clone())?;
        draft.named_put(Kind::BLOB_CHUNKS, &key, &rows[2].0, "junk".into())
    })
    .await;
    assert!(stored.fingerprint().await.unwrap().has_changed_since(&before));
    assert!(!version.is_stored(&replica).await);
    assert!(version.transfer(&replica, Layout::Pieces).await < 120_000);
    assert!(version.is_stored(&replica).await);
}

#[tokio::test]
async fn a_whole_file_serves_both_layouts_and_pieces_only_their_own() {
    let replica = replica();
    let signer = Signer::new();
    let whole = Version::new(&signer, 1, text(1));
    assert_eq!(whole.transfer(&replica, Layout::Whole).await, 1_000_000);
    assert_eq!(whole.transfer(&replica, Layout::Pieces).await, 0);
    assert!(whole.is_stored(&replica).await);

    let in_pieces = Version::new(&signer, 2, text(2));
    in_pieces.transfer(&replica, Layout::Pieces).await;
    assert_eq!(in_pieces.transfer(&replica, Layout::Whole).await, 1_000_000);
}
