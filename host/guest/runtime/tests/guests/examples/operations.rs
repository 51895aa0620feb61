//! Writes down the operations of other nodes on keys that begin with `w:`, as numbered fields of the map `log`.

use numax::{Counters, Docs, Error, Lists, Map, Maps, PnCounters, Registers, RemoteOp, Result, Sets};

numax::on_remote_op! {
    Counters("w:") => note,
    PnCounters("w:") => note,
    Registers("w:") => note,
    Maps("w:") => note,
    Sets("w:") => note,
    Lists("w:") => note,
    Docs("w:") => note,
}

fn note(RemoteOp { family, key, kind, node }: &RemoteOp) -> Result {
    // These only fill the queue.
    if key.starts_with("w:bulk") {
        return Ok(());
    }
    let log = Map("log");
    let writer = if node.is_some() { "known" } else { "unknown" };
    log.set(format!("{:06}", log.size()?), format!("{family} {key} {kind:?}, writer {writer}"))?;
    if key == "w:fail" { Err(Error::Invalid("as asked".into())) } else { Ok(()) }
}
