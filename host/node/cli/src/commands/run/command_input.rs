//! What the commands of `numax run` are given: the arguments after `--`, and standard input.

use std::ffi::OsString;
use std::io::{IsTerminal, Read, stdin};
use std::path::Path;

use bytes::Bytes;
use numax_node::config::ModuleConfig;
use numax_policy::Handler;
use numax_runtime::{Artifact, Stdin};

use crate::exit::Failure;
use crate::registry;

/// Bytes of standard input that are read in advance. The node holds them in memory.
const MAX_READ_AHEAD: usize = 16 << 20;

/// Whether the words after `--` are further modules, as they were before commands had arguments. Each must be named like a
/// module, and no policy may grant `args`. An unreadable policy may be meant to grant it.
pub(super) fn are_modules(words: &[OsString], modules: &[ModuleConfig]) -> bool {
    let is_module = |path: &Path| {
        path.extension().is_some_and(|end| end == "wasm" || end == "wat") || registry::is_reference(path)
    };
    !words.is_empty()
        && words.iter().map(Path::new).all(is_module)
        && modules.iter().all(|module| module.read_policy().is_ok_and(|policy| !policy.args()))
}

/// Offers this process's standard input to the modules, and gives the arguments to the one command among them.
pub(super) fn offer(modules: &mut [ModuleConfig], arguments: &[OsString]) -> Result<(), Failure> {
    modules.iter_mut().for_each(|module| module.stdin = Stdin::Process);
    if arguments.is_empty() {
        return Ok(());
    }
    let text = |argument: &OsString| {
        let refused =
            || Failure::usage(format!("the argument {argument:?} is not UTF-8, which WASI requires"));
        argument.to_str().map(str::to_owned).ok_or_else(refused)
    };
    match &mut modules.iter_mut().filter(|module| may_be_command(module)).collect::<Vec<_>>()[..] {
        [command] => {
            command.args = arguments.iter().map(text).collect::<Result<_, _>>()?;
            Ok(())
        }
        [] => Err(Failure::usage(
            "the arguments after -- are for a command, but no module is one; pass settings with --env",
        )),
        several => Err(Failure::usage(format!(
            "the arguments after -- are for one command, but {} were given; run them one at a time",
            several.len()
        ))),
    }
}

/// An invalid file counts, so that loading it reports what is wrong.
fn may_be_command(module: &ModuleConfig) -> bool {
    let artifact = Artifact::without_policy(&module.path).ok();
    !module.is_built_in && artifact.is_none_or(|artifact| artifact.handlers().contains(&Handler::Run))
}

/// Reads standard input to its end, and gives a copy to each command that is granted it. A running node cannot read it from
/// this process, and in a deterministic run the sizes of reads must not depend on timing.
pub(super) fn read_ahead(modules: &mut [ModuleConfig]) -> Result<(), Failure> {
    let reads =
        |module: &ModuleConfig| module.read_policy().is_ok_and(|it| it.stdin()) && may_be_command(module);
    let readers: Vec<_> = modules.iter_mut().filter(|module| reads(module)).collect();
    if readers.is_empty() {
        return Ok(());
    }
    let mut input = Vec::new();
    if stdin().is_terminal() {
        tracing::warn!(
            "standard input is empty: a command cannot read the terminal on a running node or in a deterministic run; \
             redirect it from a file or a pipe"
        );
    } else {
        let read = stdin().take(MAX_READ_AHEAD as u64 + 1).read_to_end(&mut input);
        read.map_err(|error| Failure::failed(format!("cannot read standard input: {error}")))?;
    }
    if input.len() > MAX_READ_AHEAD {
        return Err(Failure::failed(format!(
            "standard input exceeds {} MiB, the limit on a running node and in a deterministic run; split it",
            MAX_READ_AHEAD >> 20
        )));
    }
    let input = Bytes::from(input);
    readers.into_iter().for_each(|module| module.stdin = Stdin::Given(input.clone()));
    Ok(())
}
