//! A look at a block of headers (RFC 7541) that decodes none of them.

/// The entries of the static table that are no pseudo-headers.
const PLAIN: std::ops::RangeInclusive<usize> = 15..=61;

/// Whether a whole block may put a pseudo-header into the table.
pub(super) fn may_add_pseudo_header(mut block: &[u8]) -> bool {
    while !block.is_empty() {
        if skip_field(&mut block).is_none() {
            return true;
        }
    }
    false
}

/// None if it may add one, or cannot be read.
fn skip_field(block: &mut &[u8]) -> Option<()> {
    match block.first()? {
        // An entry of the table.
        0x80.. => integer(block, 7).map(drop),
        // A new entry.
        0x40.. => integer(block, 6).filter(|name| PLAIN.contains(name)).and_then(|_| skip_string(block)),
        // Another size of the table.
        0x20.. => integer(block, 5).map(drop),
        _ => {
            if integer(block, 4)? == 0 {
                skip_string(block)?;
            }
            skip_string(block)
        }
    }
}

fn skip_string(block: &mut &[u8]) -> Option<()> {
    let length = integer(block, 7)?;
    block.split_off(..length).map(drop)
}

/// One that begins in so many bits of the first byte.
fn integer(block: &mut &[u8], bits: u32) -> Option<usize> {
    let most = (1 << bits) - 1;
    let mut number = usize::from(*block.split_off_first()?) & most;
    if number < most {
        return Some(number);
    }
    for shift in [0, 7, 14] {
        let byte = *block.split_off_first()?;
        number += usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_entries_with_a_plain_name_of_the_static_table_are_harmless() {
        // POST, a path that is not kept, an entry from before, and a length that is kept.
        let harmless = [&[0x83, 0x04, 0x7f, 1][..], &[b'/'; 128], &[0xbe, 0x5c, 1, b'9']].concat();
        assert!(!may_add_pseudo_header(&harmless));
        // An authority, a name that is written out, one from before, and a value that is cut off.
        for last in [&[0x41, 1, b'x'][..], &[0x40, 1, b'n', 0], &[0x7e, 0], &[0x5c, 2, b'9']] {
            assert!(may_add_pseudo_header(&[&harmless, last].concat()), "{last:?}");
        }
    }
}
