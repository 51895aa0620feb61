//! What the crate promises: rows converge under every causal order and by merging, and the batch format is frozen.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test that fails may panic, also in its helpers")]

mod batch;
mod families;
mod history;
mod laws;
mod lists;
mod rows;
mod text;
mod text_cost;
mod text_lies;
mod text_memory;
mod text_order;
