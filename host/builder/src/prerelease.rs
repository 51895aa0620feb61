//! Go projects that pin the SDK of the pre-release commit 57b55d5. Their components need that commit's WIT.

use crate::BuildError;
use crate::wit::{Wit, internal};
use numax_runtime::PRERELEASE_WIT;
use wit_parser::{PackageId, Resolve};

/// Only that SDK has this package, and each of its handlers uses it. Go keeps package names in the binary.
const GO_PACKAGE: &[u8] = b"numax.dev/sdk/internal/slot/";

const EVERYTHING: &str = "
world everything {
  include imports;
  export lifecycle;
  export tick-handler;
  export change-handler;
  export peer-handler;
  export message-handler;
  export wasi:http/incoming-handler@0.2.12;
  export wasi:cli/run@0.2.12;
}";

/// Whether a core module was compiled with the pre-release Go SDK.
pub(crate) fn is_go_module(core: &[u8]) -> bool {
    core.windows(GO_PACKAGE.len()).any(|window| window == GO_PACKAGE)
}

/// Like [`Wit::resolve`], for the pre-release package.
pub(crate) fn resolve() -> Result<(Resolve, PackageId), BuildError> {
    let mut resolve = Resolve::default();
    for (name, text) in Wit.files().filter(|(name, _)| name.starts_with("deps/")) {
        resolve.push_source(name, text).map_err(internal)?;
    }
    let source = format!("{PRERELEASE_WIT}{EVERYTHING}");
    let package = resolve.push_source("prerelease.wit", &source).map_err(internal)?;
    Ok((resolve, package))
}
