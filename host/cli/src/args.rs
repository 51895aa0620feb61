//! What can be written on the command line.

use std::path::PathBuf;

use clap::{ArgAction, Args, Parser, Subcommand};

use crate::commands::config::ConfigArgs;
use crate::commands::dev::DevArgs;
use crate::commands::new::NewArgs;
use crate::commands::node::{NodeArgs, ReloadArgs};
use crate::commands::snapshot::SnapshotArgs;
use crate::commands::tools::args::{DiffArgs, GetArgs, InspectArgs, KeysArgs, LogArgs, ReplayArgs};
use crate::commands::trust::{InviteArgs, JoinArgs, RenewArgs, RevokeArgs};
use crate::settings::{DataArgs, SettingsArgs};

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
    /// has open run there; output and exit status are the same.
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
    /// version's init fails, the old one goes on. Requests under way end on the old one, and none fails.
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
}

#[derive(Debug, Args)]
pub(crate) struct MigrateArgs {
    /// Engine to move to: redb, fjall, sled
    #[arg(long, value_name = "ENGINE")]
    pub to: Option<String>,
    #[command(flatten)]
    pub data: DataArgs,
    /// Prints what was done as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RepairArgs {
    /// Goes on without what cannot be read, which no peer may have
    #[arg(long)]
    pub accept_loss: bool,
    #[command(flatten)]
    pub data: DataArgs,
    /// Prints what was found and done as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct RunArgs {
    /// Components to run; without any, the modules of numax.toml
    #[arg(value_name = "APP.wasm")]
    pub modules: Vec<PathBuf>,
    /// Policy of the one module on the command line, instead of the file beside it
    #[arg(long, value_name = "FILE")]
    pub policy: Option<PathBuf>,
    /// Variable for the modules, seen by those whose policy grants it (repeat)
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    #[command(flatten)]
    pub settings: SettingsArgs,
    #[command(flatten)]
    pub print: PrintArgs,
    /// Reloads a module when its component or its policy changes
    #[arg(long, conflicts_with = "deterministic")]
    pub watch: bool,
    /// Runs commands so that another run with the same seed writes the same bytes to the log
    ///
    /// Identity, ids, clocks and randomness come from the seed; there is no listener and no peer.
    #[arg(long, requires = "seed")]
    pub deterministic: bool,
    /// What a deterministic run is made of
    #[arg(long, value_name = "N", requires = "deterministic")]
    pub seed: Option<u64>,
    /// Requests of a deterministic run with their times, one JSON object a line: at_ms, method, path, headers, body
    #[arg(long, value_name = "FILE", requires = "deterministic")]
    pub input: Option<PathBuf>,
    /// Says more: -v debug, -vv trace
    #[arg(short, long, action = ArgAction::Count)]
    pub verbose: u8,
}

/// Values printed on stdout at the end of a run.
#[derive(Debug, Args)]
pub(crate) struct PrintArgs {
    /// Prints a grow-only counter at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_gcounter: Vec<String>,
    /// Prints a two-way counter at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_pncounter: Vec<String>,
    /// Prints a register at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_lww_register: Vec<String>,
    /// Prints a map at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_lww_map: Vec<String>,
    /// Prints a set at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_orset: Vec<String>,
    /// Prints a list at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_rga: Vec<String>,
    /// Prints a text at the end (repeat)
    #[arg(long, value_name = "KEY")]
    pub print_text: Vec<String>,
}

#[derive(Debug, Default, Args)]
pub(crate) struct BuildArgs {
    /// Folder of the guest project
    #[arg(value_name = "DIR", default_value = ".")]
    pub dir: PathBuf,
    /// Where the component goes [default: target/NAME.wasm or dist/NAME.wasm in the project]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Prints what was built as JSON
    #[arg(long)]
    pub json: bool,
    /// Compiles it for this machine, too, so that its first start here takes no time
    #[arg(long)]
    pub precompile: bool,
    /// Hides what the tools print, unless they fail
    #[arg(short, long)]
    pub quiet: bool,
    /// Shows how long each step takes
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
}

#[derive(Debug, Args)]
pub(crate) struct PolicyArgs {
    #[command(subcommand)]
    pub command: PolicyCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum PolicyCommand {
    /// Writes the least policy of a component from what it imports
    #[command(after_help = "Example:\n  numax policy init app.wasm      writes app.policy.toml")]
    Init {
        /// The component
        #[arg(value_name = "APP.wasm")]
        module: PathBuf,
        /// Grants everything the component could ask for
        #[arg(long)]
        grant_all: bool,
        /// Replaces a policy that is there
        #[arg(long)]
        force: bool,
        /// Prints the policy instead of writing it
        #[arg(long)]
        stdout: bool,
    },
    /// Checks policies, and prints what they grant
    #[command(after_help = "Example:\n  numax policy validate app.policy.toml")]
    Validate {
        /// Policies
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
        /// Prints the grants as JSON
        #[arg(long)]
        json: bool,
    },
    /// Shows the grants that are won (+) and lost (-) from one policy to another, and changed quotas (~)
    #[command(after_help = "Example:\n  numax policy diff old.toml app.policy.toml")]
    Diff {
        /// The policy before
        old: PathBuf,
        /// The policy after
        new: PathBuf,
        /// Prints it as JSON
        #[arg(long)]
        json: bool,
    },
    /// Signs a policy together with its module
    #[command(after_help = "Example:\n  numax policy sign app.wasm      writes app.policy.toml.sig")]
    Sign(crate::commands::policy::SignArgs),
    /// Says whether a node would accept a module's signature
    #[command(after_help = "Example:\n  numax policy verify app.wasm")]
    Verify(crate::commands::policy::SubjectArgs),
    /// Prints the JSON Schema of policies, for editors
    #[command(after_help = "Example:\n  numax policy schema > policy.schema.json")]
    Schema,
}

#[derive(Debug, Args)]
pub(crate) struct CaArgs {
    #[command(subcommand)]
    pub command: CaCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CaCommand {
    /// Makes an authority: once for a cluster
    #[command(after_help = "Example:\n  numax ca init ./ca --name production")]
    Init {
        /// Folder that gets the authority; keep it safe, and off the nodes
        #[arg(value_name = "DIR", default_value = "ca")]
        dir: PathBuf,
        /// What the authority is called
        #[arg(long, value_name = "NAME", default_value = "numax")]
        name: String,
        /// How long it is valid
        #[arg(long, value_name = "DURATION", default_value = "3650d")]
        valid_for: String,
        /// Prints what was made as JSON
        #[arg(long)]
        json: bool,
    },
    /// Issues the certificate of a node, for the key of its datastore: once a node
    #[command(after_help = "Examples:\n  \
        numax ca issue --ca ./ca --datastore ./data\n  \
        numax ca issue --ca ./ca --datastore ./data --host node1.example.com --host 10.0.0.1\n  \
        numax ca issue --ca ./ca --request node1.csr --out ./node1")]
    Issue {
        /// Folder of the authority
        #[arg(long, value_name = "DIR", default_value = "ca")]
        ca: PathBuf,
        /// Folder of the node's datastore; its key never leaves it
        #[arg(long, visible_aliases = ["datastore-path", "data"], value_name = "DIR", default_value = ".numax/data")]
        datastore: PathBuf,
        /// Signing request of a node on another machine, made there with `numax ca request`
        #[arg(long, value_name = "FILE", conflicts_with = "datastore", requires = "out")]
        request: Option<PathBuf>,
        /// Name or address written into the certificate (repeat)
        #[arg(long, value_name = "HOST")]
        host: Vec<String>,
        /// How long it is valid
        #[arg(long, value_name = "DURATION", default_value = "397d")]
        valid_for: String,
        /// Folder for the certificates, instead of the datastore
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Also if the datastore belongs to another cluster
        #[arg(long)]
        other_cluster: bool,
        /// Prints what was issued as JSON
        #[arg(long)]
        json: bool,
    },
    /// Prints a signing request for the key of a datastore, which is made if it has none
    ///
    /// It holds the public key only and may be sent anywhere. The answer of `numax ca issue --request`, cert.pem and
    /// ca.pem, goes into the folder `identity` of the datastore.
    #[command(after_help = "Example:\n  numax ca request --datastore ./data > node1.csr")]
    Request {
        /// Folder of the node's datastore; its key never leaves it
        #[arg(long, visible_aliases = ["datastore-path", "data"], value_name = "DIR", default_value = ".numax/data")]
        datastore: PathBuf,
    },
    /// Prints a `numax join` line for each new machine, and waits for them for ten minutes
    #[command(after_help = "Example:\n  numax ca invite --nodes 2 --peer 10.0.0.1:9000")]
    Invite(InviteArgs),
    /// Replaces a node's certificate with a new one: same key, same node, no restart
    #[command(
        after_help = "Examples:\n  numax ca renew --data ./data\n  numax ca renew --cert node1/cert.pem"
    )]
    Renew(RenewArgs),
    /// Shuts a node out for good: its links end, and no certificate brings it back
    #[command(after_help = "Example:\n  numax ca revoke NODE --data ./data")]
    Revoke(RevokeArgs),
    /// Shows a certificate: an authority's folder, a datastore or a file
    #[command(after_help = "Example:\n  numax ca show ./data")]
    Show {
        /// Folder of an authority, folder of a datastore, or a PEM file
        #[arg(value_name = "PATH", default_value = ".numax/data")]
        path: PathBuf,
        /// Prints it as JSON
        #[arg(long)]
        json: bool,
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
