//! Decides whether a JavaScript or Python component imports `turn.lock` and `turn.once`.
//!
//! These languages import whole interfaces, and every HTTP handler imports `turn`. With the two functions, each such component
//! would be refused by nodes that lack them, and its generated policy would grant `locks`.

use crate::Project;
use numax_policy::{Capability, Policy};
use std::path::Path;

/// The functions. No other interface has functions of these names.
const FUNCTIONS: [&str; 2] = ["lock", "once"];

/// The part of the JavaScript SDK that takes locks for its users.
const BETTER_AUTH: &str = "@numax/sdk/better-auth";

/// Whether the project's policy grants `locks`. An invalid policy is reported after the build.
pub(super) fn is_granted(project: &Project) -> bool {
    let file = numax_policy::in_project(&project.dir, &project.name).into_iter().find(|file| file.is_file());
    file.and_then(|file| Policy::load(&file).ok()).is_some_and(|policy| policy.allows(Capability::Locks, ""))
}

/// The functions to leave out of the component. It keeps them if its policy grants them, however it reaches them. It also keeps
/// them if one of its sources names one, so that the denial can name the missing policy line.
pub(super) fn unused(
    project: &Project,
    mut sources: impl Iterator<Item: AsRef<Path>>,
) -> &'static [&'static str] {
    let has_call =
        |file| std::fs::read(file).is_ok_and(|bytes| names_a_function(&numax_text::decode(&bytes).lossy()));
    if is_granted(project) || sources.any(has_call) { &[] } else { &FUNCTIONS }
}

fn names_a_function(source: &str) -> bool {
    let mut members = source.split("turn.").skip(1);
    source.contains(BETTER_AUTH)
        || members.any(|rest| {
            rest.split(|c: char| !c.is_alphanumeric() && c != '_')
                .next()
                .is_some_and(|name| FUNCTIONS.contains(&name))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_two_functions_count() {
        assert!(names_a_function("turn.commit(); numax.turn.lock('a')") && names_a_function("f = turn.once"));
        assert!(names_a_function("import { betterAuth } from '@numax/sdk/better-auth';"));
        assert!(!names_a_function("turn.lockHere('a'); turn.lock_here('a'); emitter.once('a'); turn."));
    }
}
