//! The commands. What each takes stands beside its code, and `help.rs` puts each in a group.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use crate::commands::build::BuildArgs;
use crate::commands::ca::CaArgs;
use crate::commands::chaos::node::ChaosNodeArgs;
use crate::commands::chaos::{self, ChaosArgs};
use crate::commands::claims::ClaimsArgs;
use crate::commands::config::ConfigArgs;
use crate::commands::deploy::DeployArgs;
use crate::commands::dev::DevArgs;
use crate::commands::jobs::JobsArgs;
use crate::commands::locks::LocksArgs;
use crate::commands::logs::LogsArgs;
use crate::commands::migrate::MigrateArgs;
use crate::commands::new::NewArgs;
use crate::commands::node::{ModuleArgs, NodeArgs};
use crate::commands::policy::PolicyArgs;
use crate::commands::releases::ReleasesArgs;
use crate::commands::releases::rollback::RollbackArgs;
use crate::commands::releases::undeploy::UndeployArgs;
use crate::commands::repair::RepairArgs;
use crate::commands::retire::RetireArgs;
use crate::commands::run::{RunArgs, ServeArgs};
use crate::commands::snapshot::SnapshotArgs;
use crate::commands::sql::SqlArgs;
use crate::commands::telemetry::TelemetryArgs;
use crate::commands::tools::args::{
    DiffArgs, ExportKeysArgs, GetArgs, HistoryArgs, ImportArgs, InspectArgs, KeysArgs, LogArgs, RemoveArgs,
    ReplayArgs, SetArgs,
};
use crate::commands::trust::JoinArgs;
use crate::commands::undo::UndoArgs;
use crate::registry::{ConnectArgs, PullArgs, PushArgs};
use crate::target::TargetArgs;

/// Run WebAssembly components that share state.
#[derive(Debug, Parser)]
#[command(
    name = "numax",
    version = env!("BUILD_VERSION"),
    propagate_version = true,
    subcommand_required = true,
    arg_required_else_help = true
)]
#[command(after_help = "Examples:\n  \
    numax new desks --template login\n  \
    numax new shop --lang python && numax dev shop\n  \
    numax build shop && numax run shop/dist/shop.wasm\n\n\
    `numax help COMMAND` describes a command.\n\n\
    Exit codes: 0 success, 1 failure, 2 invalid usage, 3 denied by policy, 4 the guest failed.")]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run modules in this process
    ///
    /// Exits when all commands have ended and --settle-for has passed. Keeps running if a module serves HTTP or handles
    /// events. SIGINT or SIGTERM starts a graceful shutdown; a second signal exits at once. If a running node has the
    /// datastore open, commands run on that node, with the same output and exit code. Policy denials go to its log.
    #[command(after_help = "Examples:\n  \
        numax run                                    modules of numax.toml\n  \
        numax run app.wasm                           one node, http://127.0.0.1:8080\n  \
        numax run app.wasm --data a --http 127.0.0.1:8080 --listen 127.0.0.1:9000\n  \
        numax run app.wasm --data b --http 127.0.0.1:8081 --peer 127.0.0.1:9000\n  \
        numax run job.wasm --settle-for 2s --print-gcounter visits\n  \
        numax run job.wasm --deterministic --seed 7 --data ./again\n\n\
        A flag overrides its NX_ variable, which overrides numax.toml.\n\
        A module that fails to start is retried. The node exits only if no other module runs.")]
    Run(Box<RunArgs>),
    /// Run a node until it is stopped, with or without modules
    ///
    /// Starts the configured and the uploaded modules. Add more with `numax deploy` or the API.
    #[command(after_help = "Examples:\n  \
        numax serve --data ./data\n  \
        numax serve --api --api-token-file api.token")]
    Serve(Box<ServeArgs>),
    /// Upload a module to running nodes and switch them to it
    ///
    /// Every node compiles the module first. Then the nodes switch one at a time, without dropping requests.
    /// If one fails, all are rolled back. With --cluster, one node tests and publishes a signed release, and every
    /// node switches by itself, also one that joins or returns later.
    #[command(after_help = "Examples:\n  \
        numax deploy shop.wasm --data ./data\n  \
        numax deploy shop.wasm --node https://a:9102 --node https://b:9102 --token-file api.token\n  \
        numax deploy shop.wasm --cluster --key release.key --check /health --node https://a:9102")]
    Deploy(DeployArgs),
    /// List the releases that `numax deploy --cluster` has published
    ///
    /// The last five of each module are kept.
    #[command(after_help = "Example:\n  \
        numax releases shop --data ./data")]
    Releases(ReleasesArgs),
    /// Return the whole cluster to an earlier release of a module
    ///
    /// This publishes a new signed release with the earlier one's files. It does not change the module's data.
    #[command(after_help = "Examples:\n  \
        numax rollback shop --key release.key --data ./data\n  \
        numax rollback shop --to 3 --key release.key --node https://a:9102")]
    Rollback(RollbackArgs),
    /// Create a project with a policy, a page, a test and the SDK
    ///
    /// This needs no network. In an existing directory it adds the missing files and overwrites nothing.
    #[command(after_help = "Examples:\n  \
        numax new desks --template login\n  \
        numax new shop --lang rust\n  \
        numax new jobs --lang python --template reactive")]
    New(NewArgs),
    /// Build and run a project, and rebuild it after each change
    ///
    /// Data and connections are kept, and open pages reload. Denied calls are listed, and one key press grants them.
    #[command(after_help = "Examples:\n  numax dev\n  numax dev shop --nodes 3")]
    Dev(DevArgs),
    /// Test a project on a local cluster while nodes and requests fail
    ///
    /// Builds the project, and starts nodes with temporary data behind a round-robin proxy. Runs COMMAND again and again,
    /// with the proxy's address in NUMAX_URL, and injects one fault at a time. The policy's [checks] run on every node
    /// meanwhile. After healing, COMMAND runs once more, the nodes must compare equal, and [checks.settled] run too.
    /// COMMAND may fail during faults.
    #[command(after_help = chaos::AFTER_HELP)]
    Chaos(ChaosArgs),
    /// Run one node for the parent `numax chaos` process
    #[command(hide = true)]
    ChaosNode(Box<ChaosNodeArgs>),
    /// Check which build tools are installed, and show how to get the missing ones
    #[command(after_help = "Example:\n  numax doctor")]
    Doctor {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Build a project into a component
    ///
    /// Prints the path of the component and copies the policy next to it. A hand-written policy there is kept.
    #[command(after_help = "Example:\n  numax build shop")]
    Build(BuildArgs),
    /// Check a component's imports against its policy, without compiling or running it
    #[command(after_help = "Example:\n  numax check app.wasm")]
    Check {
        /// Component to check, or its oci:// reference; its policy is the file next to it
        #[arg(value_name = "APP.wasm")]
        module: PathBuf,
        /// Print JSON
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        connect: ConnectArgs,
    },
    /// Upload a module to an OCI registry
    ///
    /// Prints the module's reference by digest. Credentials come from `docker login` or `oras login`.
    #[command(after_help = "Example:\n  numax push dist/shop.wasm oci://ghcr.io/acme/shop:1.4")]
    Push(PushArgs),
    /// Download a module from an OCI registry
    ///
    /// Prints the path of the component, and replaces no file. Unless a trusted key signed the policy or you accept it,
    /// the policy gets the suffix .pulled and has no effect. `run`, `check` and `deploy` also take an oci:// reference.
    #[command(after_help = "Example:\n  numax pull oci://ghcr.io/acme/shop:1.4 --out shop")]
    Pull(PullArgs),
    /// Create, validate and show the configuration
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Config(ConfigArgs),
    /// Create, validate and sign policies
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Policy(PolicyArgs),
    /// Manage a cluster's certificate authority and node certificates
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Ca(CaArgs),
    /// Join a cluster with an invitation from `numax ca invite`
    ///
    /// Fetches a certificate, the cluster name and the first peers. The private key stays here. Joining again renews the certificate.
    #[command(after_help = "Example:\n  numax join 10.0.0.1:9009 --token TOKEN --data ./data")]
    Join(JoinArgs),
    /// Remove a node from its cluster permanently
    ///
    /// A running node stops taking writes and hands them to a peer. If no peer confirms them, the command fails and revokes
    /// nothing. A node that is dead, stopped or revoked is removed without a hand-over. The data that it replicated stays.
    /// The request goes through any running node of the cluster, which --data or --node names.
    #[command(after_help = "Examples:\n  \
        numax retire three --ca ./ca --data ./data\n  \
        numax retire shop-2 --node https://shop-1:9102 --token-file api.token")]
    Retire(RetireArgs),
    /// Create, list and restore snapshots
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Snapshot(SnapshotArgs),
    /// Convert data to the current format, or to another storage engine
    ///
    /// Stop the node first. It is safe to interrupt: the new data replaces the old only after it has been verified.
    #[command(after_help = "Examples:\n  \
        numax migrate --data ./data --dry-run\n  \
        numax migrate --data ./data\n  \
        numax migrate --data ./data --to fjall\n  \
        numax migrate old.numaxpak --snapshots ./converted")]
    Migrate(MigrateArgs),
    /// Check a datastore and repair it
    ///
    /// Stop the node first. Rows are rebuilt from the node's saved copy and the readable part of the log. If the log itself is
    /// damaged, data may be lost, and nothing is changed without --accept-loss. Peers then send back the data that they have.
    #[command(after_help = "Examples:\n  \
        numax repair --data ./data\n  \
        numax repair --data ./data --accept-loss")]
    Repair(RepairArgs),
    /// Show the status and the problems of a running node
    #[command(after_help = "Examples:\n  numax status\n  numax status --data ./data --json\n  \
        numax status --node https://shop-1:9102 --token-file api.token")]
    Status(NodeArgs),
    /// List the modules and commands on a running node
    #[command(after_help = "Example:\n  numax modules --data ./data")]
    Modules(NodeArgs),
    /// Reload a module from its files on the node
    ///
    /// The component and the policy are checked and compiled first. If that fails, or the new version's init fails, the old
    /// version keeps running. Requests in progress finish on the old version; under a stricter policy they get half of
    /// shutdown_timeout. If the component is unchanged and the policy is stricter, the old version stops even if init fails.
    /// A changed entry in numax.toml needs a restart. `numax status` shows a failed reload until one succeeds.
    /// Several nodes are reloaded in order, up to the first failure.
    #[command(after_help = "Examples:\n  \
        numax reload inventory --data ./data\n  \
        numax reload dist/inventory.wasm\n  \
        numax reload inventory --node ./a --node ./b")]
    Reload(ModuleArgs),
    /// Stop a module on a running node
    ///
    /// A deployed module stays stopped after a restart. A configured module starts again with the node.
    #[command(after_help = "Example:\n  \
        numax stop shop --data ./data")]
    Stop(ModuleArgs),
    /// Start a stopped module
    ///
    /// If the module fails to start, it stays stopped.
    #[command(after_help = "Example:\n  \
        numax start shop --data ./data")]
    Start(ModuleArgs),
    /// Remove a deployed module from a running node, or from the whole cluster
    ///
    /// Stops the module and deletes its uploaded files. Its keys are kept.
    #[command(after_help = "Example:\n  \
        numax undeploy shop --data ./data\n  \
        numax undeploy shop --cluster --key release.key --data ./data")]
    Undeploy(UndeployArgs),
    /// Print a running node's recent log messages
    ///
    /// The node keeps the last 256 KiB of messages in memory, including the output of its modules.
    #[command(after_help = "Examples:\n  \
        numax logs --level warn\n  \
        numax logs shop --follow --node https://shop-1:9102 --token-file api.token")]
    Logs(LogsArgs),
    /// List the other members of a running node's cluster
    #[command(after_help = "Example:\n  numax peers --data ./data")]
    Peers(NodeArgs),
    /// Compare a running node's rows with its peers, and explain differences
    ///
    /// Writes can continue, and no data is changed. Recent differences that have healed are listed too. Exits with 0 if no
    /// row differs, with 1 if one does, and with 2 if a member could not be compared or there is none.
    #[command(after_help = "Example:\n  numax compare --data ./data")]
    Compare(NodeArgs),
    /// Watch a running node and its cluster in the terminal
    ///
    /// Shows the cluster, values, operations, convergence, throughput and modules. Press ? for the keys, and q to quit.
    #[command(after_help = "Examples:\n  \
        numax top --data ./data\n  \
        numax top --node https://shop-1:9102 --token-file api.token")]
    Top(TargetArgs),
    /// Show what a node reports if you enable telemetry
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Telemetry(TelemetryArgs),
    /// Show the stored rows of a key, with their writers, times and sizes
    ///
    /// This works on a running node and on a stopped datastore.
    #[command(after_help = "Examples:\n  \
        numax inspect demo:visits --data ./data\n  \
        numax inspect demo:visits --family counters --json")]
    Inspect(InspectArgs),
    /// List keys
    ///
    /// This works on a running node and on a stopped datastore.
    #[command(after_help = "Examples:\n  numax keys --data ./data\n  numax keys demo: --family sets --json")]
    Keys(KeysArgs),
    /// Print the value of a key in every family that has it
    ///
    /// This works on a running node and on a stopped datastore.
    #[command(after_help = "Examples:\n  \
        numax get demo:visits --family counters --data ./data\n  \
        numax get demo:visits --at \"10m ago\"")]
    Get(GetArgs),
    /// List the changes of a key on a running node, newest first
    ///
    /// Each line has the time by the writer's clock, the node, the family, and the value after the change. The read-only
    /// token is enough.
    #[command(after_help = "Examples:\n  \
        numax history demo:visits --data ./data\n  \
        numax history settings --from \"2h ago\" --limit 100 --json")]
    History(HistoryArgs),
    /// Query a module's SQL tables on a running node
    ///
    /// Runs one SELECT statement on the tables that the module's policy declares. Long values are shortened to fit the
    /// terminal, or 80 columns. The read-only token is enough.
    #[command(after_help = "Examples:\n  \
        numax sql blog 'SELECT id, title FROM articles LIMIT 20' --data ./data\n  \
        numax sql blog 'SELECT count(*) FROM articles WHERE author = ?' ada --json\n  \
        numax sql blog 'SELECT id FROM articles ORDER BY created' --explain\n  \
        numax sql blog --checks")]
    Sql(SqlArgs),
    /// List and release claims on a running node
    ///
    /// Lists the won claims, and the attempts that are not marked as won. An attempt that is older than 5 s belongs to a node
    /// that stopped during the vote. `numax status` shows the voters.
    #[command(after_help = "Examples:\n  \
        numax claims email: --data ./data\n  \
        numax claims --attempts\n  \
        numax claims release email:ada@example.com user-17")]
    Claims(ClaimsArgs),
    /// List and release cluster locks on a running node
    ///
    /// Lists the names that `turn.lock` and `turn.once` hold on any node, oldest first. If a holder fails, the other nodes free
    /// its names within 10 s, while a majority of the voters runs.
    #[command(after_help = "Examples:\n  \
        numax locks --data ./data\n  \
        numax locks release event:7")]
    Locks(LocksArgs),
    /// List, retry, cancel and pause jobs on a running node
    ///
    /// Lists each queue's waiting, running and failed jobs, and when its oldest waiting job was due. Any node shows and changes the
    /// jobs of the whole cluster.
    #[command(after_help = "Examples:\n  \
        numax jobs --data ./data\n  \
        numax jobs list mail --state failed\n  \
        numax jobs retry --failed --queue mail")]
    Jobs(JobsArgs),
    /// Set a key on a running node
    ///
    /// Replaces the whole value. The write replicates like one from a module.
    #[command(after_help = "Examples:\n  \
        numax set motd hello\n  \
        numax set stock 40 --family pn-counters\n  \
        numax set tags '[\"new\",\"sale\"]' --family sets")]
    Set(SetArgs),
    /// Delete a key on a running node
    ///
    /// Counters cannot be deleted. To remove a module, use `numax undeploy`.
    #[command(after_help = "Example:\n  \
        numax remove motd --data ./data")]
    Remove(RemoveArgs),
    /// Print keys and their values as JSON lines
    ///
    /// This works on a running node and on a stopped datastore. For a consistent backup, use `numax snapshot create`.
    #[command(after_help = "Example:\n  \
        numax export cart: > carts.jsonl")]
    Export(ExportKeysArgs),
    /// Set keys from JSON lines
    ///
    /// Checks the whole file before it writes. Keys that are not in the file are kept. This works on a running node and on a
    /// stopped datastore.
    #[command(after_help = "Examples:\n  \
        numax import carts.jsonl --data ./data --dry-run\n  \
        numax import from-jq.jsonl --plain-strings")]
    Import(ImportArgs),
    /// Take back what changed in a period, while all nodes keep running
    ///
    /// Gives each entry under the prefix the value that it had before the period. An entry that was changed again afterwards is
    /// left alone and listed. Without --yes, it prints a preview. Exits with 1 if an entry cannot be restored. Node-local values
    /// have no history, and are not restored.
    #[command(after_help = "Examples:\n  \
        numax undo --from '10m ago' --prefix cart: --data ./data\n  \
        numax undo --from 2026-03-01T14:30:00Z --to 2026-03-01T14:35:00Z --prefix cart: --yes")]
    Undo(UndoArgs),
    /// Compare two datastores and explain the first difference
    ///
    /// Stop both nodes first. Nothing is changed. Exits with 0 if they are equal, 1 if they differ, and 2 if they
    /// cannot be compared.
    #[command(after_help = "Examples:\n  \
        numax diff ./a ./b\n  \
        numax diff ./a ./b --all --family sets --json")]
    Diff(DiffArgs),
    /// Export a datastore's log of writes
    #[command(subcommand_required = true, arg_required_else_help = true)]
    Log(LogArgs),
    /// Build a new datastore from a log
    #[command(after_help = "Examples:\n  \
        numax replay log.jsonl ./new\n  \
        numax replay ./data ./new && numax diff ./data ./new      check the rows against the log")]
    Replay(ReplayArgs),
    /// Print a shell completion script
    #[command(after_help = "Example:\n  source <(numax completions bash)")]
    Completions {
        /// Shell to print the script for
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write one page per command
    #[command(after_help = "Examples:\n  numax man | man -l -\n  numax man --out ~/.local/share/man/man1")]
    Man {
        /// Directory for the pages
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
    /// Compile a module for the parent node process
    #[command(hide = true)]
    Compile {
        /// Memory limit in bytes
        memory: u64,
        /// Cache directory for compiled code
        cache: Option<PathBuf>,
    },
    /// Run the nodes of an SDK's unit tests, for requests on standard input
    #[command(hide = true)]
    TestHost,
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

    /// Splits at spaces outside quotes, and drops the quotes.
    fn shell_words(line: &str) -> Vec<String> {
        let mut words = vec![String::new()];
        let mut quote = None;
        for letter in line.chars() {
            match (quote, letter) {
                (None, '\'' | '"') => quote = Some(letter),
                (Some(open), _) if open == letter => quote = None,
                (None, ' ') => words.push(String::new()),
                _ => words.last_mut().unwrap().push(letter),
            }
        }
        words.retain(|word| !word.is_empty());
        words
    }

    /// Lines that begin with `numax`, as far as the shell and people add nothing of their own.
    #[test]
    fn commands_in_the_documents_are_commands() {
        let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let guides = std::fs::read_dir(root.join("docs/guides")).unwrap().map(|guide| guide.unwrap().path());
        let others = ["README.md", "examples/README.md", "host/guest/builder/templates/shared/README.md"];
        let sdks =
            ["rust", "go", "js", "python"].map(|language| root.join(format!("sdk-{language}/README.md")));
        let mut commands = 0;
        for document in guides.chain(others.map(|name| root.join(name))).chain(sdks) {
            let text = std::fs::read_to_string(&document).unwrap();
            // Every second part is a fenced block. Prose may begin with the program's name too.
            let code = text.split("```").enumerate().flat_map(|(index, part)| {
                part.lines().filter(move |line| index % 2 == 1 || line.starts_with("    "))
            });
            for line in code.map(str::trim).filter(|line| line.starts_with("numax ")) {
                let end = ["  #", " # ", " && ", " | ", " > ", " \\", " ["]
                    .iter()
                    .filter_map(|sign| line.find(sign))
                    .min();
                let words = shell_words(&line[..end.unwrap_or(line.len())]);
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
        assert_eq!(args.common.settings.inputs().flags.len(), KEYS.len());
    }
}
