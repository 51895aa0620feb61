//! Looking at a component from outside: what it is, what it imports, what it exports.

use crate::error::{ImportReport, ImportStatus};
use crate::import_table::{self, Interface, Needs};
use numax_policy::text::suggest;
use numax_policy::{Capability, Policy, Surface, WasiVersion, denial};
use std::collections::HashMap;

/// The parts of `namespace:package/interface@version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Named<'a> {
    pub(super) interface: &'a str,
    pub(super) version: Option<&'a str>,
}

impl<'a> Named<'a> {
    pub(super) fn parse(name: &'a str) -> Named<'a> {
        match name.split_once('@') {
            Some((interface, version)) => Named { interface, version: Some(version) },
            None => Named { interface: name, version: None },
        }
    }
}

/// What of a version decides over compatibility: the first number that is not zero and those before it. Pre-releases
/// match themselves only, as in wasmtime's linker.
fn compatibility(version: &str) -> &str {
    if version.contains('-') {
        return version;
    }
    let mut end = 0;
    for part in version.split('.') {
        end += part.len();
        if part != "0" {
            break;
        }
        end += 1;
    }
    version.get(..end).unwrap_or(version)
}

/// Every import of a component with what becomes of it on this node, under this policy.
pub(super) fn imports(surface: &Surface, policy: &Policy) -> Vec<ImportReport> {
    let mut wanted = HashMap::<_, Vec<_>>::new();
    for (of, function) in surface.functions.iter().filter_map(|function| function.split_once('#')) {
        wanted.entry(of).or_default().push(function);
    }
    // Each function once: nothing has been validated yet, so thousands of imports may have one name.
    let mut status = |name: &str| match surface.core {
        true => crate::legacy::import_status(name, policy),
        false => status(name, &wanted.remove(name).unwrap_or_default(), policy),
    };
    let report = |name: &String| {
        let traps = policy.traps_imports() && can_trap(surface, name);
        let status = match status(name) {
            ImportStatus::Functions { missing } if traps => ImportStatus::Trapped { only: missing },
            ImportStatus::Version { .. } | ImportStatus::Unknown { .. } if traps => {
                ImportStatus::Trapped { only: Vec::new() }
            }
            status => status,
        };
        ImportReport { name: name.clone(), status }
    };
    surface.imports.iter().map(report).collect()
}

/// Whether a function that traps may stand in for this import. A missing `numax:` import means that the node is too old for the
/// module, which has to show before the module replaces one that works.
pub(super) fn can_trap(surface: &Surface, import: &str) -> bool {
    !surface.core
        && !import.starts_with("numax:")
        && !surface.opaque_imports.iter().any(|name| name == import)
}

/// The name under which the linker has an import, if the node supports a compatible version.
pub(super) fn linked_as(name: &str) -> Option<String> {
    let versions = versions(name);
    compatible(&versions, name).map(Interface::import)
}

/// All supported versions of the interface that an import names.
fn versions(name: &str) -> Vec<Interface> {
    let types =
        import_table::TYPES_ONLY.iter().map(|&(name, version)| Interface { name, version, functions: &[] });
    let is_async = cfg!(feature = "wasi-03") && WasiVersion::of(name) == WasiVersion::P3;
    let added = import_table::wasi_03::INTERFACES.iter().copied().filter(|_| is_async);
    let all = import_table::interfaces().copied().chain(types).chain(added);
    all.filter(|interface| interface.name == Named::parse(name).interface).collect()
}

fn compatible<'a>(versions: &'a [Interface], name: &str) -> Option<&'a Interface> {
    let version = compatibility(Named::parse(name).version.unwrap_or_default());
    // A later version has more functions.
    versions.iter().rfind(|offered| compatibility(offered.version) == version)
}

fn status(name: &str, functions: &[&str], policy: &Policy) -> ImportStatus {
    let wanted = Named::parse(name);
    let versions = versions(name);
    let Some(newest) = versions.last() else {
        let known: Vec<_> = import_table::interfaces().map(|interface| interface.name).collect();
        return ImportStatus::Unknown { meant: suggest(wanted.interface, &known) };
    };
    let Some(offered) = compatible(&versions, name) else {
        return ImportStatus::Version { offered: newest.import() };
    };
    let absent = functions.iter().filter(|wanted| offered.functions.iter().all(|f| f.name != **wanted));
    let missing: Vec<_> = absent.map(|name| (*name).to_owned()).collect();
    match missing_grant(offered, policy) {
        _ if !missing.is_empty() => ImportStatus::Functions { missing },
        Some(line) => ImportStatus::Denied { line },
        None => ImportStatus::Provided,
    }
}

/// The policy line without which every call of an interface is denied, if the policy has nothing of the kind.
fn missing_grant(interface: &Interface, policy: &Policy) -> Option<String> {
    let Needs::Grant(capability) = interface.functions.first()?.needs else { return None };
    let (granted, subject) = match capability {
        Capability::Read(values) | Capability::Write(values) => (!policy.access(values).is_empty(), "*"),
        Capability::Outbound => (!policy.outbound().is_empty(), "https://example.com"),
        Capability::KeyValue => (!policy.stores().is_empty(), "default"),
        Capability::Queue => (!policy.queues().is_empty(), "NAME"),
        Capability::Publish | Capability::Subscribe => (policy.has_topics(), ">"),
        Capability::Random | Capability::Cluster => (policy.allows(capability, ""), ""),
        // Standard libraries import clocks and sockets that nobody uses.
        _ => return None,
    };
    (!granted).then(|| denial::line(capability, subject))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_function_is_named_once() {
        let name = "wasi:io/poll@0.2.0".to_owned();
        let surface =
            Surface { functions: vec![format!("{name}#no")], imports: vec![name; 9], ..Surface::default() };
        assert_eq!(imports(&surface, &Policy::default_denied()).iter().filter(|it| !it.links()).count(), 1);
    }

    #[test]
    fn versions_are_compared_by_what_decides() {
        assert_eq!(compatibility("0.2.12"), compatibility("0.2.0"));
        assert_ne!(compatibility("0.2.12"), compatibility("0.3.0"));
        assert_eq!(compatibility("1.4.0"), compatibility("1.9.2"));
        assert_ne!(compatibility("0.2.0-draft"), compatibility("0.2.0"));
        assert_eq!(compatibility("0.0.1"), "0.0.1");
    }

    #[test]
    fn imports_are_told_apart() {
        let policy = Policy::default_denied();
        let status = |name, policy| status(name, &[], policy);
        assert_eq!(status("wasi:io/poll@0.2.0", &policy), ImportStatus::Provided);
        assert_eq!(status("numax:runtime/common@0.2.0", &policy), ImportStatus::Provided);
        assert_eq!(status("acme:thing/x@1.0.0", &policy), ImportStatus::Unknown { meant: None });
        let meant = Some("numax:runtime/counters");
        assert_eq!(status("numax:runtime/countres@0.2.0", &policy), ImportStatus::Unknown { meant });
        let offered = "wasi:io/poll@0.2.12".to_owned();
        assert_eq!(status("wasi:io/poll@0.3.0", &policy), ImportStatus::Version { offered });
        assert!(matches!(status("numax:runtime/messaging@0.2.0", &policy), ImportStatus::Denied { .. }));
        let line = "local = { read = [\"*\"] }".to_owned();
        assert_eq!(status("numax:runtime/local@0.2.0", &policy), ImportStatus::Denied { line });
        let missing = vec!["gett".to_owned()];
        let status = super::status("numax:runtime/local@0.2.0", &["get", "gett"], &policy);
        assert_eq!(status, ImportStatus::Functions { missing });
    }
}
