//! The arguments and the standard input of commands, wherever they run.

use super::api::support::{Part, Site, form};
use super::guests::built::built;
use super::new;
use super::program::{Ended, numax, run};
use std::fs;
use std::path::Path;

const ARGUMENTS: [&str; 5] = ["--", "echo", "two words", "", "--data"];
const ECHOED: &str = "[\"app\", \"echo\", \"two words\", \"\", \"--data\"]\n";

fn grant(folder: &Path, lines: &str) {
    fs::copy(built().join("command.wasm"), folder.join("app.wasm")).unwrap();
    fs::write(folder.join("app.policy.toml"), format!("[capabilities]\n{lines}")).unwrap();
}

/// Runs the command that prints its arguments and its input.
fn echo(folder: &Path, flags: &[&str], input: &str) -> Ended {
    fs::write(folder.join("input"), input).unwrap();
    let mut command = numax(folder);
    command.args(["run", "app.wasm"]).args(flags).args(ARGUMENTS);
    command.stdin(fs::File::open(folder.join("input")).unwrap()).output().unwrap().into()
}

fn gets_only_what_is_granted(folder: &Path, flags: &[&str]) {
    let input = "a line\r\n".repeat(20_000);
    grant(folder, "stdin = true");
    assert_eq!(echo(folder, flags, &input).expect(3, &["was given arguments", "args = true"]).out, "");
    grant(folder, "args = true");
    assert_eq!(echo(folder, flags, &input).expect(3, &["denied", "stdin = true"]).out, ECHOED);
    grant(folder, "args = true\nstdin = true");
    assert!(echo(folder, flags, &input).expect(0, &[]).out == format!("{ECHOED}{input}"));
}

#[test]
fn a_command_gets_what_its_policy_grants() {
    gets_only_what_is_granted(tempfile::tempdir().unwrap().path(), &[]);
}

#[test]
fn so_does_a_deterministic_one() {
    gets_only_what_is_granted(tempfile::tempdir().unwrap().path(), &["--deterministic"]);
}

#[test]
fn so_does_one_on_a_running_node() {
    let site = Site::new();
    let node = site.serve("d", "");
    gets_only_what_is_granted(site.path(), &["--data", "d"]);
    gets_only_what_is_granted(site.path(), &["--node", &node.url, "--token-file", "token"]);
    echo(site.path(), &["--data", "d"], &"x".repeat((16 << 20) + 1)).expect(1, &["exceeds 16 MiB"]);

    let component = fs::read(site.path().join("app.wasm")).unwrap();
    let parts: [Part; 3] = [("component", &component), ("policy", b"version = 1"), ("stdin", b"a line")];
    node.call("POST modules/app/run", form(&parts)).problem(403, "stdin = true");
    node.upload("app", &parts).problem(400, "only for running a command");
}

#[test]
fn arguments_need_exactly_one_command() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    grant(folder, "args = true\nenv = ['*']\nstdin = true");
    fs::copy(built().join("server.wasm"), folder.join("server.wasm")).unwrap();
    fs::copy(folder.join("app.wasm"), folder.join("other.wasm")).unwrap();
    run(folder, &["run", "server.wasm", "--", "a"]).expect(2, &["no module is one"]);
    run(folder, &["run", "app.wasm", "other.wasm", "--", "a"]).expect(2, &["for one command, but 2"]);
    // Without a module before it, `--` only ends the options.
    let ended = run(folder, &["run", "--env", "ARGUMENTS=echo", "--", "app.wasm"]).expect(0, &[]);
    assert!(ended.out.contains("echo"), "{}", ended.out);
}

#[test]
fn modules_on_both_sides_of_the_dashes_run_unless_arguments_are_granted() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    grant(folder, "env = ['*']\nstdin = true");
    fs::copy(folder.join("app.wasm"), folder.join("b.wasm")).unwrap();
    fs::copy(folder.join("app.policy.toml"), folder.join("b.policy.toml")).unwrap();
    let both = ["run", "--env", "ARGUMENTS=echo", "app.wasm", "--", "b.wasm"];
    let warning = "are run as modules";
    assert_eq!(run(folder, &both).expect(0, &[warning]).out.matches("echo").count(), 2);
    run(folder, &["run", "app.wasm", "--", "echo", "b.wasm"]).expect(3, &["args = true"]);
    grant(folder, "args = true\nenv = ['*']\nstdin = true");
    let ended = run(folder, &both).expect(0, &[]);
    assert!(ended.out.matches("echo").count() == 1 && !ended.err.contains(warning), "{}", ended.err);
    grant(folder, "args = yes");
    assert_eq!(run(folder, &both).out, "", "an invalid policy may be meant to grant them");
}

/// Builds a project with both grants, and returns what its command prints.
fn echo_of_project(files: [(&str, &str); 2]) -> String {
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path().join("app");
    fs::create_dir(&project).unwrap();
    for (name, text) in files {
        fs::write(project.join(name), text).unwrap();
    }
    fs::write(project.join("policy.toml"), "[capabilities]\nargs = true\nstdin = true\nrandom = true")
        .unwrap();
    new::numax(&project, "build").expect(0, &[]);
    // The input takes several reads, and a character lies across two of them.
    echo(&project.join("dist"), &[], &"€".repeat(50_000)).expect(0, &[]).out.trim().to_owned()
}

#[test]
fn a_javascript_command_reads_both() {
    if !new::there("node") {
        return;
    }
    let source = "import { args, stdin } from '@numax/sdk';
        export function run() {
          const text = stdin.text();
          console.log(JSON.stringify([args(), text.length, text.slice(-2), stdin.bytes().length]));
        }";
    let files = [("index.js", source), ("package.json", r#"{ "name": "app", "type": "module" }"#)];
    assert_eq!(echo_of_project(files), r#"[["echo","two words","","--data"],50000,"€€",0]"#);
}

#[test]
fn a_python_command_reads_both() {
    if !new::there("python3") {
        return;
    }
    let source = "import sys\ndef run() -> None:\n    text = sys.stdin.read()\n    print(sys.argv, len(text), text[-2:])\n";
    let files = [("app.py", source), ("pyproject.toml", "[project]\nname = 'app'\n")];
    assert_eq!(echo_of_project(files), "['app', 'echo', 'two words', '', '--data'] 50000 €€");
}
