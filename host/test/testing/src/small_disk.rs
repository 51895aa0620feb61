//! A small file system for tests that fill it. Mounting it needs Linux and root.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

use numax_os::files::{Space, reserve};
use tempfile::TempDir;

/// The file that takes up the space. A datastore has no file of this name.
const FILLER: &str = "filler";

/// A mounted file system: ext4 in a file, or else one in memory. Dropping it unmounts it.
pub struct SmallDisk {
    root: PathBuf,
    /// The temporary folder of [`SmallDisk::new`].
    folder: Option<TempDir>,
}

impl SmallDisk {
    /// Mounts one in a temporary folder. Reports a [`skip`](crate::skip) if this process may not mount.
    #[must_use]
    pub fn new(mebibytes: u64) -> Option<Self> {
        let folder = TempDir::new().expect("cannot create a temporary folder");
        let Ok(mut disk) = Self::mount(&folder.path().join("root"), mebibytes) else {
            crate::skip("no permission to mount a file system");
            return None;
        };
        disk.folder = Some(folder);
        Some(disk)
    }

    /// Mounts one at a path.
    pub fn mount(at: &Path, mebibytes: u64) -> io::Result<Self> {
        fs::create_dir_all(at)?;
        let disk = Self { root: at.into(), folder: None };
        File::create(disk.image())?.set_len(mebibytes << 20)?;
        let formatted = call(Command::new("mkfs.ext4").args(["-q", "-F", "-m", "0"]).arg(disk.image()));
        if formatted.and_then(|()| disk.attach()).is_err() {
            fs::remove_file(disk.image())?;
            let size = format!("size={mebibytes}m");
            call(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(at))?;
        }
        Ok(disk)
    }

    /// Where it is mounted.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.root
    }

    /// The file that holds its blocks. For a file system in memory, this file does not exist.
    #[must_use]
    pub fn image(&self) -> PathBuf {
        self.root.with_extension("image")
    }

    /// Unmounts it while `work` reads or replaces its image.
    pub fn unmounted<E: From<io::Error>>(&self, work: impl FnOnce(&Path) -> Result<(), E>) -> Result<(), E> {
        call(Command::new("umount").arg(&self.root))?;
        work(&self.image())?;
        Ok(self.attach()?)
    }

    fn attach(&self) -> io::Result<()> {
        call(Command::new("mount").args(["-o", "loop"]).arg(self.image()).arg(&self.root))
    }

    /// Takes all free space except for `leave` bytes, as another program might.
    pub fn fill(&self, leave: u64) {
        let file = File::options().create(true).append(true).open(self.root.join(FILLER));
        let file = file.expect("cannot open the filler");
        for step in [4 << 20, 256 << 10, 4 << 10] {
            while let Ok(true) = self.grow(&file, step, leave) {}
        }
    }

    /// Allocates `step` more bytes, unless fewer than `leave` bytes would stay free.
    fn grow(&self, file: &File, step: u64, leave: u64) -> io::Result<bool> {
        if Space::of(&self.root)?.free < leave + step {
            return Ok(false);
        }
        let end = file.metadata()?.len();
        reserve(file, end, step)?;
        file.set_len(end + step)?;
        Ok(true)
    }

    /// Gives back what [`SmallDisk::fill`] has taken.
    pub fn free(&self) {
        let _ = fs::remove_file(self.root.join(FILLER));
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The unmount is lazy, because a test that has failed may still have files open.
        let _ = call(Command::new("umount").arg("-l").arg(&self.root));
    }
}

fn call(command: &mut Command) -> io::Result<()> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(());
    }
    let error = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!("{}: {}", command.get_program().display(), error.trim())))
}
