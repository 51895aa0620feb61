//! The cache of compiled code on disk: a module that was compiled once is mapped and not compiled again.
//!
//! An entry is machine code that this process will run, so whoever can write here owns the node. The folder belongs to
//! this user, nobody else may write in it, and that is verified each time it is opened; the name of an entry is the hash
//! of the module's bytes and of everything that compiled code depends on (engine version, settings, CPU features).
//! An entry is written to a temporary name and renamed, and is never changed in place: a process may have it mapped. When
//! all of them are too large, those go that were not used for longest.

use numax_os::files::Space;
use numax_os::owner;
use numax_os::replace::{Access, Temporary, replace_file};
use object::{Object, ObjectSection};
use std::ffi::OsStr;
use std::fs::File;
use std::hash::{Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use wasmtime::component::Component;
use wasmtime::{Engine, Module, Result};

/// Bytes of all entries: dozens of modules in the languages with the largest ones.
const MAX_BYTES: u64 = 2 << 30;

/// They take no more than one part in so many of what would be free without them: the datastore may be on the same disk.
const PARTS_OF_DISK: u64 = 8;

/// Bytes of machine code that any module may become, and how many more for each of its own. The images of memories and tables are
/// part of it, and a few bytes can ask for megabytes of those.
const CODE: usize = 32 << 20;
const GROWTH: usize = 16;

/// Bytes of wasmtime's description of code, which takes up to fifty times as much memory while that is loaded. A few hundred bytes of
/// instances that export each other make megabytes of it; the engines of languages have a sixth of this each, and Python's two fifths together.
const MAX_DESCRIPTION: u64 = 2 << 20;

/// Bytes of code that a node keeps in its own memory, if it cannot map the code from the cache. Engines of languages have half.
pub(crate) const MAX_UNMAPPED: usize = 64 << 20;

/// Counts the changes of what is done to a module before wasmtime compiles it.
const REVISION: u8 = 3;

/// The file extensions of an entry and of its checksum.
const ENTRY: &str = "cwasm";
const SUM: &str = "sum";

/// Why the cache of compiled code cannot be used. Modules are then compiled at every load.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CacheError {
    /// The folder could not be made or looked at.
    #[error("cache folder {dir}: {source}")]
    Io {
        /// The folder.
        dir: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// Somebody else could put code there that this node would run.
    #[error("cache folder {dir} {why}; use a folder that only you can write, e.g. `chmod 700 {dir}`")]
    Unsafe {
        /// The folder.
        dir: PathBuf,
        /// What is wrong with it.
        why: &'static str,
    },
}

/// What is compiled: a component, or an engine that several components share.
pub(crate) trait Code: Sized {
    /// Compiles it. Seconds long if it is large.
    fn compile(engine: &Engine, wasm: &[u8]) -> Result<Self>;

    /// Its machine code.
    fn code(&self) -> Result<Vec<u8>>;

    /// How large that is.
    fn bytes(&self) -> usize;

    /// Maps machine code.
    ///
    /// # Safety
    /// The file holds what [`Code::code`] gave, and never changes.
    unsafe fn map(engine: &Engine, path: &Path) -> Result<Self>;

    /// Copies machine code into this process's own memory.
    ///
    /// # Safety
    /// The bytes are what [`Code::code`] gave.
    unsafe fn copy(engine: &Engine, code: &[u8]) -> Result<Self>;
}

macro_rules! code {
    ($($kind:ty)*) => {$(
        impl Code for $kind {
            fn compile(engine: &Engine, wasm: &[u8]) -> Result<Self> {
                crate::threads::limit();
                let code = Self::from_binary(engine, &super::unwinding::interruptible(wasm)?)?;
                let bytes = code.bytes();
                let most = CODE + GROWTH * wasm.len();
                if bytes > most {
                    wasmtime::bail!("its code of {} MiB exceeds the configured maximum of {} MiB", bytes >> 20, most >> 20);
                }
                check_description(&code.code()?, 0)?;
                Ok(code)
            }

            fn code(&self) -> Result<Vec<u8>> {
                self.serialize()
            }

            fn bytes(&self) -> usize {
                self.image_range().end.addr() - self.image_range().start.addr()
            }

            unsafe fn map(engine: &Engine, path: &Path) -> Result<Self> {
                // SAFETY: the caller promises the same.
                unsafe { Self::deserialize_file(engine, path) }
            }

            unsafe fn copy(engine: &Engine, code: &[u8]) -> Result<Self> {
                // SAFETY: the caller promises the same.
                unsafe { Self::deserialize(engine, code) }
            }
        }
    )*};
}

code!(Component Module);

/// Adds the bytes that describe this code to those of the code `before` it, and refuses too many.
pub(crate) fn check_description(code: &[u8], before: u64) -> Result<u64> {
    let bytes = before
        + object::File::parse(code)?.section_by_name(".wasmtime.info").map_or(0, |section| section.size());
    if bytes > MAX_DESCRIPTION {
        wasmtime::bail!(
            "the description of its exports, types and functions, {} KiB, exceeds the configured maximum of {} KiB",
            bytes >> 10,
            MAX_DESCRIPTION >> 10
        );
    }
    Ok(bytes)
}

/// A folder with compiled components and engines.
pub(crate) struct CodeCache {
    dir: PathBuf,
    /// Hash of what compiled code depends on beside the module itself.
    environment: [u8; 32],
}

/// Feeds a [`Hash`] into BLAKE3, so that the key does not depend on the standard library's own hasher.
struct Blake(blake3::Hasher);

impl Hasher for Blake {
    fn write(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    fn finish(&self) -> u64 {
        self.0.finalize().as_bytes().iter().take(8).fold(0, |n, b| (n << 8) | u64::from(*b))
    }
}

impl CodeCache {
    /// Opens the folder, making it if it is not there.
    pub(crate) fn open(dir: PathBuf, engine: &Engine) -> Result<CodeCache, CacheError> {
        owner::create_private_dir(&dir).map_err(|source| CacheError::Io { dir: dir.clone(), source })?;
        check_private(&dir)?;
        let mut hasher = Blake(blake3::Hasher::new());
        (REVISION, engine.precompile_compatibility_hash()).hash(&mut hasher);
        Ok(CodeCache { dir, environment: hasher.0.finalize().into() })
    }

    /// What these bytes become, and whether its code was here already. Blocking.
    pub(crate) fn get<C: Code>(&self, engine: &Engine, wasm: &[u8]) -> Result<(C, bool)> {
        let hash = blake3::hash(wasm);
        match self.find(engine, &hash) {
            Some(found) => Ok((found, true)),
            None => Ok((self.compile(engine, &hash, wasm)?, false)),
        }
    }

    /// The code that is kept under this hash. Blocking.
    pub(crate) fn find<C: Code>(&self, engine: &Engine, hash: &blake3::Hash) -> Option<C> {
        let path = self.entry(hash);
        // When it was last used; without that it only goes earlier.
        let _ = File::open(&path).ok()?.set_modified(SystemTime::now());
        let found = self.read(engine, &path);
        if let Err(e) = &found {
            tracing::warn!(entry = %path.display(), error = %format!("{e:#}"), "the cached compiled code is damaged; compiling the module again");
        }
        found.ok()
    }

    /// Compiles these bytes, and keeps their code under this hash. Blocking.
    pub(crate) fn compile<C: Code>(&self, engine: &Engine, hash: &blake3::Hash, wasm: &[u8]) -> Result<C> {
        let new = C::compile(engine, wasm)?;
        let path = self.entry(hash);
        // A cache that cannot be written costs time, not correctness.
        if let Err(e) = new.code().map_err(std::io::Error::other).and_then(|code| self.write(&path, &code)) {
            tracing::warn!(entry = %path.display(), error = %e, "compiled code could not be cached");
        }
        Ok(new)
    }

    fn entry(&self, hash: &blake3::Hash) -> PathBuf {
        self.dir.join(format!("{}.{ENTRY}", blake3::keyed_hash(&self.environment, hash.as_bytes())))
    }

    /// An entry has a file beside it with the hash of its code: a torn or damaged one is found before it is mapped.
    fn read<C: Code>(&self, engine: &Engine, path: &Path) -> Result<C> {
        verify(path)?;
        // SAFETY: the bytes were made by this program with the same engine settings (the name says so, and wasmtime
        // compares them again), are whole (checksum above), and lie in a folder that no other user can write, which
        // `open` verified. Files here are never changed in place, only replaced by rename, so the mapping stays good.
        match unsafe { C::map(engine, path) } {
            // Code cannot run from a file on a `noexec` file system, but a copy of it can.
            Err(_) if path.metadata()?.len() <= MAX_UNMAPPED as u64 => {
                let code = std::fs::read(path)?;
                // SAFETY: these are the bytes of the same file.
                unsafe { C::copy(engine, &code) }
            }
            mapped => mapped,
        }
    }

    fn write(&self, path: &Path, code: &[u8]) -> std::io::Result<()> {
        make_room(&self.dir, code.len() as u64, Space::of(&self.dir).map_or(u64::MAX, |disk| disk.free))?;
        let put = |name: &Path, bytes: &[u8]| replace_file(name, bytes, Access::Umask, Temporary::Random);
        // The checksum goes first: code that a crash left without one could never be evicted.
        put(&path.with_extension(SUM), blake3::hash(code).as_bytes())?;
        Ok(put(path, code)?)
    }
}

/// Checks an entry against the checksum beside it.
fn verify(path: &Path) -> Result<()> {
    let sum = std::fs::read(path.with_extension(SUM))?;
    let mut code = blake3::Hasher::new();
    code.update_reader(File::open(path)?)?;
    if code.finalize().as_bytes().as_slice() != sum {
        wasmtime::bail!("its checksum does not match");
    }
    Ok(())
}

/// Whether a file is named like an entry and has a checksum beside it. Other files do not count towards the size of the cache.
fn looks_like_entry(path: &Path) -> bool {
    path.extension() == Some(OsStr::new(ENTRY))
        && path.file_stem().is_some_and(|name| blake3::Hash::from_hex(name.as_encoded_bytes()).is_ok())
        && path.with_extension(SUM).metadata().is_ok_and(|sum| sum.len() == blake3::OUT_LEN as u64)
}

/// Removes the entries that were not used for longest, until a `new` one of so many bytes fits on a disk that has so many `free`.
fn make_room(dir: &Path, new: u64, free: u64) -> std::io::Result<()> {
    let mut entries = Vec::new();
    for file in std::fs::read_dir(dir)? {
        let file = file?;
        if looks_like_entry(&file.path())
            // Another process may have removed it.
            && let Ok(about) = file.metadata() && about.is_file()
        {
            entries.push((about.modified()?, about.len(), file.path()));
        }
    }
    entries.sort_unstable();
    let mut bytes: u64 = entries.iter().map(|(_, bytes, _)| bytes).sum();
    let max = MAX_BYTES.min(free.saturating_add(bytes) / PARTS_OF_DISK);
    if new > max {
        let why = format!(
            "{} MiB is more than an eighth of the free space on the cache's disk",
            new.div_ceil(1 << 20)
        );
        return Err(std::io::Error::new(std::io::ErrorKind::StorageFull, why));
    }
    for (_, size, path) in entries {
        if bytes + new <= max {
            break;
        }
        // Only the checksum proves that numax wrote the file. A process that has it mapped keeps its mapping.
        if verify(&path).is_ok() && std::fs::remove_file(&path).is_ok() {
            let _ = std::fs::remove_file(path.with_extension(SUM));
        }
        bytes -= size;
    }
    Ok(())
}

fn check_private(dir: &Path) -> Result<(), CacheError> {
    let io = |source| CacheError::Io { dir: dir.to_owned(), source };
    let meta = std::fs::symlink_metadata(dir).map_err(io)?;
    let bad = |why| Err(CacheError::Unsafe { dir: dir.to_owned(), why });
    if !meta.is_dir() {
        return bad("is not a folder (a symbolic link is not accepted)");
    }
    if !owner::is_own(&meta) {
        return bad("belongs to another user");
    }
    if owner::mode(&meta) & 0o022 != 0 {
        return bad("can be written by other users");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const EMPTY: &[u8] = b"\0asm\x0d\0\x01\0";

    fn engine() -> Engine {
        Engine::new(&crate::pool::base(crate::pool::Calls::Direct)).unwrap()
    }

    #[test]
    fn the_second_load_comes_from_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine();
        let cache = CodeCache::open(dir.path().join("code"), &engine).unwrap();
        assert!(!cache.get::<Component>(&engine, EMPTY).unwrap().1);
        assert!(cache.get::<Component>(&engine, EMPTY).unwrap().1);
    }

    #[test]
    fn a_damaged_entry_is_compiled_again() {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine();
        let cache = CodeCache::open(dir.path().join("code"), &engine).unwrap();
        cache.get::<Component>(&engine, EMPTY).unwrap();
        let entry = cache.entry(&blake3::hash(EMPTY));
        std::fs::remove_file(&entry).unwrap();
        std::fs::write(&entry, b"not code").unwrap();
        assert!(!cache.get::<Component>(&engine, EMPTY).unwrap().1);
        assert!(cache.get::<Component>(&engine, EMPTY).unwrap().1);
    }

    /// Writes ten bytes that were last used so many minutes ago, with the checksum of `summed` beside them.
    fn plant(dir: &Path, name: &str, minutes: u64, summed: Option<&[u8]>) -> PathBuf {
        let path = dir.join(name).with_extension(ENTRY);
        let file = File::create(&path).unwrap();
        file.set_len(10).unwrap();
        file.set_modified(SystemTime::now() - std::time::Duration::from_secs(minutes * 60)).unwrap();
        if let Some(bytes) = summed {
            std::fs::write(path.with_extension(SUM), blake3::hash(bytes).as_bytes()).unwrap();
        }
        path
    }

    #[test]
    fn what_was_not_used_for_longest_goes_first() {
        let dir = tempfile::tempdir().unwrap();
        let entries = [1, 3, 2].map(|age| plant(dir.path(), &format!("{age:064}"), age, Some(&[0; 10])));
        make_room(dir.path(), 31, 210).unwrap_err();
        make_room(dir.path(), 5, 210).unwrap();
        assert_eq!(entries.map(|path| path.exists()), [true, false, true]);
    }

    #[test]
    fn foreign_files_survive_eviction_even_if_they_are_named_like_entries() {
        let dir = tempfile::tempdir().unwrap();
        plant(dir.path(), "app", 9, Some(&[0; 10]));
        plant(dir.path(), &"a".repeat(64), 9, None);
        plant(dir.path(), &"b".repeat(64), 9, Some(b"other bytes"));
        let own = plant(dir.path(), &"c".repeat(64), 1, Some(&[0; 10]));
        make_room(dir.path(), 20, 160).unwrap();
        assert!(!own.exists() && !own.with_extension(SUM).exists());
        assert_eq!(dir.path().read_dir().unwrap().count(), 5);
    }

    #[test]
    fn a_foreign_temporary_file_survives_a_write() {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine();
        let cache = CodeCache::open(dir.path().join("code"), &engine).unwrap();
        let foreign = cache.dir.join(format!("tmp-{}-0", std::process::id()));
        std::fs::write(&foreign, "mine").unwrap();
        cache.get::<Component>(&engine, EMPTY).unwrap();
        assert_eq!(std::fs::read(foreign).unwrap(), b"mine");
    }

    #[test]
    fn other_settings_have_other_entries() {
        let dir = tempfile::tempdir().unwrap();
        let a = engine();
        let b = {
            let mut c = crate::pool::base(crate::pool::Calls::Direct);
            c.epoch_interruption(false);
            Engine::new(&c).unwrap()
        };
        let of = |e| CodeCache::open(dir.path().join("code"), e).unwrap().entry(&blake3::hash(EMPTY));
        assert_ne!(of(&a), of(&b));
        assert_eq!(of(&a), of(&a));
    }

    #[test]
    fn a_folder_that_others_can_write_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let engine = engine();
        let code = dir.path().join("code");
        std::fs::create_dir(&code).unwrap();
        owner::set_mode(&code, 0o777).unwrap();
        let e = CodeCache::open(code, &engine).err().unwrap();
        assert!(e.to_string().contains("chmod 700"), "{e}");
    }
}
