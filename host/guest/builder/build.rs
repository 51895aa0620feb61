//! Lists the files of the SDKs, for `src/sdk.rs`, and the templates, for `src/new.rs`: they hold them.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::{env, fs, io};

/// What tools make, in any folder.
const GENERATED: [&str; 4] = ["target", "node_modules", "__pycache__", "Cargo.lock"];
/// What only the development of an SDK needs, in its top folder. Deeper folders with these names are source.
const DEVELOPMENT: [&str; 4] = ["test", "tests", "tools", "pyproject.toml"];
/// The browser client is a package in the JavaScript SDK's folder. A project needs only its built files.
const CLIENT: &str = "client";
const CLIENT_DEVELOPMENT: [&str; 3] = ["client/src", "client/tools", "client/tsconfig.json"];

fn main() -> io::Result<()> {
    // Relative to the crate, where this runs: a target folder that is moved must not name the checkout that it came from.
    let here = Path::new(".");
    let sdks = ["rust", "go", "js", "python"].map(|language| {
        let folder = here.join(format!("../../../sdk-{language}"));
        held(&language.to_uppercase(), &folder, |path| {
            !path.split('/').any(|name| GENERATED.contains(&name))
                && !DEVELOPMENT.contains(&path)
                && !CLIENT_DEVELOPMENT.contains(&path)
                && !path.ends_with("_test.go")
        })
    });
    let out = env::var_os("OUT_DIR").ok_or_else(|| io::Error::other("cargo sets OUT_DIR"))?;
    fs::write(Path::new(&out).join("sdk.rs"), sdks.into_iter().collect::<io::Result<String>>()?)?;
    fs::write(Path::new(&out).join("templates.rs"), held("TEMPLATES", &here.join("templates"), |_| true)?)
}

/// A constant with the files of a folder, and of the folders in it, whose relative paths are wanted.
fn held(constant: &str, folder: &Path, wanted: fn(&str) -> bool) -> io::Result<String> {
    let mut files = Vec::new();
    list(folder, "", wanted, &mut files)?;
    files.sort();
    // Cargo scans a watched folder with all that is in it. An SDK's top folder also has its tests and what tools make.
    let watched: BTreeSet<&str> = match constant {
        "GO" | "TEMPLATES" => [""].into(),
        _ => files
            .iter()
            .filter_map(|name| Some(name.split_once('/')?.0))
            .filter(|top| *top != CLIENT)
            .collect(),
    };
    for subfolder in watched {
        println!("cargo::rerun-if-changed={}", folder.join(subfolder).display());
    }
    let mut code = format!("const {constant}: &Files = &[\n");
    for name in files {
        let path = folder.join(&name);
        println!("cargo::rerun-if-changed={}", path.display());
        let _ = writeln!(
            code,
            "    ({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/\", {path:?}))),"
        );
    }
    code.push_str("];\n");
    Ok(code)
}

fn list(folder: &Path, prefix: &str, wanted: fn(&str) -> bool, files: &mut Vec<String>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.starts_with('.') || !wanted(&format!("{prefix}{name}")) {
            continue;
        }
        if entry.file_type()?.is_dir() {
            list(&entry.path(), &format!("{prefix}{name}/"), wanted, files)?;
        } else {
            files.push(format!("{prefix}{name}"));
        }
    }
    Ok(())
}
