//! The clients' locked increments, and their oracle.
//!
//! The guest reads a number under a lock, writes the next one, and responds with it. So a response that repeats a number shows
//! a lost write or two holders. The model has the numbers as ordinary writes, which it checks after each step.

use super::Drill;
use super::nodes::Node;
use anyhow::{Context, Result, ensure};
use numax_harness::retry;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// The names that are locked. The guest keeps each count in the register `count:NAME`. It counts `tickets` in its database.
pub const NAMES: [&str; 3] = ["seats", "stock", "tickets"];

impl Drill {
    /// Sends an increment of one name to all these nodes at once. Returns whether all were confirmed.
    pub(super) fn increment(&mut self, nodes: &[Node], name: &str) -> Result<bool> {
        let request = |(index, node): (usize, &Node)| {
            let url = format!("http://{}/lock/{name}", self.cluster.address(*node, "http"));
            format!("echo {index} $(curl -fsS --noproxy '*' {url}) & ")
        };
        // The subshell keeps `wait` from waiting for the nodes in the printed script.
        let output = self
            .run_command(&format!("( {}wait )", String::from_iter(nodes.iter().enumerate().map(request))))?;
        let mut confirmed = Vec::<(u64, Node)>::new();
        for (index, number) in output.lines().filter_map(|line| line.split_once(' ')) {
            let node = nodes.get(index.parse::<usize>()?).context("the shell printed an unknown node")?;
            confirmed
                .push((number.parse().with_context(|| format!("{node} responded with {number}"))?, *node));
        }
        let key = format!("count:{name}");
        let counts = self.model.data.allowed(&key).into_iter().map(|count| count.unwrap_or("0").parse());
        let counts = counts.collect::<Result<Vec<u64>, _>>()?;
        let before = counts.iter().copied().min().unwrap_or(0)..=counts.iter().copied().max().unwrap_or(0);
        let numbers = Vec::from_iter(confirmed.iter().map(|(number, _)| *number));
        let possible =
            judge(&before, nodes.len() as u64, &numbers).with_context(|| format!("the lock {name}"))?;
        let writers = BTreeMap::from_iter(confirmed);
        let first = *nodes.first().context("no node is given")?;
        for number in possible {
            let writer = writers.get(&number);
            self.model.data.record(
                &key,
                Some(&number.to_string()),
                *writer.unwrap_or(&first),
                writer.is_some(),
            );
        }
        Ok(numbers.len() == nodes.len())
    }

    /// Repeats the increments of each name until all running nodes have confirmed one.
    pub(super) fn require_locks(&mut self) -> Result<()> {
        let nodes = self.cluster.running();
        for name in NAMES {
            // The inner result is the oracle's, which must not be retried.
            retry(self.cluster.script.timeout(), || match self.increment(&nodes, name) {
                Ok(false) => anyhow::bail!("not every node can lock {name}"),
                judged => Ok(judged),
            })??;
        }
        Ok(())
    }

    /// Waits until no running node lists a hold.
    pub(super) fn await_free_names(&mut self) -> Result<()> {
        for node in self.cluster.running() {
            let is_empty = format!("numax locks --json --node {node} | grep -qxF '[]'");
            self.cluster
                .script
                .wait_until(&is_empty)
                .with_context(|| format!("a name stays locked on {node}"))?;
        }
        Ok(())
    }

    /// Fails if the node lists a hold.
    pub(super) fn check_no_holds(&mut self, node: Node) -> Result<()> {
        let holds = self.cluster.script.query_json(&format!("numax locks --json --node {node}"))?;
        ensure!(holds.as_array().is_some_and(Vec::is_empty), "a name is still locked: {holds}");
        Ok(())
    }
}

/// Checks the confirmed numbers of some requests against the counts that were possible before. Returns the numbers that
/// the requests may have written.
fn judge(before: &RangeInclusive<u64>, requests: u64, confirmed: &[u64]) -> Result<RangeInclusive<u64>> {
    let first = before.start() + 1;
    let last = before.end() + requests;
    for (index, number) in confirmed.iter().enumerate() {
        ensure!(!confirmed[..index].contains(number), "two requests got the number {number}");
        ensure!(*number >= first, "a request got {number}, but the count had reached {}", before.start());
        ensure!(*number <= last, "a request got {number}, but there were only {last} increments");
    }
    let failed = requests - confirmed.len() as u64;
    Ok(first..=confirmed.iter().max().map_or(last, |highest| last.min(highest + failed)))
}

#[cfg(test)]
mod tests {
    use super::judge;

    #[test]
    fn a_lost_repeated_or_doubled_increment_is_found() {
        let error = |confirmed: &[u64]| judge(&(4..=4), 2, confirmed).unwrap_err().to_string();
        assert_eq!(error(&[5, 5]), "two requests got the number 5");
        assert_eq!(error(&[4, 5]), "a request got 4, but the count had reached 4");
        assert_eq!(error(&[5, 7]), "a request got 7, but there were only 6 increments");
    }

    #[test]
    fn a_request_without_a_response_may_have_counted() {
        assert_eq!(judge(&(4..=4), 2, &[6, 5]).unwrap(), 5..=6);
        assert_eq!(judge(&(4..=4), 2, &[]).unwrap(), 5..=6);
        assert_eq!(judge(&(4..=9), 2, &[5]).unwrap(), 5..=6);
    }
}
