//! The two grants of a node: that of the module's handlers, and that of the test's own calls.

use crate::project::find_policy;
use crate::protocol::{Kind, PolicySource};
use numax_policy::database::inline_schema;
use numax_policy::{Policy, Values};
use numax_runtime::{ModuleGrant, SqlLayout};
use std::path::Path;
use std::sync::Arc;

/// The name of every module under test.
pub(crate) const MODULE: &str = "test";

/// What a policy needs besides the families to grant everything. Outbound requests are not checked without a policy.
const OTHER_GRANTS: &str = r#"cluster = true
locks = true
messaging = { publish = [">"], subscribe = [">"] }
network.serve = true
random = true
time = true
env = ["*"]
"#;

pub(crate) struct Grants {
    handlers: Arc<ModuleGrant>,
    test: Arc<ModuleGrant>,
    has_policy: bool,
    /// Whether every name is a queue.
    has_all_queues: bool,
    denied: Vec<String>,
}

impl Grants {
    pub(crate) fn new(source: &PolicySource) -> Result<Grants, String> {
        let everything = granting_everything(source)?;
        let policy = match (&source.file, &source.text) {
            (Some(file), _) => Some(Policy::load(file)),
            (None, Some(text)) => {
                let text =
                    inline_schema(text, Path::new("policy.toml")).map_err(|error| error.to_string())?;
                Some(Policy::parse(&text, "policy.toml"))
            }
            (None, None) => find_policy(&source.near)?.map(|file| Policy::load(&file)),
        };
        let policy = policy.transpose().map_err(|error| error.to_string())?;
        let has_policy = policy.is_some();
        if has_policy && (source.tables.is_some() || source.queues.is_some()) {
            return Err("pass a test node either a policy, or tables and queues, not both".to_owned());
        }
        let policy = policy.unwrap_or_else(|| everything.clone()).without_rates();
        SqlLayout::of(&policy).map_err(|error| error.to_string())?;
        let test = ModuleGrant::new(MODULE.to_owned(), everything.with_declarations_of(&policy), None);
        Ok(Grants {
            handlers: Arc::new(test.with_policy(policy)),
            test: Arc::new(test),
            has_policy,
            has_all_queues: !has_policy && source.queues.is_none(),
            denied: Vec::new(),
        })
    }

    /// Takes another policy. What the test has denied stays denied.
    pub(crate) fn replace(&mut self, source: &PolicySource) -> Result<(), String> {
        let mut new = Grants::new(source)?;
        // Open turns keep their locks.
        new.handlers = Arc::new(self.test.with_policy(new.handlers.policy().clone()));
        new.test = Arc::new(self.test.with_policy(new.test.policy().clone()));
        self.denied.iter().try_for_each(|grant| new.deny(grant))?;
        *self = new;
        Ok(())
    }

    pub(crate) fn of(&self, kind: Kind) -> Arc<ModuleGrant> {
        if kind == Kind::Test { self.test.clone() } else { self.handlers.clone() }
    }

    /// The policy of the handlers.
    pub(crate) fn policy(&self) -> &Policy {
        self.handlers.policy()
    }

    /// Whether the user's policy binds a session.
    pub(crate) fn binds(&self, kind: Kind) -> bool {
        self.has_policy && kind != Kind::Test
    }

    /// Takes a grant from the handlers and from the test.
    pub(crate) fn deny(&mut self, name: &str) -> Result<(), String> {
        for grant in [&mut self.handlers, &mut self.test] {
            let policy = grant.policy().clone().without(name).ok_or_else(|| {
                let families = Values::ALL.map(Values::name).join(", ");
                format!("cannot deny {name:?}; use one of {families}, locks, cluster, messaging")
            })?;
            *grant = Arc::new(grant.with_policy(policy));
        }
        self.denied.push(name.to_owned());
        Ok(())
    }

    /// Declares a queue at its first use, if every name is one.
    pub(crate) fn use_queue(&mut self, name: &str) {
        if self.has_all_queues && self.policy().queue(name).is_none() {
            for grant in [&mut self.handlers, &mut self.test] {
                *grant = Arc::new(grant.with_policy(grant.policy().clone().with_queue(name)));
            }
        }
    }
}

/// The policy that grants everything, with the tables and queues that the test has declared without a file.
fn granting_everything(source: &PolicySource) -> Result<Policy, String> {
    let mut text = String::new();
    for (name, section) in [("tables", &source.tables), ("queues", &source.queues)] {
        if let Some(json) = section {
            text += &format!("{name} = {}\n", inline_table(json));
        }
    }
    text += "[capabilities]\n";
    text.extend(Values::ALL.map(|values| format!("{} = [\"*\"]\n", values.name())));
    text += OTHER_GRANTS;
    Policy::parse(&text, "the options of the test node").map_err(|error| error.to_string())
}

/// Turns a JSON object into an inline table of TOML. For the values of a policy, they differ only in the sign after a key.
fn inline_table(json: &str) -> String {
    let mut table = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    for character in json.chars() {
        table.push(if character == ':' && !is_in_string { '=' } else { character });
        is_in_string ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
    }
    table
}
