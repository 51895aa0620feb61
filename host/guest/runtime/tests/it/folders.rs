//! Folders that a policy shows to a module, and the ways out of them.

use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, engine_with, load_with, soon};
use crate::outbound::{does, lost, outside};
use crate::server::{serve, serve_on};
use numax_policy::{BUILT, Policy};
use numax_runtime::{Module, ModuleOptions};
use std::fs;
use tempfile::TempDir;

/// A folder to write in, one to read, a secret beside them, and the grant of the two.
fn folders() -> (TempDir, String) {
    let root = tempfile::tempdir().unwrap();
    let [rw, ro] = ["rw", "ro"].map(|name| root.path().join(name));
    for folder in [&rw, &ro] {
        fs::create_dir(folder).unwrap();
        fs::write(folder.join("file"), "content").unwrap();
    }
    fs::write(root.path().join("secret"), "secret").unwrap();
    (
        root,
        format!(
            "fs = [{{ host = {rw:?}, guest = '/rw', write = true }}, {{ host = {ro:?}, guest = '/ro' }}]"
        ),
    )
}

#[tokio::test]
async fn files_are_read_and_written_inside_of_their_folders_only() {
    let node = Node::new();
    let (root, grants) = folders();
    let at = |name: &str| root.path().join(name);
    for (link, to) in [("rw/absolute", at("secret")), ("rw/up", "..".into()), ("rw/inside", "file".into())] {
        numax_os::files::symlink(to, at(link)).unwrap();
    }
    assert!(std::process::Command::new("mkfifo").arg(at("ro/pipe")).status().unwrap().success());
    let server = outside(&node, "folders-inside", &grants).await;
    for (steps, result) in [
        ("read /ro/pipe", "PermissionDenied"),
        ("read /ro/file", "content"),
        ("read /rw/inside", "content"),
        ("list /ro", "2"),
        ("write /rw/a\nrename /rw/a /rw/b\nread /rw/b", "written"),
        ("read /secret", "NotFound"),
        ("symlink ../secret", "not-permitted"),
    ] {
        assert_eq!(does(&server, steps).await, result, "{steps}");
    }
    let denied = "read /rw/../secret,read /rw/absolute,read /rw/up/secret,list /rw/up/,write /rw/absolute,\
                  write /rw/../new,rename /rw/b /rw/../b,link /rw/../secret /rw/c,write /ro/file,remove /ro/file,\
                  rename /ro/file /rw/c,link /ro/file /rw/c";
    for step in denied.split(',') {
        assert_eq!(does(&server, step).await, "PermissionDenied", "{step}");
    }
    let read = ["rw/b", "ro/file", "secret"].map(|name| fs::read_to_string(at(name)).unwrap());
    assert_eq!(read, ["written", "content", "secret"]);
}

#[tokio::test]
async fn folders_are_nested_only_so_deep_by_making_or_by_moving() {
    let node = Node::new();
    let (root, grants) = folders();
    let server = outside(&node, "folders-deep", &grants).await;
    let above = root.path().canonicalize().unwrap().join("rw").components().count() - 1;
    let deep = |levels: usize| "/d".repeat(levels - above);
    fs::create_dir_all(format!("{}/rw{}", root.path().display(), deep(95))).unwrap();
    let last = deep(96);
    let beyond = deep(97);
    for (steps, result) in [
        (format!("folder /rw{last}\nrename /rw/file /rw{last}/file\nread /rw{last}/file"), "content"),
        (format!("folder /rw{beyond}"), "InvalidFilename"),
        ("folder /rw/new\nrename /rw/d /rw/new/d".to_owned(), "CrossesDevices"),
        // It looks empty, but may have removed folders below it that a handle keeps.
        ("rename /rw/new /rw/d/new".to_owned(), "CrossesDevices"),
        ("rename /rw/d/d /rw/new/d\nrename /rw/new/d/d /rw/new/up\nlist /rw/new".to_owned(), "2"),
    ] {
        assert_eq!(does(&server, &steps).await, result, "{steps}");
    }
    assert!(crate::logs::of("folders-deep").concat().contains("nests folders too deeply"));
}

#[tokio::test]
async fn reading_a_file_under_a_lock_stops_the_guest() {
    let node = Node::new();
    let (_root, grants) = folders();
    let server = outside(&node, "folders-lock", &grants).await;
    assert_eq!(does(&server, "read /ro/file\nlock").await, "ok");
    does(&server, "lock\ncount\nread /ro/file").await;
    assert!(crate::logs::of("folders-lock").concat().contains("while it held a lock"));
    assert_eq!(node.counter("a"), 0);
}

#[tokio::test]
async fn no_file_changes_before_the_batch_is_durable() {
    let (root, grants) = folders();
    for steps in ["count\nwrite /rw/file", "count\nremove /rw/file", "write /rw/new"] {
        lost(&grants, steps).await;
    }
    let read = ["rw/file", "rw/new"].map(|name| fs::read_to_string(root.path().join(name)).unwrap());
    assert_eq!(read, ["content", ""]);
}

#[tokio::test]
async fn streams_that_outlive_their_descriptors_count_as_open_files() {
    let node = Node::new();
    let (_root, grants) = folders();
    let engine = engine_with(|config| config.max_open = 10);
    let policy = format!("{OPEN}{grants}");
    let module = load_with(&engine, Guest::Outside, "folders-open", &policy, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // Each keeps its file open, and counts beside that.
    assert_eq!(does(&server, "streams file").await, "4");
    does(&server, "list /rw\nwrite /rw/a").await;
    // Files are closed on another thread, and have their room until then.
    soon("all room", async { while does(&server, "streams file").await != "4" {} }).await;
}

#[tokio::test]
async fn folders_count_from_the_policy_or_from_its_project() {
    let node = Node::new();
    let (root, _) = folders();
    let load = |file: &str, first: &str| {
        let file = root.path().join(file);
        fs::write(&file, format!("{first}{OPEN}fs = [{{ host = 'ro', guest = '/' }}]")).unwrap();
        Module::load(&engine(), Guest::Outside.path(), Policy::load(&file).unwrap(), ModuleOptions::default())
    };
    fs::create_dir(root.path().join("dist")).unwrap();
    for module in [load("policy.toml", ""), load("dist/policy.toml", BUILT), load("shipped.toml", BUILT)] {
        assert_eq!(does(&serve(&node, module.unwrap()).await, "read /file").await, "content");
    }
    let error = load("dist/policy.toml", "").unwrap_err().to_string();
    assert!(error.contains("cannot be given the folder"), "{error}");
}

#[tokio::test]
async fn within_the_reserve_of_a_disk_files_are_read_and_removed_and_do_not_grow() {
    let node = Node::new();
    let (_root, grants) = folders();
    let engine = engine_with(|config| config.disk_reserve = Some(u64::MAX));
    let policy = format!("{OPEN}{grants}");
    let module = load_with(&engine, Guest::Outside, "folders-full", &policy, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    for step in ["write /rw/new", "folder /rw/new", "link /rw/file /rw/new", "rename /rw/file /rw/new"] {
        assert_eq!(does(&server, step).await, "StorageFull", "{step}");
    }
    assert_ne!(does(&server, "append /rw/file").await, "ok");
    assert_eq!(does(&server, "read /rw/file").await, "content");
    assert_eq!(does(&server, "remove /rw/file\nlist /rw").await, "0");
    assert!(crate::logs::of("folders-full").iter().any(|line| line.contains("guests.disk_reserve")));
}

#[tokio::test]
async fn a_reader_opens_nothing_more_while_it_keeps_the_room_of_writers_in_removed_files() {
    for (reserve, result) in [(0, "content"), (u64::MAX, "StorageFull")] {
        let node = Node::new();
        let (root, grants) = folders();
        // Random, or a file system that compresses would find it small.
        let large: Vec<u8> = rand::random_iter().take(9 << 20).collect();
        fs::write(root.path().join("rw/large"), large).unwrap();
        let engine = engine_with(|config| config.disk_reserve = Some(reserve));
        let policy = format!("{OPEN}{grants}");
        let module = load_with(&engine, Guest::Outside, "folders-kept", &policy, ModuleOptions::default());
        let server = serve_on(engine, &node, vec![module], |_| {}).await;
        assert_eq!(does(&server, "keep /rw/large\nread /ro/file").await, "content");
        assert_eq!(does(&server, "keep /rw/large\nremove /rw/large\nread /ro/file").await, result);
        soon("its closing", async { while does(&server, "read /ro/file").await != "content" {} }).await;
    }
}

#[test]
fn no_folder_is_given_that_the_module_could_replace() {
    let (root, _) = folders();
    for folder in ["rw/sub", "ro/sub"] {
        fs::create_dir(root.path().join(folder)).unwrap();
    }
    for (link, to) in [("rw/out", ".."), ("in", "rw/sub"), ("via", "rw/out/ro")] {
        numax_os::files::symlink(to, root.path().join(link)).unwrap();
    }
    let is_refused = |[written, read]: [&str; 2]| {
        let file = root.path().join("policy.toml");
        let grants = format!(
            "{{ host = '{read}', guest = '/a' }}, {{ host = '{written}', guest = '/b', write = true }}"
        );
        fs::write(&file, format!("{OPEN}fs = [{grants}]")).unwrap();
        let loaded = Module::load(
            &engine(),
            Guest::Outside.path(),
            Policy::load(&file).unwrap(),
            ModuleOptions::default(),
        );
        loaded.inspect_err(|error| assert!(error.to_string().contains("could replace"), "{error}")).is_err()
    };
    assert_eq!(
        [["rw", "rw/sub"], ["rw", "rw/out/ro"], ["rw", "in"], ["rw", "via"]].map(is_refused),
        [true; 4]
    );
    assert_eq!([["rw", "rw"], ["ro/sub", "ro"]].map(is_refused), [false; 2]);
}

#[test]
fn no_two_modules_are_loaded_of_which_one_could_replace_what_the_other_relies_on() {
    let (root, _) = folders();
    fs::create_dir(root.path().join("rw/sub")).unwrap();
    let load = |name: &str, folder: &str, trusted: &str| {
        let grant =
            format!("{OPEN}fs = [{{ host = {:?}, guest = '/', write = true }}]", root.path().join(folder));
        let mut options = ModuleOptions { name: name.to_owned(), ..ModuleOptions::default() };
        options.guarded.own.push(root.path().join(trusted));
        Module::load(&engine(), Guest::Outside.path(), Policy::parse(&grant, name).unwrap(), options)
    };
    let outer = || load("outer", "rw", "secret");
    for (folder, trusted) in [("rw/sub", "secret"), ("ro", "rw/file")] {
        let inner = || load("inner", folder, trusted);
        let first = outer().unwrap();
        assert!(inner().unwrap_err().to_string().contains("which outer could replace"));
        drop(first);
        let _first = inner().unwrap();
        assert!(outer().unwrap_err().to_string().contains("outer cannot be given"));
    }
    let _shared = [outer().unwrap(), load("beside", "rw", "secret").unwrap()];
}
