//! Adds advice to the error for a flag of an older release.

use clap::error::{ContextKind, ContextValue};

/// Each flag with its advice, which must make sense after any command.
const FLAGS: &[(&str, &str)] = &[
    ("--kind", "the commands that read or write keys now call it '--family'"),
    ("--tls-insecure", "remove it; peers always verify certificates (see 'numax ca')"),
    ("--debug-protocol", "remove it; 'numax log export' prints batches as JSON"),
    ("--snapshots", "'repair' no longer reads snapshots; use 'numax snapshot restore'"),
    ("--removed", NO_SUCCESSOR),
    ("--new-epoch", NO_SUCCESSOR),
    ("--lift-quarantine", NO_SUCCESSOR),
];

const NO_SUCCESSOR: &str = "remove it; no flag replaces it";

/// Takes the error for an unknown argument.
pub(crate) fn with_advice(mut error: clap::Error) -> clap::Error {
    if let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidArg)
        && let Some(&(_, advice)) = FLAGS.iter().find(|(flag, _)| flag == unknown)
    {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![advice.into()]));
    }
    error
}
