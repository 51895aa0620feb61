//! The commit that `build.rs` finds in each kind of source tree. These tests run git.

#[path = "../../commit.rs"]
mod source;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use source::{ARCHIVE_STAMP, Commit, find};

fn git(folder: &Path, line: &str) -> String {
    let mut git = Command::new("git");
    git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).current_dir(folder);
    git.env("GIT_COMMITTER_DATE", "2020-01-04T23:30:00-05:00");
    git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]);
    let output = git.args(line.split(' ')).output().unwrap();
    assert!(output.status.success(), "git {line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn head(folder: &Path) -> Option<Commit> {
    Some(Commit { id: git(folder, "rev-parse HEAD")[..8].to_owned(), date: Some("2020-01-04".to_owned()) })
}

/// A repository with the project's own attributes and an unsubstituted stamp.
fn repository() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path();
    fs::create_dir_all(root.join("host/node/cli")).unwrap();
    fs::write(root.join(".gitattributes"), include_str!("../../../../../.gitattributes")).unwrap();
    fs::write(root.join(ARCHIVE_STAMP), "$Format:%H %cs$\n").unwrap();
    for line in ["init --initial-branch=topic/one", "add .", "commit --message=first"] {
        git(root, line);
    }
    folder
}

/// The content of all files at or below the paths.
fn contents(paths: &[PathBuf]) -> Vec<Vec<u8>> {
    let read = |path: &PathBuf| match fs::read_dir(path) {
        Ok(entries) => contents(&Vec::from_iter(entries.map(|entry| entry.unwrap().path()))),
        Err(_) => vec![fs::read(path).unwrap()],
    };
    paths.iter().flat_map(read).collect()
}

fn assert_follows_commits(root: &Path) {
    let (commit, watched) = find(root);
    assert_eq!(commit, head(root));
    let before = contents(&watched);
    git(root, "status");
    assert_eq!(contents(&watched), before, "{watched:?}");
    git(root, "commit --allow-empty --message=next");
    assert_ne!(contents(&watched), before, "{watched:?}");
    assert_eq!(find(root).0, head(root));
}

#[test]
fn a_new_commit_changes_a_watched_file() {
    let folder = repository();
    let root = folder.path();
    assert_follows_commits(root);
    git(root, "pack-refs --all");
    assert_follows_commits(root);
    git(root, "worktree add -b other linked");
    assert_follows_commits(&root.join("linked"));
    git(root, "pack-refs --all");
    assert_follows_commits(&root.join("linked"));
    git(root, "checkout --detach");
    assert_follows_commits(root);
}

#[test]
fn an_archive_has_its_own_commit_inside_another_repository() {
    let folder = repository();
    let root = folder.path();
    let archived = head(root);
    git(root, "archive --prefix=unpacked/ --output=source.tar HEAD");
    assert!(Command::new("tar").args(["-xf", "source.tar"]).current_dir(root).status().unwrap().success());
    git(root, "commit --allow-empty --message=next");
    let unpacked = root.join("unpacked");
    assert_eq!(find(&unpacked), (archived, vec![unpacked.join(ARCHIVE_STAMP)]));
}

#[test]
fn a_copy_does_not_take_the_commit_of_an_enclosing_repository() {
    let folder = repository();
    let copy = folder.path().join("copy");
    fs::create_dir(&copy).unwrap();
    assert_eq!(find(&copy), (None, Vec::new()));
    fs::create_dir(copy.join(".git")).unwrap();
    assert_eq!(find(&copy), (None, Vec::new()));
}

#[test]
fn only_a_hash_and_a_date_are_accepted() {
    assert_eq!(Commit::parse("2F149AEB77 "), Some(Commit { id: "2f149aeb".to_owned(), date: None }));
    for text in ["", "2f149ae", "release-1", "2f149aeb 4.1.2027", "2f149aeb 2020-01-04 x"] {
        assert_eq!(Commit::parse(text), None, "{text}");
    }
}
