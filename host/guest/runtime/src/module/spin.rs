//! Detects components that read the request headers which Spin adds.

/// The names of those headers, after `spin-`.
const NAMES: [&str; 8] = [
    "base-path",
    "client-addr",
    "component-route",
    "full-url",
    "matched-route",
    "path-info",
    "path-match-",
    "raw-component-route",
];

/// Whether a component contains one of the names. Imports do not tell: a Spin app may import nothing but WASI.
pub(super) fn uses_headers(component: &[u8]) -> bool {
    // `pin-` also finds the capitalized spelling that is usual in Go.
    memchr::memmem::find_iter(component, b"pin-").any(|at| {
        let before = &component[..at];
        let after = &component[at + 4..];
        let follows =
            |name: &&str| after.get(..name.len()).is_some_and(|it| it.eq_ignore_ascii_case(name.as_bytes()));
        matches!(before, [.., b's' | b'S']) && NAMES.iter().any(follows)
    })
}
