//! The most recent log records of this process, for the API. The program's log subscriber fills the buffer.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::{SystemTime, UNIX_EPOCH};

use numax_api_types::{Level, LogRecord};

/// The memory of the buffer, in bytes: about 1,500 ordinary records.
const CAPACITY: usize = 256 << 10;

/// Longer messages are truncated, so that one stack trace does not evict everything else.
const MAX_MESSAGE: usize = 16 << 10;

static BUFFER: Mutex<Buffer> = Mutex::new(Buffer { records: VecDeque::new(), bytes: 0 });

#[derive(Default)]
struct Buffer {
    records: VecDeque<LogRecord>,
    bytes: usize,
}

impl Buffer {
    fn push(&mut self, level: Level, module: Option<String>, mut message: String) {
        let size = |record: &LogRecord| size_of::<LogRecord>() + record.message.len();
        message.truncate(message.floor_char_boundary(MAX_MESSAGE));
        message.shrink_to_fit();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let time_ms = u64::try_from(now.as_millis()).unwrap_or_default();
        let seq = self.records.back().map_or(1, |last| last.seq + 1);
        let record = LogRecord { seq, time_ms, level, module, message };
        self.bytes += size(&record);
        self.records.push_back(record);
        while self.bytes > CAPACITY
            && let Some(oldest) = self.records.pop_front()
        {
            self.bytes -= size(&oldest);
        }
    }
}

/// Adds a record, and evicts the oldest ones if the buffer is full.
pub fn record(level: Level, module: Option<String>, message: String) {
    BUFFER.lock().push(level, module, message);
}

pub(crate) fn after(seq: u64) -> Vec<LogRecord> {
    let records = &BUFFER.lock().records;
    records.range(records.partition_point(|record| record.seq <= seq)..).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_buffer_keeps_the_newest_records() {
        let mut buffer = Buffer::default();
        (0..100).for_each(|_| buffer.push(Level::Info, None, "€".repeat(MAX_MESSAGE)));
        assert!(buffer.records.iter().map(|record| record.seq).eq(86..=100));
    }
}
