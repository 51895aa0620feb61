//! `numax completions` and `numax man`: the command line, described for shells and for `man`.

use std::path::Path;

use clap::CommandFactory;
use clap_complete::{Generator, Shell};

use super::print;
use crate::args::Cli;
use crate::exit::Failure;

pub(crate) fn completions(shell: Shell) -> Result<(), Failure> {
    let mut command = Cli::command().bin_name("numax");
    let mut script = Vec::new();
    command.build();
    shell.try_generate(&command, &mut script).map_err(Failure::failed)?;
    print(&String::from_utf8_lossy(&script));
    Ok(())
}

pub(crate) fn man(out: Option<&Path>) -> Result<(), Failure> {
    if let Some(out) = out {
        let written =
            std::fs::create_dir_all(out).and_then(|()| clap_mangen::generate_to(Cli::command(), out));
        return written
            .map_err(|error| Failure::failed(format!("cannot write to {}: {error}", out.display())));
    }
    let mut page = Vec::new();
    clap_mangen::Man::new(Cli::command()).render(&mut page).map_err(Failure::failed)?;
    print(&String::from_utf8_lossy(&page));
    Ok(())
}
