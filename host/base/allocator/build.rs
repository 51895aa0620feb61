//! Compiles the mimalloc source that `libmimalloc-sys` ships, with one setting for which that crate has no feature.
//!
//! C flags in `.cargo/config.toml` would do the same for a clone, but `cargo install --git` does not read that file.

use std::env::{self, VarError};
use std::path::PathBuf;

fn main() -> Result<(), VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    let include = PathBuf::from(env::var("DEP_MIMALLOC_INCLUDE_DIR")?);
    let source = include.with_file_name("src");
    let mut build = cc::Build::new();
    build.include(&include).include(&source).file(source.join("static.c")).warnings(false);

    // By default, blocks of 84 to 512 KiB share pages of 4 MiB, and one block keeps its whole page resident.
    // A hundred idle connections could then hold 400 MiB.
    build.define("MI_ENABLE_LARGE_PAGES", "0");
    build.define("MI_DEBUG", "0").define("MI_BUILD_RELEASE", None).define("NDEBUG", None);

    match env::var("CARGO_CFG_TARGET_OS")?.as_str() {
        "windows" => {
            for library in ["advapi32", "bcrypt", "psapi", "shell32", "user32"] {
                println!("cargo::rustc-link-lib={library}");
            }
        }
        // With transparent huge pages, a node holds several times the memory that it uses.
        "linux" => {
            build.define("MI_NO_THP", "1");
        }
        _ => {}
    }
    if env::var("CARGO_CFG_TARGET_ENV")? == "msvc" {
        // With this compiler, mimalloc takes its atomics from C++.
        build.cpp(true).std("c++17").flag("/TP").flag("/Zc:__cplusplus");
    } else {
        build.flag_if_supported("-ftls-model=initial-exec");
    }
    build.compile("numax_mimalloc");
    Ok(())
}
