//! Reads and writes in a turn. A call that ends with [`DraftError::Miss`] can be repeated.

use bytes::Bytes;
use numax_crdt::{Key, Kind, limits::MAX_VALUE};
use numax_replica::{Draft, DraftError};

use crate::row::{Entry, Timed, VALUE, Window};
use crate::timer::{Timer, Uptime};

const KIND: Kind = Kind::EXPIRING;

/// The longest time to live and the longest window: 3,650 days. A longer one is most likely a point in time, or in the wrong unit.
pub const MAX_DURATION_MS: u64 = 3650 * 24 * 3_600_000;

/// The largest value. Its row also holds the deadline.
pub const MAX_VALUE_BYTES: usize = MAX_VALUE - size_of::<u64>();

/// The number of rows that are listed at once.
const PAGE: usize = 64;

fn duration(what: &str, ms: u64) -> Result<u64, DraftError> {
    if (1..=MAX_DURATION_MS).contains(&ms) {
        return Ok(ms);
    }
    Err(DraftError::Invalid(format!(
        "the {what} is {ms} ms; use a duration from 1 ms to {MAX_DURATION_MS} ms (3,650 days)"
    )))
}

pub(crate) fn current_window(window_ms: u64, now_ms: u64) -> Result<Window, DraftError> {
    Ok(Window::at(now_ms, duration("window", window_ms)?))
}

/// The value, unless it has expired.
///
/// # Errors
/// See [`DraftError`], as for every function here. A duration that is out of range is [`DraftError::Invalid`].
pub fn get(draft: &Draft, key: &Key, now_ms: u64) -> Result<Option<Timed>, DraftError> {
    let stored = draft.named_get(KIND, key, VALUE)?;
    Ok(stored.as_ref().and_then(Timed::decode).filter(|value| value.deadline_ms > now_ms))
}

/// Writes a value that expires after `ttl_ms`.
///
/// # Errors
/// See [`get`].
pub fn set(draft: &mut Draft, key: &Key, value: Bytes, ttl_ms: u64, now_ms: u64) -> Result<(), DraftError> {
    set_with_timer(draft, key, value, ttl_ms, now_ms, None)
}

/// Like [`set`]. With an `uptime`, it also writes a [`Timer`], which ends the value even if `now_ms` is ahead.
///
/// # Errors
/// See [`get`].
pub fn set_with_timer(
    draft: &mut Draft,
    key: &Key,
    value: Bytes,
    ttl_ms: u64,
    now_ms: u64,
    uptime: Option<Uptime>,
) -> Result<(), DraftError> {
    let deadline_ms = now_ms.saturating_add(duration("ttl", ttl_ms)?);
    let timer = uptime.map(|start| Timer { deadline_ms, duration_ms: ttl_ms, start });
    put(draft, key, &Timed { deadline_ms, value }, timer)
}

fn put(draft: &mut Draft, key: &Key, value: &Timed, timer: Option<Timer>) -> Result<(), DraftError> {
    if value.value.len() > MAX_VALUE_BYTES {
        let size = value.value.len();
        return Err(DraftError::Invalid(format!("value too large: {size}, the limit is {MAX_VALUE_BYTES}")));
    }
    // The timer comes first, so that a call that fails has written no value.
    if let Some(timer) = timer {
        draft.named_put(KIND, key, &Timer::name(VALUE), timer.encode())?;
    }
    draft.named_put(KIND, key, VALUE, value.encode())
}

/// Removes the value, and the counters of the windows that have not ended.
///
/// # Errors
/// See [`get`].
pub fn remove(draft: &mut Draft, key: &Key, now_ms: u64) -> Result<(), DraftError> {
    for window in open_windows(draft, key, now_ms)? {
        draft.named_remove(KIND, key, &window.name())?;
    }
    draft.named_remove(KIND, key, VALUE)
}

/// Adds to the counter of the current window, and returns its total.
///
/// # Errors
/// See [`get`].
pub fn increment(
    draft: &mut Draft,
    key: &Key,
    by: u64,
    window_ms: u64,
    now_ms: u64,
) -> Result<u64, DraftError> {
    if by == 0 {
        return count(draft, key, window_ms, now_ms);
    }
    draft.named_add(KIND, key, &current_window(window_ms, now_ms)?.name(), by)
}

/// Writes a [`Timer`] for the current window, unless that has a count already. Call it before an increment.
///
/// # Errors
/// See [`get`].
pub fn start_window_timer(
    draft: &mut Draft,
    key: &Key,
    window_ms: u64,
    now_ms: u64,
    start: Uptime,
) -> Result<(), DraftError> {
    let window = current_window(window_ms, now_ms)?;
    let name = window.name();
    if draft.named_sum(KIND, key, &name)? > 0 {
        return Ok(());
    }
    let timer = Timer { deadline_ms: window.end_ms, duration_ms: window_ms, start };
    draft.named_put(KIND, key, &Timer::name(&name), timer.encode())
}

/// The total of the current window.
///
/// # Errors
/// See [`get`].
pub fn count(draft: &Draft, key: &Key, window_ms: u64, now_ms: u64) -> Result<u64, DraftError> {
    draft.named_sum(KIND, key, &current_window(window_ms, now_ms)?.name())
}

/// Everything under a key that has not expired.
///
/// # Errors
/// See [`get`].
pub fn entry(draft: &Draft, key: &Key, now_ms: u64) -> Result<Entry, DraftError> {
    let total = |window: Window| Ok((window, draft.named_sum(KIND, key, &window.name())?));
    let counters =
        open_windows(draft, key, now_ms)?.into_iter().map(total).collect::<Result<_, DraftError>>()?;
    Ok(Entry { value: get(draft, key, now_ms)?, counters })
}

/// Replaces everything under a key, and keeps the given deadlines.
///
/// # Errors
/// See [`get`].
pub fn replace(draft: &mut Draft, key: &Key, entry: &Entry, now_ms: u64) -> Result<(), DraftError> {
    remove(draft, key, now_ms)?;
    for (window, total) in &entry.counters {
        draft.named_add(KIND, key, &window.name(), *total)?;
    }
    entry.value.as_ref().map_or(Ok(()), |value| put(draft, key, value, None))
}

fn open_windows(draft: &Draft, key: &Key, now_ms: u64) -> Result<Vec<Window>, DraftError> {
    let mut open = Vec::new();
    let mut rest = Some(Window::open_at(now_ms));
    while let Some(range) = rest {
        let page = draft.named_list(KIND, key, &range, PAGE)?;
        open.extend(page.items.iter().filter_map(|(name, _)| Window::parse(name)));
        rest = page.next.map(|last| range.behind(&last));
    }
    Ok(open)
}
