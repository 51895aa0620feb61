//! Records and files in a replica.

use std::collections::BTreeSet;
use std::sync::Arc;

use numax_blobs::Upload;
use numax_crdt::NodeId;
use numax_releases::{Catalog, Files, Hash, Record, prune, publish};
use numax_replica::{Replica, ReplicaConfig};
use numax_store::{Faults, MemDisk, MemGenerations};

use crate::signer::{Signer, files, statement};

fn replica() -> Replica {
    let disk = Arc::new(MemDisk::with_faults(Faults::default()));
    Replica::open_on(ReplicaConfig::new("", NodeId([1; 32])), disk, Arc::new(MemGenerations::new())).unwrap()
}

async fn catalog(replica: &Replica, signer: &Signer) -> Catalog {
    Catalog::read(replica, signer.trust(), None).await.unwrap()
}

fn numbers(catalog: &Catalog) -> Vec<u64> {
    catalog.ranking("shop").all().iter().map(|release| release.statement().number).collect()
}

async fn has(replica: &Replica, content: &str) -> bool {
    let hashes = BTreeSet::from([Hash::of(content.as_bytes())]);
    Files::of(replica, "shop").missing(hashes).await.unwrap().is_empty()
}

#[tokio::test]
async fn five_releases_stay_with_their_files_and_an_unchanged_file_is_written_once() {
    let replica = replica();
    let signer = Signer::new();
    let mut records = Vec::<Record>::new();
    for (number, component) in (1..).zip(["a", "b", "c", "d", "e", "f", "a"]) {
        let record = signer.sign(statement(number, component, &Vec::from_iter(records.last())));
        let written = publish(&replica, &record, files(component)).await.unwrap();
        // The record and the component. The first release also has a new policy.
        assert_eq!(written, if number == 1 { 3 } else { 2 });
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
    publish(&replica, &signer.sign(statement(1, "good", &[])), files("good")).await.unwrap();
    for number in 2..9 {
        publish(&replica, &stranger.sign(statement(number, "other", &[])), files("other")).await.unwrap();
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
    publish(&replica, &record, files("good")).await.unwrap();
    let before = stored.fingerprint().await.unwrap();
    for content in ["good", record.text()] {
        let mut upload =
            Upload::begin(&replica, stored.key(Hash::of(content.as_bytes())).unwrap(), "").unwrap();
        upload.write(b"evil").await.unwrap();
        upload.commit().await.unwrap();
    }
    assert!(!has(&replica, "good").await && stored.fingerprint().await.unwrap() != before);
    let damaged = catalog(&replica, &signer).await;
    assert!(numbers(&damaged).is_empty() && damaged.ignored().all(|(_, why)| why.contains("altered")));
    assert_eq!(publish(&replica, &record, files("good")).await.unwrap(), 2);
    assert_eq!(numbers(&Catalog::read(&replica, signer.trust(), Some(&damaged)).await.unwrap()), [1]);
}
