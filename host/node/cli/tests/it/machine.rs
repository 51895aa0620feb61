//! The program on a restricted machine: limits on memory and address space, a `noexec` cache, a full disk, and a working folder that it cannot enter.

use super::guests::{ask, guests};
use super::program::{Ended, Running};
use std::fs;
use std::path::Path;
use std::process::Command;

/// Writes `app.wasm`, a command that does nothing. It has this many extra functions, which take time to compile.
fn write_command(folder: &Path, functions: usize) {
    let text = format!(
        r#"(component
            (core module $main (func (export "run") (result i32) (i32.const 0)) {})
            (core instance $main (instantiate $main))
            (func $run (result (result)) (canon lift (core func $main "run")))
            (instance (export "wasi:cli/run@0.2.0") (export "run" (func $run))))"#,
        "(func (drop (call 0)))".repeat(functions)
    );
    fs::write(folder.join("app.wasm"), wat::parse_str(text).unwrap()).unwrap();
    fs::write(folder.join("app.policy.toml"), "version = 1\n").unwrap();
}

/// A shell script in `folder`, for which `$0` is the program. The code cache is in the folder's `cache`.
fn script(mut shell: Command, folder: &Path, text: &str) -> Command {
    shell.args(["-c", text, env!("CARGO_BIN_EXE_numax")]).current_dir(folder).env_clear();
    shell.env("PATH", std::env::var_os("PATH").unwrap_or_default());
    shell.env("HOME", folder).env("XDG_CACHE_HOME", folder.join("cache"));
    shell
}

/// Runs a [`script`] in a private mount namespace. Reports a skip and returns `None` if the machine allows none.
fn with_own_mounts(folder: &Path, text: &str) -> Option<Ended> {
    let run = |text| {
        let mut shell = Command::new("unshare");
        shell.args(["--user", "--map-root-user", "--mount", "sh"]);
        script(shell, folder, text).output()
    };
    if !run("mount -t tmpfs none .").is_ok_and(|ended| ended.status.success()) {
        numax_testing::skip("cannot create a mount namespace");
        return None;
    }
    Some(run(text).unwrap().into())
}

#[test]
fn a_node_serves_within_a_limit_on_its_address_space_or_refuses_to_start() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    guests(folder);
    let limited = |gib: u64, flags: &str| {
        let text = format!(r#"ulimit -v {}; exec "$0" run web.wasm --http 127.0.0.1:0 {flags}"#, gib << 20);
        let mut command = script(Command::new("sh"), folder, &text);
        command.env("XDG_CACHE_HOME", numax_testing::cache_home());
        command
    };
    for (gib, flags, words) in [
        (4, "", "limited to 4096 MiB"),
        (32, "", "--max-instances 5"),
        (128, "--max-instances 100", "--max-instances 29"),
    ] {
        Ended::from(limited(gib, flags).output().unwrap()).expect(1, &["ulimit -v", words]);
    }
    let mut node = Running::of(folder, "node", limited(128, "--http-first-body 0B"));
    node.line("allows 29 instances");
    assert!(ask(&mut node, "POST /instance").0.starts_with("HTTP/1.1 200"));
}

#[test]
fn a_deployment_names_the_full_disk_of_a_peer() {
    use super::api::support::{EMPTY, Site};
    let site = Site::new();
    site.write_app(EMPTY, "1");
    let text = r#"
        await() { for _ in $(seq 1500); do "$@" >/dev/null 2>&1 && return; sleep .2; done; exit 9; }
        says() { word=$1; shift; "$0" "$@" | grep -q "$word"; }
        mkdir b && mount -t tmpfs -o size=64m,mode=700 tmpfs b
        flags="--listen 127.0.0.1:0 --http 127.0.0.1:0 --trusted-keys $("$0" policy keygen)"
        "$0" serve --data a --node-name a $flags >a.log 2>&1 & nodes=$!
        trap 'kill -9 $nodes' EXIT
        await says 'is ready' status --data a
        "$0" serve --data b --node-name b $flags --peer "$("$0" status --data a | sed -n 's/^cluster  *//p')" >b.log 2>&1 &
        nodes="$nodes $!"
        await says 'is ready' status --data b
        await says '^b ' peers --data a
        head -c 64M /dev/zero >b/junk
        await says 'disk is nearly full' status --data b
        "$0" deploy app.wasm --cluster --key release.key --data a"#;
    let Some(ended) = with_own_mounts(site.path(), text) else { return };
    ended.expect(1, &["b: it cannot store the release, because its disk is nearly full"]);
}

#[test]
fn a_peer_takes_over_the_jobs_of_a_node_whose_disk_is_full() {
    use super::api::support::{GRANTS, Site, guest};
    if !numax_testing::has_tool("curl") {
        return numax_testing::skip("curl is not installed");
    }
    let site = Site::new();
    site.write("jobs.wasm", guest("examples/jobs"));
    site.write("jobs.policy.toml", format!("{GRANTS}[queues.mail]\n"));
    let text = r#"
        await() { for _ in $(seq 1500); do "$@" >/dev/null 2>&1 && return; sleep .2; done; exit 9; }
        says() { word=$1; shift; "$0" "$@" | grep -q "$word"; }
        steps() { curl -s --noproxy '*' "$(sed -n 's/.*listening on http:/http:/p' $1.log)/200?$2"; }
        has_sent() { [ "$(steps $1 count=sent)" = $2 ]; }
        mkdir b && mount -t tmpfs -o size=64m,mode=700 tmpfs b
        flags="jobs.wasm --listen 127.0.0.1:0 --http 127.0.0.1:0"
        "$0" serve --data a $flags >a.log 2>&1 & nodes=$!
        trap 'kill -9 $nodes' EXIT
        await says 'is ready' status --data a
        "$0" serve --data b $flags --peer "$("$0" status --data a | sed -n 's/^cluster  *//p')" >b.log 2>&1 &
        nodes="$nodes $!"
        await grep -q 'listening on http' b.log
        await says 'is ready' status --data b
        "$0" jobs pause mail --data b
        steps b 'enqueue=mail,,0,incr=sent'
        await says __nx/jobs/ keys __nx/jobs/ --data a
        head -c 64M /dev/zero >b/junk
        await says 'disk is nearly full' status --data b
        "$0" jobs resume mail --data a
        await has_sent a 1
        rm b/junk
        await has_sent b 1
        steps b 'enqueue=mail,,0,incr=sent'
        await has_sent a 2
        cat a.log >&2"#;
    let Some(ended) = with_own_mounts(site.path(), text) else { return };
    ended.expect(0, &["taking over the due jobs"]);
}

#[test]
fn the_compiler_stops_before_its_cgroup_runs_out_of_memory() {
    let folder = tempfile::tempdir().unwrap();
    let group = folder.path().join("cgroup");
    fs::create_dir(&group).unwrap();
    fs::write(group.join("memory.max"), format!("{}\n", 512 << 20)).unwrap();
    let run_with_usage = |anon_mib: u64, functions| {
        write_command(folder.path(), functions);
        let stat = format!("anon {}\nfile {}\n", anon_mib << 20, (512 - anon_mib) << 20);
        fs::write(group.join("memory.stat"), stat).unwrap();
        with_own_mounts(folder.path(), r#"mount --bind cgroup /sys/fs/cgroup && "$0" run app.wasm"#)
    };
    let Some(nearly_full) = run_with_usage(500, 10_000) else { return };
    nearly_full.expect(1, &["512 MiB", "container or cgroup"]);
    // The page cache fills the rest of the limit, and must not count.
    run_with_usage(100, 100).unwrap().expect(0, &[]);
}

#[test]
fn a_cache_on_a_noexec_file_system_is_used() {
    let folder = tempfile::tempdir().unwrap();
    write_command(folder.path(), 0);
    // Compiling again would replace the entry with a new file.
    let text = r#"mkdir cache && mount -t tmpfs -o noexec none cache &&
        for run in 1 2; do "$0" run app.wasm && find cache -name '*.cwasm' -printf '%i\n' || exit; done"#;
    let Some(ended) = with_own_mounts(folder.path(), text) else { return };
    let ended = ended.expect(0, &[]);
    assert!(!ended.err.contains("damaged"), "{}", ended.err);
    let entries = Vec::from_iter(ended.out.lines());
    assert!(matches!(entries[..], [first, second] if first == second), "{entries:?}");
}

#[test]
fn a_working_folder_without_access_has_no_configuration() {
    let folder = tempfile::tempdir().unwrap();
    let mut node = Running::start(folder.path(), "node", &["serve", "--data", "data"]);
    node.line("runs without modules");
    node.signal("TERM");
    node.end().expect(0, &[]);
    let snapshot_without_access_to = |path: &str| {
        // Root ignores permissions unless it drops its capabilities.
        let text = format!(
            r#"mkdir -p work && cd work && touch numax.toml && chmod 0 {path} || exit
            $([ $(id -u) = 0 ] && echo setpriv --bounding-set=-all --inh-caps=-all) \
                "$0" snapshot create --data "$HOME/data"
            status=$?; chmod 700 "$HOME/work"; exit $status"#
        );
        Ended::from(script(Command::new("sh"), folder.path(), &text).output().unwrap())
    };
    snapshot_without_access_to(".").expect(0, &[]);
    // A file that exists must not be ignored.
    snapshot_without_access_to("numax.toml").expect(2, &["cannot read the configuration numax.toml"]);
}
