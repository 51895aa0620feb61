//! The core instances of a component, and where each of their imports comes from.

use super::{Result, unknown};
use crate::snapshot::component as part;
use wasmparser::{BinaryReader, CanonicalFunction, ComponentAlias, ExternalKind, Instance, SectionLimited};

/// The definition of a core function, table, memory or global.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Item<'a> {
    /// An export of the instance of a module.
    Export { instance: u32, name: &'a str },
    /// An index into [`Graph::canonical`].
    Canonical(usize),
}

#[derive(Default)]
pub(super) struct Graph<'a> {
    pub(super) modules: Vec<&'a [u8]>,
    pub(super) instances: Vec<Instance<'a>>,
    /// The core functions that the component defines, such as lowered imports.
    pub(super) canonical: Vec<CanonicalFunction>,
    /// The core index spaces, interleaved.
    items: Vec<(ExternalKind, Item<'a>)>,
}

impl<'a> Graph<'a> {
    pub(super) fn read(sections: &[(u8, &'a [u8])]) -> Result<Self> {
        let mut graph = Graph::default();
        for &(id, data) in sections {
            let reader = BinaryReader::new(data, 0);
            match id {
                part::MODULE => graph.modules.push(data),
                part::CORE_INSTANCES => {
                    for instance in SectionLimited::new(reader)? {
                        graph.instances.push(instance?);
                    }
                }
                part::ALIASES => {
                    for alias in SectionLimited::new(reader)? {
                        if let ComponentAlias::CoreInstanceExport { kind, instance_index, name } = alias? {
                            graph.items.push((kind, graph.export(instance_index, name)?));
                        }
                    }
                }
                part::CANONICAL => {
                    for function in SectionLimited::new(reader)? {
                        let function = function?;
                        if !matches!(function, CanonicalFunction::Lift { .. }) {
                            graph.items.push((ExternalKind::Func, Item::Canonical(graph.canonical.len())));
                            graph.canonical.push(function);
                        }
                    }
                }
                _ => {}
            }
        }
        Ok(graph)
    }

    pub(super) fn item(&self, kind: ExternalKind, index: u32) -> Result<Item<'a>> {
        let found = self.items.iter().filter(|(of, _)| *of == kind).nth(index as usize);
        found.map(|(_, item)| *item).ok_or_else(|| unknown("an index without an item"))
    }

    /// What an instance gets for one of its imports.
    pub(super) fn import(&self, instance: u32, from: &str, name: &'a str) -> Result<Item<'a>> {
        let Instance::Instantiate { args, .. } = &self.instances[instance as usize] else {
            return Err(unknown("an import without a module"));
        };
        self.export(args.iter().find(|arg| arg.name == from).ok_or_else(|| unknown(from))?.index, name)
    }

    fn export(&self, instance: u32, name: &'a str) -> Result<Item<'a>> {
        match &self.instances[instance as usize] {
            Instance::Instantiate { .. } => Ok(Item::Export { instance, name }),
            Instance::FromExports(exports) => {
                let export =
                    exports.iter().find(|export| export.name == name).ok_or_else(|| unknown(name))?;
                self.item(export.kind, export.index)
            }
        }
    }
}
