//! The names and addresses of the nodes that this node has seen, stored in the datastore folder.
//!
//! The member list is only in memory and drops a lost node after a day. The status must still report that node, and commands
//! must find it by its name. A node whose settings name no peer dials these addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use numax_api_types::KnownNode;
use numax_api_types::format::{now_ms, printable};
use numax_crdt::NodeId;
use numax_net::NetHandle;
use numax_snapshots::facts::Member;
use numax_store::state_file;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

const FILE: &str = "known-nodes.json";

/// Short-lived jobs can bring a new id with each run. Beyond this number, nodes are dropped in the order of [`Entry::priority`].
const MAX_NODES: usize = 1_000;

/// What is recorded about one node.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Entry {
    /// Its configured name. It stays if the node later runs without one, as a command on its datastore does.
    pub name: String,
    /// Where it was reached. They stay if the node later runs without a listener, as a command on its datastore does.
    pub addresses: Vec<String>,
    /// When membership last had news of the node, in Unix milliseconds. 0 if only a peer has reported it.
    seen_ms: u64,
    /// Whether membership has reported the node, and its last news was not an orderly stop.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_present: bool,
    /// Whether the node has run as a server without a listener. Nothing else tells such a member from a command.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_server: bool,
}

impl Entry {
    /// Whether the node is a member, and may have batches that no other node has. That is false only for a finished command: a node
    /// that has stopped in order, and was never a server. It has handed its batches to its peers.
    pub fn serves(&self) -> bool {
        self.is_present || self.was_server()
    }

    pub(crate) fn was_server(&self) -> bool {
        self.is_server || !self.addresses.is_empty()
    }

    /// The entry with the lowest is dropped first. Age alone would drop the stable members, of which membership has no news. The
    /// clean-up of uploads would then no longer wait for their batches.
    fn priority(&self) -> (bool, bool, u64) {
        (self.serves(), self.is_present, self.seen_ms)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Stored {
    nodes: BTreeMap<String, Entry>,
}

/// The nodes that this node has seen.
pub struct KnownNodes {
    file: PathBuf,
    nodes: Mutex<BTreeMap<NodeId, Entry>>,
    changed: Notify,
    /// When the file was read, in Unix milliseconds.
    loaded_ms: u64,
    /// The nodes that any of the datastore's authorities had revoked then, and that have not been seen since.
    revoked: Mutex<BTreeSet<NodeId>>,
}

impl KnownNodes {
    /// A damaged file costs only the names of former members, so it does not keep the node from starting.
    pub fn load(datastore: &Path) -> Arc<Self> {
        let file = datastore.join(FILE);
        let Stored { nodes } = read(&file).unwrap_or_else(|error| {
            tracing::warn!("{error}; former members can be named only by their ids");
            Stored::default()
        });
        let nodes = nodes.into_iter().filter_map(|(id, entry)| Some((id.parse().ok()?, entry))).collect();
        let lists = numax_net::stored_revocations(datastore, None).unwrap_or_default();
        let revoked =
            Mutex::new(lists.values().flat_map(BTreeMap::keys).filter_map(|id| id.parse().ok()).collect());
        Arc::new(Self {
            revoked,
            file,
            nodes: Mutex::new(nodes),
            changed: Notify::new(),
            loaded_ms: now_ms(),
        })
    }

    /// Every recorded node, including this one.
    pub fn all(&self) -> BTreeMap<NodeId, Entry> {
        self.nodes.lock().clone()
    }

    /// The nodes as a backup holds them. Finished commands are left out, because a restored node waits for every member of its backup.
    pub fn members(&self) -> BTreeMap<String, Member> {
        let member = |Entry { name, addresses, seen_ms, .. }| Member { name, addresses, seen_ms };
        let serving = self.all().into_iter().filter(|(_, entry)| entry.serves());
        serving.map(|(id, entry)| (id.to_string(), member(entry))).collect()
    }

    /// Adds the members of a backup that are not known yet, and writes the file. Blocks.
    pub fn add_former(&self, members: &BTreeMap<String, Member>) -> io::Result<()> {
        for (id, Member { name, addresses, seen_ms }) in members.clone() {
            if let Ok(id) = id.parse() {
                // Another machine's clock may be ahead, and this node has not met the member since the restore.
                let seen_ms = seen_ms.min(self.loaded_ms);
                self.nodes.lock().entry(id).or_insert(Entry {
                    name,
                    addresses,
                    seen_ms,
                    is_present: true,
                    is_server: false,
                });
            }
        }
        if members.is_empty() { Ok(()) } else { state_file::write(&self.file, &self.stored()) }
    }

    fn stored(&self) -> Stored {
        Stored { nodes: self.all().into_iter().map(|(id, entry)| (id.to_string(), entry)).collect() }
    }

    /// Whether nobody should wait for a node: it is retired, or it was revoked before the cluster got its present authority.
    pub fn is_gone(&self, id: NodeId, net: &NetHandle) -> bool {
        net.is_retired(id) || !net.is_revoked(id) && self.revoked.lock().contains(&id)
    }

    /// Whether the node was revoked or retired when the file was read. For a node whose network has not started yet.
    pub fn was_revoked(&self, id: NodeId) -> bool {
        self.revoked.lock().contains(&id)
    }

    /// Whether there are other nodes, and every one of them is retired.
    pub fn are_all_retired(&self, net: &NetHandle) -> bool {
        let nodes = self.nodes.lock();
        let mut others = nodes.keys().filter(|id| **id != net.node_id()).peekable();
        others.peek().is_some() && others.all(|id| self.is_gone(*id, net))
    }

    /// Records that a node was seen now, or that it has stopped in order.
    pub fn note(&self, id: NodeId, name: &str, addresses: &[String], has_left: bool) {
        self.revoked.lock().remove(&id);
        let mut nodes = self.nodes.lock();
        let old = nodes.get(&id).cloned();
        let entry = nodes.entry(id).or_default();
        if !name.is_empty() {
            name.clone_into(&mut entry.name);
        }
        if !addresses.is_empty() {
            entry.addresses = addresses.to_vec();
        }
        entry.seen_ms = now_ms();
        entry.is_present = !has_left;
        // A restore asks whether two nodes have met since one of them started.
        let is_news = |old: Entry| {
            old.name != entry.name
                || old.addresses != entry.addresses
                || old.is_present != entry.is_present
                || old.seen_ms < self.loaded_ms
        };
        if old.is_none_or(is_news) {
            self.changed.notify_one();
        }
        evict(&mut nodes);
    }

    /// Records that a linked node is a server, and so stays a member when it stops.
    pub(crate) fn note_server(&self, id: NodeId) {
        let mut nodes = self.nodes.lock();
        let entry = nodes.entry(id).or_insert_with(|| Entry { is_present: true, ..Entry::default() });
        if !std::mem::replace(&mut entry.is_server, true) {
            self.changed.notify_one();
        }
    }

    /// Records a server that a peer has reported, unless this node knows it as a server already.
    pub(crate) fn note_reported(&self, id: NodeId, reported: Entry) {
        let mut nodes = self.nodes.lock();
        if let Some(known) = nodes.get_mut(&id) {
            if !known.was_server() {
                known.is_server = true;
                self.changed.notify_one();
            }
            return;
        }
        let name = printable(&reported.name);
        let addresses = reported.addresses.iter().map(|address| printable(address)).collect();
        // A restore reads the time as proof that two nodes have met, so it stays unknown.
        nodes.insert(id, Entry { name, addresses, seen_ms: 0, ..reported });
        evict(&mut nodes);
        self.changed.notify_one();
    }

    /// Records that a node is a finished command, if the latest of all entries for it says so, and none is that of a server.
    pub(crate) fn note_if_finished(&self, id: NodeId, of_peers: &[&Entry]) {
        let mut nodes = self.nodes.lock();
        let entries = of_peers.iter().copied().chain(nodes.get(&id));
        let was_server = entries.clone().any(Entry::was_server);
        let latest = entries.max_by_key(|entry| (entry.seen_ms, entry.is_present));
        if let Some(Entry { name, seen_ms, .. }) = latest.filter(|it| !was_server && !it.serves()) {
            // A peer's clock may be ahead.
            let entry = Entry { name: printable(name), seen_ms: now_ms().min(*seen_ms), ..Entry::default() };
            nodes.insert(id, entry);
            evict(&mut nodes);
            self.changed.notify_one();
        }
    }

    /// Writes the file after each change, until the future is dropped.
    pub async fn keep_saved(self: Arc<Self>) {
        loop {
            self.changed.notified().await;
            let file = self.file.clone();
            let stored = self.stored();
            let saved = numax_tasks::spawn_blocking(move || state_file::write(&file, &stored));
            if let Ok(Err(error)) = saved.await {
                tracing::warn!("{error}; after a restart, former members can be named only by their ids");
            }
        }
    }
}

fn evict(nodes: &mut BTreeMap<NodeId, Entry>) {
    if nodes.len() > MAX_NODES
        && let Some((&least, _)) = nodes.iter().min_by_key(|(_, entry)| entry.priority())
    {
        nodes.remove(&least);
    }
}

fn read(file: &Path) -> io::Result<Stored> {
    Ok(state_file::read(file)?.unwrap_or_default())
}

/// The nodes that a stopped datastore has recorded, including its own.
///
/// # Errors
/// The file cannot be read.
pub fn nodes_known_to(datastore: &Path) -> io::Result<Vec<KnownNode>> {
    let node = |(id, Entry { name, .. })| KnownNode { id, name, state: "absent".to_owned(), authority: None };
    Ok(read(&datastore.join(FILE))?.nodes.into_iter().map(node).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_node_without_a_listener_that_has_left_does_not_serve() {
        let folder = tempfile::tempdir().unwrap();
        let known = KnownNodes::load(folder.path());
        let node = NodeId([1; 32]);
        let serves = |addresses: &[String], has_left| {
            known.note(node, "", addresses, has_left);
            state_file::write(&known.file, &known.stored()).unwrap();
            KnownNodes::load(folder.path()).all()[&node].serves()
        };
        assert_eq!(
            [serves(&[], false), serves(&[], true), serves(&["10.0.0.3:9000".to_owned()], true)],
            [true, false, true]
        );
        assert!(serves(&[], true), "a command has run on the datastore of a member");
    }

    #[test]
    fn a_server_without_a_listener_keeps_its_name_and_serves_after_it_has_left() {
        let folder = tempfile::tempdir().unwrap();
        let known = KnownNodes::load(folder.path());
        let node = NodeId([1; 32]);
        known.note_server(node);
        known.note(node, "till", &[], false);
        known.note(node, "", &[], true);
        state_file::write(&known.file, &known.stored()).unwrap();
        let entry = &KnownNodes::load(folder.path()).all()[&node];
        assert!(entry.serves());
        assert_eq!(entry.name, "till");
    }

    #[test]
    fn peers_make_a_node_a_finished_command_only_with_the_latest_news() {
        let entry = |seen_ms, is_present| Entry { seen_ms, is_present, ..Entry::default() };
        let listener = Entry { addresses: vec!["10.0.0.3:9000".to_owned()], ..entry(1, false) };
        for (own, of_peers, is_finished) in [
            (None, vec![entry(2, false)], true),
            (Some(entry(1, true)), vec![entry(1, true), entry(2, false)], true),
            (Some(entry(3, true)), vec![entry(2, false)], false),
            (None, vec![entry(2, false), entry(3, true)], false),
            (None, vec![entry(2, false), listener], false),
            (None, vec![], false),
        ] {
            let folder = tempfile::tempdir().unwrap();
            let node = NodeId([1; 32]);
            let known = KnownNodes::load(folder.path());
            known.nodes.lock().extend(own.map(|own| (node, own)));
            known.note_if_finished(node, &Vec::from_iter(&of_peers));
            assert_eq!(known.all().get(&node).is_some_and(|entry| !entry.serves()), is_finished);
        }
    }

    #[test]
    fn every_member_of_a_backup_serves_and_a_finished_command_is_none() {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [source, restored] = folders.each_ref().map(|folder| KnownNodes::load(folder.path()));
        // A node records itself without addresses.
        let itself = NodeId([1; 32]);
        let command = NodeId([2; 32]);
        source.note(itself, "a", &[], false);
        source.note(command, "job", &[], true);
        restored.add_former(&source.members()).unwrap();
        let serving = Vec::from_iter(restored.all().into_iter().map(|(id, entry)| (id, entry.serves())));
        assert_eq!(serving, [(itself, true)]);
    }

    #[test]
    fn finished_commands_do_not_displace_a_member() {
        let folder = tempfile::tempdir().unwrap();
        let listener = ["10.0.0.3:9000".to_owned()];
        // The members are the oldest entries, and the first ones among entries of equal age.
        let id = |number: usize| format!("{number:064x}").parse::<NodeId>().unwrap();
        for (addresses_of_commands, keeps_stopped) in [(&[][..], true), (&listener, false)] {
            let known = KnownNodes::load(folder.path());
            known.note(id(0), "running", &listener, false);
            known.note(id(1), "only-dials", &[], false);
            known.note(id(2), "stopped", &listener, true);
            (3..3 + MAX_NODES).for_each(|number| known.note(id(number), "job", addresses_of_commands, true));
            let all = known.all();
            assert_eq!(all.len(), MAX_NODES);
            assert_eq!([0, 1, 2].map(|number| all.contains_key(&id(number))), [true, true, keeps_stopped]);
        }
    }

    /// This text is format 1. Every later release must read it, so do not change it.
    #[test]
    fn format_1_is_read_and_the_oldest_node_makes_room() {
        let folder = tempfile::tempdir().unwrap();
        let lost = NodeId([0xff; 32]);
        let text =
            r#"{"format":1,"nodes":{"ID":{"name":"three","addresses":["10.0.0.3:9000"],"seen_ms":1}}}"#;
        std::fs::write(folder.path().join(FILE), text.replace("ID", &lost.to_string())).unwrap();
        let known = KnownNodes::load(folder.path());
        assert_eq!(known.all()[&lost].name, "three");
        for number in 0..MAX_NODES {
            known.note(format!("{number:064x}").parse().unwrap(), "member", &[], false);
        }
        assert_eq!((known.all().len(), known.all().contains_key(&lost)), (MAX_NODES, false));
    }
}
