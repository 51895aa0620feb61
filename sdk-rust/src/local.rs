//! Values of this node alone: durable, ordered, never replicated. What a turn writes here and to replicated values is one
//! batch.

use crate::range::{many, pages};
use crate::{IntoValue, Pages, Range, Result, Value, host, turn};

/// The value of a key; `None` when there is none.
pub fn get(key: impl AsRef<str>) -> Result<Option<Value>> {
    Ok(host::local::get(key.as_ref())?.map(Value))
}

/// The values of these keys, in their order.
pub fn get_many(keys: impl IntoIterator<Item = impl Into<String>>) -> Result<Vec<Option<Value>>> {
    many(keys, |keys| Ok(host::local::get_many(keys)?.into_iter().map(|value| value.map(Value)).collect()))
}

/// Whether a key has a value.
pub fn contains(key: impl AsRef<str>) -> Result<bool> {
    Ok(host::local::contains(key.as_ref())?)
}

/// Writes a value.
///
/// # Errors
/// `Invalid` for a key beyond 8 KiB and a value beyond 1 MiB.
pub fn set(key: impl AsRef<str>, value: impl IntoValue) -> Result {
    Ok(host::local::set(key.as_ref(), &value.into_value()?)?)
}

/// Removes a key; nothing happens when there is none.
pub fn remove(key: impl AsRef<str>) -> Result {
    Ok(host::local::remove(key.as_ref())?)
}

/// Keys with their values.
pub fn entries(within: impl Into<Range>) -> Pages<'static, (String, Value)> {
    pages!(within.into(), |range| host::local::entries(range), entries, Value)
}

/// Removes the keys within a range, or as many as this turn still takes; false when some are left.
///
/// # Errors
/// `Denied` when the module may not write all that begins with the range's prefix.
pub fn clear(within: impl Into<Range>) -> Result<bool> {
    Ok(host::local::clear(&within.into())?)
}

/// Removes all keys within a range, in as many turns as it takes.
/// Beyond `ops_per_sec` it fails with `quota`; what it has committed stays removed, so call it again later.
///
/// # Errors
/// As [`clear`].
pub fn sweep(within: impl Into<Range>) -> Result {
    let within = within.into();
    while !clear(within.clone())? {
        turn::commit();
    }
    Ok(())
}
