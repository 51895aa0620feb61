//! The terminal dashboard, `numax top`.
