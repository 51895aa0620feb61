//! Values that a module read while it was built, and that are therefore fixed in its component.
//!
//! A Python module's top level runs during the build, with an empty environment. `numax build` records what it read in a
//! custom section. The build and the node both warn from that record, so a cached or copied component warns too.

use crate::Policy;
use serde::Deserialize;

/// The name of the custom section, which holds a JSON array of [`FrozenRead`]. Another format needs another name.
pub const SECTION: &str = "numax:frozen-reads";

/// A larger section is ignored. This is enough for several thousand reads.
const MAX_SECTION_BYTES: usize = 1 << 20;

const ADVICE: &str = "see \"Settings and secrets\" in .numax/sdk/README.md";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    /// One environment variable was read.
    Variable,
    /// The environment was listed or copied.
    Environment,
    /// Random bytes were drawn from the system.
    Random,
}

/// One read during the build.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct FrozenRead {
    kind: Kind,
    /// The name of the variable, or empty.
    name: String,
    /// The file and line in the project.
    place: String,
    /// The file and line in the library that did the read, or empty.
    library: String,
}

/// The reads in a [`SECTION`]. A custom section never makes a component invalid, so a malformed one has none.
pub(crate) fn parse(section: &[u8]) -> Vec<FrozenRead> {
    if section.len() > MAX_SECTION_BYTES {
        return Vec::new();
    }
    serde_json::from_slice(section).unwrap_or_default()
}

impl FrozenRead {
    /// What `numax build` tells the author. Libraries look for many variables that nobody sets, so those are reported
    /// only if the policy grants them.
    #[must_use]
    pub fn build_warning(&self, policy: &Policy) -> Option<String> {
        let location = self.location();
        let what = match self.kind {
            Kind::Variable if !self.library.is_empty() && !policy.env_allowed(&self.name) => return None,
            Kind::Variable => format!("the variable {}", self.name.escape_debug()),
            Kind::Environment => "the environment".to_owned(),
            Kind::Random => {
                return Some(format!(
                    "{location} draws random bytes during the build. They are stored in the component, and every \
                     instance gets the same ones. Draw them in a handler, or pass a secret with --env; {ADVICE}"
                ));
            }
        };
        Some(format!(
            "{location} reads {what} during the build, when no variable is set. That code will not see values \
             from --env. Read them in a handler; {ADVICE}"
        ))
    }

    fn missed(&self, variable: &str) -> bool {
        self.kind == Kind::Environment || (self.kind == Kind::Variable && self.name == variable)
    }

    fn location(&self) -> String {
        match self.library.as_str() {
            "" => self.place.escape_debug().to_string(),
            library => format!("{} (through {})", self.place.escape_debug(), library.escape_debug()),
        }
    }
}

/// What a node logs when it gives `variable` to a module that looked for it during the build.
#[must_use]
pub fn start_warning(reads: &[FrozenRead], variable: &str) -> Option<String> {
    let missed = reads.iter().filter(|read| read.missed(variable));
    let location = missed.min_by_key(|read| read.kind != Kind::Variable)?.location();
    Some(format!(
        "{variable} is set, but {location} read the environment during the build and did not see it. The module may \
         be running with a default value. Read the variable in a handler; {ADVICE}"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variable_that_a_library_read_is_reported_only_when_granted_or_set() {
        let reads = parse(br#"[{"kind":"variable","name":"KEY","place":"a\n.py:1","library":"lib.py:2"}]"#);
        let granted = Policy::parse("version = 1\n[capabilities]\nenv = [\"KEY\"]\n", "policy.toml").unwrap();
        assert_eq!(reads[0].build_warning(&Policy::default_denied()), None);
        assert!(reads[0].build_warning(&granted).unwrap().starts_with(r"a\n.py:1 (through lib.py:2) reads"));
        assert!(start_warning(&reads, "KEY").unwrap().starts_with("KEY is set"));
        assert_eq!(start_warning(&reads, "OTHER"), None);
        assert_eq!(parse(b"not JSON"), []);
    }
}
