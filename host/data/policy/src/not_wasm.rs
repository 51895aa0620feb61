//! The error for bytes that cannot be loaded as WebAssembly.

use wasmparser::BinaryReaderError;

/// Why bytes are neither a component nor a core module.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotWasm {
    /// They are machine code that was compiled before.
    #[error("it is precompiled code, not WebAssembly")]
    Precompiled,
    /// They are something else, or damaged.
    #[error("{0}")]
    Corrupt(String),
    /// They would take much more memory than they have bytes.
    #[error("{0}")]
    TooLarge(String),
}

impl NotWasm {
    pub(crate) fn cut() -> Self {
        Self::Corrupt("it is truncated".into())
    }
}

impl From<BinaryReaderError> for NotWasm {
    fn from(error: BinaryReaderError) -> Self {
        Self::Corrupt(error.to_string())
    }
}
