//! An archive in a bucket of a real server.

use numax_snapshots::CreateOptions;
use numax_testing::S3Server;

use super::*;

#[test]
fn a_bucket_is_written_pruned_and_read_across_an_outage() {
    let Some(mut server) = S3Server::start() else { return };
    let dir = tempfile::tempdir().unwrap();
    let clocks = Clocks::new();
    let url = server.url("shop").parse().unwrap();
    let variables = S3Server::variables().into_iter().collect();
    let location = Repository::open(&url, &variables, &dir.path().join("scratch")).unwrap();
    assert!(Archive::open(&location, id(1)).unwrap().is_none());
    let node = Node::open(&dir.path().join("node"), 1, &location, &clocks);
    node.archive();
    node.write();
    node.archive();

    server.kill();
    let during = node.write();
    let error = node.writer.copy().unwrap_err().to_string();
    assert!(error.contains("cannot be reached"), "{error}");
    server.restart();
    node.archive();
    assert_eq!((Archive::nodes(&location).unwrap(), periods(&location, 1).len()), (vec![id(1)], 1));
    assert_eq!(state_at(&location, 1, during).unwrap().0, 2);
    let ordinary = location.create(&node.replica, &CreateOptions::default(), &quiet).unwrap();
    assert_eq!(location.prune(0, None).unwrap(), [ordinary.manifest().id.clone()]);
    assert!(location.list().unwrap().is_empty());

    let first = server.objects().join("shop/history").join(id(1).to_string()).join("000001");
    assert!(first.join("000001.log").is_file());
    for _ in 0..2 {
        clocks.pass(25 * HOUR_MS);
        node.archive();
    }
    assert!(!first.exists() || files(&first).is_empty());
    assert_eq!(state_at(&location, 1, clocks.now()).unwrap().0, 2);
}
