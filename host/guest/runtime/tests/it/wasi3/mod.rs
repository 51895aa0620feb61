//! WASI 0.3, with the guests in `tests/wasi3`.
//!
//! The tests of turns, failed commits and commands also run with those guests: see [`with_wasi_03`].

mod limits;
mod loading;
mod outbound;
mod services;
mod spin;

use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, policy};
use crate::server::{Server, serve};
use crate::{built, compat, logs};
use numax_harness::nonblocking::until;
use numax_runtime::{Engine, Module, ModuleOptions};
use std::path::PathBuf;
use std::sync::LazyLock;
use wit_bindgen_core::wit_parser::Resolve;

static GUESTS: LazyLock<PathBuf> = LazyLock::new(|| {
    let bindings = |name, source| {
        let mut resolve = Resolve::default();
        let package = resolve.push_source(name, source).unwrap();
        compat::bindings(name, resolve, package)
    };
    let spin = bindings("wasi3", include_str!("../../wasi3/spin.wit"));
    let job = bindings("wasi3-job", include_str!("../../wasi3/job.wit"));
    built::build(&built::sources().with_file_name("wasi3"), &[("BINDINGS", &spin), ("JOB_BINDINGS", &job)])
        .join("examples")
});

/// Runs these tests of the enclosing module again. `Guest::Turns`, `Guest::Locks`, `Guest::Worker` and `Guest::Command` then load their WASI 0.3 versions.
macro_rules! with_wasi_03 {
    ($($test:ident)*) => {
        mod wasi3 {$(
            #[test]
            fn $test() {
                // On a thread of its own, because the harness can run several tests on one.
                let test = std::thread::spawn(|| {
                    crate::logs::IS_WASI_03.set(true);
                    super::$test();
                });
                test.join().unwrap();
            }
        )*}
    };
}
pub(crate) use with_wasi_03;

/// The WASI 0.3 version of a guest.
pub fn substitute(engine: &Engine, guest: Guest, policy_text: &str, options: ModuleOptions) -> Module {
    logs::start();
    Module::load(engine, path(guest), policy(&format!("wasi = '0.3'\n{policy_text}")), options).unwrap()
}

fn path(guest: Guest) -> PathBuf {
    GUESTS.join(match guest {
        Guest::Turns | Guest::Locks => "wasi3_service.wasm",
        Guest::Worker => "wasi3_worker.wasm",
        Guest::Command => "wasi3_command.wasm",
        other => panic!("{other:?} has no version for WASI 0.3"),
    })
}

fn named(name: &str) -> ModuleOptions {
    ModuleOptions { name: name.to_owned(), ..ModuleOptions::default() }
}

fn load_service(name: &str, policy_text: &str) -> Module {
    substitute(&engine(), Guest::Turns, policy_text, named(name))
}

/// Serves the service with these lines added to its policy.
async fn service(node: &Node, name: &str, lines: &str) -> Server {
    serve(node, load_service(name, &format!("{OPEN}{lines}"))).await
}

async fn logged(module: &str, text: &str) {
    until(text, || logs::of(module).iter().any(|line| line.contains(text))).await;
}
