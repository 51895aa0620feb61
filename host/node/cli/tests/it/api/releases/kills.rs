//! The command or the first node is killed at each step. All nodes then run the old version, or all run the new one.

use std::io::Write;
use std::net::TcpStream;

use super::super::support::{EMPTY, Node, Site, guest, head, until};
use super::{DEPLOY, releases, site, start, versions};
use crate::program::Running;

const SECRETS: &str = "--secrets-dir secrets";

/// Two nodes with release 1.
fn running() -> (Site, [Node; 2]) {
    let site = site();
    site.write("secrets/WAIT_IN_INIT", "yes");
    let a = start(&site, "a", None, SECRETS);
    let b = start(&site, "b", Some(&a), SECRETS);
    site.write_app(EMPTY, "1");
    site.numax(DEPLOY).expect(0, &[]);
    (site, [a, b])
}

/// Starts to deploy a version, and returns while the first node is in the step.
fn deploy_until(site: &Site, first: &Node, step: &str, version: &str, check_ms: u32) -> Running {
    let (component, flags, key) = match step {
        "init" => ("examples/reactor", "--env WAIT_IN_INIT".to_owned(), Some("initing")),
        "check" => ("examples/web", format!("--check /visit --check /poll?{check_ms}"), Some("visits")),
        _ => ("examples/web", String::new(), None),
    };
    site.write_app(&guest(component), version);
    let mut deploy = site.spawn("deploy", &format!("{DEPLOY} --watch 300 {flags}"));
    match key {
        Some(key) => until(step, || first.call(&format!("GET keys/{key}"), "").status == 200),
        None => drop(deploy.line("published release")),
    }
    deploy
}

fn kill(process: &mut Running) {
    process.signal("KILL");
    process.end();
}

#[test]
fn a_killed_command_leaves_the_cluster_on_one_version() {
    let (site, nodes) = running();
    let mut upload = TcpStream::connect(nodes[0].url.trim_start_matches("http://")).unwrap();
    upload.write_all((head("POST releases/app", 1000) + "--test-boundary\r\n").as_bytes()).unwrap();
    drop(upload);
    assert_eq!(releases(&nodes[0]), ["1 release"]);

    // Once the node has the whole request, it finishes without the command.
    for step in ["init", "check", "watch"] {
        kill(&mut deploy_until(&site, &nodes[0], step, step, 1000));
        site.numax("set go now --data a").expect(0, &[]);
        until(step, || versions(&nodes) == [step; 2]);
    }
    assert_eq!(releases(&nodes[1]).len(), 4);
}

#[test]
fn a_killed_first_node_leaves_the_cluster_on_one_version() {
    let (site, mut nodes) = running();
    for (step, words, expected) in [
        ("init", "whether the release was published", "1"),
        ("check", "whether the release was published", "1"),
        ("watch", "is published, but its progress is unknown", "watch"),
    ] {
        let mut deploy = deploy_until(&site, &nodes[0], step, step, 19_000);
        kill(&mut nodes[0].process);
        deploy.end().expect(1, &[words]);
        nodes[0] = start(&site, "a", Some(&nodes[1]), SECRETS);
        until(step, || versions(&nodes) == [expected; 2]);
        assert_eq!(releases(&nodes[0]).len(), if expected == "1" { 1 } else { 2 });
    }
}
