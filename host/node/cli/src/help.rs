//! The layout of help: the groups of `numax --help`, and the summary that `run -h` and `serve -h` print.
//!
//! The man pages and the completions do not use it, because they list everything.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, Command, CommandFactory, Parser};
use numax_node::config::KEYS;

use crate::args::Cli;
use crate::removed_flags;

/// Every command, in the order of a user's work. A group has at most 15.
const GROUPS: &[(&str, &[&str])] = &[
    ("Develop an app", &["new", "dev", "chaos", "build", "check", "policy", "doctor"]),
    ("Run a node", &["run", "serve", "config"]),
    (
        "Deploy modules",
        &["deploy", "releases", "rollback", "undeploy", "reload", "stop", "start", "push", "pull"],
    ),
    ("Manage a cluster", &["ca", "join", "retire", "locks", "jobs"]),
    ("Monitor", &["status", "top", "logs", "modules", "peers", "compare", "telemetry"]),
    (
        "Read and write data",
        &["keys", "get", "set", "remove", "sql", "claims", "history", "inspect", "export", "import"],
    ),
    ("Back up and recover", &["snapshot", "undo", "repair", "migrate", "diff", "log", "replay"]),
    ("Set up your shell", &["completions", "man"]),
];

/// The flags that most people need, by their shortest name. Each text fits on one line of 80 columns.
const COMMON_FLAGS: &[(&str, &str)] = &[
    ("data", "Datastore directory"),
    ("http", "HTTP address"),
    ("config", "Configuration file [default: ./numax.toml]"),
    ("policy", "Policy file [default: next to the component]"),
    ("env", "Set a variable for the modules (repeatable)"),
    ("watch", "Reload a module when its files change"),
    ("yjs", "Serve Yjs documents, without a module"),
    ("listen", "Address to listen on for peers"),
    ("peer", "Peer to connect to (repeatable)"),
    ("node-name", "Name that other nodes show for this node"),
    ("durability", "fsync, interval or none"),
    ("settle-for", "Time to replicate after commands"),
    ("api", "Serve the management API; it needs a token"),
    ("api-token-file", "File with the admin token"),
    ("dashboard", "Serve the web dashboard"),
    ("verbose", "Log more detail: -v for debug, -vv for trace"),
];

/// Parses the arguments of this process. The layout is built only when help is printed, so that other commands start faster.
pub(crate) fn parse() -> Result<Cli, clap::Error> {
    Cli::try_parse().map_err(|error| match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            laid_out(&Vec::from_iter(std::env::args_os())).unwrap_or(error)
        }
        ErrorKind::UnknownArgument => removed_flags::with_advice(error),
        _ => error,
    })
}

/// The help that `args` ask for. clap returns help as an error.
fn laid_out(args: &[OsString]) -> Option<clap::Error> {
    let mut command = with_groups(Cli::command());
    if args.iter().find(|arg| *arg == "-h" || *arg == "--help").is_some_and(|arg| arg == "-h") {
        command = command.mut_subcommand("run", summary).mut_subcommand("serve", summary);
    }
    command.try_get_matches_from(args).err()
}

/// clap has no headings for subcommands, so each group is rendered as a command of its own.
fn with_groups(command: Command) -> Command {
    let style = *command.get_styles().get_header();
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for (heading, names) in GROUPS {
        let members = names.iter().filter_map(|name| command.find_subcommand(name).cloned());
        let list = Command::new("numax")
            .subcommands(members.enumerate().map(|(order, member)| member.display_order(order)))
            .disable_help_subcommand(true)
            .help_template("{subcommands}")
            .render_help();
        template += &format!("{style}{heading}:{style:#}\n{}\n", list.ansi());
    }
    command.help_template(format!("{template}{style}Options:{style:#}\n{{options}}{{after-help}}"))
}

/// Hides all flags but the common ones.
fn summary(command: Command) -> Command {
    let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let footer = format!("These are the common flags. `numax {} --help` lists all.", command.get_name());
    command.mut_args(summary_of_flag).after_help(format!("{examples}\n\n{footer}"))
}

fn summary_of_flag(flag: Arg) -> Arg {
    let Some(long) = flag.get_long() else { return flag };
    let aliases = flag.get_visible_aliases().unwrap_or_default();
    let mut common = COMMON_FLAGS.iter().enumerate();
    let Some((order, &(name, text))) = common.find(|(_, (name, _))| *name == long || aliases.contains(name))
    else {
        return flag.hide(true);
    };
    let setting = KEYS.iter().find(|key| key.flag.strip_prefix("--") == Some(long));
    let text = match setting.map(|key| key.default) {
        Some([default]) => format!("{text} [default: {default}]"),
        _ => text.to_owned(),
    };
    // The full name may come before `-h` on the command line, so it stays as a hidden alias.
    let full_name = setting.map(|key| key.flag.trim_start_matches("--")).filter(|full| *full != name);
    flag.long(name).alias(None).aliases(full_name).help(text).help_heading(None).display_order(order)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group_of_at_most_15() {
        let command = Cli::command();
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        let mut commands = Vec::from_iter(visible.map(Command::get_name));
        let mut grouped = Vec::from_iter(GROUPS.iter().flat_map(|(_, names)| names.iter().copied()));
        commands.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, commands, "list each command once in GROUPS");
        for (heading, names) in GROUPS {
            assert!(names.len() <= 15, "split the group {heading:?}");
        }
    }

    #[test]
    fn every_common_flag_is_a_flag_of_run() {
        let run = summary(Cli::command().find_subcommand("run").unwrap().clone());
        let shown = run.get_arguments().filter(|flag| !flag.is_hide_set() && !flag.is_positional());
        assert_eq!(shown.count(), COMMON_FLAGS.len());
    }
}
