//! The recovery guide: a mistake, and its undo on any node.

use crate::drill::Drill;
use crate::drill::writes::{FAMILIES, import_record};
use anyhow::{Context, Result};

/// A counter can only grow, so undo cannot restore it.
const NOT_RESTORED: &str = "counters";

/// Overwrites a record, removes one of its keys and releases a name. Then it undoes the record, and maybe the name.
pub fn undo(drill: &mut Drill) -> Result<()> {
    let writer = drill.pick_running()?;
    let (number, outcome) = drill.write_record(writer)?;
    outcome.require("numax import")?;
    drill.settle()?;
    let record = format!("r{number}");
    let name = drill.model.data.last_certain("name:").context("no name is claimed")?;
    let owner = drill.model.data.certain(&name).unwrap_or_default().to_owned();

    let node = drill.pick_running()?;
    let wrong = drill.model.next_number();
    drill.cluster.script.capture("from", "date -u +%FT%T.%3NZ")?;
    drill.run_command(&import_record(node, &record, wrong, Some(NOT_RESTORED)))?;
    drill.note_record(node, &record, wrong, Some(NOT_RESTORED), true);
    drill.run_command(&format!("numax remove {record}:maps --node {node}"))?;
    drill.model.data.record(&format!("{record}:maps"), None, node, true);
    drill.run_command(&format!("numax claims release {name} {owner} --node {node}"))?;
    drill.model.data.record(&name, None, node, true);

    let node = drill.pick_running()?;
    let writer = drill.pick_running()?;
    let with_name = drill.one_in(2);
    let prefixes = format!("--prefix {record}:{}", if with_name { " --prefix name:" } else { "" });
    let command = format!("numax undo --from $from {prefixes} --yes --node {node}");
    drill.under_writes(writer, |drill| drill.run_command(&command))?;
    for (family, ..) in FAMILIES.into_iter().filter(|family| family.0 != NOT_RESTORED) {
        drill.model.data.record(&format!("{record}:{family}"), Some(&number.to_string()), node, true);
    }
    if with_name {
        drill.model.data.record(&name, Some(&owner), node, true);
    }
    Ok(())
}
