//! `numax reload` with a file in the place of a module's name.

use std::path::Path;

use crate::target::as_url;

/// What to ask a node to reload. The node finds a module by its name, or by the file name or canonical path of its component.
pub(super) fn target(argument: &str, node: &Path) -> String {
    let path = Path::new(argument);
    if !path.extension().is_some_and(|it| it == "wasm" || it == "wat") {
        return argument.to_owned();
    }
    if as_url(node).is_none() {
        return path.canonicalize().map_or_else(|_| argument.to_owned(), |file| file.display().to_string());
    }
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if path.exists() {
        eprintln!("note: {} reads its own {name}; to upload yours, use `numax deploy`", node.display());
    }
    name.into_owned()
}
