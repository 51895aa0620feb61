//! A disk that others fill, on every engine: writes stop before, what is there stays readable, and it goes on once there is
//! space.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use numax_store::{
    Engine, FsGenerations, Generations, KvBackend, KvError, Reserve, Room, Table, WriteBatch, for_each_row,
    open,
};
use numax_testing::SmallDisk;

const MIB: u64 = 1 << 20;

struct Store {
    dir: PathBuf,
    kind: Engine,
    engine: Arc<dyn KvBackend>,
    want: BTreeMap<Vec<u8>, Bytes>,
}

fn opened(kind: Engine, dir: &Path) -> Result<Arc<dyn KvBackend>, KvError> {
    open(kind, &dir.join("rows"), Some(Arc::new(Room::watch(dir, Reserve::default()))))
}

impl Store {
    fn new(kind: Engine, disk: &SmallDisk) -> Self {
        let dir = disk.path().join("data");
        std::fs::create_dir(&dir).unwrap();
        let engine = opened(kind, &dir).unwrap();
        Self { dir, kind, engine, want: BTreeMap::new() }
    }

    /// Bytes that no engine packs.
    fn value(n: u32, len: usize) -> Bytes {
        let mut state = u64::from(n) + 1;
        let byte = |_| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 56) as u8
        };
        (0..len).map(byte).collect()
    }

    fn commit(&mut self, rows: &[(u32, usize)]) -> Result<(), KvError> {
        let mut batch = WriteBatch::new();
        let rows: Vec<_> =
            rows.iter().map(|(n, len)| (n.to_be_bytes().to_vec(), Self::value(*n, *len))).collect();
        rows.iter().for_each(|(key, value)| batch.put(Table::Rows, key.clone(), value.clone()));
        self.engine.commit(batch)?;
        self.want.extend(rows);
        Ok(())
    }

    /// Everything can be read, row by row and in one go.
    fn check(&self, when: &str) {
        let kind = self.kind;
        for (key, value) in &self.want {
            let found =
                self.engine.get(Table::Rows, key).unwrap_or_else(|error| panic!("{kind}, {when}: {error}"));
            assert!(found.as_ref() == Some(value), "{kind}, {when}: {key:?}");
        }
        let mut found = BTreeMap::new();
        let read = for_each_row::<KvError>(&*self.engine, Table::Rows, |key, value| {
            found.insert(key.to_vec(), value);
            Ok(())
        });
        read.unwrap_or_else(|error| panic!("{kind}, {when}: {error}"));
        assert!(found == self.want, "{kind}, {when}: {} rows of {}", found.len(), self.want.len());
    }

    fn reopen(mut self) -> Self {
        self.engine = Arc::new(numax_store::mem::MemBackend::new());
        self.engine = opened(self.kind, &self.dir).unwrap_or_else(|error| panic!("{}: {error}", self.kind));
        self
    }

    /// Writes again, waiting for the moment for which an answer of the system counts.
    fn goes_on(&mut self, n: u32) {
        for _ in 0..200 {
            match self.commit(&[(n, 1000)]) {
                Ok(()) => return self.engine.sync().unwrap(),
                Err(KvError::Low { .. }) => {}
                Err(error) => panic!("{}: {error}", self.kind),
            }
            std::thread::sleep(std::time::Duration::from_millis(10));
        }
        panic!("{}: it does not go on", self.kind);
    }
}

#[test]
fn writes_stop_before_the_disk_is_full_and_everything_stays_readable() {
    for kind in Engine::ALL {
        let Some(disk) = SmallDisk::new(96) else { return };
        // What is given back in the end.
        disk.fill(50 * MIB);
        let mut store = Store::new(kind, &disk);
        assert!(store.dir.join("ballast").exists());
        let mut n = 0;
        let mut synced = BTreeMap::new();
        let refused = loop {
            if let Err(error) = store.commit(&[(n, 20_000)]) {
                break error;
            }
            n += 1;
            if n.is_multiple_of(20) {
                // The engine's work in the background may have taken the room since.
                if let Err(error) = store.engine.sync() {
                    break error;
                }
                synced = store.want.clone();
            }
        };
        assert!(matches!(refused, KvError::Low { .. }) && n > 100, "{kind}: {refused} after {n}");
        assert!(refused.to_string().contains("free some space"), "{refused}");
        store.check("when writes are refused");
        // Then somebody else takes the rest.
        disk.fill(0);
        assert!(matches!(store.commit(&[(n, 1)]), Err(KvError::Low { .. })));
        store.check("when others have filled the disk");
        // Restarted on a full disk it is there, too: the ballast makes room for that.
        let mut store = store.reopen();
        // What was not synced may be gone: the log has it.
        let Store { want, engine, .. } = &mut store;
        want.retain(|key, _| synced.contains_key(key) || engine.get(Table::Rows, key).unwrap().is_some());
        store.check("opened on a full disk");
        assert!(matches!(store.commit(&[(n, 1)]), Err(KvError::Low { .. })), "{kind}");
        assert!(!store.dir.join("ballast").exists());
        disk.free();
        store.goes_on(n + 1);
        store.reopen().check("at the end");
    }
}

#[test]
fn rows_that_were_overwritten_since_the_last_sync_do_not_keep_a_batch_out() {
    let Some(disk) = SmallDisk::new(128) else { return };
    let mut store = Store::new(Engine::Redb, &disk);
    let rows: Vec<_> = (0..8).map(|n| (n, 1_000_000)).collect();
    (0..6).for_each(|_| store.commit(&rows).unwrap());
    // Room for the rows, and not for all their versions.
    disk.fill(44 * MIB);
    std::thread::sleep(std::time::Duration::from_millis(20));
    store.commit(&rows).unwrap();
    store.engine.sync().unwrap();
    store.reopen().check("at the end");
}

#[test]
fn a_compaction_does_not_fill_the_disk_with_the_holes_of_a_sparse_file() {
    let Some(disk) = SmallDisk::new(96) else { return };
    let room = Arc::new(Room::watch(disk.path(), Reserve::default()));
    let rows = FsGenerations::open(&disk.path().join("rows"), Engine::Redb, Some(room)).unwrap().current();
    let write = |keys: std::ops::Range<u8>, is_put: bool| {
        for key in keys {
            let mut batch = WriteBatch::new();
            match is_put {
                true => batch.put(Table::Rows, vec![key], vec![7; 1 << 20]),
                false => batch.delete(Table::Rows, vec![key]),
            }
            rows.commit(batch).and_then(|()| rows.sync()).unwrap();
        }
    };
    // After a compaction, the file grows to a length at which redb fills its end first.
    write(0..29, true);
    rows.compact().unwrap();
    write(29..43, true);
    disk.fill(5 * MIB);
    write(0..2, false);
    rows.compact().unwrap();
    write(2..22, false);
    rows.compact().unwrap();
    assert!(numax_os::files::Space::of(disk.path()).unwrap().free > 20 * MIB);
}
