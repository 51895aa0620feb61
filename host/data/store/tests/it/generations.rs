//! What takes the place of all rows does it in one step, whenever the process ends.

use std::{fs, path::Path, sync::Arc};

use numax_store::{
    Engine, FaultPlan, Faults, FsGenerations, Generations, KvBackend, KvError, KvRead, MemGenerations,
    Survives, Table, WriteBatch,
};

use crate::files::copy;

fn put(engine: &dyn KvBackend, value: &'static str) -> Result<(), KvError> {
    let mut batch = WriteBatch::new();
    batch.put(Table::Rows, &b"k"[..], value);
    engine.commit(batch)
}

/// The value in an engine; empty when there is none.
fn value(engine: &dyn KvRead) -> String {
    let found = engine.get(Table::Rows, b"k").unwrap().unwrap_or_default();
    String::from_utf8(found.to_vec()).unwrap()
}

/// What is there after a restart: the current value, and that of an engine that was begun.
fn both(generations: &dyn Generations) -> (String, Option<String>) {
    (value(&*generations.current()), generations.next().unwrap().map(|next| value(&*next)))
}

/// Replaces, begins, discards and saves, and ends the process in between.
fn play(reopen: &mut dyn FnMut() -> Arc<dyn Generations>) {
    let some = |text: &str| Some(text.to_string());
    let here = reopen();
    assert_eq!(both(&*here), (String::new(), None));
    assert!(here.saved().unwrap().is_none() && matches!(here.switch(), Err(KvError::Closed)));
    put(&*here.current(), "one").unwrap();
    here.save(&*here.current().view().unwrap()).unwrap();
    put(&*here.current(), "two").unwrap();
    here.current().sync().unwrap();
    let next = here.begin().unwrap();
    put(&*next, "half").unwrap();
    next.sync().unwrap();
    drop((here, next));

    let here = reopen();
    assert_eq!(both(&*here), ("two".into(), some("half")));
    here.begin().unwrap();
    assert_eq!(both(&*here), ("two".into(), some("")));
    here.discard().unwrap();
    here.discard().unwrap();
    assert_eq!(both(&*here), ("two".into(), None));
    put(&*here.begin().unwrap(), "three").unwrap();
    let old = here.current();
    let view = here.current().view().unwrap();
    assert_eq!(value(&*here.switch().unwrap()), "three");
    // Whoever reads from the old rows goes on with it.
    assert_eq!(
        (value(&*old), value(&*view), both(&*here)),
        ("two".into(), "two".into(), ("three".into(), None))
    );
    drop((here, old, view));

    let here = reopen();
    assert_eq!(both(&*here), ("three".into(), None));
    assert_eq!(value(&*here.saved().unwrap().unwrap()), "one");
    assert_eq!(value(&*here.start_over().unwrap()), "one");
    here.save(&*here.current().view().unwrap()).unwrap();
    drop(here);
    assert_eq!(both(&*reopen()), ("one".into(), None));
}

fn directories(rows: &Path) -> usize {
    fs::read_dir(rows).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir()).count()
}

#[test]
fn rows_are_replaced_as_a_whole() {
    for engine in Engine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let rows = dir.path().join("rows");
        play(&mut || Arc::new(FsGenerations::open(&rows, engine, None).unwrap()));
        assert_eq!(directories(&rows), 2, "{engine}: the current rows and the saved copy, and no rubbish");
    }
    let mut state = MemGenerations::new();
    play(&mut || {
        state = state.crash(Survives::Everything);
        // The same engines under another handle.
        Arc::new(state.clone())
    });
}

/// The files as they are whenever `CURRENT` changes, which is what is left when the process is killed there.
#[test]
fn a_switch_that_is_cut_short_leaves_the_old_rows_or_the_new() {
    let dir = tempfile::tempdir().unwrap();
    let rows = dir.path().join("rows");
    let copied = dir.path().join("copied");
    let here = FsGenerations::open(&rows, Engine::Redb, None).unwrap();
    put(&*here.current(), "old").unwrap();
    here.current().sync().unwrap();
    put(&*here.begin_with(Engine::Fjall).unwrap(), "new").unwrap();
    here.next().unwrap().unwrap().sync().unwrap();
    let before = fs::read(rows.join("CURRENT")).unwrap();
    let old = here.current();
    here.switch().unwrap();
    copy(&rows, &copied);
    fs::write(copied.join("CURRENT.new"), "half a li").unwrap();
    assert_eq!(FsGenerations::engine_of(&copied).unwrap(), Some(Engine::Fjall));
    assert_eq!(both(&FsGenerations::open(&copied, Engine::Fjall, None).unwrap()), ("new".into(), None));
    assert_eq!(directories(&copied), 1, "the old rows are cleared away");
    fs::remove_dir_all(&copied).unwrap();
    copy(&rows, &copied);
    fs::write(copied.join("CURRENT"), before).unwrap();
    let found = both(&FsGenerations::open(&copied, Engine::Redb, None).unwrap());
    assert_eq!(found, ("old".into(), Some("new".into())));
    drop((old, here));
    assert_eq!(directories(&rows), 1);
}

#[test]
fn a_switch_that_could_not_begin_is_made_later() {
    let dir = tempfile::tempdir().unwrap();
    let here = FsGenerations::open(dir.path(), Engine::Redb, None).unwrap();
    put(&*here.current(), "old").unwrap();
    put(&*here.begin().unwrap(), "new").unwrap();
    // Something stands where the new `CURRENT` is to be written.
    fs::create_dir(dir.path().join("CURRENT.new")).unwrap();
    assert!(matches!(here.switch(), Err(KvError::Io { .. })));
    assert_eq!(both(&here), ("old".into(), Some("new".into())));
    fs::remove_dir(dir.path().join("CURRENT.new")).unwrap();
    here.switch().unwrap();
    assert_eq!(both(&here), ("new".into(), None));
}

#[test]
fn power_may_go_at_every_step() {
    let mut seen = std::collections::BTreeSet::new();
    for crash_at in 0.. {
        for seed in 0..4 {
            let faults = Faults::default();
            let here = MemGenerations::with_faults(faults.clone());
            put(&*here.current(), "old").unwrap();
            here.current().sync().unwrap();
            let crash_at = Some(faults.operations() + crash_at);
            faults.set_plan(FaultPlan { crash_at, ..FaultPlan::default() });
            let done = here.begin().and_then(|next| put(&*next, "new")).and_then(|()| here.switch());
            let found = value(&*here.crash(Survives::Chosen(seed)).current());
            assert!(if done.is_ok() { found == "new" } else { found == "old" || found == "new" });
            seen.insert((done.is_ok(), found));
        }
        if seen.iter().any(|(done, _)| *done) {
            break;
        }
    }
    assert_eq!(seen.len(), 3, "{seen:?}");
}

#[test]
fn rows_that_cannot_be_opened_are_made_anew() {
    for saved in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let here = FsGenerations::open(dir.path(), Engine::Redb, None).unwrap();
        put(&*here.current(), "old").unwrap();
        if saved {
            here.save(&*here.current().view().unwrap()).unwrap();
        }
        drop(here);
        fs::write(dir.path().join("1/rows.redb"), [7; 9999]).unwrap();
        let refused = FsGenerations::open(dir.path(), Engine::Redb, None).err().unwrap();
        assert!(matches!(refused, KvError::Corrupt { .. }), "{refused}");
        let here = FsGenerations::anew(dir.path(), Engine::Redb, None).unwrap();
        assert_eq!(value(&*here.current()), if saved { "old" } else { "" });
        drop(here);
        FsGenerations::open(dir.path(), Engine::Redb, None).unwrap();
    }
}

#[test]
fn what_is_not_ours_is_refused_and_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("thesis.txt"), "do not touch").unwrap();
    let refused = FsGenerations::open(dir.path(), Engine::Redb, None).err().unwrap();
    assert!(matches!(refused, KvError::Foreign { .. }), "{refused}");
    assert!(refused.to_string().contains("choose an empty directory"), "{refused}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);

    let dir = tempfile::tempdir().unwrap();
    drop(FsGenerations::open(dir.path(), Engine::Fjall, None).unwrap());
    let refused = FsGenerations::open(dir.path(), Engine::Redb, None).err().unwrap();
    let text = refused.to_string();
    assert!(matches!(refused, KvError::OtherEngine { .. }), "{refused}");
    assert!(text.contains("`numax migrate --to redb`") && text.contains("engine = \"fjall\""), "{text}");
    for hurt in [None, Some(&b""[..]), Some(b"numax rows 1"), Some(b"numax rows 1\ncurrent 1 rocksdb\n")] {
        match hurt {
            Some(hurt) => fs::write(dir.path().join("CURRENT"), hurt).unwrap(),
            None => fs::remove_file(dir.path().join("CURRENT")).unwrap(),
        }
        let refused = FsGenerations::open(dir.path(), Engine::Fjall, None).err().unwrap();
        assert!(matches!(refused, KvError::Corrupt { .. }), "{refused}");
        assert_eq!(directories(dir.path()), 1);
    }
}
