//! What the cluster must hold once it has settled. The model runs no commands.

use super::nodes::Node;
use anyhow::{Result, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{SystemTime, UNIX_EPOCH};

/// The key under which [`Data`] has the version of the app. So a release is lost and restored like any other write.
pub const RELEASE: &str = "the release";

/// The value of each key that a node has.
pub type Values = BTreeMap<String, String>;

#[derive(Default)]
pub struct Model {
    pub data: Data,
    /// The moments that a restore can go back to, oldest first.
    pub points: Vec<Point>,
    /// The releases since the last restore, oldest first.
    pub releases: Vec<Release>,
    /// How often the CA or the release key has been replaced.
    pub trust_changes: usize,
    /// Whether the newest release may be signed for an earlier CA or by an earlier key.
    pub release_may_be_ignored: bool,
    /// The shell variables with the ids of the replaced release keys.
    pub earlier_keys: Vec<String>,
    /// Whether backups of an earlier CA exist.
    pub has_earlier_ca: bool,
    /// The nodes that the present CA has revoked. Their datastores still exist.
    pub revoked: Vec<Node>,
    /// The nodes that were retired without a revocation.
    pub retired: Vec<Node>,
    /// A log archive has all writes that had settled by this time.
    pub archived_ms: u64,
    /// When the cluster was last created, restored or given a new CA. A crash can lose that until it is archived.
    pub rebuilt_ms: u64,
    /// When each member first had all data. What it has archived before then proves nothing.
    pub caught_up_ms: BTreeMap<Node, u64>,
    /// How many requests have enqueued jobs, or have tried to.
    pub requests: u64,
    numbers: u64,
}

/// A moment that has a backup.
#[derive(Clone)]
pub struct Point {
    /// The shell variable with its snapshot id or its time.
    pub variable: String,
    pub is_snapshot: bool,
    pub time_ms: u64,
    pub data: Data,
}

#[derive(Clone)]
pub struct Release {
    pub number: u64,
    pub version: String,
    /// [`Model::trust_changes`] when it was signed.
    pub trust_changes: usize,
}

impl Model {
    /// A new number for a key, a value or a variable. It has four digits, so it is also valid base64.
    pub fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        1000 + self.numbers
    }

    /// Notes a backup of the present data. Writes that have not settled may be missing from it.
    pub fn add_point(&mut self, variable: String, is_snapshot: bool) {
        let mut data = self.data.clone();
        data.allow_loss(|write| write.settled_ms.is_none());
        self.points.push(Point { variable, is_snapshot, time_ms: now_ms(), data });
    }

    /// The whole cluster goes back to a point. All later writes must stay out.
    pub fn go_back(&mut self, point: &Point) {
        self.data = point.data.clone();
        self.points.retain(|other| other.time_ms <= point.time_ms);
        self.forget_releases();
    }

    /// All nodes crash and lose their disks, so only what is archived has to survive.
    pub fn lose_unarchived(&mut self) {
        let archived_ms = self.archived_ms;
        self.data.allow_loss(|write| write.settled_ms.is_none_or(|settled_ms| settled_ms > archived_ms));
        self.points.retain(|point| point.time_ms <= archived_ms);
        self.forget_releases();
    }

    /// Whether a settled node may report this problem. A backup with lost or abandoned writes is kept on purpose.
    pub fn expects_problem(&self, problem: &str) -> bool {
        problem.contains("is not pruned") || self.release_may_be_ignored && problem.contains("release")
    }

    fn forget_releases(&mut self) {
        self.releases.clear();
        self.release_may_be_ignored = self.trust_changes > 0;
    }
}

/// One write of a key. No two writes of a key are concurrent.
#[derive(Clone)]
pub struct Write {
    /// None for a removal.
    pub value: Option<String>,
    pub node: Node,
    /// False if the write was not confirmed, or if the guides allow its loss.
    pub is_required: bool,
    /// When all nodes were first seen to have it.
    pub settled_ms: Option<u64>,
}

/// The writes of each key, oldest first.
#[derive(Clone, Default)]
pub struct Data(BTreeMap<String, Vec<Write>>);

impl Data {
    pub fn record(&mut self, key: &str, value: Option<&str>, node: Node, is_confirmed: bool) {
        let write =
            Write { value: value.map(str::to_owned), node, is_required: is_confirmed, settled_ms: None };
        self.0.entry(key.to_owned()).or_default().push(write);
    }

    /// The values that a key may have: that of its last required write, or of a later write. None means absent.
    pub fn allowed(&self, key: &str) -> BTreeSet<Option<&str>> {
        let mut allowed = BTreeSet::from([None]);
        for write in self.0.get(key).into_iter().flatten() {
            if write.is_required {
                allowed.clear();
            }
            allowed.insert(write.value.as_deref());
        }
        allowed
    }

    /// The key's value, if it must have exactly that one.
    pub fn certain(&self, key: &str) -> Option<&str> {
        let allowed = self.allowed(key);
        allowed.first().copied().flatten().filter(|_| allowed.len() == 1)
    }

    /// The last key with this prefix that has a certain value.
    pub fn last_certain(&self, prefix: &str) -> Option<String> {
        self.0.keys().rev().find(|key| key.starts_with(prefix) && self.certain(key).is_some()).cloned()
    }

    pub fn allow_loss(&mut self, may_be_lost: impl Fn(&Write) -> bool) {
        self.0.values_mut().flatten().for_each(|write| write.is_required &= !may_be_lost(write));
    }

    /// The node loses its data, and with it the writes that may not have replicated yet.
    pub fn lose_disk(&mut self, node: Node) {
        self.allow_loss(|write| write.node == node && write.settled_ms.is_none());
    }

    /// Checks all of a node's values, except the release.
    pub fn check(&self, values: &Values) -> Result<()> {
        let keys = BTreeSet::from_iter(self.0.keys().chain(values.keys()).filter(|key| *key != RELEASE));
        let errors = keys.into_iter().filter_map(|key| self.check_key(key, values).err());
        let errors = Vec::from_iter(errors.map(|error| error.to_string()));
        let examples = errors[..errors.len().min(3)].join("; ");
        ensure!(errors.is_empty(), "{examples} (wrong keys in all: {})", errors.len());
        Ok(())
    }

    pub fn check_key(&self, key: &str, values: &Values) -> Result<()> {
        let found = values.get(key).map(String::as_str);
        let allowed = self.allowed(key);
        let wanted = Vec::from_iter(allowed.iter().map(|value| value.unwrap_or("absent"))).join(" or ");
        ensure!(allowed.contains(&found), "{key} is {}, but must be {wanted}", found.unwrap_or("absent"));
        Ok(())
    }

    /// All nodes have these values. The writes that made them are required from now on, even if they were not confirmed.
    pub fn settle(&mut self, values: &Values, now_ms: u64) {
        for (key, writes) in &mut self.0 {
            let candidates = writes.iter().rposition(|write| write.is_required).unwrap_or(0);
            let seen = writes[candidates..].iter_mut().find(|write| write.value.as_ref() == values.get(key));
            if let Some(write) = seen.filter(|write| !write.is_required || write.settled_ms.is_none()) {
                (write.is_required, write.settled_ms) = (true, Some(now_ms));
            }
        }
    }
}

/// The Unix time in milliseconds.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Node = Node { name: 'a', serial: 1 };
    const B: Node = Node { name: 'b', serial: 2 };

    fn values(pairs: &[(&str, &str)]) -> Values {
        pairs.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect()
    }

    #[test]
    fn a_lost_disk_excuses_only_its_own_unsettled_writes() {
        let mut data = Data::default();
        data.record("settled", Some("1"), A, true);
        data.settle(&values(&[("settled", "1")]), 10);
        data.record("settled", Some("2"), A, true);
        data.record("elsewhere", Some("3"), B, true);
        data.lose_disk(A);
        assert_eq!(data.allowed("settled"), [Some("1"), Some("2")].into());
        let error = data.check(&values(&[("settled", "1")])).unwrap_err().to_string();
        assert_eq!(error, "elsewhere is absent, but must be 3 (wrong keys in all: 1)");
    }

    #[test]
    fn an_unconfirmed_write_is_required_once_all_nodes_have_it() {
        let mut data = Data::default();
        data.record("key", Some("1"), A, false);
        data.check(&values(&[])).unwrap();
        data.settle(&values(&[("key", "1")]), 10);
        assert!(data.check(&values(&[])).is_err());
    }

    #[test]
    fn a_crash_keeps_what_is_archived_and_a_restore_to_the_past_forbids_later_writes() {
        let mut model = Model { archived_ms: 15, ..Model::default() };
        let early = values(&[("early", "1")]);
        let both = values(&[("early", "1"), ("late", "2")]);
        model.data.record("early", Some("1"), A, true);
        model.data.settle(&early, 10);
        model.add_point("time".into(), false);
        let point = model.points[0].clone();
        model.data.record("late", Some("2"), A, true);
        model.data.settle(&both, 20);
        let accepted = |model: &Model| [&Values::new(), &early, &both].map(|it| model.data.check(it).is_ok());
        assert_eq!(accepted(&model), [false, false, true]);
        model.lose_unarchived();
        assert_eq!(accepted(&model), [false, true, true]);
        model.go_back(&point);
        assert_eq!(accepted(&model), [false, true, false]);
    }
}
