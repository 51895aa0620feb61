//! The commands. What each takes stands beside its code.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::commands::build::BuildArgs;
use crate::commands::ca::CaArgs;
use crate::commands::config::ConfigArgs;
use crate::commands::dev::DevArgs;
use crate::commands::migrate::MigrateArgs;
use crate::commands::new::NewArgs;
use crate::commands::node::{NodeArgs, ReloadArgs};
use crate::commands::policy::PolicyArgs;
use crate::commands::repair::RepairArgs;
use crate::commands::run::RunArgs;
use crate::commands::snapshot::SnapshotArgs;
use crate::commands::tools::args::{DiffArgs, GetArgs, InspectArgs, KeysArgs, LogArgs, ReplayArgs};
use crate::commands::trust::JoinArgs;

/// Runs WebAssembly components that share state.
#[derive(Debug, Parser)]
#[command(
    name = "numax",
    version,
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = true
)]
#[command(after_help = "Examples:\n  \
    numax new shop --lang python && numax dev shop\n  \
    numax build shop && numax run shop/dist/shop.wasm\n\n\
    Formats on disk and between nodes are not promised yet: another version may not read them.\n\
    Exit codes: 0 done, 1 failed, 2 wrong usage, 3 denied by policy, 4 the guest failed.")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Runs modules in this process
    ///
    /// Ends when all commands ended and --settle-for has passed, or stays for modules that serve HTTP or react to
    /// events. SIGINT and SIGTERM shut down in order; a second one ends at once. Commands whose datastore a running node
    /// has open run there; output and exit status are the same, and denials stand in that node's log.
    #[command(after_help = "Examples:\n  \
        numax run                                    modules of numax.toml\n  \
        numax run app.wasm                           one node, http://127.0.0.1:8080\n  \
        numax run app.wasm --data a --http 127.0.0.1:8080 --listen 127.0.0.1:9000\n  \
        numax run app.wasm --data b --http 127.0.0.1:8081 --listen 127.0.0.1:9001 --peer 127.0.0.1:9000\n  \
        numax run job.wasm --settle-for 2s --print-gcounter visits\n  \
        numax run job.wasm --deterministic --seed 7 --data ./again\n\n\
        Flags that name an NX_ variable can be given by that, too, or in numax.toml; the flag wins, then the variable.\n\
        A module that fails is tried again, and ends the node only if nothing else runs.")]
    Run(Box<RunArgs>),
    /// Makes a project that builds and runs as it is: policy, page, test, SDK
    ///
    /// Without the network. In a folder that is there it adds what is missing, and overwrites nothing.
    #[command(after_help = "Examples:\n  \
        numax new shop --lang rust\n  \
        numax new jobs --lang python --template reactive")]
    New(NewArgs),
    /// Builds and runs a project, and again after each save
    ///
    /// Data and connections stay, and pages load themselves again. What the policy denies is collected, and a key allows it.
    #[command(after_help = "Examples:\n  numax dev\n  numax dev shop --nodes 3")]
    Dev(DevArgs),
    /// Says which tools are here, what is missing, and how to get it
    #[command(after_help = "Example:\n  numax doctor")]
    Doctor {
        /// Prints it as JSON
        #[arg(long)]
        json: bool,
    },
    /// Builds a guest project into one component, whatever its language
    ///
    /// Prints the component's path. Its policy is put beside it; one that somebody wrote there stays.
    #[command(after_help = "Example:\n  numax build shop")]
    Build(BuildArgs),
    /// Says what a component is, and what becomes of its imports here; runs and compiles nothing
    #[command(after_help = "Example:\n  numax check app.wasm")]
    Check {
        /// The component; the policy beside it counts
        #[arg(value_name = "APP.wasm")]
        module: PathBuf,
        /// Prints it as JSON
        #[arg(long)]
        json: bool,
    },
    /// Writes, checks and shows the configuration
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Config(ConfigArgs),
    /// Writes and checks policies
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Policy(PolicyArgs),
    /// Makes a cluster's authority and the certificates of its nodes
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Ca(CaArgs),
    /// Gets a certificate for this machine's datastore, with the line that `numax ca invite` printed
    ///
    /// The key stays here. The cluster's name and first peers come with it. A node that has joined before is renewed.
    #[command(after_help = "Example:\n  numax join 10.0.0.1:9009 --token TOKEN --data ./data")]
    Join(JoinArgs),
    /// Makes snapshots of a datastore, and puts them back
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Snapshot(SnapshotArgs),
    /// Moves the rows of a datastore to another storage engine
    ///
    /// The node must not run. Says which engine there is when there is nothing to do. May be interrupted at any moment: the new rows take
    /// the place of the old ones only after both were compared.
    #[command(after_help = "Examples:\n  \
        numax migrate                        says which engine there is\n  \
        numax migrate --to sled --data ./data")]
    Migrate(MigrateArgs),
    /// Checks all of a datastore, and makes it whole
    ///
    /// The node must not run. Rows are made anew of the copy that the node saves and of everything that can be read of the log. What is
    /// damaged in the log itself may be lost; then nothing is changed without --accept-loss, and peers bring back what they have.
    #[command(after_help = "Examples:\n  \
        numax repair --data ./data\n  \
        numax repair --data ./data --accept-loss")]
    Repair(RepairArgs),
    /// Says how a running node is, and what somebody should look at
    #[command(after_help = "Examples:\n  numax status\n  numax status --data ./data --json")]
    Status(NodeArgs),
    /// Lists what runs on a node: modules and commands, those in trouble first
    #[command(after_help = "Example:\n  numax modules --data ./data")]
    Modules(NodeArgs),
    /// Puts a new version of a module in the place of the one that runs
    ///
    /// Its component and its policy are read anew, checked and compiled first; if anything is wrong with them, or the new
    /// version's init fails, the old one goes on. Requests under way end on the old one; if the new policy is
    /// stricter, they have half of shutdown_timeout for that. A changed entry in numax.toml needs a restart. Only where the
    /// same component gets a policy that takes something away, and is loaded with it, the old version ends though the init
    /// fails. `numax status` shows a refused reload until one succeeds.
    #[command(after_help = "Examples:\n  \
        numax reload inventory --data ./data\n  \
        numax reload inventory --node ./a --node ./b")]
    Reload(ReloadArgs),
    /// Lists the other members of a running node's cluster
    #[command(after_help = "Example:\n  numax peers --data ./data")]
    Peers(NodeArgs),
    /// Shows a key row by row: values, writers, times and sizes, in every family
    ///
    /// A running node is asked; nothing is changed.
    #[command(after_help = "Examples:\n  \
        numax inspect demo:visits --data ./data\n  \
        numax inspect demo:visits --family counters --json")]
    Inspect(InspectArgs),
    /// Lists the keys of a datastore
    ///
    /// A running node is asked; nothing is changed.
    #[command(after_help = "Examples:\n  numax keys --data ./data\n  numax keys demo: --family sets --json")]
    Keys(KeysArgs),
    /// Prints the value of a key, in every family that has it
    ///
    /// A running node is asked; nothing is changed.
    #[command(after_help = "Example:\n  numax get demo:visits --family counters --data ./data")]
    Get(GetArgs),
    /// Compares two datastores: what each knows, and the first row that differs, and why
    ///
    /// The nodes must not run; nothing is changed. Ends with 0 when they are equal, 1 when they differ, and 2 when they
    /// could not be compared.
    #[command(after_help = "Examples:\n  \
        numax diff ./a ./b\n  \
        numax diff ./a ./b --all --family sets --json")]
    Diff(DiffArgs),
    /// Shows a datastore's log
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Log(LogArgs),
    /// Makes a new datastore from a log, with the state that the log leads to
    #[command(after_help = "Examples:\n  \
        numax replay log.jsonl ./new\n  \
        numax replay ./data ./new && numax diff ./data ./new      are the rows what the log says?")]
    Replay(ReplayArgs),
    /// Prints the script by which a shell completes commands and flags
    #[command(after_help = "Example:\n  source <(numax completions bash)")]
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Prints the manual page, or writes one for each command
    #[command(after_help = "Examples:\n  numax man | man -l -\n  numax man --out ~/.local/share/man/man1")]
    Man {
        /// Folder that gets all pages
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
    /// Compiles for the node that has started it
    #[command(hide = true)]
    Compile {
        /// Bytes that it may take
        memory: u64,
        /// Folder of compiled code
        cache: Option<PathBuf>,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory;
    use numax_node::config::KEYS;

    #[test]
    fn the_arguments_are_consistent() {
        Cli::command().debug_assert();
    }

    /// Lines that begin with `numax`, as far as the shell and people add nothing of their own.
    #[test]
    fn commands_in_the_documents_are_commands() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let guides = std::fs::read_dir(root.join("docs/guides")).unwrap().map(|guide| guide.unwrap().path());
        let others = ["README.md", "examples/README.md", "host/guest/templates/shared/README.md"];
        let sdks =
            ["rust", "go", "js", "python"].map(|language| root.join(format!("sdk-{language}/README.md")));
        let mut commands = 0;
        for document in guides.chain(others.map(|name| root.join(name))).chain(sdks) {
            let text = std::fs::read_to_string(&document).unwrap();
            for line in text.lines().map(str::trim).filter(|line| line.starts_with("numax ")) {
                let end = ["  #", " # ", " && ", " > ", " \\", " ["]
                    .iter()
                    .filter_map(|sign| line.find(sign))
                    .min();
                let words =
                    line[..end.unwrap_or(line.len())].split_whitespace().map(|word| word.trim_matches('\''));
                if let Err(error) = Cli::try_parse_from(words) {
                    panic!("{}: {line}\n{error}", document.display());
                }
                commands += 1;
            }
        }
        assert!(commands > 40, "{commands} were found");
    }

    #[test]
    fn every_flag_reaches_the_configuration() {
        let mut line = vec!["numax", "run"];
        for key in KEYS {
            line.extend([key.flag, "value"]);
        }
        let Command::Run(args) = Cli::try_parse_from(line).unwrap().command else { panic!("not run") };
        assert_eq!(args.settings.inputs().flags.len(), KEYS.len());
    }
}
