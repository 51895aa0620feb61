//! The WASI and network state that all instances of a module share.

use crate::grant::ModuleGrant;
use crate::outbound::Resolver;
use crate::wasi::DiskUsage;
use std::sync::Arc;

pub(crate) struct ModuleState {
    pub(crate) resolver: Arc<Resolver>,
    pub(crate) disk: Arc<DiskUsage>,
}

impl ModuleState {
    /// The DNS cache and the open files carry over from the version `before` a reload.
    pub(super) fn new(grant: Arc<ModuleGrant>, before: Option<&ModuleState>) -> ModuleState {
        let (resolver, files) =
            before.map(|it| (it.resolver.clone(), it.disk.files.clone())).unwrap_or_default();
        ModuleState { resolver, disk: Arc::new(DiskUsage::new(grant, files)) }
    }
}
