//! The entry point for the fuzzer. It returns whether its input was accepted, and panics if an invariant is broken.

use http::HeaderMap;

use crate::headers::{extract, inject};

/// The trace context of a request reaches an outbound request unchanged.
#[must_use]
pub fn context(headers: &HeaderMap) -> bool {
    let Some(context) = extract(headers) else { return false };
    let mut outbound = HeaderMap::new();
    inject(&context, &mut outbound);
    assert_eq!(extract(&outbound), Some(context));
    true
}
