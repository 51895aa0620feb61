//! Nodes that find each other, are let in, and are shut out while they run.

use std::fs;
use std::path::Path;

use numax_harness::{PATIENCE, retry};

use super::program::{Ended, Running, run};

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn node_of(ended: Ended) -> String {
    ended.expect(0, &[]).out.split_whitespace().nth(1).unwrap().to_owned()
}

/// Runs a command until it prints a text; all that it printed then.
fn prints(folder: &Path, command: &str, text: &str) -> String {
    let attempt = || {
        let Ended { out, err, .. } = run(folder, &words(command));
        if out.contains(text) { Ok(out) } else { Err(format!("{text:?} is not in:\n{out}{err}")) }
    };
    retry(PATIENCE, attempt).unwrap()
}

fn address(folder: &Path, data: &str) -> String {
    let status = prints(folder, &format!("status --json --data {data}"), "127.0.0.1:");
    status.split('"').find(|word| word.starts_with("127.0.0.1:")).unwrap().to_owned()
}

#[test]
fn a_node_is_invited_renewed_and_revoked_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let numax = |line: &str| run(folder, &words(line));
    numax("ca init").expect(0, &[]);
    numax("ca issue --data a").expect(0, &[]);
    let mut a = Running::start(folder, "a", &words("run --data a --listen 127.0.0.1:0 --cluster shop"));
    let invite = format!(
        "ca invite --listen 127.0.0.1:0 --cluster shop --valid-for 9d --peer {}",
        address(folder, "a")
    );
    let mut invite = Running::start(folder, "invite", &words(&invite));
    let node = node_of(numax(&format!("{} --data b", invite.first_line().strip_prefix("numax ").unwrap())));
    invite.end().expect(0, &[&format!("node {node} has joined")]);

    numax("run --data b --listen 127.0.0.1:0 --cluster blog").expect(1, &["cluster `shop`, not to `blog`"]);
    let mut b = Running::start(folder, "b", &words("run --data b --listen 127.0.0.1:0 --transport tcp"));
    b.line("its certificate expires within 9 days");
    prints(folder, "status --data b", "its certificate expires within 9 days");
    assert!(prints(folder, "peers --data a", "certificate expires within 9d").contains("tcp"));

    assert_eq!(node_of(numax("ca renew --data b --valid-for 20d")), node);
    prints(folder, "peers --data a", "certificate expires within 20d");

    numax("ca revoke b").expect(2, &["is not a node id"]);
    let unknown = "0".repeat(64);
    numax(&format!("ca revoke {unknown}")).expect(2, &["nothing was revoked", "--unlisted"]);
    numax(&format!("ca revoke {unknown} --data a")).expect(2, &["nothing was revoked"]);
    assert!(!folder.join("ca/revoked.txt").exists());
    numax(&format!("ca revoke {unknown} --unlisted")).expect(0, &[]);
    numax(&format!("ca revoke {}", &node[..8]))
        .expect(0, &["joined from 127.0.0.1", "no node has the revocation yet"]);
    // The node knows the id, so the authority's list is not needed.
    fs::remove_file(folder.join("ca/issued.txt")).unwrap();
    numax(&format!("ca revoke {node} --data a")).expect(0, &["forwards the revocation"]);
    b.line("is revoked");
    prints(folder, "peers --data a", "revoked");
    prints(folder, "status --data b", "is revoked");

    numax("ca init other").expect(0, &[]);
    numax("ca issue --ca other --data a --other-cluster").expect(0, &["until it is restarted"]);
    prints(folder, "status --data a", "restart the node to use it");
    a.signal("TERM");
    a.end().expect(0, &[]);
    // With the revocations of the old authority, and a certificate that ends at once.
    numax("ca issue --ca other --data a --valid-for 1ms").expect(0, &[]);
    let mut a = Running::start(folder, "again", &words("run --data a --listen 127.0.0.1:0"));
    a.line("this node: its certificate has expired");
    prints(folder, "status --data a", "its certificate has expired");
}

#[test]
fn a_start_that_is_refused_leaves_the_datastore_as_it_was() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let numax = |line: &str| run(folder, &words(line));
    numax("run --data a --listen 0.0.0.0:0").expect(1, &["numax ca invite"]);
    assert!(!folder.join("a").exists());
    numax("run --data b --listen 127.0.0.1:0 --discovery mdns").expect(2, &["pass --cluster"]);

    let _a = Running::start(folder, "a", &words("run --data a --listen 127.0.0.1:0 --peer 127.0.0.1:9"));
    prints(folder, "status --data a", "none of its peers is connected");
    numax("run --data a --listen 127.0.0.1:0 --cluster shop").expect(1, &["in use"]);
    assert!(!folder.join("a/identity/cluster").exists());
}

#[test]
fn peers_and_allowed_peers_follow_their_files() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let replace = |name: &str, text: &str| {
        fs::write(folder.join("new"), text).unwrap();
        fs::rename(folder.join("new"), folder.join(name)).unwrap();
    };
    replace("a.toml", "");
    replace("b.toml", "[discovery]\nmode = \"file\"\nfile = \"peers\"\n");
    let mut a = Running::start(
        folder,
        "a",
        &words("run --data a --config a.toml --listen 127.0.0.1:0 --advertise localhost:9"),
    );
    let mut b = Running::start(folder, "b", &words("run --data b --config b.toml"));
    b.line("peers does not exist");
    replace("peers", &address(folder, "a"));
    prints(folder, "peers --data b", "localhost:9");

    replace("a.toml", "[network]\nallowed_peers = []\n");
    b.line("list of allowed peers");
    replace("a.toml", "[network]\nallowed_peers = [\"b\"]\n");
    a.line("keeping the previous settings");
    a.line("a.toml:2");
    replace("a.toml", "");
    a.line("`network.allowed_peers` has changed in a.toml; that needs a restart");
    prints(folder, "config show --running --data a", "allowed_peers = []");
}

#[test]
fn a_running_node_takes_live_settings_over_and_says_what_is_in_force() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let id = "1".repeat(64);
    let line = format!("run --listen 127.0.0.1:0 --allowed-peers {id}");
    let mut node = Running::start(folder, "node", &words(&line));
    prints(folder, "config show --running", "log_level = \"info\"  # default");
    let text = "observability.log_level = \"debug\"\nstorage.cache_rows = 1\nnetwork.allowed_peers = []\n";
    fs::write(folder.join("numax.toml"), text).unwrap();
    node.line("changed the log level level=debug");
    node.line("`storage.cache_rows` has changed in numax.toml; that needs a restart");
    prints(folder, "status", "`storage.cache_rows` has changed");
    let shown = prints(folder, "config show --running", "log_level = \"debug\"  # numax.toml:1");
    assert!(shown.contains("cache_rows = 65536") && shown.contains(&id), "{shown}");
}

#[test]
fn what_a_mode_or_a_token_lacks_is_said() {
    let folder = tempfile::tempdir().unwrap();
    for (line, text) in [
        ("run --discovery dns-srv", "`dns-srv` needs a name"),
        ("run --discovery static,file", "`file` needs a path"),
        ("join 127.0.0.1:9 --token abc", "the token is wrong"),
    ] {
        run(folder.path(), &words(line)).expect(2, &[text]);
    }
}
