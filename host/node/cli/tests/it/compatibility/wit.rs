//! `wit/` only grows. A record or variant is one item, because a new field or case breaks built components.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{RELEASES, unpack};

/// Each declaration with the scopes around it, without comments, spaces and version numbers.
fn declarations(source: &str) -> BTreeSet<String> {
    let code: String = source.lines().map(|line| line.split("//").next().unwrap()).collect();
    let mut found = BTreeSet::new();
    let mut scopes = Vec::new();
    let mut item = String::new();
    for piece in code.split_inclusive(['{', '}', ';']) {
        item += piece.split('@').next().unwrap();
        let keyword = item.split_whitespace().next().unwrap_or_default();
        let compact = item.replace(char::is_whitespace, "").replace(",}", "}");
        match (keyword, piece.ends_with('{')) {
            ("interface" | "world" | "resource" | "package", true) => scopes.push(compact),
            (_, true) => continue,
            ("}", _) => drop(scopes.pop()),
            ("use" | ";" | "", _) => {}
            _ => drop(found.insert(scopes.concat() + &compact)),
        }
        item.clear();
    }
    found
}

/// numax's own interfaces may move between files. Each file in `compat` is a package of its own.
fn declarations_in(wit: &Path) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(wit).unwrap().chain(fs::read_dir(wit.join("compat")).unwrap()) {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "wit") {
            let package = path.strip_prefix(wit.join("compat")).unwrap_or(Path::new("numax")).display();
            let items = declarations(&fs::read_to_string(&path).unwrap());
            found.extend(items.iter().map(|item| format!("{package}: {item}")));
        }
    }
    found
}

#[test]
fn no_released_declaration_is_removed_or_changed() {
    let current = declarations_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../wit"));
    for release in RELEASES {
        let released = declarations_in(&unpack(release, &["wit"]).path().join("wit"));
        assert!(released.contains("numax: interfacedocs{clear:func(key:string)->result<_,error>;"));
        let lost: Vec<_> = released.difference(&current).collect();
        assert!(lost.is_empty(), "removed or changed since {release}: {lost:#?}");
    }
}

#[test]
fn a_new_function_is_an_addition_and_a_new_field_is_not() {
    let old = "interface a { use b.{c}; record r { x: u8 } f: func(); }";
    let keeps = |from, to| declarations(old).is_subset(&declarations(&old.replace(from, to)));
    assert!(keeps("f: func();", "f: func(); /// New.\n g: func();") && keeps("{c}", "{c, d}"));
    assert!(!keeps("x: u8", "x: u8, y: u8") && !keeps("func()", "func(x: u8)") && !keeps(" a ", " z "));
}
