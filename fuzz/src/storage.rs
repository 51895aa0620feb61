//! The write-ahead log, and seeds for snapshot files. `host/data/replica/src/log/mod.rs` describes the log's format.

use crate::data::{open, turn};
use bytes::Bytes;
use numax_replica::at_rest::{LOG, salvage};
use numax_store::{Disk, DiskFile, MemDisk, Table};
use std::sync::Arc;

/// A frame starts with a length and a checksum.
const FRAME_HEAD: usize = 8;

/// The disk of a stopped datastore after some turns, and its only log segment.
fn disk_after(turns: usize) -> (Arc<MemDisk>, Arc<dyn DiskFile>) {
    let disk = Arc::new(MemDisk::default());
    let mut core = open(1, disk.clone()).unwrap();
    for _ in 0..turns {
        turn(&mut core);
    }
    drop(core);
    let segment = disk.open_append("log/0000000000000000.seg").unwrap();
    (disk, segment)
}

fn segment_after(turns: usize) -> Bytes {
    let (_, segment) = disk_after(turns);
    segment.read_at(0, segment.len().unwrap().try_into().unwrap()).unwrap()
}

/// Reads a log as `numax repair` and a starting node do. A log that opens once must open again with the same batches.
fn recover(disk: Arc<MemDisk>) -> bool {
    let mut records = 0;
    let _ = salvage(&*disk, LOG, |_, _| records += 1);
    let Ok(vector) = open(1, disk.clone()).map(|core| core.vector().clone()) else { return false };
    let mut core = open(1, disk).unwrap();
    assert_eq!(core.vector().clone(), vector);
    turn(&mut core);
    records > 0
}

/// The input is a whole segment file.
pub(crate) fn segment(input: Bytes) -> bool {
    let (disk, segment) = disk_after(0);
    segment.truncate(0).unwrap();
    segment.append(&input).unwrap();
    recover(disk)
}

pub(crate) fn segment_seeds() -> Vec<Bytes> {
    vec![segment_after(2)]
}

/// The input is one record. It gets a correct checksum, which a fuzzer cannot guess.
pub(crate) fn record(input: Bytes) -> bool {
    let (disk, segment) = disk_after(0);
    let position = segment.len().unwrap().to_le_bytes();
    let length = u32::try_from(input.len()).unwrap().to_le_bytes();
    let checksum = crc32c::crc32c(&[&position[..], &length, &input].concat()).to_le_bytes();
    segment.append(&[&length[..], &checksum, &input].concat()).unwrap();
    recover(disk)
}

/// A batch, and two node-local writes: a put and a delete.
pub(crate) fn record_seeds() -> Vec<Bytes> {
    let batch = segment_after(1).slice(segment_after(0).len() + FRAME_HEAD..);
    vec![batch, Bytes::from_static(b"\x04\x02\x01\x03key\x05value\x00\x03old")]
}

pub(crate) fn export_seeds() -> Vec<Bytes> {
    vec![Bytes::from_static(include_bytes!("../../host/backup/snapshots/tests/golden/portable-1.numaxpak"))]
}

/// One row of each table.
pub(crate) fn chunk_seeds() -> Vec<Bytes> {
    vec![Table::ALL.map(|table| [&[table as u8][..], b"\x03key\x05value"].concat()).concat().into()]
}
