use serde_json::{from_value, json};

use super::*;

fn passed() -> Report {
    let fault = |kind, node: Option<&str>, start_ms, end_ms| Injected {
        kind,
        node: node.map(str::to_owned),
        delay_ms: None,
        start_ms,
        end_ms: Some(end_ms),
        requests: 12,
    };
    Report {
        outcome: Outcome::Passed,
        module: "seats".to_owned(),
        nodes: 3,
        seed: 7,
        started_ms: Some(1_000_000),
        elapsed_ms: 12_400,
        faults: vec![
            fault(FaultKind::Lose, None, 2_000, 4_100),
            fault(FaultKind::Cut, Some("node-2"), 5_000, 11_900),
        ],
        requests: Requests {
            total: 1_216,
            by_status: [(200, 1_200), (503, 4)].into(),
            module_successes: 1_200,
        },
        runs: Runs { total: 40, failed_during_faults: 3 },
        checks: Checks { declared: 2, settled: 1, rounds: 70, held: 2, ..Checks::default() },
        equal_rows: Some(900),
        repeat: "numax chaos --seed 7 -- node load.js".to_owned(),
        ..Report::default()
    }
}

fn failed(failure: Failure) -> Report {
    let kept = Some("/tmp/numax-chaos-x".into());
    Report { outcome: Outcome::Failed, failure: Some(failure), equal_rows: None, kept, ..passed() }
}

#[test]
fn a_pass_says_what_was_tested() {
    let expected = "\
PASSED: seats withstood 2 faults on 3 nodes in 12 s (seed 7)

Requests  1,216: 200×1,200, 503×4, 12 without a response
Command   40 runs; 3 failed during faults, which is expected
Faults    cut×1, lose×1
Checks    2 checks held on every node after healing; 1 also ran 70 times before
Nodes     equal after healing, in 900 rows
";
    assert_eq!(passed().text(80), expected);
}

#[test]
fn a_destroyed_node_is_named_and_its_data_is_not_offered() {
    let destroy = |mut report: Report| {
        let node = Some("node-1".to_owned());
        let last = report.faults[1].clone();
        report.faults.push(Injected {
            kind: FaultKind::Destroy,
            node,
            start_ms: 12_000,
            end_ms: None,
            ..last
        });
        report.text(80)
    };
    let text = destroy(passed());
    assert!(
        text.contains("lose×1, destroy×1\n") && text.contains("900 rows; node-1 stayed dead\n"),
        "{text}"
    );
    let text = destroy(failed(Failure::new(FailureKind::Command, "it failed")));
    assert!(
        text.contains("12.0 s to the end  node-1 destroyed\n") && text.contains("data of node-2:"),
        "{text}"
    );
}

#[test]
fn a_module_with_queues_gets_a_line_on_its_jobs() {
    let jobs = Some(Jobs { finished: 1_200, retries: 1, left: 3, failed: 0 });
    let text = Report { jobs, ..passed() }.text(80);
    assert!(text.contains("\nJobs      1,200 finished, 3 left, 0 failed; 1 retry\n"), "{text}");
}

#[test]
fn a_check_without_rows_does_not_count_as_held() {
    let mut report = passed();
    (report.checks.held, report.checks.empty) = (1, vec!["orphans".to_owned()]);
    let expected =
        "Checks    1 check held on every node after healing\nUntested  orphans (no rows to check)\n";
    assert!(report.text(80).contains(expected), "{}", report.text(80));
}

#[test]
fn a_shell_reads_a_quoted_word_as_it_was() {
    assert_eq!(["a=1,b", "", "$X y", "it's"].map(shell_word), ["a=1,b", "''", "'$X y'", r"'it'\''s'"]);
}

#[test]
fn a_failed_check_shows_its_rows_the_faults_and_the_writes() {
    let check = json!({
        "name": "oversold", "settled": false, "statement": "SELECT id, sold\n  FROM events WHERE sold > 30",
        "outcome": "failed", "truncated": false, "error": null,
        "result": { "columns": ["id", "sold"], "rows": [["gala", 34]], "elapsed_us": 1 },
    });
    let change = json!({
        "time": "", "time_ms": 1_006_250, "node": "node-2", "batch": "", "family": "counters", "value": 34,
        "preview": "34", "entries": [],
    });
    let history =
        History { key: "event:gala".to_owned(), changes: vec![from_value(change).unwrap()], more: true };
    let report = failed(Failure {
        check: Some(from_value(check).unwrap()),
        history: vec![history],
        ..Failure::new(FailureKind::Check, "the check `oversold` returned 1 row on node-1").on(0)
    });
    let expected = "\
FAILED: the check `oversold` returned 1 row on node-1

  SELECT id, sold FROM events WHERE sold > 30

  id    sold
  ----  ----
  gala    34

The last faults before this was found at 12.4 s:
    2.0 s to   4.1 s  responses lost (12 requests)
    5.0 s to  11.9 s  node-2 cut off

The last writes to event:gala that concern these rows:
  [node-2 cut off]
    6.25 s  node-2  34

Each value merges the writes of all nodes up to that time. The node that wrote
may not have seen them all.

Requests  1,216: 200×1,200, 503×4, 12 without a response
Command   40 runs; 3 failed during faults, which is expected
Faults    cut×1, lose×1

The data and the logs are kept in:
  /tmp/numax-chaos-x

To read the data of node-1:
  numax keys --data /tmp/numax-chaos-x/node-1
  numax get --data /tmp/numax-chaos-x/node-1 -- event:gala

To run it again (the seed repeats the faults, not the timing of requests):
  numax chaos --seed 7 -- node load.js
";
    assert_eq!(report.text(80), expected);
    let json = json!(report);
    assert_eq!(json["failure"]["check"]["result"]["rows"], json!([["gala", 34]]));
    assert_eq!(
        [&json["outcome"], &json["failure"]["node"], &json["faults"][1]["kind"]],
        ["failed", "node-1", "cut"]
    );
}

#[test]
fn the_output_of_a_command_is_escaped_and_fits_the_width() {
    let output = format!("{}\x1b[2Jwiped\n{}\n{}", "early\n".repeat(50), "word ".repeat(60), "x".repeat(300));
    let text = failed(Failure::new(FailureKind::Command, "it failed").output(&output)).text(80);
    assert!(text.contains(r"\x1b[2Jwiped") && !text.contains('\x1b'), "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert_eq!(text.matches("early").count(), 17);
}

#[test]
fn a_test_that_could_not_run_does_not_blame_the_app() {
    let report = Report::from(Failure::new(FailureKind::NoRequests, "no request succeeded"));
    assert_eq!(report.text(80), "COULD NOT TEST: no request succeeded\n");
    assert_eq!(json!(report)["outcome"], "not_tested");
}
