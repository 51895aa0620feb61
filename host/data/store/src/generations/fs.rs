//! Generations in the file system: `rows/<n>/` is an engine's directory, and the file `rows/CURRENT` says which is
//! which. It is replaced as a whole; directories that it does not name are removed at the next opening.

use parking_lot::Mutex;
use std::{
    fs::{self, File},
    io::{ErrorKind, Write},
    path::{Path, PathBuf},
    sync::{Arc, Weak},
    time::{Duration, Instant, UNIX_EPOCH},
};

use numax_os::{files::Names, usage};

use super::{
    FileBytes, Generations,
    rewrite::{Open, Rewritable, Rewrite},
};
use crate::{
    engine::{Engine, Home, open_in, sync_dir},
    kv::{KvBackend, KvError, KvRead, Table, footprint},
    mem::MemBackend,
    room::{Low, Room},
    rows::{Filler, for_each_row, total_footprint},
};

const CURRENT: &str = "CURRENT";
/// Its content until it takes that name.
const TEMPORARY: &str = "CURRENT.new";
/// The first line of it.
const MAGIC: &str = "numax rows 1";

/// Spare bytes that a checkpoint or a rewrite leaves to new batches, at most.
const FOR_WRITERS: u64 = 64 << 20;

/// How long to wait for the checkpoint's last reader to close it, which syncs its files.
const CLOSE_PATIENCE: Duration = Duration::from_secs(10);

/// The rows of one datastore. Whoever opens them holds the datastore's lock.
pub struct FsGenerations {
    dir: PathBuf,
    /// The engine of new generations.
    engine: Engine,
    room: Option<Arc<Room>>,
    state: Mutex<State>,
    /// An engine can be opened only once, so all readers of the checkpoint share it.
    open_saved: Mutex<Option<OpenSaved>>,
}

/// A checkpoint that may still have readers.
struct OpenSaved {
    number: u64,
    engine: Weak<dyn KvBackend>,
    home: Weak<Home>,
}

struct State {
    named: Named,
    current: Arc<Rewritable>,
    /// The one that is being filled, once it is open.
    next: Option<Arc<Rewritable>>,
}

/// What `CURRENT` says: the numbers and engines of directories.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Named {
    current: Option<(u64, Engine)>,
    next: Option<(u64, Engine)>,
    saved: Option<(u64, Engine)>,
}

impl Named {
    fn all(&self) -> [(&'static str, Option<(u64, Engine)>); 3] {
        [("current", self.current), ("next", self.next), ("saved", self.saved)]
    }

    fn read(dir: &Path) -> Result<Option<Self>, KvError> {
        let path = dir.join(CURRENT);
        let text = match fs::read(&path) {
            Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
                return Ok(None);
            }
            read => read.map_err(failed("reading", &path))?,
        };
        let damaged = || KvError::Corrupt { detail: format!("{} cannot be read", path.display()) };
        std::str::from_utf8(&text).ok().and_then(Self::parse).map(Some).ok_or_else(damaged)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.strip_suffix('\n')?.split('\n');
        let mut named = Self::default();
        if lines.next() != Some(MAGIC) {
            return None;
        }
        for line in lines {
            let (role, place) = line.split_once(' ')?;
            let (number, engine) = place.split_once(' ')?;
            let place = Some((number.parse().ok()?, Engine::from_name(engine)?));
            match role {
                "current" => named.current = place,
                "next" => named.next = place,
                "saved" => named.saved = place,
                _ => return None,
            }
        }
        Some(named)
    }

    /// Puts this in the place of what `CURRENT` said. After [`KvError::Undecided`] either may stand there after a power cut, after
    /// any other error nothing has changed.
    fn write(&self, dir: &Path) -> Result<(), KvError> {
        let mut text = format!("{MAGIC}\n");
        for (role, place) in self.all() {
            if let Some((number, engine)) = place {
                text.push_str(&format!("{role} {number} {engine}\n"));
            }
        }
        let path = dir.join(TEMPORARY);
        let renamed = File::create(&path).and_then(|mut file| {
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            // Opened first: behind the renaming only the disk itself may fail.
            let names = Names::of(dir)?;
            fs::rename(&path, dir.join(CURRENT)).map(|()| names)
        });
        let names = renamed.map_err(failed("writing", &path))?;
        sync(&names).map_err(|source| KvError::Undecided { source })
    }
}

/// Makes the renaming of `CURRENT` durable.
fn sync(names: &Names) -> std::io::Result<()> {
    #[cfg(test)]
    if tests::SYNC_FAILS.get() {
        return Err(std::io::Error::other("planned fault"));
    }
    names.sync()
}

fn failed(what: &str, path: &Path) -> impl FnOnce(std::io::Error) -> KvError {
    let what = format!("{what} {}", path.display());
    move |source| KvError::Io { what, source }
}

/// The names in a directory.
fn names(dir: &Path) -> Result<Vec<String>, KvError> {
    let entries = fs::read_dir(dir).map_err(failed("listing", dir))?;
    let name = |entry: std::io::Result<fs::DirEntry>| {
        Ok(entry.map_err(failed("listing", dir))?.file_name().to_string_lossy().into_owned())
    };
    entries.map(name).collect()
}

/// The number in the name of a generation's directory.
fn number(name: &str) -> Option<u64> {
    name.parse().ok().filter(|number: &u64| number.to_string() == name)
}

impl FsGenerations {
    /// Opens the rows in a directory, or makes them with this engine. `room` keeps them from filling the disk.
    ///
    /// # Errors
    /// [`KvError::Foreign`], [`KvError::OtherEngine`], [`KvError::Locked`]: the directory is not what was asked for, and is
    /// as it was. [`KvError::Corrupt`]: the rows cannot be opened, see [`anew`](Self::anew). [`KvError::Io`],
    /// [`KvError::NotBuilt`].
    pub fn open(dir: &Path, engine: Engine, room: Option<Arc<Room>>) -> Result<Self, KvError> {
        fs::create_dir_all(dir).map_err(failed("creating", dir))?;
        let named = match Named::read(dir)? {
            Some(named) => named,
            None => Self::first(dir)?,
        };
        let current = match named.current {
            None => None,
            Some((number, found)) if found == engine => Some(open_at(dir, number, engine, room.clone())?),
            Some((_, found)) => {
                return Err(KvError::OtherEngine {
                    path: dir.display().to_string(),
                    found: found.name(),
                    want: engine.name(),
                });
            }
        };
        Self::with(dir, engine, room, named, current)
    }

    /// Opens them with the checkpoint instead of the current rows, or empty: the log has the rest. For rows that
    /// cannot be opened.
    ///
    /// # Errors
    /// As [`open`](Self::open), and when the copy cannot be read.
    pub fn anew(dir: &Path, engine: Engine, room: Option<Arc<Room>>) -> Result<Self, KvError> {
        let named = Named::read(dir).ok().flatten().unwrap_or_default();
        Self::with(dir, engine, room, named, None)
    }

    /// Replaces all rows, the checkpoint and an unfinished transfer included: `files` may put an engine's files into
    /// a directory, and `rows` writes into the engine. If either fails nothing has changed. Nobody may have the rows
    /// open.
    ///
    /// # Errors
    /// [`KvError::Foreign`], and those of the engine and of both.
    pub fn replace<E: From<KvError>>(
        dir: &Path,
        engine: Engine,
        files: impl FnOnce(&Path) -> Result<(), E>,
        rows: impl FnOnce(&dyn KvBackend) -> Result<(), E>,
    ) -> Result<(), E> {
        fs::create_dir_all(dir).map_err(failed("creating", dir))?;
        match Named::read(dir) {
            Ok(None) => match Self::first(dir) {
                Ok(_) | Err(KvError::Corrupt { .. }) => {}
                Err(other) => return Err(other.into()),
            },
            Ok(Some(_)) | Err(KvError::Corrupt { .. }) => {}
            Err(other) => return Err(other.into()),
        }
        let number = create_next(dir)?;
        let path = dir.join(number.to_string());
        let fill = || {
            files(&path)?;
            let made = open_at(dir, number, engine, None)?;
            rows(&*made.engine)?;
            made.engine.sync()?;
            let home = made.home.clone();
            // It is closed before its files are synced: engines write then, too.
            drop(made);
            Ok(home.sync()?)
        };
        fill().inspect_err(|_: &E| drop(fs::remove_dir_all(&path)))?;
        // If this fails `CURRENT` may name either generation, so both stay; the next opening removes the other.
        Named { current: Some((number, engine)), ..Named::default() }.write(dir)?;
        clear(dir, &[Some(number)]);
        Ok(())
    }

    /// The directory of the current rows, if `CURRENT` can be read. Whatever replaces the rows makes a new directory.
    pub fn current_dir(dir: &Path) -> Option<PathBuf> {
        let (number, _) = Named::read(dir).ok()??.current?;
        Some(dir.join(number.to_string()))
    }

    /// The checkpoint, where the current rows cannot be opened.
    ///
    /// # Errors
    /// [`KvError::Io`].
    pub fn saved_at(dir: &Path) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        let saved = Named::read(dir).ok().flatten().and_then(|named| named.saved);
        let open = |(number, engine)| open_at(dir, number, engine, None).ok();
        Ok(saved.and_then(open).map(|saved| saved.engine as Arc<dyn KvRead>))
    }

    /// All rows that can be read if `CURRENT` is lost or damaged; none if it is not.
    ///
    /// # Errors
    /// [`KvError::Io`].
    pub fn strays(dir: &Path, engine: Engine) -> Result<Vec<Arc<dyn KvRead>>, KvError> {
        match Named::read(dir) {
            Ok(None) | Err(KvError::Corrupt { .. }) => {}
            known => return known.map(|_| Vec::new()),
        }
        let numbers = names(dir)?.into_iter().filter_map(|name| number(&name));
        let found = numbers.filter_map(|number| open_at(dir, number, engine, None).ok());
        Ok(found.map(|found| found.engine as Arc<dyn KvRead>).collect())
    }

    /// Copies the current rows into a directory, which is made: to open them there without changing them here. Nobody may have
    /// them open. None are copied when there are none yet.
    ///
    /// # Errors
    /// [`KvError::Corrupt`] when `CURRENT` cannot be read, [`KvError::Io`].
    pub fn copy(dir: &Path, to: &Path) -> Result<(), KvError> {
        let Some(current) = Named::read(dir)?.and_then(|named| named.current) else { return Ok(()) };
        let name = current.0.to_string();
        crate::copy_dir(&dir.join(&name), &to.join(&name)).map_err(|error| KvError::Io {
            what: "copying the rows".to_string(),
            source: std::io::Error::other(error.to_string()),
        })?;
        Named { current: Some(current), ..Named::default() }.write(to)
    }

    /// Puts the current rows of another directory into `to`, which is made by [`replace`](Self::replace). Nobody may have them
    /// open, and the other directory is of no use then.
    ///
    /// # Errors
    /// [`KvError::Corrupt`] when there are none, [`KvError::Io`].
    pub fn take(dir: &Path, to: &Path) -> Result<(), KvError> {
        let Some((number, _)) = Named::read(dir)?.and_then(|named| named.current) else {
            return Err(KvError::Corrupt { detail: format!("{} has no rows", dir.display()) });
        };
        let moved = fs::remove_dir(to).and_then(|()| fs::rename(dir.join(number.to_string()), to));
        moved.map_err(failed("moving rows to", to))
    }

    /// The engine that the current rows are in; none when there are none yet.
    ///
    /// # Errors
    /// [`KvError::Corrupt`] when `CURRENT` cannot be read, [`KvError::Io`].
    pub fn engine_of(dir: &Path) -> Result<Option<Engine>, KvError> {
        Ok(Named::read(dir)?.and_then(|named| named.current).map(|(_, engine)| engine))
    }

    /// Begins in a directory that has no `CURRENT`. The file is there before any engine is, so where there are engines it was
    /// lost.
    fn first(dir: &Path) -> Result<Named, KvError> {
        let names: Vec<String> = names(dir)?.into_iter().filter(|name| name != TEMPORARY).collect();
        if names.is_empty() {
            let named = Named::default();
            named.write(dir)?;
            dir.parent().map_or(Ok(()), sync_dir)?;
            return Ok(named);
        }
        if names.iter().all(|name| number(name).is_some()) {
            let detail =
                format!("{} is missing; that file names the current rows", dir.join(CURRENT).display());
            return Err(KvError::Corrupt { detail });
        }
        Err(KvError::Foreign { path: dir.display().to_string() })
    }

    /// With these current rows; without any they are made first.
    fn with(
        dir: &Path,
        engine: Engine,
        room: Option<Arc<Room>>,
        named: Named,
        current: Option<Open>,
    ) -> Result<Self, KvError> {
        let is_there = current.is_some();
        let nothing = || Open {
            engine: Arc::new(MemBackend::new()),
            // No generation has this number.
            home: Arc::new(Home::new(&dir.join("0"))),
        };
        let current = Rewritable::new(current.unwrap_or_else(nothing));
        let state = Mutex::new(State { named, current, next: None });
        let rows = Self { dir: dir.to_owned(), engine, room, state, open_saved: Mutex::default() };
        if is_there {
            // The last process may have ended before it synced `CURRENT`: a power cut would bring back one that names what is
            // removed here.
            Names::of(dir).and_then(|names| sync(&names)).map_err(failed("syncing", dir))?;
        } else {
            rows.start_over()?;
        }
        clear(dir, &rows.state.lock().named.all().map(|(_, place)| place.map(|(number, _)| number)));
        Ok(rows)
    }

    /// The same as [`begin`](Generations::begin) with another engine.
    ///
    /// # Errors
    /// As there.
    pub fn begin_with(&self, engine: Engine) -> Result<Arc<dyn KvBackend>, KvError> {
        self.discard()?;
        let mut state = self.state.lock();
        let (number, next) = self.fill(engine, &|_| Ok(()))?;
        self.name(&mut state, |named| named.next = Some((number, engine)))?;
        Ok(state.next.insert(Rewritable::new(next)).clone())
    }

    /// Makes an engine that no name has yet.
    fn fill(
        &self,
        engine: Engine,
        fill: &dyn Fn(&dyn KvBackend) -> Result<(), KvError>,
    ) -> Result<(u64, Open), KvError> {
        let number = create_next(&self.dir)?;
        let made = open_at(&self.dir, number, engine, self.room.clone())?;
        let filled = fill(&*made.engine).and_then(|()| made.engine.sync()).and_then(|()| made.home.sync());
        filled.inspect_err(|_| made.home.abandon())?;
        Ok((number, made))
    }

    /// What is spare beyond so many bytes; [`KvError::Low`] if not even those are.
    fn spare_beyond(&self, kept: u64) -> Result<u64, KvError> {
        let free = self.spare();
        free.checked_sub(kept)
            .ok_or_else(|| KvError::Low { low: Low { free, kept }, path: self.dir.display().to_string() })
    }

    /// Copies rows while a `margin` is spare. Log and rows grow meanwhile, and batches would be refused before the copy is.
    fn copy_leaving(&self, margin: u64, from: &dyn KvRead, to: &dyn KvBackend) -> Result<(), KvError> {
        let mut filler = Filler::new(to);
        let mut unchecked = 0;
        for table in Table::ALL {
            for_each_row(from, table, |key, value| {
                unchecked += footprint(key.len(), value.len());
                if unchecked >= 1 << 20 {
                    unchecked = 0;
                    self.spare_beyond(margin)?;
                }
                filler.put(table, key, value)
            })?;
        }
        filler.finish()
    }

    /// Changes what `CURRENT` says.
    fn name(&self, state: &mut State, change: impl FnOnce(&mut Named)) -> Result<(), KvError> {
        let mut named = state.named.clone();
        change(&mut named);
        named.write(&self.dir)?;
        state.named = named;
        Ok(())
    }

    /// Makes this the checkpoint, and removes the last one.
    fn name_saved(&self, saved: Option<(u64, Engine)>) -> Result<(), KvError> {
        let mut state = self.state.lock();
        let last = state.named.saved;
        self.name(&mut state, |named| named.saved = saved)?;
        drop(state);
        if let Some((last, _)) = last {
            // Its files stay until its last reader has closed it.
            let open = self.open_saved.lock().take_if(|open| open.number == last);
            match open.and_then(|open| open.home.upgrade()) {
                Some(home) => home.abandon(),
                None => Home::new(&self.dir.join(last.to_string())).abandon(),
            }
        }
        Ok(())
    }
}

/// Removes all generations but some. What cannot be removed now can be at the next opening.
fn clear(dir: &Path, known: &[Option<u64>]) {
    for name in names(dir).unwrap_or_default() {
        if number(&name).is_some_and(|number| !known.contains(&Some(number))) {
            let _ = fs::remove_dir_all(dir.join(name));
        }
    }
}

/// Makes the directory of a new generation, and gives its number: one that `CURRENT` does not name either.
fn create_next(dir: &Path) -> Result<u64, KvError> {
    let named = Named::read(dir).ok().flatten().unwrap_or_default().all();
    let named = named.into_iter().filter_map(|(_, place)| Some(place?.0));
    let mut next = names(dir)?.iter().filter_map(|name| number(name)).chain(named).max().unwrap_or(0);
    loop {
        next = next.wrapping_add(1).max(1);
        let path = dir.join(next.to_string());
        match fs::create_dir(&path) {
            // A checkpoint and a state transfer may begin at the same moment.
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            made => return made.map(|()| next).map_err(failed("creating", &path)),
        }
    }
}

fn open_at(dir: &Path, number: u64, engine: Engine, room: Option<Arc<Room>>) -> Result<Open, KvError> {
    let path = dir.join(number.to_string());
    // An engine would make it, and lost rows would pass for none.
    if !fs::exists(&path).map_err(failed("looking for", &path))? {
        return Err(KvError::Corrupt { detail: format!("{} is missing", path.display()) });
    }
    let home = Arc::new(Home::new(&path));
    Ok(Open { engine: open_in(engine, &home, room)?, home })
}

impl Generations for FsGenerations {
    fn current(&self) -> Arc<dyn KvBackend> {
        self.state.lock().current.clone()
    }

    fn number(&self) -> u64 {
        self.state.lock().named.current.map_or(0, |(number, _)| number)
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        let mut state = self.state.lock();
        if let (None, Some((number, engine))) = (&state.next, state.named.next) {
            state.next = Some(Rewritable::new(open_at(&self.dir, number, engine, self.room.clone())?));
        }
        Ok(state.next.clone().map(|next| next as Arc<dyn KvBackend>))
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.begin_with(self.engine)
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.next()?;
        let mut state = self.state.lock();
        let next = state.next.clone().ok_or(KvError::Closed)?;
        next.sync()?;
        next.home().sync()?;
        self.name(&mut state, |named| named.current = named.next.take())?;
        state.next = None;
        std::mem::replace(&mut state.current, next.clone()).home().abandon();
        Ok(next)
    }

    fn discard(&self) -> Result<(), KvError> {
        let mut state = self.state.lock();
        let Some((number, _)) = state.named.next else { return Ok(()) };
        self.name(&mut state, |named| named.next = None)?;
        match state.next.take() {
            Some(next) => next.home().abandon(),
            None => Home::new(&self.dir.join(number.to_string())).abandon(),
        }
        Ok(())
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        let mut open = self.open_saved.lock();
        let Some((number, engine)) = self.state.lock().named.saved else { return Ok(None) };
        if let Some(shared) =
            open.as_ref().filter(|open| open.number == number).and_then(|open| open.engine.upgrade())
        {
            return Ok(Some(shared));
        }
        let began = Instant::now();
        let Open { engine, home } = loop {
            match open_at(&self.dir, number, engine, None) {
                Err(KvError::Locked { .. }) if began.elapsed() < CLOSE_PATIENCE => {}
                opened => break opened?,
            }
        };
        // A reader of the checkpoint before this one keeps its entry until `name_saved` has taken it.
        if open.as_ref().is_none_or(|open| open.engine.strong_count() == 0) {
            *open = Some(OpenSaved { number, engine: Arc::downgrade(&engine), home: Arc::downgrade(&home) });
        }
        Ok(Some(engine))
    }

    fn saved_ms(&self) -> Option<u64> {
        let (number, _) = self.state.lock().named.saved?;
        // The directory changes when the engine creates its files, which is after the rows' view was taken.
        let changed = fs::metadata(self.dir.join(number.to_string())).ok()?.modified().ok()?;
        u64::try_from(changed.duration_since(UNIX_EPOCH).ok()?.as_millis()).ok()
    }

    fn spare(&self) -> u64 {
        self.room.as_ref().and_then(|room| room.spare()).unwrap_or(u64::MAX)
    }

    fn save(&self, view: &dyn KvRead) -> Result<(), KvError> {
        // A copy that cannot fit would only take the room of new batches. It has no free pages, so it can be far smaller.
        let mut kept = self.current().disk_bytes();
        if kept > self.spare() {
            kept = kept.min(2 * total_footprint(view)?);
        }
        let margin = FOR_WRITERS.min(self.spare_beyond(kept)? / 4);
        let (number, copy) = self.fill(self.engine, &|engine| self.copy_leaving(margin, view, engine))?;
        // Readers open it as soon as it has its name.
        drop(copy);
        self.name_saved(Some((number, self.engine)))
    }

    fn save_instead(&self, view: &dyn KvRead) -> Result<(), KvError> {
        match self.save(view) {
            Err(KvError::Low { .. }) => total_footprint(view)?,
            saved => return saved,
        };
        if self.state.lock().named.saved.is_none() {
            return Err(KvError::NoCheckpoint);
        }
        self.name_saved(None)?;
        self.save_instead(view)
    }

    fn file_bytes(&self) -> FileBytes {
        let named = self.state.lock().named.clone();
        let bytes = |place: Option<(u64, Engine)>| {
            usage::of_folder(&self.dir.join(place?.0.to_string())).ok().map(|usage| usage.bytes)
        };
        FileBytes {
            rows: bytes(named.current).unwrap_or_else(|| self.current().disk_bytes()),
            checkpoint: bytes(named.saved).unwrap_or(0),
        }
    }

    fn rewrite(&self, live_bytes: u64, is_cancelled: &dyn Fn() -> bool) -> Result<(), KvError> {
        let (rows, engine) = {
            let state = self.state.lock();
            (state.current.clone(), state.named.current.map_or(self.engine, |(_, engine)| engine))
        };
        let is_replaced = |state: &State| !Arc::ptr_eq(&state.current, &rows);
        let margin = FOR_WRITERS.min(self.spare_beyond(live_bytes.saturating_mul(2))? / 4);
        // `CURRENT` names the copy only once it is complete. After a crash before that, the next opening removes it.
        let (number, copy) = self.fill(engine, &|_| Ok(()))?;
        rows.rewrite(Rewrite {
            copy,
            room: self.room.clone(),
            margin,
            is_cancelled: &|| is_cancelled() || is_replaced(&self.state.lock()),
            install: &|swap| {
                let mut state = self.state.lock();
                if is_replaced(&state) {
                    return Err(KvError::Closed);
                }
                self.name(&mut state, |named| named.current = Some((number, engine)))?;
                swap();
                Ok(())
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv::WriteBatch;
    use std::cell::Cell;

    thread_local! {
        /// No file system fails just this call on request.
        pub(super) static SYNC_FAILS: Cell<bool> = const { Cell::new(false) };
    }

    #[test]
    fn while_a_restore_cannot_sync_its_directory_both_generations_stay() {
        for (power_cut, want) in [(true, "old"), (false, "new")] {
            let temporary = tempfile::tempdir().unwrap();
            let dir = temporary.path();
            let engine = Engine::default();
            let restore = |value: &'static str| {
                let mut batch = WriteBatch::new();
                batch.put(Table::Rows, "key", value);
                FsGenerations::replace(dir, engine, |_| Ok(()), |rows| rows.commit(batch))
            };
            restore("old").unwrap();
            let before = fs::read(dir.join(CURRENT)).unwrap();
            SYNC_FAILS.set(true);
            assert!(matches!(restore("new"), Err(KvError::Undecided { .. })));
            drop(FsGenerations::open(dir, engine, None));
            SYNC_FAILS.set(false);
            if power_cut {
                fs::write(dir.join(CURRENT), before).unwrap();
            }
            let rows = FsGenerations::open(dir, engine, None).unwrap();
            assert_eq!(rows.current().get(Table::Rows, b"key").unwrap().unwrap(), want);
            assert_eq!(names(dir).unwrap().len(), 2, "the other one is cleared away");
        }
    }

    #[test]
    fn a_rewrite_that_cannot_sync_its_directory_keeps_both_generations_and_ends_writing() {
        for power_cut in [true, false] {
            let temporary = tempfile::tempdir().unwrap();
            let dir = temporary.path();
            let engine = Engine::default();
            let rows = FsGenerations::open(dir, engine, None).unwrap();
            let mut batch = WriteBatch::new();
            batch.put(Table::Rows, "key", "value");
            rows.current().commit(batch.clone()).unwrap();
            let before = fs::read(dir.join(CURRENT)).unwrap();
            SYNC_FAILS.set(true);
            assert!(matches!(rows.rewrite(0, &|| false), Err(KvError::Undecided { .. })));
            SYNC_FAILS.set(false);
            assert!(matches!(rows.current().commit(batch), Err(KvError::ReadOnly { .. })));
            assert!(matches!(rows.current().sync(), Err(KvError::ReadOnly { .. })));
            drop(rows);
            if power_cut {
                fs::write(dir.join(CURRENT), before).unwrap();
            }
            let rows = FsGenerations::open(dir, engine, None).unwrap();
            assert_eq!(rows.current().get(Table::Rows, b"key").unwrap().unwrap(), "value");
        }
    }
}
