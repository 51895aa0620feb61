//! The packages that the SDK needs are most of a first build. A user's first project leaves a copy of them, compiled, and the
//! next ones begin with that. cargo decides what of it still fits.
//!
//! One target folder for all would not do: cargo takes two projects of the same name for one.

use super::{Metadata, TARGET, cargo, version};
use crate::output::{Output, scratch, staged};
use crate::{BuildCtx, BuildError, Project};
use std::path::Path;
use std::{fs, io};

/// The folder among the user's tools.
const FOLDER: &str = "rust-packages";

/// The copy itself, in that folder.
const COPY: &str = "target";

/// A copy that is still to be made, by what it will be made of.
pub(super) struct Seed(String);

impl Seed {
    /// Gives the copy to a project that was never built and depends on one package, as a new one does. If none fits, this
    /// project is to leave one.
    pub(super) fn plant(project: &Project, meta: &Metadata, ctx: &mut BuildCtx<'_>) -> Option<Self> {
        let own = meta.packages.iter().find(|package| package.dir() == project.dir)?;
        if own.dependencies.len() != 1 || meta.target_directory.join("release").exists() {
            return None;
        }
        let fetched = meta.packages.iter().filter(|package| package.source.is_some());
        let made_of = fetched.fold(version(project, ctx).ok()?, |all, package| all + &package.id + "\n");
        let (dir, _lock) = ctx.tools(FOLDER).ok()?;
        let dir = dir.join(COPY);
        if !Output::has_version(&dir, &made_of) {
            return Some(Self(made_of));
        }
        // What is missing is compiled.
        let _ = copy_release(&dir, &meta.target_directory);
        None
    }

    /// Replaces the copy by what this project has compiled, without its own packages.
    pub(super) fn keep(
        self,
        project: &Project,
        meta: &Metadata,
        ctx: &mut BuildCtx<'_>,
    ) -> Result<(), BuildError> {
        let (dir, _lock) = ctx.tools(FOLDER)?;
        let new = scratch(&dir)?;
        copy_release(&meta.target_directory, new.path()).map_err(BuildError::io("copy files to", &dir))?;
        let mut clean = cargo(project)?;
        clean.args(["clean", "--release", "--target", TARGET, "--target-dir"]).arg(new.path());
        for package in meta.packages.iter().filter(|package| package.source.is_none()) {
            clean.args(["--package", &package.id]);
        }
        ctx.ask(&mut clean, "")?;
        ctx.warn(&Output::install(&dir.join(COPY), &new, &self.0)?.warnings);
        Ok(())
    }
}

/// Copies what a build leaves in a target folder: the tag by which cargo knows that, build scripts, and packages.
fn copy_release(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    // A folder that numax has made, not cargo, has none.
    let _ = copy(&from.join("CACHEDIR.TAG"), &to.join("CACHEDIR.TAG"));
    ["release", TARGET].iter().try_for_each(|name| copy(&from.join(name), &to.join(name)))
}

/// Copies with the times of files, which cargo compares. No file is ever half there, and none is overwritten.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let about = fs::metadata(from)?;
    if about.is_dir() {
        fs::create_dir_all(to)?;
        return fs::read_dir(from)?.try_for_each(|entry| {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))
        });
    }
    if to.symlink_metadata().is_ok() {
        return Ok(());
    }
    staged(to, |part| {
        fs::copy(from, part)?;
        fs::File::open(part)?.set_modified(about.modified()?)?;
        fs::rename(part, to)
    })
}
