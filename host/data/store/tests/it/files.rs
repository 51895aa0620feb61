//! Engines on real files that may be locked or cut off.

use std::{fs, path::Path};

use bytes::Bytes;
use numax_store::{ALL_KEYS, Engine, KvBackend, KvError, KvRead, Table, WriteBatch, open};

use crate::engines::{Bench, FileBench, contents};

pub fn commit(engine: &dyn KvBackend, n: u32, value: &[u8]) {
    let mut batch = WriteBatch::new();
    batch.put(Table::Rows, n.to_be_bytes().to_vec(), value.to_vec());
    batch.put(Table::Meta, &b"last"[..], n.to_be_bytes().to_vec());
    engine.commit(batch).unwrap();
}

/// Copies the files as the system has them, which is what is left when the process is killed at that moment.
pub fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &target);
        } else if fs::copy(entry.path(), &target).is_err() {
            // Engines replace their small files now and then.
            assert!(!entry.path().exists());
        }
    }
}

#[test]
fn a_database_belongs_to_one_process() {
    for engine in Engine::ALL {
        let bench = FileBench::new(engine);
        let again = open(engine, &bench.rows(), None).err().unwrap();
        assert!(matches!(again, KvError::Locked { .. }), "{engine}: {again}");
    }
}

#[test]
fn what_was_synced_is_in_the_files() {
    for kind in Engine::ALL {
        let bench = FileBench::new(kind);
        let large = vec![5; 700 << 10];
        for n in 0..200 {
            commit(&*bench.engine(), n, b"small");
        }
        commit(&*bench.engine(), 200, &large);
        bench.engine().sync().unwrap();
        assert!(bench.engine().disk_bytes() > 0);
        let found = bench.dir.path().join("found");
        copy(&bench.rows(), &found);

        let again = open(kind, &found, None).unwrap();
        assert_eq!(contents(&*again), contents(&*bench.engine()), "{kind}");
        assert_eq!(again.get(Table::Rows, &200u32.to_be_bytes()).unwrap(), Some(Bytes::from(large)));
    }
}

/// The file of an engine that a commit changes.
fn written_file(kind: Engine, dir: &Path) -> std::path::PathBuf {
    match kind {
        Engine::Sled => dir.join("db"),
        Engine::Redb => dir.join("rows.redb"),
        Engine::Fjall => {
            let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
            entries.filter(|path| path.extension().is_some_and(|end| end == "jnl")).max().unwrap()
        }
    }
}

/// What stands in an engine: how many rows, after checking that batches are there as a whole, in order.
fn prefix(engine: &dyn KvRead) -> Result<u32, KvError> {
    let count = engine.scan(Table::Rows, ALL_KEYS, false, 1000)?.len() as u32;
    let mark = engine.get(Table::Meta, b"last")?;
    let want = count.checked_sub(1).map(|last| Bytes::copy_from_slice(&last.to_be_bytes()));
    assert_eq!(mark, want, "a batch is there in part");
    Ok(count)
}

#[test]
fn a_cut_off_file_holds_a_prefix_of_the_batches() {
    for kind in Engine::ALL {
        let bench = FileBench::new(kind);
        for n in 0..50 {
            commit(&*bench.engine(), n, b"synced");
        }
        bench.engine().sync().unwrap();
        let synced = bench.dir.path().join("synced");
        copy(&bench.rows(), &synced);
        let old = fs::read(written_file(kind, &synced)).unwrap();
        for n in 50..100 {
            commit(&*bench.engine(), n, b"later");
            if n == 98 {
                bench.engine().sync().unwrap();
            }
        }
        let new = fs::read(written_file(kind, &bench.rows())).unwrap();

        // The later bytes of the file as if some of their sectors had not been written yet. (redb's file is not
        // written in order; what it has to bear is that its last commit is not whole, which its header tells.)
        let differs = (0..new.len()).filter(|at| old.get(*at) != new.get(*at));
        let first = differs.clone().min().unwrap();
        let last = differs.max().unwrap();
        for part in 0..8 {
            let mut torn = new.clone();
            let cut = if kind == Engine::Redb { 0 } else { first + (last - first) * part / 8 };
            for (at, byte) in torn.iter_mut().enumerate().take(last + 1).skip(cut) {
                *byte = old.get(at).copied().unwrap_or(0);
            }
            let dir = bench.dir.path().join(format!("torn-{part}"));
            copy(&synced, &dir);
            fs::write(written_file(kind, &dir), torn).unwrap();
            let count = prefix(&*open(kind, &dir, None).unwrap()).unwrap();
            assert!(count >= 50, "{kind}: synced rows are missing: {count}");
        }
    }
}

#[test]
fn a_killed_process_leaves_a_prefix_with_all_that_was_synced() {
    for kind in Engine::ALL {
        let bench = FileBench::new(kind);
        for n in 0..60 {
            commit(&*bench.engine(), n, &vec![n as u8; 3000]);
            let synced = n / 7 * 7;
            if n % 7 == 0 {
                bench.engine().sync().unwrap();
            }
            if n % 5 == 0 {
                let dir = bench.dir.path().join(format!("killed-{n}"));
                copy(&bench.rows(), &dir);
                let count = prefix(&*open(kind, &dir, None).unwrap()).unwrap();
                assert!((synced + 1..=n + 1).contains(&count), "{kind}: {count} of {n}");
            }
        }
    }
}

#[test]
fn several_databases_of_one_process_do_not_wait_for_each_other() {
    for kind in Engine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let (done, wait) = std::sync::mpsc::channel();
        for thread in 0..4_u32 {
            let path = dir.path().join(thread.to_string());
            let done = done.clone();
            std::thread::spawn(move || {
                for round in 0..4 {
                    let engine = open(kind, &path, None).unwrap();
                    std::thread::scope(|scope| {
                        scope.spawn(|| (0..40).for_each(|n| commit(&*engine, n, b"value")));
                        scope.spawn(|| (0..4).for_each(|_| engine.sync().unwrap()));
                    });
                    let last = engine.get(Table::Rows, &39_u32.to_be_bytes()).unwrap();
                    assert_eq!(last.as_deref(), Some(&b"value"[..]));
                    drop(engine);
                    let _ = done.send((thread, round));
                }
            });
        }
        drop(done);
        for _ in 0..4 * 4 {
            // Without turns sled stands still at once; a minute is not a measurement.
            wait.recv_timeout(std::time::Duration::from_secs(60)).expect("two databases wait for each other");
        }
    }
}

#[test]
fn sled_does_not_keep_large_values_that_were_overwritten() {
    let mut bench = FileBench::new(Engine::Sled);
    for round in 0..40 {
        (0..4).for_each(|n| commit(&*bench.engine(), n, &vec![round; 500_000]));
        bench.engine().sync().unwrap();
    }
    let blobs = fs::read_dir(bench.rows().join("blobs")).unwrap();
    let bytes: u64 = blobs.flat_map(|blob| blob?.metadata()).map(|blob| blob.len()).sum();
    assert!(bytes < 50_000_000, "{bytes} bytes for 2 MB of rows");
    bench.reopen();
    assert!(bench.engine().get(Table::Rows, &[0; 4]).unwrap().unwrap() == vec![39; 500_000]);
}
