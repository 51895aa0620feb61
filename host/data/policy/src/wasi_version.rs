//! The versions of WASI that a policy can allow.

/// Which WASI a module may use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WasiVersion {
    /// WASI 0.2: the normal engine.
    #[default]
    P2,
    /// WASI 0.3: asynchronous components, on an engine of their own. They can import WASI 0.2 too.
    P3,
}

impl WasiVersion {
    /// The version that a component needs for an import or export, such as `wasi:http/types@0.3.0`.
    #[must_use]
    pub fn of(name: &str) -> Self {
        let is_async = name.starts_with("wasi:") && name.contains("@0.3.")
            || ["spin:key-value/", "spin:sqlite/sqlite@3.1", "spin:variables/"]
                .iter()
                .any(|package| name.starts_with(package));
        if is_async { Self::P3 } else { Self::P2 }
    }
}
