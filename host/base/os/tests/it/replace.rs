//! Replacing a file.

use std::{fs, io::ErrorKind, path::Path};

use numax_os::replace::{Access, Step, Temporary, replace_file};

const BOTH: [Temporary; 2] = [Temporary::Fixed, Temporary::Random];

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).unwrap();
    let mut names = Vec::from_iter(entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
    names.sort();
    names
}

#[test]
fn a_file_is_created_and_replaced_without_leftovers() {
    for temporary in BOTH {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("state.json");
        for content in ["a long first content", "short", ""] {
            replace_file(&path, content.as_bytes(), Access::Umask, temporary).unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), content);
            assert_eq!(names(dir.path()), ["state.json"]);
        }
    }
}

#[test]
fn a_failure_names_its_step_and_leaves_nothing() {
    for temporary in BOTH {
        let dir = tempfile::tempdir().unwrap();
        let error =
            replace_file(&dir.path().join("missing/file"), b"new", Access::Owner, temporary).unwrap_err();
        assert_eq!((error.step, error.source.kind()), (Step::Create, ErrorKind::NotFound));

        // A file cannot be renamed over a folder.
        let path = dir.path().join("folder");
        fs::create_dir(&path).unwrap();
        let error = replace_file(&path, b"new", Access::Owner, temporary).unwrap_err();
        assert_eq!((error.step, error.path), (Step::Write, path));
        assert_eq!(names(dir.path()), ["folder"]);
    }
}

#[test]
fn only_the_fixed_name_takes_the_place_of_another_file() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("cert.pem");
    let other = dir.path().join("cert.pem.new");
    fs::write(&other, "other").unwrap();
    replace_file(&path, b"first", Access::Umask, Temporary::Random).unwrap();
    assert_eq!(fs::read(&other).unwrap(), b"other");
    replace_file(&path, b"2nd", Access::Umask, Temporary::Fixed).unwrap();
    assert_eq!(fs::read(&path).unwrap(), b"2nd");
    assert_eq!(names(dir.path()), ["cert.pem"]);
}

#[test]
#[cfg(unix)]
fn the_mode_comes_from_neither_the_old_file_nor_a_leftover() {
    use numax_os::owner::{mode, set_mode};
    let dir = tempfile::tempdir().unwrap();
    let at = |name| dir.path().join(name);
    let mode_of = |name| mode(&fs::metadata(at(name)).unwrap());
    for name in ["key", "key.new"] {
        fs::write(at(name), "old").unwrap();
        set_mode(&at(name), 0o666).unwrap();
    }
    replace_file(&at("key"), b"new", Access::Owner, Temporary::Fixed).unwrap();
    assert_eq!(mode_of("key"), 0o600);

    fs::write(at("plain"), "").unwrap();
    replace_file(&at("key"), b"new", Access::Umask, Temporary::Fixed).unwrap();
    assert_eq!(mode_of("key"), mode_of("plain"));
}

#[test]
#[cfg(unix)]
fn links_are_replaced_and_not_followed() {
    let dir = tempfile::tempdir().unwrap();
    let at = |name| dir.path().join(name);
    fs::write(at("target"), "old").unwrap();
    for name in ["file", "file.new"] {
        numax_os::files::symlink("target", at(name)).unwrap();
    }
    replace_file(&at("file"), b"new", Access::Umask, Temporary::Fixed).unwrap();
    assert_eq!(fs::read(at("file")).unwrap(), b"new");
    assert_eq!(fs::read(at("target")).unwrap(), b"old");
}

#[test]
#[cfg(unix)]
fn concurrent_writers_with_random_names_leave_only_whole_contents() {
    let dir = tempfile::tempdir().unwrap();
    let path = &dir.path().join("file");
    std::thread::scope(|scope| {
        for byte in 0..4 {
            scope.spawn(move || {
                for _ in 0..5 {
                    replace_file(path, &[byte; 8192], Access::Umask, Temporary::Random).unwrap();
                    let found = fs::read(path).unwrap();
                    assert_eq!(found, [found[0]; 8192]);
                }
            });
        }
    });
    assert_eq!(names(dir.path()), ["file"]);
}
