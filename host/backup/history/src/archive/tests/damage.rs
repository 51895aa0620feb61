//! Missing, truncated and altered files.

use super::*;

#[test]
fn any_damaged_file_is_named_and_the_datastore_is_unchanged() {
    let world = World::new();
    let node = world.start(1);
    for _ in 0..2 {
        node.write();
        node.archive();
    }
    let at_ms = world.clocks.now();
    node.write();
    node.close();
    let archive = world.archive_dir(1);
    let datastore = world.datastore(1);
    let intact = files(&archive);
    let before = files(&datastore);
    assert_eq!(intact.keys().filter(|path| path.extension().is_some_and(|it| it == "log")).count(), 2);
    for (path, content) in &intact {
        let mut altered = content.clone();
        altered[content.len() / 2] ^= 1;
        for damaged in [None, Some(&content[..content.len() - 1]), Some(&altered[..])] {
            match damaged {
                Some(damaged) => fs::write(archive.join(path), damaged).unwrap(),
                None => fs::remove_file(archive.join(path)).unwrap(),
            }
            if path == Path::new("facts.json") {
                let elsewhere = tempfile::tempdir().unwrap();
                let notes = restore(&world.location, 1, at_ms, elsewhere.path(), 99).unwrap().notes;
                assert!(notes.concat().contains("facts.json is missing or unreadable"), "{notes:?}");
                continue;
            }
            let error = restore(&world.location, 1, at_ms, &datastore, 1).unwrap_err().to_string();
            assert!(error.contains(path.file_name().unwrap().to_str().unwrap()), "{path:?}: {error}");
            assert!(files(&datastore) == before, "{path:?}");
        }
        fs::write(archive.join(path), content).unwrap();
    }
    restore(&world.location, 1, at_ms, &datastore, 1).unwrap();
    assert_eq!(state(&datastore, 1).0, 2);
}

#[test]
fn the_writer_changes_nothing_while_the_index_is_missing_damaged_or_newer() {
    let world = World::new();
    let node = world.start(1);
    let index = world.archive_dir(1).join("index.json");
    let written = node.write();
    let good = fs::read_to_string(&index).unwrap();
    for (content, words) in [
        (None, "it is missing"),
        (Some(good.replace("\"files\":0", "\"files\":1")), "checksum does not match"),
        (Some(good.replace("\"numax_archive\":1", "\"numax_archive\":2")), "use a newer numax"),
    ] {
        content.map_or_else(|| fs::remove_file(&index), |content| fs::write(&index, content)).unwrap();
        let before = files(&world.archive_dir(1));
        for step in [node.writer.catch_up(), node.writer.snapshot(), node.writer.prune()] {
            let error = step.unwrap_err().to_string();
            assert!(error.contains(words), "{error}");
        }
        assert!(files(&world.archive_dir(1)) == before);
    }
    fs::write(&index, good).unwrap();
    node.archive();
    assert_eq!(state_at(&world.location, 1, written).unwrap().0, 1);
}

#[test]
fn a_copy_that_was_interrupted_before_its_index_is_repeated() {
    let world = World::new();
    let node = world.start(1);
    let index = world.archive_dir(1).join("index.json");
    let before = fs::read(&index).unwrap();
    node.write();
    node.archive();
    let last = node.write();
    node.close();
    fs::write(&index, before).unwrap();
    let _node = world.start(1);
    assert_eq!(state_at(&world.location, 1, last).unwrap().0, 2);
}

#[test]
fn a_file_that_disappears_is_reported_and_a_new_snapshot_replaces_it() {
    let world = World::new();
    let node = world.start(1);
    node.write();
    node.archive();
    let first = world.archive_dir(1).join("000001");
    for (path, content) in files(&first) {
        fs::remove_file(first.join(&path)).unwrap();
        node.writer.verify(false).unwrap();
        assert!(node.writer.missing().is_some() && node.writer.is_snapshot_due(), "{path:?}");
        fs::write(first.join(path), content).unwrap();
        node.writer.verify(false).unwrap();
        assert_eq!(node.writer.missing(), None);
    }
    for gone in [first, world.archive_dir(1)] {
        fs::remove_dir_all(&gone).unwrap();
        node.writer.copy().unwrap();
        node.writer.verify(true).unwrap();
        node.archive();
        assert!(Path::new(&node.writer.missing().unwrap()).starts_with(&gone));
        assert_eq!(world.merged(None).unwrap().0, 1);
    }
}
