//! Recognises JavaScript components whose `crypto.subtle` can compute wrong values. SECURITY.md has the advisory.
//!
//! A JavaScript component contains its engine and the source text of its bundle, so a search for text is enough.

use memchr::memmem;

const WARNING: &str = "this JavaScript component uses crypto.subtle and was built by an earlier numax, so it can compute \
    wrong hashes and accept forged HMAC signatures; rebuild it with `numax build`, and see SECURITY.md";

/// In every component that has the fix: see `sdk-js/src/web/stable-bytes.js`.
const FIX_MARKER: &str = "numax-fix:stable-bytes";

/// An error message of the engine, and a class of every version of the SDK.
const ENGINE_AND_SDK: [&str; 2] = ["SubtleCrypto.digest: data", "NumaxError"];

/// What follows `subtle` in code that uses it, as esbuild prints that code. No message of the engine or SDK has one.
const USES: [&str; 6] = [".digest(", ".importKey(", ".importKey.bind(", ";", ",", " }"];

/// The warning for a component that numax built before the fix, if its code uses `crypto.subtle`.
#[must_use]
pub fn security_warning(component: &[u8]) -> Option<&'static str> {
    let contains = |text: &str| memmem::find(component, text.as_bytes()).is_some();
    let is_affected =
        ENGINE_AND_SDK.into_iter().all(contains) && !contains(FIX_MARKER) && uses_subtle(component);
    is_affected.then_some(WARNING)
}

fn uses_subtle(component: &[u8]) -> bool {
    const NAME: &[u8] = b"subtle";
    let mut continuations =
        memmem::find_iter(component, NAME).filter_map(|at| component.get(at + NAME.len()..));
    continuations.any(|rest| USES.iter().any(|text| rest.starts_with(text.as_bytes())))
}
