//! Group `join`: a client joins a large document, beside `Y.mergeUpdates`, which servers that store updates run for each join.

use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, bail, ensure};
use numax_harness::free_address;
use std::process::Command;

pub fn run(product: &Product, rounds: usize) -> Result<Vec<Figure>> {
    let home = tempfile::tempdir()?;
    let mut script = Command::new("node");
    script.arg(super::yjs_folder()?.join("join.mjs")).arg(product.command().get_program());
    script.args(["data".to_owned(), free_address()?.to_string(), rounds.to_string()]);
    let output = script.current_dir(&home).env("XDG_DATA_HOME", home.path()).output()?;
    ensure!(output.status.success(), "join.mjs failed: {}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    let lines: Vec<Vec<f64>> =
        text.lines().map(|line| line.split(' ').map(str::parse).collect()).collect::<Result<_, _>>()?;
    let [cpu, merge, cold_cpu, cold_memory, memory, size] = &lines[..] else {
        bail!("join.mjs printed {text:?}")
    };
    Ok(vec![
        Figure::new(
            "join",
            "20 MB, one edit and one join: CPU",
            "ms",
            cpu,
            "Y.mergeUpdates; target 0.1",
            merge,
        ),
        Figure::new("join", "the same: added peak memory", "MB", memory, "the document; target 3", size),
        Figure::new("join", "first join after a restart: CPU", "ms", cold_cpu, "Y.mergeUpdates", merge),
        Figure::new("join", "the same: added peak memory", "MB", cold_memory, "the document", size),
    ])
}
