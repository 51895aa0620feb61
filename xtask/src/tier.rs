//! Decides which tests belong to the everyday tier and which to `--full`, and keeps their times.
//!
//! `xtask/full-tier.txt` lists the long tests. Every other test is an everyday test, so a test cannot drop out of both tiers.

use crate::{jobs, shell};
use anyhow::{Context, Result};
use std::cmp::Reverse;
use std::fs;
use std::time::Duration;

const LIST: &str = "xtask/full-tier.txt";

/// One tier of a test run. A test's id is its suite and its name: `cli new::projects_in_go_work`.
pub struct Tier {
    is_full: bool,
    /// The list's entries, each with whether it has matched a test.
    entries: Vec<(String, bool)>,
    times: Vec<(Duration, String)>,
}

impl Tier {
    /// Reads the list at run time, so that editing it recompiles nothing.
    pub fn load(is_full: bool) -> Result<Self> {
        let list =
            fs::read_to_string(shell::root().join(LIST)).with_context(|| format!("cannot read {LIST}"))?;
        Ok(Self::parse(is_full, &list))
    }

    fn parse(is_full: bool, list: &str) -> Self {
        let lines = list.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        Self { is_full, entries: lines.map(|line| (line.to_owned(), false)).collect(), times: Vec::new() }
    }

    pub fn is_full(&self) -> bool {
        self.is_full
    }

    pub fn name(&self) -> &'static str {
        if self.is_full { "full" } else { "everyday" }
    }

    /// Whether this tier runs the test.
    pub fn includes(&mut self, id: &str) -> bool {
        let mut is_listed = false;
        for (entry, has_matched) in &mut self.entries {
            if entry.strip_suffix('*').map_or(entry == id, |prefix| id.starts_with(prefix)) {
                (is_listed, *has_matched) = (true, true);
            }
        }
        is_listed == self.is_full
    }

    /// Warns about the entries that matched no test. A renamed test runs in the everyday tier until its entry is updated.
    pub fn warn_about_stale_entries(&self) {
        self.stale_entries().for_each(|entry| eprintln!("warning: `{entry}` in {LIST} matches no test"));
    }

    fn stale_entries(&self) -> impl Iterator<Item = &str> {
        self.entries.iter().filter(|(_, has_matched)| !has_matched).map(|(entry, _)| entry.as_str())
    }

    pub fn record_time(&mut self, id: String, time: Duration) {
        self.times.push((time, id));
    }

    /// Writes the time of every test to a file, slowest first, and prints the first 30.
    pub fn report_times(&mut self) -> Result<()> {
        self.times.sort_by_key(|(time, _)| Reverse(*time));
        let line = |(time, id): &(Duration, String)| format!("{:7.1} s  {id}\n", time.as_secs_f64());
        let path = jobs::log_folder().join(format!("times-{}.txt", self.name()));
        fs::create_dir_all(jobs::log_folder())?;
        fs::write(&path, String::from_iter(self.times.iter().map(line)))?;
        eprintln!("\nSlowest tests (all are in {}):", path.display());
        eprint!("{}", String::from_iter(self.times.iter().take(30).map(line)));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::Tier;

    #[test]
    fn each_test_is_in_exactly_one_tier() {
        let list = "# Long.\n\nstore kill::*\ncli new::go\ncli renamed\n";
        let [mut everyday, mut full] = [false, true].map(|is_full| Tier::parse(is_full, list));
        for (id, is_long) in [
            ("store kill::twice", true),
            ("cli new::go", true),
            ("cli new::go_again", false),
            ("replica kill::twice", false),
        ] {
            assert_eq!((everyday.includes(id), full.includes(id)), (!is_long, is_long), "{id}");
        }
        assert_eq!(Vec::from_iter(everyday.stale_entries()), ["cli renamed"]);
    }
}
