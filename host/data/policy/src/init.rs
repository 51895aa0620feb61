//! Writing the least policy for a component from what it imports and exports.
//!
//! The import list says which doors a component has, not which it opens: a standard library
//! imports files and sockets that are never used. So doors to the outside are written as
//! comments, and keys are granted below the module's own name only.

use std::fmt::Write as _;

use numax_crdt::Kind;

use crate::capability::Values;
use crate::policy::TRAP_IMPORTS;
use crate::text::quote;
use crate::wasi_version::WasiVersion;

/// How a policy is written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Options {
    /// The module's name: the file's stem. Keys below `<module>:` are granted.
    pub module: String,
    /// Everything the module could ask for, instead of the least.
    pub grant_all: bool,
    /// The component needs WASI 0.3, even if the names of its supported imports do not show that.
    pub needs_wasi_03: bool,
    /// The component has imports that the node does not support. The caller leaves them out of the list.
    pub traps_imports: bool,
}

impl Options {
    /// The least policy.
    #[must_use]
    pub fn least(module: &str) -> Self {
        Self { module: module.to_owned(), grant_all: false, needs_wasi_03: false, traps_imports: false }
    }
}

/// The text of a policy for a component with these imports and exports, in the forms
/// `numax:runtime/counters@0.2.0` or `numax:runtime/counters@0.2.0#increment`. With functions given, only reading or only
/// writing is granted if nothing else is called.
#[must_use]
pub fn least_policy(imports: &[String], exports: &[String], options: &Options) -> String {
    let wants = Wants { imports, exports };
    let mut out = String::new();
    let all = options.grant_all;
    let own = quote(&format!("{}:*", options.module));
    let keys = if all { quote("*") } else { own };
    let file = format!("{}.wasm", options.module);
    line(
        &mut out,
        &format!("# {}.policy.toml — what {file} may do. What is not listed is denied.", options.module),
    );
    if all {
        line(&mut out, "#");
        line(
            &mut out,
            "# !!! Written with --grant-all: it grants EVERYTHING the module could ask for, on every key.",
        );
        line(&mut out, "# !!! Cut it down before anybody else runs this module.");
    } else {
        line(
            &mut out,
            "# Keys: a trailing * is a prefix. Lines that start with # are what else it could ask for.",
        );
    }
    line(&mut out, "version = 1");
    let is_async = imports.iter().chain(exports).any(|name| WasiVersion::of(name) == WasiVersion::P3);
    grant(&mut out, is_async || options.needs_wasi_03, "wasi = \"0.3\"", "");
    grant(&mut out, options.traps_imports, TRAP_IMPORTS, "`numax check` lists them");
    line(&mut out, "\n[capabilities]");

    values(&mut out, &wants, &keys, all);
    let stores = ["wasi:keyvalue/", "fermyon:spin/key-value", "spin:key-value/"];
    let stores = stores.iter().any(|name| wants.imports(name));
    grant(&mut out, stores, "keyvalue = [\"default\"]", "stores; modules that name the same one share it");
    option(
        &mut out,
        all,
        wants.imports("numax:runtime/cluster") || wants.exports("numax:runtime/peer-handler"),
        "cluster = true",
        "see the members of the cluster",
    );
    grant(&mut out, wants.takes_locks(), "locks = true", "turn.lock and turn.once");
    option(
        &mut out,
        all,
        wants.imports("numax:runtime/messaging"),
        &topic_line("publish", options),
        "send messages",
    );
    option(
        &mut out,
        all,
        wants.exports("numax:runtime/message-handler"),
        &topic_line("subscribe", options),
        "receive messages",
    );
    grant(
        &mut out,
        wants.exports("wasi:http/incoming-handler") || wants.exports("wasi:http/handler"),
        "network.serve = true",
        "answer HTTP",
    );
    outside(&mut out, &wants);
    let ticks = wants.exports("numax:runtime/tick-handler");
    grant(&mut out, wants.imports("wasi:random/"), "random = true", "");
    grant(&mut out, wants.imports("wasi:clocks/") || ticks, "time   = true", "clocks and timers");
    let env = if all {
        "env    = [\"*\"]".to_owned()
    } else if wants.imports("nx.env_get") {
        "env    = [\"NX_*\", \"NUMAX_*\"]".to_owned()
    } else {
        format!("env    = [{}]", quote(&format!("{}_*", env_name(&options.module))))
    };
    let settings = ["wasi:cli/environment", "wasi:config/", "fermyon:spin/variables", "spin:variables/"];
    option(
        &mut out,
        all,
        settings.iter().any(|name| wants.imports(name)),
        &env,
        "settings it may see, by name",
    );
    let is_command = wants.exports("wasi:cli/run");
    let args = wants.imports("wasi:cli/environment");
    let stdin = wants.imports("wasi:cli/stdin");
    option(&mut out, all, is_command && args, "args   = true", "the arguments after -- of `numax run`");
    option(&mut out, false, is_command && stdin, "stdin  = true", "the standard input of `numax run`");
    option(
        &mut out,
        false,
        wants.imports("wasi:filesystem/"),
        "fs     = [{ host = \"./assets\", guest = \"/assets\", write = false }]",
        "",
    );
    if wants.imports("numax:runtime/sql") {
        example_table(&mut out, options);
    }
    if wants.imports("numax:runtime/jobs") || wants.exports("numax:runtime/job-handler") {
        // The component does not say what its queues are called.
        line(&mut out, "\n# The module needs one section for each queue that it uses.\n# [queues.mail]");
    }

    out
}

struct Wants<'a> {
    imports: &'a [String],
    exports: &'a [String],
}

impl Wants<'_> {
    fn imports(&self, interface: &str) -> bool {
        has(self.imports, interface)
    }

    fn exports(&self, interface: &str) -> bool {
        has(self.exports, interface)
    }

    /// Nearly every component imports `turn`, so only the names of these functions count.
    fn takes_locks(&self) -> bool {
        let mut functions = self.imports.iter().filter_map(|import| import.split_once('#'));
        functions.any(|(interface, function)| {
            interface.starts_with("numax:runtime/turn@") && matches!(function, "lock" | "once")
        })
    }

    /// Whether functions of an interface that read are imported, and whether such that write. Without function names it
    /// is all that the interface could.
    fn access(&self, interface: &str) -> (bool, bool) {
        let imported = self.imports.iter().filter(|import| has(std::slice::from_ref(import), interface));
        let mut functions = imported.filter_map(|import| Some(import.split_once('#')?.1)).peekable();
        if functions.peek().is_none() {
            let could = self.imports(interface);
            return (could, could);
        }
        // A function that is not known counts as one that writes: a grant too much, rather than a module that does not run.
        functions.fold((false, false), |(reads, writes), function| match function {
            "get" | "get-many" | "contains" | "entries" | "entries-packed" | "size" | "keys" | "json"
            | "state-vector" | "diff" | "count" | "owner" | "stat" | "read" | "serve" => (true, writes),
            // It edits what differs, and so has to read.
            "set" if interface.ends_with("/docs") => (true, true),
            _ => (reads, true),
        })
    }
}

/// True if a name is the interface (with any version or function), or starts with a package when
/// `interface` ends in a slash.
fn has(names: &[String], interface: &str) -> bool {
    names.iter().any(|name| match name.strip_prefix(interface) {
        Some(rest) => interface.ends_with('/') || rest.is_empty() || rest.starts_with(['@', '#']),
        None => false,
    })
}

fn values(out: &mut String, wants: &Wants<'_>, keys: &str, all: bool) {
    let told = ["changes", "live"].iter().any(|name| wants.imports(&format!("numax:runtime/{name}")))
        || wants.exports("numax:runtime/change-handler");
    let access =
        Values::ALL.map(|values| (values, wants.access(&format!("numax:runtime/{}", values.name()))));
    let can_watch = |values: Values| matches!(values, Values::Of(kind) if !Kind::EXTENDED.contains(&kind));
    let uses_none = access.iter().all(|(values, used)| !can_watch(*values) || *used == (false, false));
    for (values, (mut reads, writes)) in access {
        let name = values.name();
        let uses = reads || writes;
        // Whoever is told of the changes of a family reads it; of families that it does not use that can only be guessed.
        let hears = told && can_watch(values);
        reads |= hears && (uses || uses_none);
        match (reads, writes) {
            _ if all && (reads || writes) => line(out, &format!("{name} = [{keys}]")),
            (true, true) => line(out, &format!("{name} = [{keys}]")),
            (true, false) => line(out, &format!("{name} = {{ read = [{keys}] }}")),
            (false, true) => line(out, &format!("{name} = {{ write = [{keys}] }}")),
            (false, false) if hears => line(out, &format!("# {name} = {{ read = [{keys}] }}")),
            (false, false) => {}
        }
    }
}

/// The imports do not say which tables a module queries, so the policy only shows how to declare one.
fn example_table(out: &mut String, options: &Options) {
    line(out, "\n# A table for SQL queries. It needs read access to its keys.\n# [tables.items]");
    line(out, &format!("# maps    = {}", quote(&format!("{}:item:*", options.module))));
    line(out, "# columns = { title = \"text\", created = \"integer\" }\n# indexes = [[\"created\"]]");
}

/// Doors that the least policy only shows.
fn outside(out: &mut String, wants: &Wants<'_>) {
    if wants.imports("wasi:http/outgoing-handler") || wants.imports("wasi:http/client") {
        line(out, "# network.outbound = [\"https://api.example.com\"]  # call out");
    }
    if wants.imports("wasi:sockets/") {
        line(out, "# network.tcp = [\"10.0.3.7:5432\"]  # raw sockets");
        line(out, "# network.resolve = [\"db.internal\"]");
    }
}

fn topic_line(verb: &str, options: &Options) -> String {
    let topic = if options.grant_all { ">".to_owned() } else { format!("{}.>", options.module) };
    format!("messaging.{verb} = [{}]", quote(&topic))
}

fn env_name(module: &str) -> String {
    module.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' }).collect()
}

fn grant(out: &mut String, wanted: bool, text: &str, comment: &str) {
    if wanted {
        line(out, &commented(text, comment));
    }
}

/// Granted with `granted`, shown as a comment otherwise.
fn option(out: &mut String, granted: bool, wanted: bool, text: &str, comment: &str) {
    let text = commented(text, comment);
    if wanted {
        line(out, &if granted { text } else { format!("# {text}") });
    }
}

fn commented(text: &str, comment: &str) -> String {
    if comment.is_empty() { text.to_owned() } else { format!("{text}  # {comment}") }
}

fn line(out: &mut String, text: &str) {
    // Writing to a String cannot fail.
    let _ = writeln!(out, "{text}");
}
