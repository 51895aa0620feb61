//! Recognises the pre-release guest API, which has the same package name and version as the released one.

use wasmparser::{ComponentDefinedType, ComponentType, InstanceTypeDeclaration};

/// The warning for a component that uses it.
pub const DEPRECATED: &str = "the component uses the deprecated pre-release API of commit 57b55d5; \
                              docs/guides/legacy.md lists the new names";

/// Whether an instance type declares the pre-release `error` or `crdt-kind`.
pub(crate) fn is_type(instance: &ComponentType<'_>) -> bool {
    let ComponentType::Instance(declarations) = instance else { return false };
    declarations.iter().any(|declaration| match declaration {
        InstanceTypeDeclaration::Type(ComponentType::Defined(ComponentDefinedType::Variant(cases))) => {
            cases.iter().any(|case| case.name == "not-found")
        }
        InstanceTypeDeclaration::Export { name, .. } => name.name == "crdt-kind",
        _ => false,
    })
}

/// Whether an import proves the pre-release API. All its functions outside `module-info` use a type from `common`.
pub(crate) fn is_import(name: &str, has_prerelease_type: bool) -> bool {
    name == "numax:runtime/module-info@0.2.0" || name == "numax:runtime/common@0.2.0" && has_prerelease_type
}

/// The released functions that need the same grants as a function of a pre-release component. All are written as in
/// [`Surface::functions`](crate::Surface::functions).
#[must_use]
pub fn replacements(function: &str) -> Vec<String> {
    let own = function.strip_prefix("numax:runtime/").and_then(|rest| rest.split_once("@0.2.0#"));
    let Some((interface, name)) = own else { return vec![function.to_owned()] };
    let method = name.split_once(']').and_then(|(_, method)| method.split_once('.'));
    let (owner, name) = method.unwrap_or((interface, name));
    let interface = match (owner, name) {
        ("g-counter", _) => "counters",
        ("pn-counter", _) => "pn-counters",
        ("lww-register", _) => "registers",
        ("lww-map", _) => "maps",
        ("or-set", _) => "sets",
        ("rga", _) => "lists",
        ("text", _) => "docs",
        ("kv", _) => "local",
        ("module-info", _) | ("cluster", "self-id") => "info",
        // Each of these reads whichever family it is given.
        ("crdt", "keys") | ("events", "watch") | ("feed", _) => "changes",
        ("events", "subscribe") => "messaging",
        ("events", _) => "timers",
        _ => interface,
    };
    let names = match name {
        _ if interface == "changes" => vec!["watch"],
        "open" => vec![],
        "value" | "read" => vec!["get"],
        "elements" | "scan" => vec!["entries"],
        "exists" => vec!["contains"],
        "compare-and-set" => vec!["get", "set"],
        "push" => vec!["insert"],
        "delete" => vec!["remove"],
        "delete-prefix" => vec!["clear"],
        _ => vec![name],
    };
    names.into_iter().map(|name| format!("numax:runtime/{interface}@0.2.0#{name}")).collect()
}
