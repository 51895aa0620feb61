//! What this crate promises: its functions, and that it is the only place.

#![allow(clippy::expect_used, clippy::panic, clippy::unwrap_used, reason = "a test fails by panicking")]

mod replace;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod static_resolver;

use std::{
    fs::{self, File},
    io::ErrorKind,
    path::{Path, PathBuf},
};

use numax_os::{files, owner};

/// Words that stand for a system.
const SYSTEMS: &str = "std::os os::fd os::linux os::unix os::windows signal::unix signal::windows net::unix UnixListener \
    UnixStream rustix libc:: (unix) (unix, (windows) (windows, target_os target_family tcp_notsent_lowat";

/// Its files. Tests and benchmarks may look at the machine that they run on; the program may not.
const FILES: &str = r#""/proc "/sys/ "/dev/"#;

#[test]
fn no_other_crate_names_a_system() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").canonicalize().unwrap();
    let mut sources = Vec::new();
    ["host", "bench", "xtask"].iter().for_each(|folder| find(&root.join(folder), &mut sources));
    assert!(sources.len() > 100, "{} files", sources.len());
    let named =
        sources.iter().filter(|path| !path.starts_with(root.join("host/base/os"))).filter_map(|path| {
            let text = fs::read_to_string(path).unwrap();
            let in_host = path.strip_prefix(root.join("host"));
            let program = in_host.is_ok_and(|path| {
                !path.starts_with("test/harness") && path.iter().nth(2) == Some("src".as_ref())
            });
            let mut words = SYSTEMS.split(' ').chain(FILES.split(' ').filter(|_| program));
            let word = words.find(|word| text.contains(word))?;
            Some(format!("{}: {word}", path.strip_prefix(&root).unwrap().display()))
        });
    let named: Vec<_> = named.collect();
    assert!(named.is_empty(), "what differs between systems belongs into numax-os:\n{}", named.join("\n"));
}

/// Rust's files.
fn find(dir: &Path, into: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let path = entry.path();
        let name = entry.file_name();
        if entry.file_type().unwrap().is_dir() {
            if !["target", "node_modules"].iter().any(|made| name == *made) {
                find(&path, into);
            }
        } else if path.extension().is_some_and(|end| end == "rs") {
            into.push(path);
        }
    }
}

#[test]
fn what_is_written_at_a_position_is_read_there() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("file");
    let file = File::options().create_new(true).read(true).write(true).open(path).unwrap();
    files::reserve(&file, 0, 1 << 20).unwrap();
    assert_eq!(file.metadata().unwrap().len(), 0);
    files::write_all_at(&file, b"world", 6).unwrap();
    files::write_all_at(&file, b"hello ", 0).unwrap();
    files::write_out(&file, 0, 11);
    let mut read = [0; 5];
    files::read_exact_at(&file, &mut read, 6).unwrap();
    assert_eq!(&read, b"world");
    assert_eq!(files::read_exact_at(&file, &mut read, 7).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    files::sync_dir(dir.path()).unwrap();
}

#[test]
fn a_private_file_is_its_owners_alone() {
    let dir = tempfile::tempdir().unwrap();
    owner::create_private_dir(&dir.path().join("a/b")).unwrap();
    let file = owner::private_file().create_new(true).open(dir.path().join("a/b/key")).unwrap();
    for about in [file.metadata().unwrap(), fs::metadata(dir.path().join("a/b")).unwrap()] {
        assert!(owner::is_own(&about));
        assert_eq!(owner::mode(&about) & 0o077, 0);
    }
}

#[test]
#[cfg(target_os = "linux")]
fn huge_pages_can_be_refused() {
    numax_os::memory::refuse_huge_pages();
    assert!(!fs::read_to_string("/proc/self/status").unwrap().contains("THP_enabled:\t1"));
}
