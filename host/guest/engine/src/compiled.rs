//! A compiled component, and how it is linked.

use crate::cache::Code;
use std::sync::{Arc, OnceLock};
use wasmtime::component::{Component, InstancePre, Linker};

/// Keeps a component for other modules with the same bytes.
pub type Loaded = Arc<OnceLock<Compiled>>;

/// A component as machine code.
#[derive(Clone)]
pub struct Compiled {
    pub(crate) component: Component,
    /// The core modules that it shares with other components, by the names under which it imports them.
    pub(crate) engines: Vec<(String, wasmtime::Module)>,
    /// Whether the cache had all of it.
    pub cached: bool,
}

impl Compiled {
    pub(crate) fn bytes(&self) -> usize {
        self.engines.iter().fold(self.component.bytes(), |all, (_, engine)| all + engine.bytes())
    }

    /// The component before it is linked.
    pub fn component(&self) -> &Component {
        &self.component
    }

    /// The component with everything that it imports.
    pub fn link<T>(&self, linker: &Linker<T>) -> wasmtime::Result<InstancePre<T>> {
        if self.engines.is_empty() {
            return linker.instantiate_pre(&self.component);
        }
        let mut own = linker.clone();
        self.offer(&mut own)?;
        own.instantiate_pre(&self.component)
    }

    /// The component with imports that trap.
    pub fn isolate<T>(&self) -> wasmtime::Result<InstancePre<T>> {
        let mut linker = Linker::new(self.component.engine());
        self.offer(&mut linker)?;
        linker.define_unknown_imports_as_traps(&self.component)?;
        linker.instantiate_pre(&self.component)
    }

    /// Gives a linker the engines that this component imports.
    pub(crate) fn offer<T>(&self, linker: &mut Linker<T>) -> wasmtime::Result<()> {
        let mut root = linker.root();
        self.engines.iter().try_for_each(|(name, module)| root.module(name, module))
    }
}
