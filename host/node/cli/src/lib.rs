//! The command line: `numax`, and `nx`, the same program.
//!
//! Data goes to stdout, everything else to stderr. A command ends with one of the codes of
//! [`exit::Failure`], and an error says what to do next.

mod allocator;
mod args;
mod commands;
mod exit;
mod help;
mod logging;
mod node_name;
#[cfg(feature = "heap-profile")]
mod profiling;
mod progress;
mod registry;
mod removed_flags;
mod settings;
mod target;
mod upload;

use std::process::ExitCode;

use numax_api_types::Build;

use crate::args::Command;
use crate::commands::node::Action;

/// Parses the arguments and runs the command.
#[must_use]
pub fn main() -> ExitCode {
    let cli = match help::parse() {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are answers, not errors; printing can only fail on a closed pipe.
            let _ = error.print();
            return if error.use_stderr() { ExitCode::from(exit::USAGE) } else { ExitCode::SUCCESS };
        }
    };
    Build::set_commit(env!("BUILD_COMMIT"), Some(env!("BUILD_COMMIT_DATE")).filter(|date| !date.is_empty()));
    numax_os::process::survive_large_files();
    numax_os::resolver::use_built_in_sources();
    allocator::fit(numax_os::memory::available());
    // A node's compiler process inherits the environment, and must not write the same file.
    #[cfg(feature = "heap-profile")]
    let _profiler = if matches!(cli.command, Command::Compile { .. }) { None } else { profiling::heap() };
    let result = match cli.command {
        Command::Run(args) => commands::run::run(*args),
        Command::Serve(args) => commands::run::serve(*args),
        Command::Deploy(args) => commands::deploy::run(&args),
        Command::New(args) => commands::new::run(&args),
        Command::Dev(args) => commands::dev::run(&args),
        Command::Chaos(args) => commands::chaos::run(&args),
        Command::ChaosNode(args) => commands::chaos::node::run(&args),
        Command::Doctor { json } => commands::doctor::run(json),
        Command::Build(args) => commands::build::run(&args),
        Command::Check { module, json, connect } => commands::check::run(&module, json, connect),
        Command::Push(args) => registry::push(&args),
        Command::Pull(args) => registry::pull(&args),
        Command::Config(args) => commands::config::run(&args),
        Command::Policy(args) => commands::policy::run(&args),
        Command::Ca(args) => commands::ca::run(&args),
        Command::Join(args) => commands::trust::join(&args),
        Command::Retire(args) => commands::retire::run(&args),
        Command::Snapshot(args) => commands::snapshot::run(&args),
        Command::Migrate(args) => commands::migrate::run(&args),
        Command::Repair(args) => commands::repair::run(&args),
        Command::Status(args) => commands::node::show(&args, "node"),
        Command::Modules(args) => commands::node::show(&args, "modules"),
        Command::Reload(args) => commands::node::apply(&args, Action::Reload),
        Command::Stop(args) => commands::node::apply(&args, Action::Stop),
        Command::Start(args) => commands::node::apply(&args, Action::Start),
        Command::Undeploy(args) => commands::releases::undeploy::run(&args),
        Command::Releases(args) => commands::releases::list(&args),
        Command::Rollback(args) => commands::releases::rollback::run(&args),
        Command::Logs(args) => commands::logs::run(&args),
        Command::Peers(args) => commands::node::show(&args, "peers"),
        Command::Compare(args) => commands::node::compare(&args),
        Command::Top(target) => commands::top::run(&target),
        Command::Telemetry(args) => commands::telemetry::run(&args),
        Command::Inspect(args) => commands::tools::inspect(&args),
        Command::Keys(args) => commands::tools::keys(&args),
        Command::Get(args) => commands::tools::get(&args),
        Command::History(args) => commands::tools::history(&args),
        Command::Sql(args) => commands::sql::run(&args),
        Command::Claims(args) => commands::claims::run(&args),
        Command::Jobs(args) => commands::jobs::run(&args),
        Command::Locks(args) => commands::locks::run(&args),
        Command::Set(args) => commands::tools::set(&args),
        Command::Remove(args) => commands::tools::remove(&args),
        Command::Export(args) => commands::tools::export(&args),
        Command::Import(args) => commands::tools::import(&args),
        Command::Undo(args) => commands::undo::run(&args),
        Command::Diff(args) => commands::tools::diff(&args),
        Command::Log(args) => commands::tools::log(&args),
        Command::Replay(args) => commands::tools::replay(&args),
        Command::Completions { shell } => commands::manual::completions(shell),
        Command::Compile { memory, cache } => numax_runtime::compile_for_parent(memory, cache.as_deref())
            .inspect_err(|why| commands::print(why))
            .map_err(exit::Failure::failed),
        Command::TestHost => numax_test_host::serve(std::io::stdin().lock(), std::io::stdout().lock())
            .map_err(|error| exit::Failure::failed(format!("the test host has stopped: {error}"))),
        Command::Man { out } => commands::manual::man(out.as_deref()),
    };
    logging::end();
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => failure.report(),
    }
}
