//! Links the imports that the node does not support to functions that trap.
//!
//! wasmtime's `define_unknown_imports_as_traps` does not fit. It hides a supported interface behind traps when the import names
//! another patch version, and it gives a new type to a resource that two interfaces share.

use super::inspect::linked_as;
use crate::error::{ImportReport, ImportStatus};
use crate::instance::Data;
use wasmtime::component::types::{ComponentFunc, ComponentItem};
use wasmtime::component::{Component, Linker, LinkerInstance, ResourceType};
use wasmtime::{Engine, Error, Result};

/// Bytes of an import's name in a trap's message. The guest chooses the name, and the message goes to the log.
const MAX_NAME: usize = 300;

/// The type of every unsupported resource. No function returns one, so a guest never has such a handle.
struct Unsupported;

/// A copy of `linker` that also has the trapped ones among `imports`.
pub(super) fn linker(
    linker: &Linker<Data>,
    component: &Component,
    imports: &[ImportReport],
) -> Result<Linker<Data>> {
    let mut linker = linker.clone();
    let engine = component.engine();
    let ty = component.component_type();
    let mut walk = Walk { engine, resources: Vec::new() };
    // In the component's order, in which a resource is declared before other interfaces use it.
    for (name, import) in ty.imports(engine) {
        // The engine adds imports of its own to some components.
        let Some(report) = imports.iter().find(|report| report.name == name) else { continue };
        let missing = match &report.status {
            ImportStatus::Trapped { only } if only.is_empty() => {
                walk.trap_all(&mut linker.allow_shadowing(true).root(), name, name, import.ty)?;
                continue;
            }
            ImportStatus::Trapped { only } => only.as_slice(),
            _ => &[],
        };
        let ComponentItem::ComponentInstance(interface) = import.ty else { continue };
        // Under the import's own version, these definitions would hide the supported functions.
        let linked = linked_as(name).filter(|_| !name.starts_with("numax:"));
        for (item, export) in interface.exports(engine) {
            match (export.ty, &linked) {
                (ComponentItem::Resource(resource), linked) => {
                    if walk.is_new(resource)
                        && let Some(linked) = linked
                    {
                        // This fails for a resource that the node has, which then stays as it is.
                        let _ = define_resource(&mut linker.allow_shadowing(false).instance(linked)?, item);
                    }
                }
                (ComponentItem::ComponentFunc(function), Some(linked))
                    if missing.iter().any(|it| it == item) =>
                {
                    let mut instance = linker.allow_shadowing(true).instance(linked)?;
                    define_function(&mut instance, item, &format!("{name}#{item}"), &function)?;
                }
                _ => {}
            }
        }
    }
    linker.allow_shadowing(false);
    Ok(linker)
}

/// One pass over the imports of a component.
struct Walk<'a> {
    engine: &'a Engine,
    /// The resources that have been declared so far.
    resources: Vec<ResourceType>,
}

impl Walk<'_> {
    /// False if the resource is another name for an earlier one. It then needs no definition, and keeps the earlier type.
    fn is_new(&mut self, resource: ResourceType) -> bool {
        let is_new = !self.resources.contains(&resource);
        self.resources.extend(is_new.then_some(resource));
        is_new
    }

    /// Defines `item` and all that it contains. `path` is its full name.
    fn trap_all(
        &mut self,
        parent: &mut LinkerInstance<'_, Data>,
        name: &str,
        path: &str,
        item: ComponentItem,
    ) -> Result<()> {
        match item {
            ComponentItem::ComponentFunc(function) => define_function(parent, name, path, &function),
            ComponentItem::Resource(resource) if self.is_new(resource) => define_resource(parent, name),
            ComponentItem::ComponentInstance(interface) => {
                let mut instance = parent.instance(name)?;
                let engine = self.engine;
                interface.exports(engine).try_for_each(|(name, export)| {
                    self.trap_all(&mut instance, name, &format!("{}#{name}", shortened(path)), export.ty)
                })
            }
            _ => Ok(()),
        }
    }
}

fn shortened(name: &str) -> &str {
    &name[..name.floor_char_boundary(MAX_NAME)]
}

fn define_resource(instance: &mut LinkerInstance<'_, Data>, name: &str) -> Result<()> {
    instance.resource(name, ResourceType::host::<Unsupported>(), |_, _| Ok(()))
}

fn define_function(
    instance: &mut LinkerInstance<'_, Data>,
    name: &str,
    path: &str,
    function: &ComponentFunc,
) -> Result<()> {
    let path = shortened(path).to_owned();
    let trap = move || {
        Error::msg(format!("it called {path}, which numax does not support (see docs/guides/other-hosts.md)"))
    };
    #[cfg(feature = "wasi-03")]
    if function.async_() {
        return instance
            .func_new_concurrent(name, move |_, _, _, _| Box::pin(std::future::ready(Err(trap()))));
    }
    #[cfg(not(feature = "wasi-03"))]
    let _ = function;
    instance.func_new(name, move |_, _, _, _| Err(trap()))
}
