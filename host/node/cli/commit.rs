//! Finds the commit that is being built. `build.rs` uses this file, and `tests/it/commit.rs` tests it.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// `git archive` replaces the placeholder in this file with the commit and its date. See `.gitattributes`.
pub const ARCHIVE_STAMP: &str = "host/node/cli/commit.txt";

#[derive(Debug, PartialEq)]
pub struct Commit {
    /// The first 8 digits of the hash.
    pub id: String,
    /// `YYYY-MM-DD`.
    pub date: Option<String>,
}

impl Commit {
    /// Parses `HASH DATE` or `HASH`.
    pub fn parse(text: &str) -> Option<Self> {
        let (hash, date) = text.trim().split_once(' ').map_or((text.trim(), None), |(a, b)| (a, Some(b)));
        let is_date = |date: &str| date.replace(|letter: char| letter.is_ascii_digit(), "0") == "0000-00-00";
        if !hash.bytes().all(|byte| byte.is_ascii_hexdigit()) || !date.is_none_or(is_date) {
            return None;
        }
        Some(Self { id: hash.get(..8)?.to_ascii_lowercase(), date: date.map(str::to_owned) })
    }
}

/// Returns the commit of the source tree at `root`, and the paths that change when the commit does.
/// All of those paths exist, because a missing one would make cargo run the build script for every build.
pub fn find(root: &Path) -> (Option<Commit>, Vec<PathBuf>) {
    let stamp = root.join(ARCHIVE_STAMP);
    let archived = fs::read_to_string(&stamp).ok().and_then(|text| Commit::parse(&text));
    let mut watched = vec![stamp];
    let commit = archived.or_else(|| {
        watched.extend(head_files(root));
        Commit::parse(&git(root, &["log", "-1", "--no-show-signature", "--format=%H %cs", "HEAD", "--"])?)
    });
    watched.retain(|path| path.exists());
    (commit, watched)
}

/// The files in which git may store what `HEAD` points to.
fn head_files(root: &Path) -> Vec<PathBuf> {
    let path = |name: &str| git(root, &["rev-parse", "--git-path", name]).map(PathBuf::from);
    let mut files = Vec::from_iter(["HEAD", "reftable"].into_iter().filter_map(path));
    if let Some(branch) = git(root, &["symbolic-ref", "--quiet", "HEAD"]).and_then(|name| path(&name)) {
        // A packed branch has no file until its next commit, so the folder of that file is watched instead.
        files.extend(branch.ancestors().find(|path| path.exists()).map(Path::to_owned));
        // In a worktree, `--git-path reftable` holds only `HEAD`. The branches are in the shared folder.
        files.extend(
            git(root, &["rev-parse", "--git-common-dir"]).map(|dir| Path::new(&dir).join("reftable")),
        );
    }
    files
}

/// `--git-dir` keeps git from finding a repository that merely encloses the source tree.
fn git(root: &Path, args: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    let output = git.env_remove("GIT_COMMON_DIR").arg("--git-dir").arg(root.join(".git")).args(args).output();
    let output = output.ok().filter(|output| output.status.success())?;
    Some(String::from_utf8(output.stdout).ok()?.trim_end().to_owned())
}
