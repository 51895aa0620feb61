//! The checksum of all replicated rows.
//!
//! A row that an engine lost looks like one that was removed, and a state transfer would remove it everywhere. So
//! each of the engine's batches carries this checksum, and it is verified before state is sent.

use numax_store::{KvError, KvRead, Table, for_each_row};

/// By how much the sum changes with a row's content. `key` is its key within the table.
pub(crate) fn change(key: &[u8], old: Option<&[u8]>, new: Option<&[u8]>) -> u64 {
    let key = crc32c::crc32c(key);
    let [old, new] = [old, new].map(|content| content.map_or(0, |content| mixed(key, content)));
    new.wrapping_sub(old)
}

/// What a row adds to the sum.
pub(crate) fn of_key(key: &[u8], content: &[u8]) -> u64 {
    change(key, None, Some(content))
}

fn mixed(key: u32, content: &[u8]) -> u64 {
    // Both sums are of 32 bits. Mixing them keeps rows from cancelling each other out.
    numax_crdt::mix(u64::from(key) << 32 | u64::from(crc32c::crc32c(content)))
}

/// The sum of all rows of an engine. Blocks, long.
pub(crate) fn of_all(rows: &dyn KvRead) -> Result<u64, KvError> {
    let mut sum = 0_u64;
    for_each_row(rows, Table::Rows, |key, value| {
        sum = sum.wrapping_add(of_key(&key, &value));
        Ok::<_, KvError>(())
    })?;
    Ok(sum)
}
