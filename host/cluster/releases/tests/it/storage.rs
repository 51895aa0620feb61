//! Records and whole files in a replica.

use std::collections::BTreeSet;
use std::sync::Arc;

use numax_blobs::Upload;
use numax_crdt::NodeId;
use numax_releases::{Catalog, Files, Hash, Layout, Record, prune};
use numax_replica::{Replica, ReplicaConfig};
use numax_store::{Faults, MemDisk, MemGenerations};

use crate::signer::{Signer, files, statement};

pub fn replica() -> Replica {
    let disk = Arc::new(MemDisk::with_faults(Faults::default()));
    Replica::open_on(ReplicaConfig::new("", NodeId([1; 32])), disk, Arc::new(MemGenerations::new())).unwrap()
}

pub async fn catalog(replica: &Replica, signer: &Signer) -> Catalog {
    Catalog::read(replica, signer.trust(), None).await.unwrap()
}

/// Publishes a record with the files of its component.
async fn publish(replica: &Replica, record: &Record, component: &str) {
    numax_releases::publish(replica, record, &files(component), Layout::Whole).await.unwrap();
}

fn numbers(catalog: &Catalog) -> Vec<u64> {
    catalog.ranking("shop").all().iter().map(|release| release.statement().number).collect()
}

async fn has(replica: &Replica, content: &str) -> bool {
    let hashes = BTreeSet::from([Hash::of(content.as_bytes())]);
    Files::of(replica, "shop").missing(hashes, Layout::Pieces).await.unwrap().is_empty()
}

#[tokio::test]
async fn five_releases_stay_with_their_files() {
    let replica = replica();
    let signer = Signer::new();
    let mut records = Vec::<Record>::new();
    for (number, component) in (1..).zip(["a", "b", "c", "d", "e", "f", "a"]) {
        let record = signer.sign(statement(number, component, &Vec::from_iter(records.last())));
        publish(&replica, &record, component).await;
        prune(&replica, &catalog(&replica, &signer).await, "shop").await.unwrap();
        records.push(record);
    }
    let catalog = catalog(&replica, &signer).await;
    assert_eq!((numbers(&catalog), catalog.ranking("shop").lost().count()), (vec![7, 6, 5, 4, 3], 0));
    assert!(has(&replica, "a").await && has(&replica, "c").await && has(&replica, "policy").await);
    assert!(!has(&replica, "b").await && !has(&replica, records[1].text()).await);
}

#[tokio::test]
async fn unverified_records_neither_win_nor_push_a_release_out() {
    let replica = replica();
    let signer = Signer::new();
    let stranger = Signer::new();
    publish(&replica, &signer.sign(statement(1, "good", &[])), "good").await;
    for number in 2..9 {
        publish(&replica, &stranger.sign(statement(number, "other", &[])), "other").await;
    }
    prune(&replica, &catalog(&replica, &signer).await, "shop").await.unwrap();
    let ours = catalog(&replica, &signer).await;
    assert_eq!((numbers(&ours), ours.ignored().count()), (vec![1], 7));
    assert!(has(&replica, "good").await && has(&replica, "other").await);
    // A change of trust verifies all records again.
    assert_eq!(numbers(&Catalog::read(&replica, stranger.trust(), Some(&ours)).await.unwrap()).len(), 7);
}

#[tokio::test]
async fn an_altered_file_counts_as_missing_and_is_stored_again() {
    let replica = replica();
    let signer = Signer::new();
    let record = signer.sign(statement(1, "good", &[]));
    let stored = Files::of(&replica, "shop");
    publish(&replica, &record, "good").await;
    let before = stored.fingerprint().await.unwrap();
    for content in ["good", record.text()] {
        let mut upload =
            Upload::begin(&replica, stored.key(Hash::of(content.as_bytes())).unwrap(), "").unwrap();
        upload.write(b"evil").await.unwrap();
        upload.commit().await.unwrap();
    }
    assert!(!has(&replica, "good").await && stored.fingerprint().await.unwrap().has_changed_since(&before));
    let damaged = catalog(&replica, &signer).await;
    assert!(numbers(&damaged).is_empty() && damaged.ignored().all(|(_, why)| why.contains("altered")));
    publish(&replica, &record, "good").await;
    assert!(has(&replica, "good").await);
    assert_eq!(numbers(&Catalog::read(&replica, signer.trust(), Some(&damaged)).await.unwrap()), [1]);
}
