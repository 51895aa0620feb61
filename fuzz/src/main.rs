//! libFuzzer around the target that `NUMAX_FUZZ` names. Without that variable it writes the seeds that are missing below
//! the current folder, and prints the names of all targets.

#![no_main]

use numax_fuzz::{TARGETS, Target};
use std::sync::LazyLock;

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    // OSS-Fuzz needs one executable for each target.
    let built_in = option_env!("NUMAX_FUZZ_BUILT_IN").unwrap_or_default();
    let name = std::env::var("NUMAX_FUZZ").unwrap_or_else(|_| built_in.to_owned());
    TARGETS.iter().find(|target| target.name == name).unwrap_or_else(|| {
        let written = write_seeds().inspect_err(|error| eprintln!("seeds cannot be written: {error}"));
        std::process::exit(written.is_err().into())
    })
});

fn write_seeds() -> std::io::Result<()> {
    for Target { name, seeds, .. } in TARGETS {
        std::fs::create_dir_all(name)?;
        for (number, seed) in seeds().iter().enumerate() {
            let file = format!("{name}/seed-{number}");
            if !std::fs::exists(&file)? {
                std::fs::write(file, seed)?;
            }
        }
        println!("{name}");
    }
    Ok(())
}

libfuzzer_sys::fuzz_target!(init: { LazyLock::force(&TARGET); }, |input: &[u8]| {
    (TARGET.run)(input.to_vec().into());
});
