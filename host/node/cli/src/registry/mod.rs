//! Modules in OCI registries: `numax push`, `numax pull`, and `oci://` in the place of a file.

#[cfg(feature = "oci")]
mod fetch;
#[cfg(feature = "oci")]
mod pull;
#[cfg(feature = "oci")]
mod push;

mod args;

use std::path::Path;

#[cfg(feature = "oci")]
pub(crate) use self::{fetch::resolve, pull::pull, push::push};
#[cfg(not(feature = "oci"))]
pub(crate) use absent::{pull, push, resolve};
pub(crate) use args::{ConnectArgs, PullArgs, PushArgs, RegistryArgs, Use};

pub(crate) fn is_reference(module: &Path) -> bool {
    module.to_str().is_some_and(|text| text.starts_with("oci://"))
}

#[cfg(not(feature = "oci"))]
mod absent {
    use numax_node::config::ModuleConfig;

    use super::{PullArgs, PushArgs, RegistryArgs, Use};
    use crate::exit::Failure;

    fn refuse() -> Result<(), Failure> {
        Err(Failure::usage("this numax was built without registries; build it with the Cargo feature `oci`"))
    }

    pub(crate) fn pull(_: &PullArgs) -> Result<(), Failure> {
        refuse()
    }

    pub(crate) fn push(_: &PushArgs) -> Result<(), Failure> {
        refuse()
    }

    pub(crate) fn resolve(_: &mut ModuleConfig, _: &RegistryArgs, _: Use<'_>) -> Result<(), Failure> {
        refuse()
    }
}
