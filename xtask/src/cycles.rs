//! Refuses import cycles between the modules of each crate under `host/`, and of `sdk-rust`.
//!
//! A module is a file. It imports the module that a path in its code names, in a `use` or elsewhere. A module and its ancestors
//! may import each other, because a parent assembles its children and holds what they share. All other imports must form no
//! cycle. An inline `mod tests` may import anything.
//!
//! The check does not follow re-exports: `crate::Thing` is an import of the crate's root, wherever `Thing` is defined.

use crate::layers::files_in;
use crate::shell;
use proc_macro2::{TokenStream, TokenTree};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// A path from the root of a crate.
type ItemPath = Vec<String>;

/// Collects the paths in `code`, as if each were relative to `base`. The lexer has dropped comments, and a string is one token.
fn collect_paths(code: TokenStream, base: &[String], paths: &mut BTreeSet<ItemPath>) {
    let tokens = Vec::from_iter(code);
    let mut rest = &tokens[..];
    let mut path = base.to_vec();
    while let [first, after @ ..] = rest {
        rest = after;
        match (first, after) {
            (TokenTree::Ident(word), [TokenTree::Ident(name), TokenTree::Group(body), after @ ..])
                if word == "mod" =>
            {
                if name != "tests" {
                    collect_paths(body.stream(), &[base, &[name.to_string()]].concat(), paths);
                }
                rest = after;
            }
            (TokenTree::Ident(name), _) => {
                match name.to_string().as_str() {
                    "crate" => path.clear(),
                    "super" => drop(path.pop()),
                    "self" => {}
                    name => path.push(name.to_owned()),
                }
                if let [TokenTree::Punct(a), TokenTree::Punct(b), after @ ..] = after
                    && [a.as_char(), b.as_char()] == [':', ':']
                {
                    rest = after;
                    continue;
                }
            }
            // The braces of `use a::{b, c}` continue the path. In any other group, `path` is `base`.
            (TokenTree::Group(group), _) => collect_paths(group.stream(), &path, paths),
            _ => {}
        }
        paths.insert(std::mem::replace(&mut path, base.to_vec()));
    }
}

/// The imports that are part of a cycle. `files` has the sources of one crate, by their paths relative to `src`.
fn cyclic_imports(files: &[(PathBuf, String)]) -> Vec<String> {
    let module_of = |file: &Path| match file.with_extension("").to_str().unwrap() {
        "lib" | "main" => Vec::new(),
        path => Vec::from_iter(path.split(['/', '\\']).filter(|name| *name != "mod").map(str::to_owned)),
    };
    let sources = BTreeMap::from_iter(files.iter().map(|(file, source)| (module_of(file), source)));
    let mut imports = BTreeMap::new();
    for (module, source) in &sources {
        let mut paths = BTreeSet::new();
        collect_paths(source.parse().unwrap(), module, &mut paths);
        let named = paths.iter().filter_map(|path| sources.keys().rfind(|other| path.starts_with(other)));
        let unrelated = named.filter(|other| !other.starts_with(module) && !module.starts_with(other));
        imports.insert(module, BTreeSet::from_iter(unrelated));
    }
    let reaches = |from: &ItemPath, to: &ItemPath| {
        let mut seen = BTreeSet::<&ItemPath>::new();
        let mut next = vec![from];
        while let Some(module) = next.pop() {
            next.extend(imports[module].iter().copied().filter(|other| seen.insert(*other)));
        }
        seen.contains(to)
    };
    let edges = imports.iter().flat_map(|(from, others)| others.iter().map(move |to| (*from, *to)));
    let cyclic = edges.filter(|&(from, to)| reaches(to, from));
    cyclic.map(|(from, to)| format!("{} imports {}", from.join("::"), to.join("::"))).collect()
}

#[test]
fn modules_form_no_import_cycle() {
    let root = shell::root();
    let folders_in = |folder: PathBuf| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let crates = folders_in(root.join("host")).flat_map(folders_in);
    let mut found = Vec::new();
    for src in crates.chain([root.join("sdk-rust")]).map(|dir| dir.join("src")).filter(|src| src.is_dir()) {
        let read =
            |file: PathBuf| (file.strip_prefix(&src).unwrap().to_owned(), fs::read_to_string(&file).unwrap());
        let files = files_in(&src).into_iter().filter(|file| file.extension() == Some("rs".as_ref()));
        let place = src.strip_prefix(&root).unwrap().display();
        let imports = cyclic_imports(&Vec::from_iter(files.map(read)));
        found.extend(imports.iter().map(|import| format!("{place}: {import}")));
    }
    assert!(
        found.is_empty(),
        "these imports form cycles; move what the modules share into one below them:\n{}",
        found.join("\n")
    );
}

#[test]
fn a_planted_cycle_is_found() {
    let check = |planted: &str| {
        let files = [
            ("lib.rs", "pub use a::A;"),
            ("a.rs", "use crate::b::B;"),
            ("b.rs", "use super::c::d::D;"),
            ("c/mod.rs", "use self::d::D;"),
            ("c/d.rs", planted),
        ];
        cyclic_imports(&files.map(|(file, source)| (file.into(), source.to_owned())))
    };
    for planted in [
        "use crate::a::A;",
        "use crate::a::*;",
        "use crate::{Error, a};",
        "use super::{super::{a::{self as first}}, C};",
        "fn f() { g(&crate::a::X); }",
        "mod inner { use super::super::super::a::A; }",
    ] {
        assert_eq!(check(planted), ["a imports b", "b imports c::d", "c::d imports a"], "{planted}");
    }
    for allowed in [
        "use super::C; use crate::A;",
        "/// [`crate::a`]\nconst S: &str = \"crate::a\"; // crate::a",
        "use other::a::A; pub(crate) fn a() {}",
        "mod tests { use crate::a::A; }",
    ] {
        assert_eq!(check(allowed), [""; 0], "{allowed}");
    }
}
