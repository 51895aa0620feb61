//! The linker, the import table and `wit/` agree.

use super::wrap::must_exist;
use super::*;
use crate::import_table::{self, Interface, Needs, Turn};
use numax_policy::{Capability, Handler};
use std::collections::{BTreeMap, BTreeSet};
use wit_parser::{Resolve, Stability};

/// Every stable function of `wit/`, by interface with its version.
fn functions_of_wit() -> BTreeMap<(String, String), BTreeSet<String>> {
    let mut resolve = Resolve::default();
    resolve.push_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../wit")).unwrap();
    for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../wit/compat")).unwrap() {
        let file = file.unwrap().path();
        if file.extension() == Some("wit".as_ref()) {
            resolve.push_file(file).unwrap();
        }
    }
    resolve.push_file(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../wit/experimental/crdts.wit")).unwrap();
    let mut all = BTreeMap::new();
    for (_, package) in resolve.packages.iter() {
        let version = package.name.version.as_ref().map(ToString::to_string).unwrap_or_default();
        for (name, id) in &package.interfaces {
            let interface = &resolve.interfaces[*id];
            let full = format!("{}:{}/{name}", package.name.namespace, package.name.name);
            let unstable = matches!(interface.stability, Stability::Unstable { .. });
            // What guests export is not linked.
            let mut exported = Handler::ALL.into_iter().chain(Handler::OTHERS).chain([Handler::Request]);
            if exported.any(|handler| handler.interface() == full) || name == "crdt-type" || unstable {
                continue;
            }
            let stable =
                interface.functions.values().filter(|f| !matches!(f.stability, Stability::Unstable { .. }));
            let names: BTreeSet<String> = stable.map(|f| f.name.clone()).collect();
            if !names.is_empty() {
                all.insert((full, version.clone()), names);
            }
        }
    }
    all
}

fn table() -> Vec<&'static Interface> {
    import_table::interfaces().collect()
}

#[test]
fn the_table_has_every_function_of_the_wit_files_and_no_other() {
    let wit = functions_of_wit();
    let table: BTreeMap<(String, String), BTreeSet<String>> = table()
        .into_iter()
        .map(|i| {
            let functions = i.functions.iter().map(|f| f.name.to_owned()).collect();
            ((i.name.to_owned(), i.version.to_owned()), functions)
        })
        .collect();
    for (name, functions) in &wit {
        let listed = table.get(name).unwrap_or_else(|| panic!("{name:?} is not in the table"));
        let missing: Vec<_> = functions.symmetric_difference(listed).collect();
        assert!(missing.is_empty(), "{name:?}: in one of table and WIT only: {missing:?}");
    }
    assert_eq!(wit.len(), table.len(), "the table has interfaces that are not in wit/");
}

/// The rows of `wit/table.md`: interface, functions, grant, and whether they are commit points.
fn rows_in_words() -> Vec<(String, String, String, bool)> {
    let mut rows = Vec::new();
    let mut interfaces = Vec::new();
    let names =
        |cell: &str| -> Vec<String> { cell.split('`').skip(1).step_by(2).map(str::to_owned).collect() };
    for line in
        include_str!("../../../../../wit/table.md").lines().filter(|line| line.matches('|').count() == 5)
    {
        let cells: Vec<_> = line.split('|').map(str::trim).collect();
        let [_, interface, functions, grant, point, _] = cells[..] else { continue };
        if !interface.is_empty() {
            interfaces = names(interface);
        }
        // What only some of the interfaces have is said behind it.
        let functions = functions.split('(').next().unwrap();
        for interface in &interfaces {
            for function in names(functions) {
                rows.push((interface.clone(), function, grant.to_owned(), point.contains("yes")));
            }
        }
    }
    rows
}

#[test]
fn the_table_in_words_says_the_same() {
    let rows = rows_in_words();
    for interface in table().into_iter().filter(|i| i.name.starts_with("numax:runtime/")) {
        let name = interface.name.strip_prefix("numax:runtime/").unwrap();
        for function in interface.functions {
            let row = rows.iter().find(|row| row.0 == name && row.1 == function.name);
            let (.., grant, point) =
                row.unwrap_or_else(|| panic!("{name}.{} is not in wit/table.md", function.name));
            let told = match function.needs {
                Needs::Grant(Capability::Read(_)) | Needs::Reading => grant.contains("read"),
                Needs::Grant(Capability::Write(_)) => grant.contains("write"),
                Needs::Nothing(_) => grant == "none",
                _ => grant != "none",
            };
            assert!(
                told && *point == (function.turn == Turn::Point),
                "{name}.{}: {grant}, {point}",
                function.name
            );
        }
    }
}

#[test]
fn every_function_of_the_table_is_linked() {
    let engine = wasmtime::Engine::default();
    let mut linker = build(&engine).unwrap();
    for interface in table() {
        for function in interface.functions {
            must_exist(&mut linker, &interface.import(), function.name).unwrap();
        }
    }
}

#[test]
fn a_name_that_does_not_exist_is_found_out() {
    let mut linker = build(&wasmtime::Engine::default()).unwrap();
    must_exist(&mut linker, "wasi:io/poll@0.2.12", "pol").unwrap_err();
    must_exist(&mut linker, "wasi:io/poll@0.2.0", "poll").unwrap_err();
}

#[test]
fn what_the_table_calls_a_point_is_wrapped_and_nothing_else_is() {
    let engine = wasmtime::Engine::default();
    let mut linker = Linker::new(&engine);
    wasmtime_wasi::p2::add_to_linker_async(&mut linker).unwrap();
    wasmtime_wasi_http::p2::add_only_http_to_linker_async(&mut linker).unwrap();
    let wrapped: BTreeSet<_> = add_commit_points(&mut linker).unwrap().into_iter().collect();
    let points = table().into_iter().flat_map(|i| i.functions.iter().map(move |f| (i.name, f)));
    let points: BTreeSet<_> =
        points.filter(|(_, f)| f.turn == Turn::Point).map(|(name, f)| (name, f.name)).collect();
    // These are implemented here, and commit by themselves.
    let own = [
        ("numax:runtime/claims", "claim"),
        ("numax:runtime/turn", "commit"),
        ("wasi:keyvalue/atomics", "increment"),
        ("wasi:keyvalue/atomics", "swap"),
    ];
    let expected: BTreeSet<_> = wrapped.iter().copied().chain(own).collect();
    assert_eq!(points, expected);
}

#[test]
fn what_a_handle_is_needed_for_has_a_granted_or_empty_way_to_it() {
    let keys: BTreeSet<_> = table()
        .into_iter()
        .flat_map(|i| i.functions)
        .filter_map(|f| if let Needs::Handle(kind) = f.needs { Some(kind) } else { None })
        .collect();
    assert_eq!(keys.into_iter().collect::<Vec<_>>(), ["bucket", "descriptor", "lookup", "socket"]);
}

#[test]
fn wasi_0_3_is_linked_as_its_table_says_and_without_files_or_sockets() {
    let mut linker = build(&wasmtime::Engine::default()).unwrap();
    for interface in import_table::wasi_03::INTERFACES {
        for function in interface.functions {
            must_exist(&mut linker, &interface.import(), function.name).unwrap();
        }
    }
    must_exist(&mut linker, "wasi:filesystem/preopens@0.3.0", "get-directories").unwrap_err();
    must_exist(&mut linker, "wasi:sockets/types@0.3.0", "[static]tcp-socket.create").unwrap_err();
}
