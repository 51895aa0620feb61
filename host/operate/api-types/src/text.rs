//! The facts for people: trouble first.

use std::fmt::{self, Display, Formatter};

use crate::build_info::describe;
use crate::format::{ago, latency, printable, size};
use crate::grid::cells;
use crate::{MemberFacts, ModuleFacts, NodeFacts, NodeState, SettingFacts};

impl Display for NodeState {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Starting => "starting",
            Self::CatchingUp => "catching up",
            Self::Ready => "ready",
            Self::ReadOnly => "read-only",
            Self::Unavailable => "unavailable",
            Self::DiskFull => "out of disk space",
            Self::EngineFailing => "blocked by its storage engine",
            Self::Revoked => "revoked",
            Self::Retiring => "retiring",
            Self::Stopping => "stopping",
        })
    }
}

impl Display for NodeFacts {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let name = self.name.as_deref().unwrap_or("this node");
        let build = describe(self.version, Some(self.commit), self.commit_date);
        writeln!(f, "{name} is {}, since {}; numax {build}", self.state, ago(self.started_ms))?;
        for trouble in &self.troubles {
            writeln!(f, "! {}\n  next: {}", printable_lines(&trouble.what), printable_lines(&trouble.next))?;
        }
        if let Some(id) = &self.id {
            writeln!(f, "id         {id}")?;
        }
        if let Some(cluster) = &self.cluster {
            writeln!(f, "member of  {cluster}")?;
        }
        for (what, address) in &self.listeners {
            writeln!(f, "{what:<10} {address}")?;
        }
        if let Some(expiry) = self.certificate_expiry() {
            writeln!(f, "identity   certificate {expiry}")?;
        }
        writeln!(f, "copies     {}\nvoters     {}", self.copies(), self.voting())?;
        if let Some(takeover) = &self.last_takeover {
            writeln!(f, "took over  {takeover}")?;
        }
        writeln!(f, "snapshot   {}", self.last_snapshot())?;
        writeln!(f, "history    {}", self.history)?;
        write!(f, "datastore  {}", self.datastore.display())?;
        if let Some(engine) = self.engine {
            write!(f, " ({engine}, {})", self.durability)?;
        }
        if let Some(free) = self.disk_free {
            write!(f, ", {} free", size(free))?;
        }
        writeln!(f)
    }
}

/// A table: a head, and a line for each of some.
pub fn table<const N: usize>(head: [&str; N], rows: Vec<[String; N]>) -> String {
    table_with_limit(head, rows, usize::MAX)
}

/// Like [`table`], but a cell that is wider than `limit` does not widen its column. It shifts the rest of its own row.
pub(crate) fn table_with_limit<const N: usize>(
    head: [&str; N],
    rows: Vec<[String; N]>,
    limit: usize,
) -> String {
    let head = head.map(str::to_owned);
    let width = |column: usize| {
        let column = rows.iter().chain([&head]).filter_map(|row| row.get(column));
        column.map(|cell| cells(cell)).filter(|width| *width <= limit).max().unwrap_or_default()
    };
    let widths: Vec<usize> = (0..N).map(width).collect();
    let line = |row: &[String; N]| {
        let pad =
            |(cell, width): (&String, &usize)| cell.clone() + &" ".repeat(width.saturating_sub(cells(cell)));
        Vec::from_iter(row.iter().zip(&widths).map(pad)).join("  ").trim_end().to_owned() + "\n"
    };
    line(&head) + &rows.iter().map(line).collect::<String>()
}

/// Settings as `numax.toml` has them, which writes such values as JSON does.
#[must_use]
pub fn settings(settings: &[SettingFacts]) -> String {
    let mut out = String::new();
    let mut last = "";
    for SettingFacts { section, name, value, source, hides, .. } in settings {
        if std::mem::replace(&mut last, section) != *section {
            out += &format!("[{section}]\n");
        }
        let hides: String = hides.iter().map(|(source, value)| format!("; {source} says {value}")).collect();
        out += &format!("{name} = {value}  # {source}{hides}\n");
    }
    out
}

/// Members for people.
#[must_use]
pub fn members(members: &[MemberFacts]) -> String {
    let row = |member: &MemberFacts| {
        let rtt = member.rtt_us.map_or_else(|| "-".to_owned(), latency);
        let name = if member.name.is_empty() { "-" } else { &member.name };
        let state = match member.certificate_days_left {
            _ if member.revoked => "revoked".to_owned(),
            Some(days) => format!("{}, certificate expires within {}d", member.state, days + 1),
            None => member.state.to_owned(),
        };
        let link = member.transport.unwrap_or("-").to_owned();
        let version = member.version.as_deref().unwrap_or("-");
        let build = describe(version, member.commit.as_deref(), member.commit_date.as_deref());
        [printable(name), state, member.address.clone(), link, rtt, build, member.id.clone()]
    };
    table(["NAME", "STATE", "ADDRESS", "LINK", "RTT", "VERSION", "ID"], members.iter().map(row).collect())
}

/// Modules for people. With names of up to 16 characters, the table fits 80 columns.
#[must_use]
pub fn modules(modules: &[ModuleFacts]) -> String {
    let row = |module: &ModuleFacts| {
        [
            printable(&module.name),
            module.state.clone(),
            ago(module.since_ms),
            latency(module.cpu_ns / 1000),
            size(module.memory),
            module.answers.iter().sum::<u64>().to_string(),
            module.sha256.as_deref().map_or("-", short_hash).to_owned(),
        ]
    };
    let head = ["MODULE", "STATE", "SINCE", "CPU", "MEMORY", "REQUESTS", "SHA256"];
    let mut text = table(head, modules.iter().map(row).collect());
    for module in modules {
        if let Some(rebuild) = module.tables.as_ref().and_then(|tables| tables.rebuild.as_ref()) {
            text += &format!("{} is rebuilding {}\n", printable(&module.name), rebuild.progress());
        }
    }
    for problem in modules.iter().flat_map(ModuleFacts::problems) {
        text += &format!("! {}\n", printable_lines(&problem));
    }
    text
}

/// A message may quote a guest or a peer.
fn printable_lines(message: &str) -> String {
    Vec::from_iter(message.lines().map(printable)).join("\n")
}

/// The first 12 digits of a hash.
#[must_use]
pub fn short_hash(hash: &str) -> &str {
    hash.get(..12).unwrap_or(hash)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{RebuildFacts, TablesFacts};

    #[test]
    fn a_member_shows_as_much_of_its_build_as_it_reports() {
        let older = MemberFacts { version: Some("0.2.0".to_owned()), ..MemberFacts::default() };
        let unknown = MemberFacts { commit: Some("unknown".to_owned()), ..older.clone() };
        let text = members(&[MemberFacts::default(), older, unknown]);
        let builds = Vec::from_iter(text.lines().filter_map(|line| line.rsplit("  ").next()));
        assert_eq!(builds, ["ID", "-", "0.2.0", "0.2.0 (unknown)"]);
    }

    #[test]
    fn a_rebuild_shows_its_progress_below_the_modules() {
        let rebuild = Some(RebuildFacts { table: "comments".to_owned(), tables_done: 1, rows: 1200 });
        let tables = Some(TablesFacts { rebuild, ..TablesFacts::default() });
        let text = modules(&[ModuleFacts { name: "blog".to_owned(), tables, ..ModuleFacts::default() }]);
        assert!(text.ends_with("\nblog is rebuilding comments (table 2): 1,200 rows so far\n"), "{text}");
    }
}
