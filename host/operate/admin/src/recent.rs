//! A text that is work to make, and that anybody may ask for without end.

use parking_lot::Mutex;
use std::time::Instant;

use bytes::Bytes;

/// It is kept for so many times as long as it took, so making it has about a tenth of a processor.
const KEEP: u32 = 10;

/// The last one, and until when it will do.
#[derive(Default)]
pub(crate) struct Recent(Mutex<Option<(Bytes, Instant)>>);

impl Recent {
    pub(crate) fn get(&self, make: impl FnOnce() -> String) -> Bytes {
        self.get_at(Instant::now, make)
    }

    fn get_at(&self, now: impl Fn() -> Instant, make: impl FnOnce() -> String) -> Bytes {
        let mut last = self.0.lock();
        let begun = now();
        if let Some((text, _)) = last.as_ref().filter(|(_, until)| begun < *until) {
            return text.clone();
        }
        let text = Bytes::from(make());
        *last = Some((text.clone(), begun + (now() - begun) * KEEP));
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;
    use std::time::Duration;

    #[test]
    fn a_text_is_made_again_after_ten_times_as_long_as_it_took() {
        let recent = Recent::default();
        let start = Instant::now();
        let ms = Cell::new(0);
        let texts = [0, 29, 30].map(|at| {
            ms.set(at);
            recent.get_at(|| start + Duration::from_millis(ms.get()), || ms.replace(at + 3).to_string())
        });
        assert_eq!(texts, ["0", "0", "30"]);
    }
}
