//! `numax chaos`: its verdicts, and that it leaves nothing behind.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use numax_api_types::KeyQuery;
use numax_chaos::cluster::{Cluster, NodeProgram};
use numax_relay::Links;
use serde_json::{Value, json};
use tempfile::TempDir;

use numax_harness::{AGREE, wait_until};

use super::guests::guests;
use super::new::{home, numax as made};
use super::program::{Ended, Running, numax};

/// `POST /add/ID` is not idempotent, `POST /exit` traps, `POST /panic` panics, and `POST /refuse` responds with 500 on purpose.
const APP: &str = r#"package main

import (
	"net/http"
	"os"

	"numax.dev/sdk"
	"numax.dev/sdk/onhttp"
)

func main() {
	mux := http.NewServeMux()
	mux.Handle("POST /add/{id}", onhttp.Func(func(r *http.Request) (any, error) {
		return "added", numax.Counter("count:" + r.PathValue("id")).Increment(1)
	}))
	mux.HandleFunc("POST /exit", func(http.ResponseWriter, *http.Request) { os.Exit(3) })
	mux.HandleFunc("POST /panic", func(http.ResponseWriter, *http.Request) { panic("no tea") })
	mux.HandleFunc("POST /refuse", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "Internal Server Error", 500)
	})
	onhttp.Handle(mux)
}
"#;
/// `POST /job/STEP` enqueues a job, which traps for `exit`, gives up for `fail`, panics for `panic`, and otherwise finishes.
const JOBS_APP: &str = r#"package main

import (
	"net/http"
	"os"

	"numax.dev/sdk/jobs"
	"numax.dev/sdk/onhttp"
)

const work jobs.Queue[string] = "work"

func main() {
	work.Handle(func(step string, job *jobs.Job) error {
		switch {
		case step == "exit":
			os.Exit(3)
		case step == "fail":
			return job.Fail("bad address")
		case step == "panic":
			panic("no tea")
		}
		return nil
	})
	mux := http.NewServeMux()
	mux.Handle("POST /job/{step}", onhttp.Func(func(r *http.Request) (any, error) {
		return work.Enqueue(r.PathValue("step"))
	}))
	onhttp.Handle(mux)
}
"#;
/// Every request holds one name for 200 ms. It spins, because a sleep would end the turn.
const LOCKS_APP: &str = r#"package main

import (
	"net/http"
	"time"

	"numax.dev/sdk"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/turn"
)

func main() {
	onhttp.Handle(onhttp.Func(func(*http.Request) (any, error) {
		if err := turn.Lock("seats"); err != nil {
			return nil, err
		}
		for began := time.Now(); time.Since(began) < 200*time.Millisecond; {
		}
		return "sold", numax.Counter("count:seats").Increment(1)
	}))
}
"#;
const POLICY: &str = "version = 1\n[capabilities]\ncounters = ['count:*']\nnetwork.serve = true\ntime = true\nrandom = true\n\
    [tables.counts]\ncounters = 'count:*'\n";
const ADDED_TWICE: &str = "added_twice = 'SELECT id, value FROM counts WHERE value > 1'";
/// Adds to a new counter.
const LOAD: &str = "curl -sSf -X POST $NUMAX_URL/add/$$-$(date +%s%N)";

/// A project, and a folder for temporary files. Every process of a test has that folder in `TMPDIR`.
struct App(TempDir);

impl App {
    fn new(checks: &str) -> Option<Self> {
        if !numax_testing::has_tool("go") || !numax_testing::has_tool("curl") {
            return None;
        }
        let app = Self(tempfile::tempdir().unwrap());
        made(app.0.path(), "new shop --lang go").expect(0, &[]);
        fs::create_dir(app.path("tmp")).unwrap();
        fs::write(app.path("shop/main.go"), APP).unwrap();
        app.set_checks(checks);
        Some(app)
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn set_checks(&self, checks: &str) {
        fs::write(self.path("shop/policy.toml"), format!("{POLICY}{checks}\n")).unwrap();
    }

    fn command(&self, flags: &str, script: &str) -> Command {
        let mut command = numax(self.0.path());
        command.envs(home()).env("TMPDIR", self.path("tmp")).args(["chaos", "shop"]).args(flags.split(' '));
        if !script.is_empty() {
            command.args(["--", "sh", "-c", script]);
        }
        command
    }

    fn run(&self, flags: &str, script: &str) -> Ended {
        self.command(flags, script).output().unwrap().into()
    }

    /// Runs a test that does not pass, and returns its `failure`. Only a failed app leaves its folder.
    fn failure(&self, code: i32, flags: &str, script: &str) -> Value {
        let report: Value =
            serde_json::from_str(&self.run(&format!("--json {flags}"), script).expect(code, &[]).out)
                .unwrap();
        assert_eq!(report["outcome"], if code == 1 { "failed" } else { "not_tested" });
        if code == 1 {
            fs::remove_dir_all(report["kept"].as_str().unwrap()).unwrap();
        }
        self.assert_nothing_left();
        report["failure"].clone()
    }

    /// The `/proc/PID/stat` of each process that the test has started.
    fn processes(&self) -> Vec<String> {
        let variable = format!("TMPDIR={}\0", self.path("tmp").display());
        let all = fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path());
        let ours = all.filter(|process| {
            String::from_utf8_lossy(&fs::read(process.join("environ")).unwrap_or_default())
                .contains(&variable)
        });
        ours.flat_map(|process| fs::read_to_string(process.join("stat"))).collect()
    }

    fn assert_nothing_left(&self) {
        let folders = || {
            let names = fs::read_dir(self.path("tmp")).unwrap().map(|entry| entry.unwrap().file_name());
            Vec::from_iter(names.filter(|name| name.to_string_lossy().starts_with("numax")))
        };
        let waited =
            wait_until("nothing is left", AGREE, || Ok(self.processes().is_empty() && folders().is_empty()));
        assert!(waited.is_ok(), "{:?} {:?}", self.processes(), folders());
    }
}

fn assert_contains(text: &str, words: &[&str]) {
    for word in words {
        assert!(text.contains(word), "{word:?} is not in:\n{text}");
    }
}

#[tokio::test]
async fn a_write_does_not_cross_a_cut() {
    let folder = tempfile::tempdir().unwrap();
    guests(folder.path());
    let arguments = vec!["serve".into(), folder.path().join("web.wasm").into()];
    let program = NodeProgram { path: env!("CARGO_BIN_EXE_numax").into(), arguments };
    let cluster = Cluster::new(program, 3, folder.path()).await.unwrap();
    try_join_all(cluster.indexes().map(|node| cluster.start(node))).await.unwrap();
    cluster.recover().await.unwrap();
    let client = |node| cluster.client(node).unwrap();
    let keys = async |node| {
        let page =
            client(node).keys(&KeyQuery { prefix: "from-".into(), ..KeyQuery::default() }).await.unwrap();
        Vec::from_iter(page.keys.into_iter().map(|key| key.key))
    };
    let peers = async |node| client(node).fetch::<Vec<Value>>(&["peers"], ()).await.unwrap();

    cluster.relay().set(0, Links::Cut);
    client(0).set_key("from-0", "registers", json!("a")).await.unwrap();
    client(1).set_key("from-1", "registers", json!("b")).await.unwrap();
    // A peer is declared dead only after direct and indirect probes have failed.
    let began = Instant::now();
    while keys(2).await.is_empty() || peers(0).await.iter().any(|peer| peer["state"] != "dead") {
        assert!(began.elapsed() < Duration::from_secs(120), "{:?}", peers(0).await);
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!([keys(0).await, keys(1).await, keys(2).await], [["from-0"], ["from-1"], ["from-1"]]);

    cluster.relay().set(0, Links::Open);
    cluster.recover().await.unwrap();
    for node in cluster.indexes() {
        assert_eq!(keys(node).await, ["from-0", "from-1"]);
        for peer in peers(node).await {
            let address = peer["address"].as_str().unwrap().parse().unwrap();
            assert!(cluster.relay().addresses().contains(&address), "gossip has leaked {address}");
        }
    }
}

#[test]
fn a_repeated_increment_fails_with_its_rows_and_their_history() {
    let Some(app) = App::new(&format!("[checks]\n{ADDED_TWICE}")) else { return };
    let out = app.run("--faults duplicate --seed 3", LOAD).expect(1, &["requests sent twice"]).out;
    let repeat = format!("numax chaos shop --faults duplicate --seed 3 -- sh -c '{LOAD}'");
    assert_contains(
        &out,
        &["FAILED: the check `added_twice`", "The writes to count:", "[requests sent twice]", &repeat],
    );
    let kept = PathBuf::from(out.lines().find(|line| line.contains("numax-chaos-")).unwrap().trim());
    assert!(["node-3", "node-3.log", "command.log"].iter().all(|name| kept.join(name).exists()));
    assert_eq!(numax_os::owner::mode(&fs::metadata(&kept).unwrap()), 0o700);
    for start in ["  numax keys ", "  numax get "] {
        let line = out.lines().find(|line| line.starts_with(start)).unwrap();
        let read: Ended = numax(app.0.path()).args(line.split_whitespace().skip(1)).output().unwrap().into();
        assert_contains(&read.expect(0, &[]).out, &["count"]);
    }
    fs::remove_dir_all(kept).unwrap();
    app.assert_nothing_left();
}

#[test]
fn an_app_passes_the_faults_that_it_withstands() {
    let Some(app) = App::new(&format!("[checks]\n{ADDED_TWICE}")) else { return };
    // The background process must end with its run.
    let script = format!("sleep 600 & {LOAD}");
    // The log names every phase, however short it is.
    let phases = ["first run to end", "\nhealing", "the command after healing", "comparing the nodes"];
    let flags = "--for 6s --faults kill,pause,cut,delay,lose,drop --json";
    let out = app.run(flags, &script).expect(0, &phases).out;
    let report: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((&report["outcome"], &report["kept"]), (&json!("passed"), &Value::Null));
    assert_eq!(report["faults"].as_array().unwrap().len(), 6, "{out}");
    for number in
        [&report["checks"]["rounds"], &report["equal_rows"], &report["requests"]["by_status"]["200"]]
    {
        assert!(number.as_u64() > Some(0), "{out}");
    }
    app.assert_nothing_left();
}

#[test]
fn an_app_with_a_busy_lock_passes_without_a_destroyed_holder() {
    let Some(app) = App::new("") else { return };
    fs::write(app.path("shop/main.go"), LOCKS_APP).unwrap();
    fs::write(app.path("shop/policy.toml"), POLICY.replace("time = true", "time = true\nlocks = true"))
        .unwrap();
    let out = app.run("--for 1s --faults destroy --json", LOAD).expect(0, &["destroyed", "\nhealing"]).out;
    let report: Value = serde_json::from_str(&out).unwrap();
    let [fault] = &report["faults"].as_array().unwrap()[..] else { panic!("{out}") };
    assert!(fault["kind"] == "destroy" && fault["end_ms"].is_null(), "{out}");
    assert!(report["equal_rows"].as_u64() > Some(0), "{out}");
    app.assert_nothing_left();
}

#[test]
fn bad_input_is_refused_before_any_node_starts() {
    let Some(app) = App::new("") else { return };
    let port = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let in_use = format!("--http {}", port.local_addr().unwrap());
    for (flags, words) in [
        ("--faults cut,flood", &["'flood'", "kill, pause, cut"][..]),
        ("--for 0s", &["from 1s"]),
        ("--nodes 1", &["2..=9"]),
        ("--nodes 2 --faults destroy", &["`destroy`", "--nodes 3"]),
        ("--http 0.0.0.0:0", &["loopback"]),
        (&in_use, &["cannot listen", "--http"]),
        ("-- no-such-load-tool", &["`no-such-load-tool` does not exist"]),
    ] {
        app.run(flags, "").expect(2, words);
    }
    app.set_checks("[storage]\ncopies = 3");
    app.run("--faults destroy", LOAD).expect(2, &["`copies`", "--nodes 4"]);
    app.set_checks("[checks]\nwipe = 'DELETE FROM counts'");
    app.run("--for 1s", LOAD).expect(2, &["checks.wipe", "SELECT", "shop/policy.toml:10"]);
    app.set_checks("");
    fs::write(app.path("shop/main.go"), APP.replace("return", "retrun")).unwrap();
    app.run("--for 1s", LOAD).expect(2, &["main.go:", "does not build"]);
    assert_eq!(app.failure(2, "--for 1s", LOAD)["kind"], "setup");
}

#[test]
fn a_command_that_tests_nothing_does_not_pass() {
    let Some(app) = App::new("") else { return };
    let only_once = format!("test -e once || {LOAD}; touch once");
    for (flags, script, kind) in [
        ("--for 1s", "true", "no_requests"),
        ("--for 1s", "false", "no_requests"),
        ("--for 1s", "curl -s $NUMAX_URL/nowhere", "no_requests"),
        ("--timeout 1s", "sleep 600 & sleep 600", "command_timeout"),
        ("--for 1s --faults lose", &only_once, "no_faults"),
    ] {
        assert_eq!(app.failure(2, flags, script)["kind"], kind, "{script}");
    }
}

#[test]
fn a_trap_a_settled_check_and_a_command_without_a_fault_fail_the_app() {
    let Some(app) = App::new("[checks.settled]\nany = 'SELECT id FROM counts'") else { return };
    assert_eq!(app.failure(1, "--for 1s", "curl -f -X POST $NUMAX_URL/exit")["kind"], "trap");
    let early = app.failure(1, "--for 1s", &format!("{LOAD} >/dev/null; echo wrong total; exit 9"));
    assert_eq!(early["message"], "the command exited with status 9 before the first fault");
    assert_eq!(early["output"], json!(["wrong total"]));
    // The first lost response breaks the command for good.
    let late = app.failure(1, "--for 3s --faults lose", &format!("{LOAD} || touch lost; test ! -e lost"));
    assert_eq!(late["message"], "the command exited with status 1 after the cluster had healed");
    let settled = app.failure(1, "--for 1s --faults delay", LOAD);
    assert_contains(settled["message"].as_str().unwrap(), &["`any`", "after the nodes had converged"]);
}

#[test]
fn a_panic_fails_the_app_but_a_deliberate_500_does_not() {
    let Some(app) = App::new("") else { return };
    let post = |path: &str| format!("curl -s -X POST $NUMAX_URL/{path}");
    let panic = app.failure(1, "--for 1s", &format!("{LOAD}; {}", post("panic")));
    assert_eq!(panic["kind"], "exception");
    assert_contains(&panic["output"].to_string(), &["no tea"]);
    app.run("--for 1s --faults delay", &format!("{LOAD}; {}", post("refuse"))).expect(0, &[]);

    // The first lost response leaves only 500s, which the command ignores.
    let script = format!("if test -e lost; then {}; else {LOAD} || touch lost; fi", post("refuse"));
    let out = app.run("--for 3s --faults lose", &script).expect(2, &[]).out;
    assert_contains(&out, &["succeeded after the cluster had", "responded with 500", "logs are kept"]);
    assert!(!out.contains("Check the paths"), "{out}");
}

#[test]
fn a_job_that_traps_or_fails_fails_the_app_and_retries_are_shown() {
    let Some(app) = App::new("[queues.work]") else { return };
    fs::write(app.path("shop/main.go"), JOBS_APP).unwrap();
    let flags = "--for 1s --faults delay";
    let job = |step: &str| format!("curl -sSf -X POST $NUMAX_URL/job/{step}");
    assert_eq!(app.failure(1, flags, &job("exit"))["kind"], "trap");
    let failure = app.failure(1, flags, &job("fail"));
    assert_eq!(failure["kind"], "job");
    assert_contains(&failure["output"].to_string(), &["bad address"]);

    let script = format!("{} && {}", job("done"), job("panic"));
    let out = app.run(&format!("--json {flags}"), &script).expect(0, &[]).out;
    let report: Value = serde_json::from_str(&out).unwrap();
    assert!(
        ["finished", "left", "retries"].iter().all(|count| report["jobs"][count].as_u64() > Some(0)),
        "{out}"
    );
    assert_contains(&report["notes"].to_string(), &["no tea"]);
}

#[test]
fn a_static_file_and_an_empty_table_prove_nothing() {
    let typo = "[http]\nfiles = 'public'\n[tables.typo]\ncounters = 'count:typo:*'\n\
        [checks]\nnever = 'SELECT id AS counts FROM typo'";
    let Some(app) = App::new(typo) else { return };
    fs::create_dir_all(app.path("shop/public")).unwrap();
    fs::write(app.path("shop/public/index.html"), "shop").unwrap();
    let flags = "--for 1s --faults delay";
    assert_eq!(
        app.failure(2, flags, "curl -f $NUMAX_URL/ && curl $NUMAX_URL/nowhere")["kind"],
        "no_requests"
    );
    let failure = app.failure(2, flags, LOAD);
    assert_eq!(failure["message"], "no check ever saw a row; these tables were always empty: typo");

    app.set_checks(&format!("{typo}\n{ADDED_TWICE}"));
    let out = app.run(&format!("--json {flags}"), LOAD).expect(0, &[]).out;
    let checks = serde_json::from_str::<Value>(&out).unwrap()["checks"].take();
    assert_eq!(
        json!([checks["held"], checks["empty"], checks["empty_tables"]]),
        json!([1, ["never"], ["typo"]])
    );
}

#[test]
fn a_slow_check_is_named() {
    let endless = "WITH RECURSIVE n(i) AS (SELECT value FROM counts UNION ALL SELECT i FROM n) SELECT i FROM n WHERE i < 0";
    let Some(app) = App::new(&format!("[checks]\nendless = '{endless}'")) else { return };
    let failure = app.failure(2, "--for 1s --faults lose", LOAD);
    assert_eq!([&failure["kind"], &failure["check"]["name"]], ["check_error", "endless"]);
}

#[test]
fn a_signal_leaves_nothing_even_while_a_node_is_paused() {
    let Some(app) = App::new("") else { return };
    for (signal, code) in [("INT", Some(130)), ("TERM", Some(143)), ("KILL", None)] {
        let command = app.command("--faults pause", &format!("sleep 600 & {LOAD}"));
        let mut chaos = Running::of(app.0.path(), "chaos", command);
        while !app.processes().iter().any(|stat| stat.contains(") T ")) {
            chaos.alive();
        }
        chaos.signal(signal);
        assert_eq!(chaos.end().code, code);
        app.assert_nothing_left();
    }
}

#[test]
fn without_a_command_it_waits_for_a_request_and_says_that_it_has_no_checks() {
    let Some(app) = App::new("") else { return };
    let mut chaos = Running::of(app.0.path(), "chaos", app.command("--for 2s --faults delay", ""));
    let line = chaos.line("at http://");
    let url = line.split(' ').find(|word| word.starts_with("http://")).unwrap();
    chaos.line("waiting for your first request");
    let send = || Command::new("sh").args(["-c", LOAD]).env("NUMAX_URL", url).output().unwrap();
    while !fs::read_to_string(app.path("chaos.log")).unwrap().contains("healing") {
        send();
        chaos.alive();
    }
    chaos.line("waiting for one more request");
    send();
    assert_contains(&chaos.end().expect(0, &[]).out, &["PASSED", "only the nodes were compared"]);
    app.assert_nothing_left();
}
