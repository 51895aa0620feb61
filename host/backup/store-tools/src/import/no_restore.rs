//! Maps that must not come back once they are removed, such as sessions.
//!
//! An app marks such a map with the field [`NO_RESTORE`]. An import skips it, an undo leaves it alone, and a node removes it when it
//! first opens a restored datastore. The mark is ordinary data, so it needs no policy and no clock, and every backup has it.

use std::collections::BTreeMap;

use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_crdt::{Key, Kind, Range};
use numax_replica::Replica;

use super::parse::{NewValue, Target};
use super::writer::{PAGE, Writer};

/// The name of the field that marks a map. Its value does not matter.
pub const NO_RESTORE: &str = "__nx/no-restore";

/// Removes every marked map, by writes that replicate. Returns their number, once the writes are durable.
pub fn remove_no_restore_maps(replica: &Replica) -> Result<u64, Problem> {
    let mut writer = Writer::new(replica);
    let mut removed = 0;
    let mut rest = Some(Range::default());
    while let Some(range) = rest {
        let page = writer.step(|draft| draft.keys(Kind::Map, &range, PAGE))?;
        for key in page.items {
            let key = Key::new(key).map_err(unavailable)?;
            if writer.step(|draft| draft.map_get(&key, NO_RESTORE.as_bytes()))?.is_some() {
                writer.write(Target { key, value: NewValue::Map(BTreeMap::new()) })?;
                removed += 1;
            }
        }
        writer.commit()?;
        rest = page.next.map(|last| range.behind(&last));
    }
    writer.finish()?;
    Ok(removed)
}
