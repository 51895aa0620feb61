//! Why there is no answer, as RFC 9457 writes it.

use serde::{Deserialize, Serialize};

/// Why a node did not do what it was asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{detail}")]
pub struct Problem {
    /// As HTTP has it.
    pub status: u16,
    /// What is wrong, and what to do.
    pub detail: String,
}

impl Problem {
    /// What was asked cannot be.
    #[must_use]
    pub fn usage(detail: impl Into<String>) -> Self {
        Self { status: 400, detail: detail.into() }
    }

    /// There is no such thing.
    #[must_use]
    pub fn absent(detail: impl Into<String>) -> Self {
        Self { status: 404, detail: detail.into() }
    }

    /// The request conflicts with the node's current state.
    #[must_use]
    pub fn conflict(detail: impl Into<String>) -> Self {
        Self { status: 409, detail: detail.into() }
    }

    /// The request is well-formed, but its content is invalid.
    #[must_use]
    pub fn invalid(detail: impl Into<String>) -> Self {
        Self { status: 422, detail: detail.into() }
    }

    /// The node cannot do it now.
    #[must_use]
    pub fn unavailable(detail: impl Into<String>) -> Self {
        Self { status: 503, detail: detail.into() }
    }
}

/// A failure that is the node's fault.
pub fn unavailable(error: impl std::fmt::Display) -> Problem {
    Problem::unavailable(error.to_string())
}

/// Runs blocking work whose failure is the node's fault, such as writing a file.
pub async fn blocking<T: Send + 'static, E: std::fmt::Display + Send + 'static>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, Problem> {
    numax_tasks::spawn_blocking(work).await.map_err(unavailable)?.map_err(unavailable)
}
