//! A node whose log has failed exits, so that its supervisor restarts it.

use std::process::Command;

use super::support::{Site, until};
use crate::program::Running;

/// A library that makes `fdatasync` fail while the file `broken` exists.
const FAILING_SYNC: &str = r#"
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int fdatasync(int fd) {
    if (access("broken", F_OK) != 0) return syscall(SYS_fdatasync, fd);
    errno = EIO;
    return -1;
}"#;

#[test]
fn a_node_exits_after_a_failed_sync_and_takes_writes_after_its_restart() {
    if std::env::consts::OS != "linux" || !numax_testing::has_tool("cc") {
        return numax_testing::skip("failing a sync needs Linux and a C compiler");
    }
    let site = Site::new();
    site.write("sync.c", FAILING_SYNC);
    let mut compiler = Command::new("cc");
    compiler.args(["-shared", "-fPIC", "-o", "sync.so", "sync.c"]).current_dir(site.path());
    assert!(compiler.status().unwrap().success());
    let arguments = ["serve", "--data", "a", "--durability", "fsync"];
    let mut node = Running::with(site.path(), "a", &arguments, &[("LD_PRELOAD", "./sync.so")]);
    node.line("runs without modules");
    until("the node responds", || site.numax("status --data a").code == Some(0));
    site.numax("set confirmed 1 --data a").expect(0, &[]);

    site.write("broken", "");
    assert_ne!(site.numax("set refused 1 --data a").code, Some(0));
    node.line("error: the node has stopped because its log has failed");
    node.end().expect(1, &["Input/output error"]);

    let node = site.serve("a", "");
    node.call("GET keys/confirmed", "").expect(200, "");
    site.numax("set later 1 --data a").expect(0, &[]);
}
