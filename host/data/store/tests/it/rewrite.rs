//! A rewrite frees the space of deleted rows and changes no row, whatever happens between its steps.

use std::{
    cell::{Cell, RefCell},
    fs,
    ops::Range,
    path::Path,
    sync::Arc,
    time::Duration,
};

use numax_store::{
    Engine, FsGenerations, Generations, KvBackend, KvError, Reserve, Room, Table, WriteBatch, mem::MemBackend,
};
use numax_testing::SmallDisk;

use crate::{engines::contents, files::copy};

/// Rows in files, and the same rows in memory to compare them with.
struct Rows {
    files: FsGenerations,
    engine: Arc<dyn KvBackend>,
    model: MemBackend,
}

impl Rows {
    /// With enough rows for several steps.
    fn new(dir: &Path, engine: Engine, room: Option<Arc<Room>>) -> Self {
        let files = FsGenerations::open(dir, engine, room).unwrap();
        let rows = Self { engine: files.current(), files, model: MemBackend::new() };
        rows.write(0..1500, Some(10));
        rows
    }

    /// Writes values of a length under these keys, or deletes them. The first keys are written in every table.
    fn write(&self, keys: Range<u32>, length: Option<usize>) {
        let mut batch = WriteBatch::new();
        for n in keys {
            for table in Table::ALL.into_iter().filter(|table| *table == Table::Rows || n < 10) {
                // Some keys are long enough to be split.
                let key = n.to_be_bytes().repeat(if n % 100 == 0 { 200 } else { 1 });
                match length {
                    Some(length) => batch.put(table, key, vec![n as u8; length]),
                    None => batch.delete(table, key),
                }
            }
        }
        self.engine.commit(batch.clone()).unwrap();
        self.engine.sync().unwrap();
        self.model.commit(batch).unwrap();
    }

    fn check(&self) {
        assert!(contents(&*self.engine) == contents(&self.model));
    }
}

fn generations(dir: &Path) -> usize {
    fs::read_dir(dir).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir()).count()
}

#[test]
fn deleted_rows_free_their_space_while_commits_and_views_go_on() {
    for engine in Engine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let rows = Rows::new(dir.path(), engine, None);
        rows.write(2000..2100, Some(50_000));
        let view = rows.engine.view().unwrap();
        let seen = contents(&rows.model);
        rows.write(2000..2100, None);
        let before = rows.files.file_bytes().rows;
        let steps = Cell::new(0);
        let write_on_both_sides_of_the_step = || {
            let step = steps.replace(steps.get() + 1);
            for first in [step, 1400 + step, 3000 + step] {
                rows.write(first..first + 1, None);
                rows.write(first + 1..first + 3, Some(1000 * step as usize));
            }
            false
        };
        rows.files.rewrite(0, &write_on_both_sides_of_the_step).unwrap();
        assert!(steps.get() > 4, "{engine}: {steps:?}");
        assert!(contents(&*view) == seen, "{engine}");
        drop(view);
        let after = rows.files.file_bytes().rows;
        assert!(after < before / 4 && generations(dir.path()) == 1, "{engine}: {before} -> {after} bytes");
        rows.write(5..15, Some(3));
        rows.check();
        let want = contents(&rows.model);
        drop(rows);
        let reopened = FsGenerations::open(dir.path(), engine, None).unwrap();
        assert!(contents(&*reopened.current()) == want, "{engine}");
    }
}

#[test]
fn commits_and_reads_on_another_thread_miss_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let rows = Rows::new(dir.path(), Engine::Redb, None);
    std::thread::scope(|scope| {
        let rewrites = scope.spawn(|| (0..5).for_each(|_| rows.files.rewrite(0, &|| false).unwrap()));
        for n in (0..).take_while(|_| !rewrites.is_finished()) {
            let key = (n * 100 + 1) % 1500;
            let length = n as usize % 3000;
            rows.write(key..key + 1, Some(length));
            assert_eq!(rows.engine.get(Table::Rows, &key.to_be_bytes()).unwrap().unwrap().len(), length);
        }
    });
    rows.check();
}

#[test]
fn a_kill_at_any_step_leaves_all_synced_rows_and_no_copy() {
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path().join("rows");
    let rows = Rows::new(&dir, Engine::Redb, None);
    let kills = RefCell::new(Vec::new());
    let kill = || {
        let step = kills.borrow().len();
        rows.write(0..20, Some(step));
        let left = temporary.path().join(step.to_string());
        copy(&dir, &left);
        kills.borrow_mut().push((left, contents(&rows.model)));
        false
    };
    // The view keeps the old files, as a kill just after the switch does.
    let _view = rows.engine.view().unwrap();
    rows.files.rewrite(0, &kill).unwrap();
    kill();
    for (left, want) in kills.take() {
        assert_eq!(generations(&left), 2);
        let reopened = FsGenerations::open(&left, Engine::Redb, None).unwrap();
        assert!(contents(&*reopened.current()) == want && generations(&left) == 1, "{}", left.display());
    }
}

#[test]
fn a_rewrite_that_is_cancelled_or_cannot_switch_changes_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let rows = Rows::new(dir.path(), Engine::Redb, None);
    assert!(matches!(rows.files.rewrite(0, &|| true), Err(KvError::Closed)));
    fs::create_dir(dir.path().join("CURRENT.new")).unwrap();
    assert!(matches!(rows.files.rewrite(0, &|| false), Err(KvError::Io { .. })));
    fs::remove_dir(dir.path().join("CURRENT.new")).unwrap();
    assert_eq!(generations(dir.path()), 1);
    rows.write(0..10, None);
    rows.files.rewrite(0, &|| false).unwrap();
    rows.check();
}

#[test]
fn a_rewrite_gives_way_to_a_flood_of_commits() {
    let dir = tempfile::tempdir().unwrap();
    let rows = Rows::new(dir.path(), Engine::Redb, None);
    let flood = || {
        // Only the last write to a key reaches the files, which keeps this test fast.
        let mut batch = WriteBatch::new();
        let large = bytes::Bytes::from(vec![0; 1 << 20]);
        (0..70).for_each(|_| batch.put(Table::Rows, "flood", large.clone()));
        rows.model.commit(batch.clone()).unwrap();
        rows.engine.commit(batch).unwrap();
        false
    };
    assert!(matches!(rows.files.rewrite(0, &flood), Err(KvError::Busy)));
    assert_eq!(generations(dir.path()), 1);
    rows.check();
}

#[test]
fn a_rewrite_never_brings_back_rows_that_were_replaced() {
    for switch_at in [0, 4] {
        let dir = tempfile::tempdir().unwrap();
        let rows = Rows::new(dir.path(), Engine::Redb, None);
        let steps = Cell::new(0);
        let switch = || {
            if steps.replace(steps.get() + 1) == switch_at {
                rows.files.begin().unwrap();
                rows.files.switch().unwrap();
            }
            false
        };
        assert!(matches!(rows.files.rewrite(0, &switch), Err(KvError::Closed)));
        drop(rows);
        assert_eq!(generations(dir.path()), 1);
        assert!(
            contents(&*FsGenerations::open(dir.path(), Engine::Redb, None).unwrap().current()).is_empty()
        );
    }
}

#[test]
fn a_disk_that_fills_cancels_the_rewrite_and_no_commit() {
    let Some(disk) = SmallDisk::new(64) else { return };
    let dir = disk.path().join("rows");
    let room = Room::watch(disk.path(), Reserve::default());
    let rows = Rows::new(&dir, Engine::Redb, Some(Arc::new(room)));
    assert!(matches!(rows.files.rewrite(32 << 20, &|| false), Err(KvError::Low { .. })));
    let fill = || {
        // Less than the reserve, and enough for a flush.
        disk.fill(3 << 20);
        // An answer of the system about free space counts for a moment.
        std::thread::sleep(Duration::from_millis(11));
        rows.write(0..10, Some(5));
        false
    };
    assert!(matches!(rows.files.rewrite(0, &fill), Err(KvError::Low { .. })));
    assert_eq!(generations(&dir), 1);
    disk.free();
    std::thread::sleep(Duration::from_millis(11));
    rows.files.rewrite(0, &|| false).unwrap();
    rows.check();
}
