//! A process that has no file left to open: it takes no writes for as long, and then goes on by itself.

use std::{fs::File, process::Command};

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_replica::{CommitError, Draft, Engine, Replica, ReplicaConfig};
use tempfile::TempDir;

use crate::common::key;

const DIR: &str = "NUMAX_TEST_DIR";

#[test]
fn too_many_open_files_pass() {
    let dir = TempDir::new().unwrap();
    let output = Command::new("sh")
        .args(["-c", "ulimit -n 100 && exec \"$0\" open_files::writer --exact --ignored --nocapture"])
        .arg(std::env::current_exe().unwrap())
        .env(DIR, dir.path())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"));
}

#[test]
#[ignore = "runs in a process of its own, started by the test above"]
fn writer() {
    let Ok(dir) = std::env::var(DIR) else { return };
    let mut config = ReplicaConfig { engine: Engine::Redb, ..ReplicaConfig::new(dir, NodeId([1; 32])) };
    config.core.segment_bytes = 64 << 10;
    let replica = Replica::open(config).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let write = || -> Result<(), CommitError> {
        let mut draft = Draft::new(replica.reader(), 1);
        draft.load_inline(true);
        draft.register_set(&key("r"), Bytes::from(vec![b'x'; 10_000])).unwrap();
        runtime.block_on(replica.commit(draft.take())).map(drop)
    };
    write().unwrap();
    let others: Vec<File> = std::iter::from_fn(|| File::open("/dev/null").ok()).collect();
    assert!((0..100).any(|_| write().is_err()), "{} files were open and the log got new ones", others.len());
    write().unwrap_err();
    drop(others);
    for _ in 0..100 {
        write().unwrap();
    }
}
