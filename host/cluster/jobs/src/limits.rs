//! How large and how many jobs may be.

/// Bytes of a payload. It is read for each attempt, so larger data belongs in a value or a file that the payload names.
pub const MAX_PAYLOAD_BYTES: usize = 64 << 10;

/// Bytes of a job's key, as for the name of a lock.
pub const MAX_KEY_BYTES: usize = 1024;

/// The longest delay: 366 days. A longer one is most likely a point in time, or in the wrong unit.
pub const MAX_DELAY_MS: u64 = 366 * 24 * 3_600_000;

/// Queues of one module. Each has its own series in the metrics.
pub const MAX_QUEUES: usize = 64;

/// Stored jobs of one module. Every node keeps an entry for each in memory: 24 bytes if it is due much later, and else about 150.
pub const MAX_STORED_JOBS: u64 = 1_000_000;
