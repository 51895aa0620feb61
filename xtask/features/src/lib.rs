//! Makes cargo select the program's features when it tests only some crates.
//!
//! Cargo enables a dependency's features according to the selected packages. `cargo test -p numax-runtime` therefore
//! compiles wasmtime a second time, with fewer features. Adding `-p numax-features` reuses the existing build.
