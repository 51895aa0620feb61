//! Writes what is generated from `wit/`: `cargo run -p numax-builder --example generate`.

mod bindings;

use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
    let written = bindings::all().and_then(|all| {
        all.iter().try_for_each(|generated| {
            generated.differences(&root)?.iter().for_each(|line| eprintln!("{line}: made again"));
            generated.write(&root)
        })
    });
    match written {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}
