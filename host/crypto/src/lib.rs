//! Cryptography for guests, on existing crates.
