//! The cache that all tests share with `cargo xtask demo`, so that each guest is compiled once.
//!
//! It is the user's own numax cache. Its entries are named by their content. A test of the cache uses its own folder.

use std::env;
use std::path::PathBuf;

/// The value of `XDG_CACHE_HOME` for a program that a test starts with another `HOME`.
#[must_use]
pub fn cache_home() -> PathBuf {
    let folder = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    folder("XDG_CACHE_HOME").unwrap_or_else(|| folder("HOME").unwrap_or_else(env::temp_dir).join(".cache"))
}

/// The folder of compiled code in that cache, for an engine that a test creates.
#[must_use]
pub fn code_cache() -> PathBuf {
    cache_home().join("numax/code")
}
