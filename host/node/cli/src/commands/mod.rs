//! One file per command.

pub(crate) mod build;
pub(crate) mod ca;
pub(crate) mod chaos;
pub(crate) mod check;
pub(crate) mod claims;
pub(crate) mod config;
pub(crate) mod deploy;
pub(crate) mod dev;
pub(crate) mod doctor;
mod issued;
pub(crate) mod jobs;
mod local;
pub(crate) mod locks;
pub(crate) mod logs;
pub(crate) mod manual;
pub(crate) mod migrate;
pub(crate) mod new;
pub(crate) mod node;
pub(crate) mod policy;
pub(crate) mod releases;
mod reload;
pub(crate) mod repair;
pub(crate) mod retire;
pub(crate) mod run;
pub(crate) mod snapshot;
pub(crate) mod sql;
mod tables;
pub(crate) mod telemetry;
pub(crate) mod tools;
pub(crate) mod top;
pub(crate) mod trust;
pub(crate) mod undo;

use std::io::{ErrorKind, Write, stdout};

use numax_store::Engine;
use numax_store_tools::migrate::SLED_WARNING;
use serde_json::Value;

use crate::exit::Failure;

/// Parses the engine that the user chose with `flag`, and warns if it has known faults.
pub(crate) fn chosen_engine(flag: &str, name: &str) -> Result<Engine, Failure> {
    let engine = Engine::from_name(name).ok_or_else(|| {
        let known = Engine::ALL.map(Engine::name).join(", ");
        Failure::usage(format!("{flag}: `{name}` is not an engine; use one of: {known}"))
    })?;
    if engine == Engine::Sled {
        eprintln!("warning: {SLED_WARNING}");
    }
    Ok(engine)
}

/// Prints data on stdout. A reader that has left is not our failure.
pub(crate) fn print(text: &str) {
    let _ = writeln!(stdout(), "{text}");
}

/// Prints a result that the user may be saving to a file. A closed pipe is no failure, but a full disk is.
pub(crate) fn print_checked(text: &str) -> Result<(), Failure> {
    match stdout().write_all(text.as_bytes()).and_then(|()| stdout().flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            Err(Failure::failed(format!("cannot write the output: {error}")))
        }
        _ => Ok(()),
    }
}

/// Prints JSON on stdout.
pub(crate) fn print_json(value: &Value) {
    print(&format!("{value:#}"));
}
