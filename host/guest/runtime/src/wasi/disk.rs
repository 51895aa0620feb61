//! Guests do not fill a disk, which the datastore may be on: their files stop growing while a reserve is still free.
//!
//! The file system is asked how much is free: a count of bytes would miss files that are removed and still open. Only what a module's
//! folders hold before it first changes them is counted, or each start would give it half of the rest. Modules have [shares](super::folder_share) of that room.

use super::folder_share::{Count, FilesInUse, Standing, usage};
use crate::backend::Backend;
use crate::grant::{ModuleGrant, Quota, REST, by_disk, usual_reserve, writable_folders};
use numax_os::files::{Space, files_left, is_copy_on_write, sync_file_system};
use numax_os::usage::Usage;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

/// Files that can still be made. Empty ones use these up, and no bytes.
const FILES: u64 = 1000;

/// Where free space [shows writes late](is_copy_on_write), a module adds one part in so many of what is left before they are synced, and at
/// least so many bytes.
const PARTS_FOR_UNSYNCED: u64 = 16;
const UNSYNCED: u64 = 1 << 20;

/// Bytes of removed files that a reader may keep open however full their disk is.
const KEPT: u64 = 8 << 20;

/// What guests' files leave free.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskReserve {
    /// The operator's number, for every disk.
    pub(crate) set: Option<u64>,
    /// The datastore's disk when the node started.
    pub(crate) datastore: Option<Space>,
    /// Bytes that the datastore had then.
    pub(crate) stored: u64,
}

impl DiskReserve {
    /// For a module that shares so much of the datastore's disk with the rows, which have `stored` bytes now.
    fn of(&self, disk: Space, shared: u64, stored: u64) -> u64 {
        // The rows of modules are held to shares of that disk, which files must not have taken before.
        let for_rows = self.datastore.filter(|then| then.device == disk.device);
        let for_rows = for_rows.map_or(0, |then| then.free.max(shared) / 2);
        let for_rows = for_rows.saturating_sub(stored.saturating_sub(self.stored));
        self.set.unwrap_or(usual_reserve(disk).max(for_rows))
    }

    /// What is free of the datastore's disk, with what these folders hold there; none if they cannot be counted now. Blocking.
    fn shared(&self, folders: &[PathBuf]) -> Option<u64> {
        let Some(datastore) = self.datastore.filter(|_| self.set.is_none()) else { return Some(0) };
        let Some((disk, there)) = by_disk(folders).remove(&datastore.device) else { return Some(0) };
        Some(disk.free.saturating_add(usage(&there)?.bytes).min(datastore.total))
    }
}

/// What is known of one module's folders.
#[derive(Debug, Default)]
struct DiskShare {
    /// [`DiskReserve::shared`].
    bytes: OnceLock<u64>,
    /// Bytes of the datastore, and until when they are not counted again.
    stored: Mutex<Option<(u64, Instant)>>,
    /// By device.
    counts: Mutex<BTreeMap<u64, Count>>,
    /// By device, the bytes that were booked when its free space last showed them all.
    shown: Mutex<BTreeMap<u64, u64>>,
}

impl DiskShare {
    /// Bytes of the datastore, as fresh as they can be without most of a thread's time going into the count. Blocking.
    fn stored(&self, backend: &dyn Backend) -> u64 {
        let mut known = self.stored.lock();
        let began = Instant::now();
        known.take_if(|(_, until)| *until <= began);
        known.get_or_insert_with(|| (backend.stored(), Instant::now() + REST * began.elapsed())).0
    }

    /// The disk as it is after a `sync`, if that may hide much of what is `left`, now that so many bytes are `booked`. Blocking.
    fn settled(
        &self,
        disk: Space,
        left: u64,
        booked: u64,
        sync: impl FnOnce() -> Option<Space>,
    ) -> Option<Space> {
        // Held meanwhile, so that the module's other calls wait.
        let mut shown = self.shown.lock();
        let shown = shown.entry(disk.device).or_default();
        if booked.saturating_sub(*shown) <= UNSYNCED.max(left / PARTS_FOR_UNSYNCED) {
            return Some(disk);
        }
        sync().inspect(|_| *shown = booked)
    }
}

/// What one version of a module uses of the disks of its folders.
pub(crate) struct DiskUsage {
    grant: Arc<ModuleGrant>,
    share: DiskShare,
    /// Shared by all versions.
    pub(crate) files: Arc<FilesInUse>,
}

impl DiskUsage {
    pub(crate) fn new(grant: Arc<ModuleGrant>, files: Arc<FilesInUse>) -> DiskUsage {
        DiskUsage { grant, share: DiskShare::default(), files }
    }
}

/// [`DiskReserve::shared`] for a module, counted when that is first asked. Until a count succeeds it leaves no room.
pub(crate) async fn shared(module: &Arc<DiskUsage>, reserve: DiskReserve) -> u64 {
    if let Some(bytes) = module.share.bytes.get() {
        return *bytes;
    }
    let count = move |module: &DiskUsage| {
        let known = &module.share.bytes;
        let bytes =
            known.get().copied().or_else(|| reserve.shared(&writable_folders(module.grant.policy())))?;
        Some(*known.get_or_init(|| bytes))
    };
    counting(module.clone(), count).await.flatten().unwrap_or(u64::MAX)
}

/// Counts a module's files while it moves none. Its calls wait for the lock, and not on threads; the count holds that, since it goes on
/// when its call is dropped.
async fn counting<T: Send + 'static>(
    module: Arc<DiskUsage>,
    count: impl FnOnce(&DiskUsage) -> T + Send + 'static,
) -> Option<T> {
    let still = module.files.changing.clone().write_owned().await;
    let count = move || {
        let _still = still;
        count(&module)
    };
    numax_tasks::spawn_blocking(count).await.ok()
}

/// Whether the module may add to its folders. A handle does not say which of them it is in, so all must have room.
pub(crate) async fn has_room(
    module: Arc<DiskUsage>,
    backend: Arc<dyn Backend>,
    reserve: DiskReserve,
) -> bool {
    let shared = shared(&module, reserve).await;
    let look = move |of: &DiskUsage, may_count| {
        look(of, |disk| reserve.of(disk, shared, of.share.stored(&*backend)), may_count)
    };
    let glance = look.clone();
    let of = module.clone();
    let has_room = match numax_tasks::spawn_blocking(move || glance(&of, false)).await {
        Ok(Err(Lack::Uncounted)) => counting(module.clone(), move |of| look(of, true)).await == Some(Ok(())),
        seen => matches!(seen, Ok(Ok(()))),
    };
    if !has_room {
        module.grant.exceeded(Quota::Disk);
    }
    has_room
}

/// Whether the module may open another file. By keeping each version of one that a neighbour replaces, a mere reader could fill the disk.
pub(crate) async fn may_keep_more(
    module: Arc<DiskUsage>,
    backend: Arc<dyn Backend>,
    reserve: DiskReserve,
) -> bool {
    let read = Vec::from_iter(
        module.grant.policy().fs().iter().filter(|folder| !folder.write).map(|folder| folder.path()),
    );
    if read.is_empty() || module.grant.folder_disks().is_empty() {
        return true;
    }
    let look = move || {
        let keeps_too_much = by_disk(&read)
            .into_values()
            .filter(|(disk, _)| module.grant.folder_disks().writers(*disk) > 0)
            .any(|(disk, _)| {
                let kept = module.files.count(&[], disk.device).unwrap_or_default().bytes;
                kept > KEPT
                    && kept > disk.free.saturating_sub(reserve.of(disk, 0, module.share.stored(&*backend)))
            });
        if keeps_too_much {
            module.grant.exceeded(Quota::Disk);
        }
        !keeps_too_much
    };
    numax_tasks::spawn_blocking(look).await.unwrap_or(false)
}

/// Why a module may not add to its folders.
#[derive(Debug, PartialEq, Eq)]
enum Lack {
    Room,
    /// Only a count can tell, which stops all changes of its files.
    Uncounted,
}

/// Whether all its folders are sure to have room. Blocking.
fn look(module: &DiskUsage, reserve: impl Fn(Space) -> u64, may_count: bool) -> Result<(), Lack> {
    let counts = || module.share.counts.lock();
    for (device, (disk, folders)) in by_disk(&writable_folders(module.grant.policy())) {
        let files = folders.iter().find_map(|folder| files_left(folder)).unwrap_or(u64::MAX);
        let left = |disk: Space| disk.free.checked_sub(reserve(disk)).ok_or(Lack::Room);
        let sync = || match folders.iter().find(|folder| is_copy_on_write(folder)) {
            Some(folder) => sync_file_system(folder).and_then(|()| Space::of(folder)).ok(),
            None => Some(disk),
        };
        let settled = module.share.settled(disk, left(disk)?, module.files.booked().bytes, sync);
        let bytes = left(settled.ok_or(Lack::Room)?)?;
        let files = files.checked_sub(FILES).ok_or(Lack::Room)?;
        let own = &module.files;
        let quota = module.grant.account().cap(disk.total);
        let now = Standing { left: Usage { bytes, files }, booked: own.booked(), quota };
        let is_alone = quota == u64::MAX
            && module.grant.folder_disks().modules < 2
            && module.grant.folder_disks().writers(disk) < 2;
        let last = counts().get(&device).copied();
        if is_alone || last.is_some_and(|last| last.allows(now)) {
            continue;
        }
        if last.is_some_and(|last| last.rests()) {
            return Err(Lack::Room);
        }
        if !may_count {
            return Err(Lack::Uncounted);
        }
        // A guest can make a count fail, by taking all descriptors for a moment.
        let count =
            Count::new(now, || own.count(&folders, device).unwrap_or(Usage { bytes: u64::MAX, files: 0 }));
        counts().insert(device, count);
        if !count.allows(now) {
            return Err(Lack::Room);
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grant::FolderDisks;
    use numax_policy::Policy;

    #[test]
    fn files_leave_the_datastore_half_of_what_was_free() {
        let disk = Space { free: 600, total: 800, device: 1 };
        let reserve = DiskReserve { set: None, datastore: Some(disk), stored: 50 };
        assert_eq!(reserve.of(Space { free: 10, ..disk }, 0, 0), 300);
        assert_eq!(
            [130, 700].map(|stored| reserve.of(disk, 0, stored)),
            [220, 100],
            "less what it has taken"
        );
        assert_eq!(reserve.of(disk, 700, 0), 350);
        assert_eq!(reserve.of(Space { device: 2, ..disk }, 700, 0), 100);
        assert_eq!(DiskReserve { set: Some(7), ..reserve }.of(disk, 700, 0), 7);
    }

    #[test]
    fn a_disk_that_shows_writes_late_is_not_filled() {
        let share = DiskShare::default();
        let mut disk = Space { free: 1000 << 20, total: 0, device: 1 };
        let written = (0..1000).take_while(|mib| {
            let synced = Space { free: (1000 - mib) << 20, ..disk };
            disk = share.settled(disk, disk.free - (500 << 20), mib << 20, || Some(synced)).unwrap();
            disk.free > 500 << 20
        });
        assert!((500..=502).contains(&written.count()));
    }

    #[test]
    fn rows_have_half_of_a_disk_with_a_folder_to_write_in() {
        let folder = tempfile::tempdir().unwrap();
        let disks = FolderDisks::default();
        let disk = Space { total: 800, ..Space::of(folder.path()).unwrap() };
        for (write, left) in [(false, 800), (true, 400)] {
            let grant = format!("fs = [{{ host = {:?}, guest = '/d', write = {write} }}]", folder.path());
            disks.add(
                "test",
                &Policy::parse(&format!("version = 1\n[capabilities]\n{grant}"), "test").unwrap(),
            );
            assert_eq!(disks.left_for_rows(disk), left);
        }
        assert_eq!(disks.left_for_rows(Space { device: !disk.device, ..disk }), 800);
    }

    #[test]
    fn a_module_with_its_share_leaves_the_rest_to_its_neighbour() {
        let disks = Arc::<FolderDisks>::default();
        let module = |name: &str, words: u64, disks: &Arc<FolderDisks>| {
            let folder = tempfile::tempdir().unwrap();
            let noise = Vec::from_iter((0..words).flat_map(|_| rand::random::<u64>().to_le_bytes()));
            std::fs::write(folder.path().join("file"), noise).unwrap();
            let grant = format!("fs = [{{ host = {:?}, guest = '/d', write = true }}]", folder.path());
            let policy = Policy::parse(&format!("[capabilities]\n{grant}"), "test").unwrap();
            disks.add(name, &policy);
            let grant = ModuleGrant::new(name.to_owned(), policy, None).beside(disks.clone());
            (DiskUsage::new(grant.into(), Arc::default()), folder)
        };
        let has_room = |(module, _): &(_, _)| look(module, |disk| disk.free - 100_000, true).is_ok();
        let large = module("large", 100_000, &disks);
        assert!(has_room(&large), "it is alone");
        assert!(!has_room(&module("large", 100_000, &FolderDisks::of(2).into())));
        let small = module("small", 1000, &disks);
        assert_eq!([&large, &small].map(has_room), [false, true]);
        // No count would make room on a full disk.
        let (new, _folder) = module("new", 0, &disks);
        assert_eq!(look(&new, |_| u64::MAX, false), Err(Lack::Room));
        assert_eq!(look(&new, |_| 0, false), Err(Lack::Uncounted));
    }
}
