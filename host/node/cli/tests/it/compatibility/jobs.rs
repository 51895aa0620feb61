//! Stored jobs of format 1.

use std::fs;

use super::unpack;
use crate::api::support::{GRANTS, Site, guest, until};

#[test]
fn jobs_of_format_1_keep_their_states_and_run() {
    let site = Site::new();
    site.write("log.jsonl", fs::read(unpack("jobs-1", &["log"]).path().join("log.jsonl")).unwrap());
    site.numax("replay log.jsonl a").expect(0, &[]);
    site.write("jobs.wasm", guest("examples/jobs"));
    site.write("jobs.policy.toml", format!("{GRANTS}[queues.mail]\nkeep_failed = '3650d'\n[queues.held]\n"));
    let node = site.serve("a", "jobs.wasm");
    let run = |steps: &str| node.page(&format!("/200?{steps}")).expect(200, "").body;

    let keys = "enqueue=mail,finished,0,;enqueue=mail,postponed,0,;enqueue=mail,failed,0,";
    assert_eq!(run(&format!("incr=go;{keys}")), "none|none|none");
    until("the job that was running has finished", || run("count=resumed") == "1");
    let failed = site.numax("jobs list mail --state failed --json --data a").expect(0, &[]).out;
    assert!(failed.contains("mail 1b42bdd61b5cdeb463cd103ec61e82e7 1"), "{failed}");
    assert_eq!(run("count=held;count=finished"), "0|1");
    site.numax("jobs resume held --data a").expect(0, &[]);
    until("the paused job has run", || run("count=held") == "1");
}
