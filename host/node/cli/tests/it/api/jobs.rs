//! `numax jobs`, its routes, and what the status, the metrics and the data commands say of jobs, on real nodes.

use numax_api_types::format::now_ms;
use numax_crdt::names::time;
use serde_json::Value;

use super::support::{GRANTS, Node, Site, TOKEN, guest, head, send, until};

const DAY_MS: u64 = 86_400_000;

/// Writes `jobs.wasm`, which runs the steps in a request's query and in a job's payload. Each queue has one attempt.
pub(super) fn write_app(site: &Site, queues: &[&str]) {
    let queues = String::from_iter(
        queues.iter().map(|name| format!("[queues.{name}]\nattempts = 1\ntimeout = '1h'\n")),
    );
    site.write("jobs.wasm", guest("examples/jobs"));
    site.write("jobs.policy.toml", format!("{GRANTS}{queues}"));
}

fn start(site: &Site, name: &str, flags: &str) -> Node {
    site.serve(name, &format!("jobs.wasm --node-name {name} {flags}"))
}

pub(super) fn run(node: &Node, steps: &str) -> String {
    node.page(&format!("/200?{steps}")).expect(200, "").body
}

/// Returns the job's id. A `+` separates its steps.
pub(super) fn enqueue(node: &Node, queue: &str, delay_ms: u64, steps: &str) -> String {
    run(node, &format!("enqueue={queue},,{delay_ms},{steps}"))
}

/// The waiting, running and failed jobs of a queue.
pub(super) fn counts(node: &Node, name: &str) -> [u64; 3] {
    let list = node.get("queues");
    let queue = list["queues"].as_array().unwrap().iter().find(|queue| queue["queue"] == name);
    ["waiting", "running", "failed"].map(|state| queue.map_or(0, |queue| queue[state].as_u64().unwrap()))
}

fn json(site: &Site, line: &str) -> Value {
    serde_json::from_str(&site.numax(&format!("{line} --json")).expect(0, &[]).out).unwrap()
}

#[test]
fn a_node_without_the_module_lists_retries_and_cancels_the_jobs_of_its_peer() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    site.write("read", "read-token-for-tests");
    let a = start(&site, "a", "--listen 127.0.0.1:0");
    let flags = format!("--listen 127.0.0.1:0 --peer {} --api-read-token-file read", a.listener("cluster"));
    let b = site.serve("b", &flags);
    let jobs = |line: &str| site.numax(&format!("jobs {line} --data b"));
    let status = || site.numax("status --data b").out;

    // The pause keeps the jobs from starting before b has them.
    site.numax("jobs pause mail --data a").expect(0, &[]);
    let failed = [(); 3].map(|()| enqueue(&a, "mail", 0, "job+fail"));
    let delayed = enqueue(&a, "mail", DAY_MS, "incr=sent");
    let running = enqueue(&a, "mail", 0, "hang");
    until("b has the jobs", || counts(&b, "mail") == [5, 0, 0]);
    assert!(status().contains("the queue mail of jobs is paused; 5 jobs are waiting"), "{}", status());
    jobs("pause mail").expect(1, &["paused already"]);
    jobs(&format!("retry {running}")).expect(1, &["due already"]);
    jobs("resume mail").expect(0, &[]);
    jobs("resume mail").expect(1, &["not paused"]);
    jobs("resume").expect(1, &["not paused by a restore"]);
    until("three jobs have failed", || counts(&b, "mail") == [1, 1, 3]);

    assert!(status().contains("3 jobs have failed in the queue mail of jobs"), "{}", status());
    let listed = jobs("list mail --state failed").expect(0, &[]).out;
    assert!(failed.iter().all(|id| listed.contains(&format!("\n  mail {id} 1\n"))), "{listed}");
    assert!(!listed.contains(&delayed) && listed.lines().all(|line| line.len() <= 80), "{listed}");
    jobs("list mail --limit 2").expect(0, &["listed 2 of 5 jobs"]);
    let first = b.get("queues/jobs/mail/jobs?limit=3");
    let second = b.get(&format!("queues/jobs/mail/jobs?cursor={}", first["next"].as_str().unwrap()));
    assert!(second["jobs"].as_array().unwrap().len() == 2 && second["next"].is_null(), "{second}");
    let shown = json(&site, &format!("jobs show {delayed} --data b"));
    assert!(
        shown["payload"] == "incr=sent" && shown["state"] == "waiting" && shown["node"] == "a",
        "{shown}"
    );
    let metrics = b.call("GET metrics", "").body;
    for series in [
        r#"numax_jobs{module="jobs",queue="mail",state="failed"} 3"#,
        r#"numax_jobs_oldest_due_seconds{module="jobs",queue="mail"} 0"#,
        r#"numax_jobs_paused{module="jobs",queue="mail"} 0"#,
    ] {
        assert!(metrics.lines().any(|line| line == series), "{series} is not in {metrics}");
    }

    let as_reader =
        |request: &str| send(&b.url, &head(request, 0).replace(TOKEN, "read-token-for-tests"), &[]);
    as_reader(&format!("GET queues/jobs/mail/jobs/{delayed}")).expect(200, "incr=sent");
    for action in ["retry", "cancel", "pause", "resume"] {
        as_reader(&format!("POST queues/jobs/mail/{action}")).problem(403, "read-only");
    }
    for body in ["{}", r#"{"state": "running"}"#, &format!(r#"{{"id": "{delayed}", "state": "failed"}}"#)] {
        b.call("POST queues/jobs/mail/cancel", body).problem(400, "either");
    }
    for action in ["retry", "cancel"] {
        jobs(&format!("{action} {running}")).expect(1, &["is running"]);
        jobs(&format!("{action} {}", "0".repeat(32))).expect(1, &["no job"]);
        jobs(&format!("{action} 7")).expect(2, &["32 hexadecimal digits"]);
        jobs(&format!("{action} --failed --queue post")).expect(1, &["no queue post"]);
        jobs(&format!("{action} --waiting --queue mail")).expect(1, &["1 waiting job", "--yes"]);
    }
    jobs("cancel --failed --queue mail").expect(1, &["3 failed jobs", "--yes"]);
    assert_eq!(counts(&b, "mail"), [1, 1, 3]);

    jobs(&format!("retry {delayed}")).expect(0, &[]);
    jobs(&format!("cancel {}", failed[0])).expect(0, &[]);
    assert_eq!(json(&site, "jobs retry --failed --queue mail --data b")["jobs"], 2);
    let failed_again = r#"numax_job_attempts_total{module="jobs",queue="mail",result="failed"} 5"#;
    until("the jobs have run again", || a.call("GET metrics", "").body.contains(failed_again));
    until("b knows that", || counts(&b, "mail") == [0, 1, 2]);
    assert_eq!(run(&a, "count=sent"), "1");
    let cancelled = jobs("cancel --failed --queue mail --yes").expect(0, &[]).out;
    assert_eq!(cancelled, "cancelled 2 failed jobs in the queue mail of jobs\n");
    jobs("retry --failed --queue mail").expect(1, &["has no failed jobs"]);
    until("a has no failed jobs", || counts(&a, "mail") == [0, 1, 0]);
    assert!(!status().contains("failed in the queue"), "{}", status());
}

#[test]
fn an_operator_starts_a_job_that_survives_a_kill() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let schedules = "[queues.report]\nschedule = '0 3 * * *'\n[queues.leap]\nschedule = '0 0 29 2 *'\n";
    site.write("jobs.policy.toml", format!("{GRANTS}[queues.mail]\nattempts = 1\n{schedules}"));
    let mut node = start(&site, "a", "");
    let jobs = |line: &str| site.numax(&format!("jobs {line} --data a"));
    let started = |line: &str| json(&site, &format!("jobs run {line} --data a"));
    for queue in ["mail", "report", "leap"] {
        jobs(&format!("pause {queue}")).expect(0, &[]);
    }

    jobs("run post").expect(1, &["no queue post"]);
    jobs("run mail --module shop").expect(1, &["shop has no queues"]);
    jobs("run mail {from:1}").expect(2, &["not JSON", "column 2", "single quotes"]);
    jobs("run report yesterday").expect(2, &["not JSON", "milliseconds since 1970"]);
    node.call("POST queues/shop/mail/jobs", "1").problem(404, "no module shop");
    node.call("POST queues/jobs/post/jobs", "1").problem(404, "no queue post");
    node.call("POST queues/jobs/mail/jobs?delay=5", "1").problem(400, "delay");
    node.call("POST queues/jobs/mail/jobs", format!("{:?}", "x".repeat(65_535))).problem(400, "65536");
    assert_eq!(counts(&node, "mail"), [0, 0, 0]);

    // A payload is stored as it was written.
    for (argument, payload) in
        [("", "null"), ("-1", "-1"), ("[123456789012345678901]", "[123456789012345678901]")]
    {
        let job = started(&format!("mail {argument}"));
        let id = job["id"].as_str().unwrap();
        assert_eq!(job["payload"], payload);
        assert_eq!(job, node.get(&format!("queues/jobs/mail/jobs/{id}")));
        node.process.line(&format!("job={id}"));
        jobs(&format!("cancel {id}")).expect(0, &[]);
    }
    let occurrence = |queue| {
        let job = started(queue);
        let time_ms: u64 = job["payload"].as_str().unwrap().parse().unwrap();
        (time(time_ms), job["time_ms"].as_u64().unwrap() - time_ms)
    };
    let (last_night, age_ms) = occurrence("report");
    assert!(last_night.contains("T03:00:00") && age_ms < DAY_MS, "{last_night}");
    let (leap_day, age_ms) = occurrence("leap");
    assert!(leap_day.contains("-02-29T00:00:00") && age_ms < 4 * 366 * DAY_MS, "{leap_day}");
    let said = jobs("run report").expect(0, &["the queue is paused"]).out;
    assert!(said.contains("in the queue report of jobs, for the occurrence at"), "{said}");
    until("the schedule keeps its own job", || counts(&node, "report") == [3, 0, 0]);

    // The guest knows no such step, so its only attempt fails.
    let id = started("mail 7")["id"].as_str().unwrap().to_owned();
    drop(node);
    let node = start(&site, "a", "");
    jobs("resume mail").expect(0, &[]);
    until("the job has run", || counts(&node, "mail") == [0, 0, 1]);
    assert_eq!(node.get(&format!("queues/jobs/mail/jobs/{id}"))["attempts"], 1);

    site.numax("stop jobs --data a").expect(0, &[]);
    jobs("run mail").expect(1, &["jobs is stopped on this node"]);
}

#[test]
fn an_operators_job_needs_the_copies_of_its_module() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    site.write("jobs.policy.toml", format!("{GRANTS}[queues.mail]\n[storage]\ncopies = 2\n"));
    let a = start(&site, "a", "--listen 127.0.0.1:0 --copies 1");
    until("the queue is listed", || site.numax("jobs pause mail --data a").code == Some(0));
    site.numax("jobs run mail --data a").expect(1, &["too few nodes", "nothing was written"]);
    assert_eq!(counts(&a, "mail"), [0, 0, 0]);

    let b = site.serve("b", &format!("--listen 127.0.0.1:0 --peer {}", a.listener("cluster")));
    until("the job has two copies", || site.numax("jobs run mail --data a").code == Some(0));
    drop(a);
    until("b has the job", || counts(&b, "mail")[0] > 0);
    site.numax("jobs run mail --data b").expect(1, &["ask a node that runs it"]);
}

#[test]
fn the_jobs_of_a_dropped_queue_are_reported_and_can_be_cancelled_in_several_batches() {
    let site = Site::new();
    write_app(&site, &["mail", "report"]);
    let node = start(&site, "a", "");
    for _ in 0..5 {
        run(&node, &vec![format!("enqueue=mail,,{DAY_MS},x"); 90].join(";"));
    }
    write_app(&site, &["report"]);
    site.numax("reload jobs --data a").expect(0, &[]);
    let status = || site.numax("status --data a").out;
    until("the status warns", || {
        status().contains("mail of jobs is no longer declared; 450 jobs are waiting")
    });
    assert_eq!(json(&site, "jobs cancel --waiting --queue mail --yes --data a")["jobs"], 450);
    until("the warning ends", || !status().contains("no longer declared"));
}

#[test]
fn a_deployment_warns_of_each_dropped_queue_that_has_jobs() {
    let site = Site::new();
    write_app(&site, &["mail", "report", "empty"]);
    let node = site.serve("a", "");
    site.numax("deploy jobs.wasm --watch 0 --data a").expect(0, &[]);
    for queue in ["mail", "mail", "report"] {
        enqueue(&node, queue, DAY_MS, "x");
    }
    write_app(&site, &["report"]);
    for flag in ["--dry-run", "--watch 0"] {
        let warning = "does not declare the queue mail of jobs, which has 2 stored jobs";
        let said = site.numax(&format!("deploy jobs.wasm {flag} --data a")).expect(0, &[warning]).err;
        assert_eq!(said.matches("does not declare").count(), 1, "{said}");
    }
}

#[test]
fn a_job_is_listed_and_shown_with_its_key() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let node = start(&site, "a", "");
    let id = run(&node, &format!("enqueue=mail,ada,{DAY_MS},x"));
    let listed = site.numax("jobs list mail --data a").expect(0, &[]).out;
    assert!(listed.contains("\n  key: ada\n"), "{listed}");
    let shown = site.numax(&format!("jobs show {id} --data a")).expect(0, &[]).out;
    assert!(shown.contains("\nkey       ada\n"), "{shown}");
    assert_eq!(node.get("queues/jobs/mail/jobs")["jobs"][0]["key"], "ada");
}

#[test]
fn without_a_majority_the_commands_and_the_status_say_that_jobs_are_held() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let node = start(&site, "a", "--listen 127.0.0.1:0 --voter a --voter b --voter c");
    until("the queue is listed", || site.numax("jobs pause mail --data a").code == Some(0));
    let id = enqueue(&node, "mail", DAY_MS, "incr=sent");
    for command in ["jobs resume mail", &format!("jobs retry {id}"), "jobs"] {
        site.numax(&format!("{command} --data a"))
            .expect(0, &["majority of the voters, so its jobs are held"]);
    }
    let status = site.numax("status --data a").out;
    assert!(status.contains("its jobs are held") && status.contains("claims and cluster locks"), "{status}");
}

#[test]
fn an_empty_queue_is_not_failing_and_the_jobs_of_a_removed_module_are_reported() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let node = site.serve("a", "");
    site.numax("deploy jobs.wasm --watch 0 --data a").expect(0, &[]);
    let is_failing = || site.numax("status --data a").out.contains("3 times in a row");
    run(&node, &["enqueue=mail,,0,retry"; 3].join(";"));
    until("the jobs have failed", || counts(&node, "mail") == [0, 0, 3] && is_failing());
    site.numax("jobs cancel --failed --queue mail --yes --data a").expect(0, &[]);
    assert!(counts(&node, "mail") == [0, 0, 0] && !is_failing());

    let id = enqueue(&node, "mail", DAY_MS, "incr=sent");
    site.numax("undeploy jobs --data a").expect(0, &["1 job of the module stays stored"]);
    until("the module has stopped", || site.numax("jobs --data a").out.contains("not-loaded"));
    site.numax(&format!("jobs retry {id} --data a")).expect(0, &["no live node runs the queue's module"]);
}

#[test]
fn undo_export_and_import_leave_jobs_alone_and_a_restored_node_waits_for_its_operator() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let node = start(&site, "a", "");
    let from = time(now_ms());
    site.numax("jobs pause mail --data a").expect(0, &[]);
    let id = enqueue(&node, "mail", 0, "incr=sent");
    let key = format!("__nx/jobs/jobs/mail/{id}");
    run(&node, "next=__orders");

    let exported = site.numax("export --data a").expect(0, &[]).out;
    assert!(exported.contains("__orders") && !exported.contains("__nx/jobs"), "{exported}");
    site.write("job.jsonl", format!(r#"{{"key": "{key}", "family": "maps", "value": {{}}}}"#));
    assert!(site.numax("import job.jsonl --data a").err.contains("reserved"));
    assert!(site.numax(&format!("remove {key} --data a")).err.contains("reserved"));
    site.numax(&format!("undo --from {from} --prefix __nx/jobs --data a")).expect(2, &["the system"]);
    site.numax(&format!("undo --from {from} --prefix __ --yes --data a")).expect(0, &[]);
    assert_eq!((run(&node, "get=__orders").as_str(), counts(&node, "mail")), ("none", [1, 0, 0]));

    site.numax("snapshot create --data a").expect(0, &[]);
    drop(node);
    site.numax("snapshot restore latest --data a").expect(0, &["numax jobs resume"]);
    let node = start(&site, "a", "");
    site.numax("jobs resume mail --data a").expect(0, &["restored from a backup"]);
    let status = || site.numax("status --data a").out;
    assert!(status().contains("it was restored from a backup, so it runs no jobs"), "{}", status());
    assert!(node.call("GET metrics", "").body.contains("\nnumax_jobs_paused_after_restore 1\n"));
    assert_eq!(counts(&node, "mail"), [1, 0, 0]);
    site.numax("jobs resume --data a").expect(0, &[]);
    until("the job has run", || counts(&node, "mail") == [0, 0, 0]);
    assert!(!status().contains("runs no jobs"), "{}", status());
}

#[test]
fn a_deployment_whose_jobs_fail_is_rolled_back() {
    let site = Site::new();
    write_app(&site, &["mail"]);
    let node = site.serve("a", "");
    site.numax("deploy jobs.wasm --watch 0 --data a").expect(0, &[]);
    let old = node.get("modules/jobs");
    site.write("jobs.policy.toml", format!("{GRANTS}[queues.mail]\nattempts = 2\n"));
    let ended = std::thread::scope(|scope| {
        let deploy = scope.spawn(|| site.numax("deploy jobs.wasm --watch 250 --data a"));
        until("the deployment has ended", || {
            enqueue(
                &node,
                "mail",
                0,
                if node.get("modules/jobs")["reloads"] == old["reloads"] { "job" } else { "retry" },
            );
            deploy.is_finished()
        });
        deploy.join().unwrap()
    });
    ended.expect(1, &["failures of timers, event handlers or jobs rose"]);
}
