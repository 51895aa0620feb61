//! Values that a module read while it was built, and that are therefore fixed in its component.
//!
//! Python code runs during the build, with an empty environment. `numax build` records what the code in the snapshot has
//! read in a custom section. A node refuses to give the module such a variable, because the code would not see it.

use crate::Policy;
use serde::Deserialize;

/// The name of the custom section, which holds a JSON array of [`FrozenRead`]. Another format needs another name.
pub const SECTION: &str = "numax:frozen-reads";

/// A larger section is ignored. This is enough for several thousand reads.
const MAX_SECTION_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    /// One environment variable was read.
    Variable,
    /// The environment was listed or copied.
    Environment,
    /// Random bytes were drawn from the system. Only components of earlier releases have this.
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

/// The patterns of the variables that a policy grants. The build leaves code that reads one to each instance.
#[must_use]
pub fn granted_variables(policy: &Policy) -> Vec<String> {
    policy.env.iter().map(ToString::to_string).collect()
}

/// Where a module looked for `variable` during the build. That code would keep its default, whatever a node sets.
#[must_use]
pub fn missed_at(reads: &[FrozenRead], variable: &str) -> Option<String> {
    let missed = reads.iter().filter(|read| read.missed(variable));
    missed.min_by_key(|read| read.kind != Kind::Variable).map(FrozenRead::location)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_misses_its_own_variable_and_a_listing_misses_all() {
        let reads = parse(br#"[{"kind":"variable","name":"KEY","place":"a\n.py:1","library":"lib.py:2"}]"#);
        assert_eq!(missed_at(&reads, "KEY").unwrap(), r"a\n.py:1 (through lib.py:2)");
        assert_eq!(missed_at(&reads, "OTHER"), None);
        let reads = parse(br#"[{"kind":"environment","name":"","place":"a.py:1","library":""}]"#);
        assert_eq!(missed_at(&reads, "OTHER").unwrap(), "a.py:1");
        assert_eq!(parse(b"not JSON"), []);
    }
}
