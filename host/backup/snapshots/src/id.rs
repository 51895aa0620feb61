//! Names of snapshots: the time, to be sorted and read, and a part of the content's hash.

use numax_crdt::names::time;

/// `20261122T220501.123Z-1a2b3c4d`: sorted by name is sorted by time.
pub(crate) fn new(created_ms: u64, content: &blake3::Hash) -> String {
    format!("{}-{}", time_part(created_ms), content.to_hex().get(..8).unwrap_or_default())
}

/// The start of an id: `20261122T220501.123Z`.
pub(crate) fn time_part(ms: u64) -> String {
    time(ms).replace(['-', ':'], "")
}

/// Whether a name may be an id: it becomes the name of a folder and of objects.
pub(crate) fn is_valid(id: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
    !id.is_empty() && id.len() <= 64 && !id.starts_with('.') && id.chars().all(plain)
}

/// Whether a name has the form that [`new`] gives. This selects what to read; it never justifies a removal.
pub(crate) fn is_generated(id: &str) -> bool {
    const FORM: &[u8] = b"00000000T000000.000Z-00000000";
    let fits = |(byte, form): (u8, &u8)| if *form == b'0' { byte.is_ascii_hexdigit() } else { byte == *form };
    id.len() == FORM.len() && id.bytes().zip(FORM).all(fits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_names_of_folders() {
        let id = new(951_782_399_999, &blake3::hash(b"x"));
        assert!(is_generated(&id) && !is_generated("postgres"));
        assert!(is_valid(&id) && id.starts_with("20000228T235959.999Z-"), "{id}");
        for bad in ["", ".", "..", ".new-1", "a/b", "a\\b", "ü", &"a".repeat(65)] {
            assert!(!is_valid(bad), "{bad:?}");
        }
    }
}
