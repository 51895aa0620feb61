//! The extra state of a core module's instance.

use wasmtime_wasi::p1::WasiP1Ctx;

/// What the ABI needs to know beside the policy.
#[derive(Clone, Default)]
pub(crate) struct LegacySettings {
    /// The answer of `module_id`.
    pub(crate) id: String,
    /// Whether `host_log` makes a log record instead of a line on standard error.
    pub(crate) structured_log: bool,
}

/// The shim's part of a store.
pub(crate) struct LegacyState {
    pub(crate) wasi: WasiP1Ctx,
    pub(crate) settings: LegacySettings,
    /// The monotonic clock at the first call of `time_monotonic`, in nanoseconds.
    pub(crate) first_reading: Option<u64>,
}
