//! Planted bugs, by which the simulator shows that it finds them.
//!
//! Without the feature `planted-bugs` they cannot be switched on, and the checks are compiled out.

use std::sync::Arc;

use numax_store::Disk;

/// A planted bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Planted {
    /// A process goes on under the origin of the one before it.
    OldOrigin,
    /// A process that finds its origin elsewhere goes on under it.
    Stubborn,

    /// Nothing is taken from an origin any more under which two contents were seen.
    Quarantine,
    /// Of concurrent writes to a register or a field only the greatest is kept.
    OnlyTheGreatest,
    /// A process begins without the heads that are on its disk.
    LostHeads,
    /// Batches do not wait for what their writer had seen.
    NoCausality,
    /// Batches of others are applied again when they come again.
    DoubleApply,
    /// A removal takes what is there at the commit, not what its caller saw.
    LateRemoval,
    /// What is written where there is nothing has the writer's time.
    Hasty,
    /// Positions in lists do not name who inserted.
    SamePlace,
    /// A node edits texts under the same client id for ever.
    NodeClient,
    /// An older program refuses batches that write to a family which it does not know (sets, here).
    Stranger,
    /// A state transfer keeps what the sender knows and does not have.
    KeptRows,
    /// A state transfer brings back what the receiver knows and does not have.
    TakenRows,
    /// The rows of a transfer take the place of the old ones after the first page.
    ByHalves,
    /// The vector moves with the first page of a transfer.
    VectorFirst,
    /// What comes during a transfer is not applied to what that has brought.
    NoTail,
    /// Node-local values that are written during a transfer are gone after it.
    HalfTurns,
    /// Pages are taken from nodes that know less than the ones before them did.
    AnySender,
    /// State is given away without a look whether all rows are there.
    Unchecked,
    /// A batch leaves before the node-local values of its turn are synced.
    EarlyLeave,
    /// The log forgets batches, and not where it begins.
    BareTrim,
    /// The log is not synced, though syncing says it succeeded.
    SkippedFsync,
    /// A record that is torn at the log's end stays there, and the next stands behind it.
    KeptTail,
    /// A group that could not be appended is answered as if it had been.
    AnsweredAnyway,
    /// Batches carry what the wall clock says, also when it was set back.
    BareClock,
    /// A receipt includes batches that are only in the log's buffer.
    UnwrittenReceipt,
    /// A receipt does not wait for the sync that the peer asked for.
    UnsyncedReceipt,
    /// A receipt includes the rows of an unfinished state transfer.
    TransferReceipt,
    /// A proposal gets the number of an undecided one.
    ReusedNumber,
    /// A proposal is resolved without its session's undecided batches.
    ResolvedWithoutLayer,
}

/// The disk, or one that forgets to do something to the log's files.
pub(crate) fn disk(disk: Arc<dyn Disk>, has_bug: impl Fn(Planted) -> bool) -> Arc<dyn Disk> {
    let forgets = Forgets { sync: has_bug(Planted::SkippedFsync), truncate: has_bug(Planted::KeptTail) };
    match forgets {
        Forgets { sync: false, truncate: false } => disk,
        forgets => Arc::new(forgetful::Forgetful(disk, forgets)),
    }
}

/// What a disk forgets.
#[derive(Debug, Clone, Copy)]
struct Forgets {
    sync: bool,
    truncate: bool,
}

mod forgetful {
    use bytes::Bytes;
    use numax_store::{Disk, DiskError, DiskFile};

    use super::{Arc, Forgets};

    /// A disk that forgets to do something to the log's files.
    pub(super) struct Forgetful<T: ?Sized>(pub Arc<T>, pub Forgets);

    fn forgetful(
        name: &str,
        file: Result<Arc<dyn DiskFile>, DiskError>,
        forgets: Forgets,
    ) -> Result<Arc<dyn DiskFile>, DiskError> {
        let log = name.starts_with(crate::log::DIR);
        file.map(|file| if log { Arc::new(Forgetful(file, forgets)) as Arc<dyn DiskFile> } else { file })
    }

    impl Disk for Forgetful<dyn Disk> {
        fn list(&self, dir: &str) -> Result<Vec<String>, DiskError> {
            self.0.list(dir)
        }
        fn create_dir(&self, dir: &str) -> Result<(), DiskError> {
            self.0.create_dir(dir)
        }
        fn create(&self, name: &str) -> Result<Arc<dyn DiskFile>, DiskError> {
            forgetful(name, self.0.create(name), self.1)
        }
        fn open_append(&self, name: &str) -> Result<Arc<dyn DiskFile>, DiskError> {
            forgetful(name, self.0.open_append(name), self.1)
        }
        fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
            self.0.rename(from, to)
        }
        fn remove(&self, name: &str) -> Result<(), DiskError> {
            self.0.remove(name)
        }
        fn sync_dir(&self, dir: &str) -> Result<(), DiskError> {
            self.0.sync_dir(dir)
        }
    }

    impl DiskFile for Forgetful<dyn DiskFile> {
        fn append(&self, bytes: &[u8]) -> Result<(), DiskError> {
            self.0.append(bytes)
        }
        fn read_at(&self, offset: u64, len: usize) -> Result<Bytes, DiskError> {
            self.0.read_at(offset, len)
        }
        fn sync(&self) -> Result<(), DiskError> {
            if self.1.sync { Ok(()) } else { self.0.sync() }
        }
        fn rewrite_from(&self, offset: u64) -> Result<(), DiskError> {
            self.0.rewrite_from(offset)
        }
        fn truncate(&self, len: u64) -> Result<(), DiskError> {
            if self.1.truncate { Ok(()) } else { self.0.truncate(len) }
        }
        fn len(&self) -> Result<u64, DiskError> {
            self.0.len()
        }
    }
}
