//! Compares the jobs that were enqueued with the jobs that ran.

use anyhow::{Context, Result, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// The guest's counters, as one node has them.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The requests that have committed: the number of the first job, and how many jobs there were.
    pub requests: BTreeMap<u64, u64>,
    /// How often the last turn of each job has committed.
    pub commits: BTreeMap<u64, u64>,
}

impl Counters {
    /// Reads the output of `numax export`, and ignores the keys of others.
    pub fn parse(export: &str) -> Result<Self> {
        let mut counters = Self::default();
        for line in export.lines() {
            let entry: serde_json::Value = serde_json::from_str(line)?;
            let (counts, number) = match entry["key"].as_str().and_then(|key| key.split_once(':')) {
                Some(("enqueued", number)) => (&mut counters.requests, number),
                Some(("commits", number)) => (&mut counters.commits, number),
                _ => continue,
            };
            counts.insert(number.parse()?, entry["value"].as_u64().with_context(|| line.to_owned())?);
        }
        Ok(counters)
    }

    /// The numbers of the enqueued jobs.
    pub fn jobs(&self) -> BTreeSet<u64> {
        self.requests.iter().flat_map(|(first, count)| *first..first + count).collect()
    }

    /// Fails unless exactly the enqueued jobs have committed.
    pub fn check_commits(&self) -> Result<()> {
        check_same_jobs(&self.jobs(), &self.commits, "committed")
    }

    /// Fails unless every confirmed request has committed, and exactly the enqueued jobs have run and committed.
    pub fn check(&self, confirmed: &BTreeSet<u64>, runs: &BTreeMap<u64, u64>) -> Result<()> {
        let lost = confirmed.iter().filter(|first| !self.requests.contains_key(first));
        none(lost, "confirmed requests are lost")?;
        check_same_jobs(&self.jobs(), runs, "run")?;
        self.check_commits()?;
        let unreported = self.commits.iter().filter(|(job, commits)| runs.get(job) < Some(commits));
        none(unreported.map(|(job, _)| job), "jobs have committed more often than they have run")
    }
}

/// How many of these runs or commits were not the first of their job.
pub fn repeats(counts: &BTreeMap<u64, u64>) -> u64 {
    counts.values().map(|count| count.saturating_sub(1)).sum()
}

/// Fails if a job has run more than once.
pub fn check_once(counts: &BTreeMap<u64, u64>) -> Result<()> {
    none(counts.iter().filter(|(_, count)| **count > 1).map(|(job, _)| job), "jobs have run more than once")
}

fn check_same_jobs(jobs: &BTreeSet<u64>, counts: &BTreeMap<u64, u64>, verb: &str) -> Result<()> {
    none(jobs.iter().filter(|job| !counts.contains_key(job)), &format!("jobs have not {verb}"))?;
    none(counts.keys().filter(|job| !jobs.contains(job)), &format!("jobs have {verb} without their request"))
}

fn none<'a>(numbers: impl Iterator<Item = &'a u64>, what: &str) -> Result<()> {
    let numbers = Vec::from_iter(numbers);
    ensure!(numbers.is_empty(), "{} {what}, such as {:?}", numbers.len(), &numbers[..numbers.len().min(5)]);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_job_a_lost_turn_and_a_job_without_a_request_are_found() {
        let verdict = |confirmed: u64, runs: &[(u64, u64)], commits: &[(u64, u64)]| {
            let counters =
                Counters { requests: [(10, 2)].into(), commits: commits.iter().copied().collect() };
            let checked = counters.check(&[confirmed].into(), &runs.iter().copied().collect());
            checked.map_or_else(|error| error.to_string(), |()| "good".to_owned())
        };
        let both = [(10, 1), (11, 1)];
        let twice = [(10, 2), (11, 1)];
        let more = [(10, 1), (11, 1), (12, 1)];
        assert_eq!(verdict(10, &twice, &both), "good");
        assert_eq!(verdict(20, &both, &both), "1 confirmed requests are lost, such as [20]");
        assert_eq!(verdict(10, &both[..1], &both), "1 jobs have not run, such as [11]");
        assert_eq!(verdict(10, &both, &both[..1]), "1 jobs have not committed, such as [11]");
        assert_eq!(verdict(10, &more, &both), "1 jobs have run without their request, such as [12]");
        assert_eq!(
            verdict(10, &both, &twice),
            "1 jobs have committed more often than they have run, such as [10]"
        );
        assert_eq!(repeats(&twice.into()), 1);
        assert!(check_once(&twice.into()).is_err() && check_once(&both.into()).is_ok());
    }
}
