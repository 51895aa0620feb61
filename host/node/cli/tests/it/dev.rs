//! `numax dev`: from a save to the page, and from a denial to the policy.

use super::new::{ask, home, numax as made, there};
use super::program::{Running, numax};
use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{ChildStdin, Stdio};
use std::time::Duration;

use numax_harness::{PATIENCE, retry, wait_until};

/// A project in the language that builds fastest, and its development.
fn develop(folder: &Path, nodes: &str) -> Option<(Running, ChildStdin)> {
    if !there("go") {
        return None;
    }
    made(folder, "new shop --lang go").expect(0, &[]);
    Some(start_dev(folder, nodes))
}

fn start_dev(folder: &Path, nodes: &str) -> (Running, ChildStdin) {
    let mut command = numax(folder);
    command
        .args(["dev", "shop", "--http", "127.0.0.1:0", "--nodes", nodes])
        .envs(home())
        .stdin(Stdio::piped());
    let mut dev = Running::of(folder, "dev", command);
    let keys = dev.stdin();
    (dev, keys)
}

/// Addresses of the pages, in the order of the nodes.
fn addresses(dev: &mut Running, folder: &Path) -> Vec<String> {
    dev.line("runs after");
    let log = fs::read_to_string(folder.join("dev.log")).unwrap();
    log.lines().filter_map(|line| Some(line.split_once("  http://")?.1.to_owned())).collect()
}

/// Asks until the answer has these words.
fn until(address: &str, request: &str, words: &str) -> String {
    let attempt = || {
        let answer = ask(address, request);
        if answer.contains(words) { Ok(answer) } else { Err(format!("{words:?} is not in:\n{answer}")) }
    };
    retry(PATIENCE, attempt).unwrap()
}

#[test]
fn a_save_reaches_the_page_and_a_mistake_leaves_the_last_version() {
    let folder = tempfile::tempdir().unwrap();
    let Some((mut dev, mut keys)) = develop(folder.path(), "1") else { return };
    let address = &addresses(&mut dev, folder.path())[0];
    let page = until(address, "GET /", "data-version=\"1\"");
    assert!(page.contains("<h1>shop</h1>"), "{page}");
    assert!(ask(address, "PUT /items/tea").ends_with("[\"tea\"]"));

    let main = folder.path().join("shop/main.go");
    let shop = folder.path().join("shop");
    let text = fs::read_to_string(&main).unwrap();
    fs::write(&main, text.replace("return all,", "retrun all,")).unwrap();
    dev.line("main.go changed: not built; the previous version keeps running");
    let number = 1 + text.lines().position(|line| line.contains("return all,")).unwrap();
    dev.line(&format!("main.go:{number}"));
    assert!(ask(address, "GET /items").ends_with("[\"tea\"]"), "the last version is gone");

    // What the new version does is not allowed yet.
    let counts = text.replace("all, err1 := items.All()", "all, err1 := numax.Counter(\"shop:asked\").Get()");
    fs::write(&main, counts).unwrap();
    let denied = until(address, "GET /items", "HTTP/1.1 403");
    assert!(denied.contains("data-version"), "the page of an error does not renew itself: {denied}");
    dev.line("Press p to add this");
    let mut policy = fs::File::options().append(true).open(shop.join("policy.toml")).unwrap();
    policy.write_all(b"maps = [\"by hand\"]\n").unwrap();
    keys.write_all(b"p").unwrap();
    until(address, "GET /items", "HTTP/1.1 200");
    let policy = fs::read_to_string(shop.join("policy.toml")).unwrap();
    assert!(
        policy.contains("counters = { read = [\"shop:asked\"] }") && policy.contains("by hand"),
        "{policy}"
    );

    // A mistake in the policy changes nothing but the screen.
    fs::write(shop.join("policy.toml"), "version = 1\n[capabilities]\nnetwork.srve = true\n").unwrap();
    dev.line("did you mean `capabilities.network.serve`");
    assert!(ask(address, "GET /items").starts_with("HTTP/1.1 200"));

    fs::write(shop.join("policy.toml"), policy).unwrap();
    fs::write(
        &main,
        text.replace("all, err1 := items.All()", "all, err1 := items.All()\npanic(\"as asked\")"),
    )
    .unwrap();
    let failed = until(address, "GET /items", "as asked");
    assert!(failed.starts_with("HTTP/1.1 500") && failed.contains("main."), "no stack: {failed}");
    keys.write_all(b"q").unwrap();
    dev.end().expect(0, &[]);
}

#[test]
fn nodes_share_and_one_that_is_cut_off_catches_up() {
    let folder = tempfile::tempdir().unwrap();
    let Some((mut dev, mut keys)) = develop(folder.path(), "3") else { return };
    let nodes = addresses(&mut dev, folder.path());
    assert_eq!(nodes.len(), 3);
    ask(&nodes[0], "PUT /items/tea");
    nodes.iter().for_each(|node| drop(until(node, "GET /items", "[\"tea\"]")));

    let cluster = fs::read_to_string(folder.path().join("shop/.numax/data-3/identity/cluster"));
    assert_eq!(cluster.unwrap(), "shop\n");

    keys.write_all(b"2").unwrap();
    dev.line("node 2 is cut off");
    ask(&nodes[0], "PUT /items/milk");
    ask(&nodes[1], "PUT /items/bread");
    until(&nodes[2], "GET /items", "[\"milk\",\"tea\"]");
    until(&nodes[1], "GET /items", "[\"bread\",\"tea\"]");

    keys.write_all(b"2").unwrap();
    dev.line("node 2 is reconnected");
    nodes.iter().for_each(|node| drop(until(node, "GET /items", "[\"bread\",\"milk\",\"tea\"]")));
    dev.signal("INT");
    dev.end().expect(0, &[]);
}

#[test]
fn whoever_quits_leaves_no_compiler_behind() {
    let folder = tempfile::tempdir().unwrap();
    made(folder.path(), "new shop --lang go");
    // A compiler that takes ten minutes.
    let go = folder.path().join("bin/go");
    let pid = folder.path().join("pid");
    let text = format!(
        "#!/bin/sh\ntest \"$1\" = version && echo go version go1.25.0 linux/amd64 && exit\necho $$ > {0}.new; mv {0}.new {0}; exec sleep 600\n",
        pid.display()
    );
    fs::create_dir(folder.path().join("bin")).unwrap();
    fs::write(&go, text).unwrap();
    numax_os::owner::set_mode(&go, 0o755).unwrap();
    let path = format!("{}:{}", go.parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut command = numax(folder.path());
    command
        .args(["dev", "shop", "--http", "127.0.0.1:0"])
        .envs(home())
        .env("PATH", path)
        .stdin(Stdio::piped());
    let mut dev = Running::of(folder.path(), "dev", command);
    numax_harness::until("the compiler is called", || pid.exists());
    dev.stdin().write_all(b"q").unwrap();
    dev.end().expect(0, &[]);
    // One that has ended has no command line, until somebody asks how it ended.
    let command = Path::new("/proc").join(fs::read_to_string(&pid).unwrap().trim()).join("cmdline");
    let runs = || fs::read(&command).is_ok_and(|line| !line.is_empty());
    wait_until("the compiler has ended", Duration::from_secs(10), || Ok(!runs())).unwrap();
}

#[test]
fn an_address_that_is_taken_is_said() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("main.js"), "").unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    super::program::run(folder.path(), &["dev", "--http", &address]).expect(1, &["--http"]);
    super::program::run(folder.path(), &["dev", "nowhere"]).expect(2, &["nowhere"]);
}

#[test]
fn the_last_of_many_saves_runs_and_a_page_needs_no_build() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (folder, shop) = (folder.path(), folder.path().join("shop"));
    assert!(
        made(folder, "new shop --lang python --prepare").expect(0, &[]).out.contains("in the background")
    );
    numax_harness::until("the background build has ended", || shop.join("dist/shop.wasm").exists());
    let mut command = numax(folder);
    command.args(["dev", "shop", "--http", "127.0.0.1:0"]).envs(home());
    let mut dev = Running::of(folder, "dev", command);
    let address = &addresses(&mut dev, folder)[0];

    let built = || fs::metadata(shop.join("dist/shop.wasm")).unwrap().modified().unwrap();
    let before = built();
    fs::write(shop.join("public/index.html"), "another page").unwrap();
    dev.line("public/index.html changed: served");
    until(address, "GET /", "another page");
    assert_eq!(built(), before);

    // Of one length and within a second, most of them while a build runs. The top level's output leaves no handle behind.
    fs::create_dir(shop.join("parts")).unwrap();
    let app = "from parts.text import text\nprint('built')\ndef http(request):\n    print('says', text)\n    return text\n";
    fs::write(shop.join("app.py"), app).unwrap();
    for save in 0..10 {
        fs::write(shop.join("parts/text.py"), format!("text = 'save {save}'\n")).unwrap();
        std::thread::sleep(Duration::from_millis(100));
    }
    until(address, "GET /text", "save 9");
    dev.line("says save 9");

    fs::rename(shop.join("parts"), shop.join("pieces")).unwrap();
    dev.line("No module named 'parts'");
    fs::write(shop.join("app.py"), app.replace("parts", "pieces")).unwrap();
    fs::write(shop.join("pieces/text.py"), "text = 'renamed'\n").unwrap();
    until(address, "GET /text", "renamed");
    dev.signal("INT");
    dev.end().expect(0, &[]);
}

#[test]
fn a_command_without_end_gives_way_to_the_next_save_and_the_output_is_no_source() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (folder, job) = (folder.path(), folder.path().join("job"));
    fs::create_dir(&job).unwrap();
    fs::write(job.join("policy.toml"), "version = 1\n[capabilities]\ntime = true\nrandom = true\n").unwrap();
    let app = "import time\ndef run():\n    print('says one', flush=True)\n    time.sleep(3600)\n";
    fs::write(job.join("app.py"), app).unwrap();
    // As if it were started with `2> said`.
    numax_os::files::symlink("../dev.log", job.join("said")).unwrap();
    let mut command = numax(folder);
    command.args(["dev", "job", "--http", "127.0.0.1:0"]).envs(home()).stdin(Stdio::piped());
    let mut dev = Running::of(folder, "dev", command);
    dev.line("says one");
    fs::write(job.join("app.py"), app.replace("one", "two")).unwrap();
    dev.line("says two");
    dev.stdin().write_all(b"q").unwrap();
    let said = dev.end().expect(0, &[]).err;
    assert!(!said.contains("said changed") && !said.contains("more changed"), "{said}");
}

#[test]
fn an_init_without_end_gives_way_to_the_next_save_and_lines_name_their_node() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (folder, app) = (folder.path(), folder.path().join("job/app.py"));
    made(folder, "new job --lang python --template reactive").expect(0, &[]);
    let save = |word: &str, seconds: u32| {
        let text =
            format!("import time\ndef init():\n    print('{word}', flush=True)\n    time.sleep({seconds})\n");
        fs::write(&app, text).unwrap();
    };
    save("first", 3600);
    let mut command = numax(folder);
    command.args(["dev", "job", "--http", "127.0.0.1:0", "--nodes", "2"]).envs(home()).stdin(Stdio::piped());
    let mut dev = Running::of(folder, "dev", command);
    dev.line("1 │ first");
    save("second", 0);
    dev.line("2 │ second");
    save("third", 3600);
    dev.line("1 │ third");
    dev.stdin().write_all(b"q").unwrap();
    dev.end().expect(0, &["waiting for the module's `init`"]);
}

#[test]
fn all_that_a_module_in_javascript_is_made_of_is_followed() {
    if !there("node") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (folder, shop) = (folder.path(), folder.path().join("shop"));
    made(folder, "new shop --lang js").expect(0, &[]);
    let write = |file: &str, text: &str| fs::write(shop.join(file), text).unwrap();
    let main = |init: &str| {
        format!(
            "import {{ env }} from '@numax/sdk';\nimport a from './public/shared.js';\nimport b from '../beside.js';\n\
             export function init() {{ {init} }}\nexport default {{ fetch: () => new Response(`${{a}} ${{b}} ${{env.WORD}}`) }};\n"
        )
    };
    fs::create_dir(shop.join("reports")).unwrap();
    write("main.js", &main(""));
    write("public/shared.js", "export default 'one';");
    write("../beside.js", "export default 'two';");
    write(
        "policy.toml",
        "[capabilities]\nnetwork.serve = true\nenv = [\"WORD\"]\n\
         fs = [{ host = \"reports\", guest = \"/reports\", write = true }]\n[http]\nfiles = \"public\"\n",
    );
    write("numax.toml", "[[module]]\npath = \"dist/shop.wasm\"\nenv = { WORD = \"three\" }\n");
    let mut command = numax(folder);
    command.args(["dev", "shop", "--http", "127.0.0.1:0", "--nodes", "2"]).envs(home()).stdin(Stdio::piped());
    let mut dev = Running::of(folder, "dev", command);
    let mut keys = dev.stdin();
    let address = &addresses(&mut dev, folder)[0];
    until(address, "GET /words", "one two three");
    assert!(made(folder, "status --data shop/.numax/data").expect(0, &[]).out.contains(address));
    write("reports/status.json", "{}");
    std::thread::sleep(Duration::from_secs(2));
    assert!(
        !fs::read_to_string(folder.join("dev.log")).unwrap().contains("status.json"),
        "its data is no source"
    );
    write("public/shared.js", "export default 'uno';");
    until(address, "GET /words", "uno two");
    write("../beside.js", "export default 'due';");
    until(address, "GET /words", "uno due");
    write("numax.toml", "[netwrok]\n");
    dev.line("keeping the previous settings");

    write("main.js", &main("every(1000, () => {});").replace("{ env }", "{ env, every }"));
    dev.line("would never be called");
    dev.line("is not running; the previous version keeps running");
    keys.write_all(b"2").unwrap();
    dev.line("node 2 has no module until the next save");
    until(address, "GET /words", "uno due");
    keys.write_all(b"q").unwrap();
    dev.end().expect(0, &[]);
}

const CLAIMS_AND_SCANS: &str = r#"package main

import (
	"net/http"

	"numax.dev/sdk/claims"
	"numax.dev/sdk/onhttp"
	"numax.dev/sdk/sql"
)

func main() {
	mux := http.NewServeMux()
	mux.Handle("PUT /claims/{key}/{owner}", onhttp.Func(func(r *http.Request) (any, error) {
		won, err := claims.Claim(r.PathValue("key"), r.PathValue("owner"))
		return map[string]bool{"won": won}, err
	}))
	mux.Handle("GET /scan", onhttp.Func(func(*http.Request) (any, error) {
		return sql.Rows("SELECT max(element || '!') FROM items\n-- \x1b[2J")
	}))
	onhttp.Handle(mux)
}
"#;

#[test]
fn claims_need_no_setting_and_a_large_scan_is_reported_once() {
    let folder = tempfile::tempdir().unwrap();
    let at = folder.path();
    if !there("go") {
        return;
    }
    made(at, "new shop --lang go").expect(0, &[]);
    fs::write(at.join("shop/main.go"), CLAIMS_AND_SCANS).unwrap();
    let policy = "[capabilities]\nnetwork.serve = true\ntime = true\nrandom = true\nclaims = ['*']\nsets = ['*']\n\
        [tables.items]\nsets = 'items:*'\n";
    fs::write(at.join("shop/policy.toml"), policy).unwrap();
    let items = Vec::from_iter((0..2000).map(|number| format!("{number:04}")));
    let line = serde_json::json!({ "family": "sets", "key": "items:all", "value": items });
    fs::write(at.join("items.jsonl"), line.to_string()).unwrap();

    let (mut dev, mut keys) = start_dev(at, "2");
    let nodes = addresses(&mut dev, at);
    until(&nodes[0], "PUT /claims/tea/ada", "\"won\":true");
    until(&nodes[1], "PUT /claims/tea/bob", "\"won\":false");
    made(at, "import items.jsonl --data shop/.numax/data").expect(0, &[]);
    nodes.iter().chain(&nodes).for_each(|node| drop(until(node, "GET /scan", "1999!")));
    keys.write_all(b"q").unwrap();
    let log = dev.end().expect(0, &[r"FROM items -- \x1b[2J", "`indexes`"]).err;
    assert_eq!(log.matches("a query scanned").count(), 1, "{log}");

    // The second voter does not return.
    let (mut dev, mut keys) = start_dev(at, "1");
    let node = &addresses(&mut dev, at)[0];
    until(node, "PUT /claims/milk/bob", "\"won\":true");
    until(node, "PUT /claims/tea/bob", "\"won\":false");
    keys.write_all(b"q").unwrap();
    dev.end().expect(0, &[]);
}
