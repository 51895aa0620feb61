//! `numax new`: every project that it makes builds, passes its own test and runs.

use super::program::{Ended, Running, run_with};
use numax_harness::http;
pub use numax_testing::has_tool as there;
use std::fs;
use std::path::Path;
use std::process::Command;

/// The user's own home: tools live there, and what they have fetched.
pub fn home() -> Vec<(&'static str, String)> {
    let set = |name| Some((name, std::env::var(name).ok()?));
    ["HOME", "CARGO_HOME", "RUSTUP_HOME", "RUSTUP_TOOLCHAIN"].into_iter().filter_map(set).collect()
}

pub fn numax(folder: &Path, line: &str) -> Ended {
    let home = home();
    let home: Vec<_> = home.iter().map(|(name, value)| (*name, value.as_str())).collect();
    run_with(folder, &line.split(' ').collect::<Vec<_>>(), &home)
}

/// The answer to a request, head and body.
pub fn ask(address: &str, request: &str) -> String {
    let head = http::request(request, "accept: text/html\r\nconnection: close\r\n", "");
    http::send(address, &head, &[]).to_string()
}

/// Makes, builds, tests and runs a project of each kind.
fn works(lang: &str, test: &[&str], load: &[&str]) {
    let out = if ["rust", "go"].contains(&lang) { "target" } else { "dist" };
    let folder = tempfile::tempdir().unwrap();
    let shop = folder.path().join("shop");
    for kind in ["http", "reactive", "command"] {
        // All but what tools have made, which the next one is built faster by.
        for entry in fs::read_dir(&shop).into_iter().flatten().map(Result::unwrap) {
            if !["target", ".numax", ".cache", "node_modules"].iter().any(|kept| entry.file_name() == *kept) {
                let _ = fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()));
            }
        }
        numax(folder.path(), &format!("new shop --lang {lang} --template {kind}")).expect(0, &[]);
        numax(folder.path(), "build shop --quiet").expect(0, &[]);
        let output = |line: &[&str], variable: &str, value: &str| {
            let mut command = Command::new(line[0]);
            command.args(&line[1..]).current_dir(&shop).env(variable, value).env_remove("CARGO_TARGET_DIR");
            command.env("NUMAX", env!("CARGO_BIN_EXE_numax"));
            command.output().unwrap()
        };
        let succeeds = |line: &[&str], variable: &str, value: &str| {
            let ended = output(line, variable, value);
            assert!(ended.status.success(), "{lang} {kind}: {}", String::from_utf8_lossy(&ended.stderr));
        };
        succeeds(test, "PYTHONPATH", ".numax/sdk");
        if kind == "http" {
            // The project's policy binds its tests, under either of its names.
            let policy = fs::read_to_string(shop.join("policy.toml")).unwrap();
            fs::remove_file(shop.join("policy.toml")).unwrap();
            fs::write(shop.join("shop.policy.toml"), policy.replace("serve = true", "serve = false"))
                .unwrap();
            assert!(!output(test, "PYTHONPATH", ".numax/sdk").status.success(), "{lang}");
            fs::remove_file(shop.join("shop.policy.toml")).unwrap();
            fs::write(shop.join("policy.toml"), policy).unwrap();
        }

        let module = format!("{out}/shop.wasm");
        if kind == "command" {
            let ended = numax(&shop, &format!("run {module}")).expect(0, &[]);
            assert_eq!(ended.out, "run 1 on all nodes\n", "{lang}");
            continue;
        }
        let run = ["run", &module, "--http", "127.0.0.1:0", "--data", &format!("../data-{kind}")];
        let mut node = Running::start(&shop, "node", &run);
        if kind == "reactive" {
            node.line("beat 1");
        } else {
            let line = node.line("listening on http://");
            let address = line.rsplit("http://").next().unwrap();
            assert!(ask(address, "GET /").contains("<h1>shop</h1>"), "{lang}");
            let added = ask(address, "PUT /items/a%20b%2Fc");
            assert!(added.contains("[\"a b/c\"]"), "{lang}: {added}");
            let no_text = ask(address, "PUT /items/%ff");
            assert!(
                no_text.starts_with("HTTP/1.1 200") || no_text.starts_with("HTTP/1.1 400"),
                "{lang}: {no_text}"
            );
            assert!(ask(address, "GET /else").starts_with("HTTP/1.1 404"), "{lang}");

            succeeds(load, "NUMAX_URL", &format!("http://{address}"));
            assert!(ask(address, "GET /items").contains("\"milk\""), "{lang}");
            numax(&shop, "sql shop --checks --data ../data-http").expect(0, &[]);
            let twice = r#"{"family":"sets","key":"shop:items","value":["tea","Tea"]}"#;
            fs::write(folder.path().join("twice.jsonl"), twice).unwrap();
            numax(&shop, "import ../twice.jsonl --data ../data-http").expect(0, &[]);
            let checked = numax(&shop, "sql shop --checks --data ../data-http").expect(1, &[]);
            assert!(checked.out.contains("FAILED  duplicates"), "{lang}: {}", checked.out);
        }
        node.signal("TERM");
        node.end().expect(0, &[]);
    }
}

#[test]
fn projects_in_rust_work() {
    works("rust", &["cargo", "test", "--quiet"], &["cargo", "run", "--quiet", "--example", "load"]);
}

#[test]
fn projects_in_go_work() {
    if there("go") {
        works("go", &["go", "test"], &["go", "run", "load.go"]);
    }
}

#[test]
fn projects_in_javascript_work() {
    if there("node") {
        works("js", &["npm", "test"], &["node", "load.js"]);
    }
}

#[test]
fn projects_in_python_work() {
    if there("python3") {
        works("python", &["python3", "-m", "unittest"], &["python3", "load.py"]);
    }
}

#[test]
fn a_project_in_typescript_is_one_in_javascript_with_types() {
    let folder = tempfile::tempdir().unwrap();
    numax(folder.path(), "new shop --lang ts").expect(0, &[]);
    let read = |name: &str| fs::read_to_string(folder.path().join("shop").join(name)).unwrap();
    assert!(read("main.ts").contains("(request: Request)") && read("main.test.ts").contains("./main.ts"));
    assert!(read("package.json").contains("main.ts") && read("tsconfig.json").contains("strict"));
    // TypeScript 6 and newer load only the declarations that this option names.
    assert!(read("tsconfig.json").contains(r#""types": ["node"]"#));
    if there("node") {
        numax(folder.path(), "build shop --quiet").expect(0, &[]);
    }
}

#[test]
fn what_is_there_stays_and_what_is_missing_is_added() {
    let folder = tempfile::tempdir().unwrap();
    let shop = folder.path().join("shop");
    fs::create_dir(&shop).unwrap();
    fs::write(shop.join("main.js"), "// mine\n").unwrap();
    let ended = numax(folder.path(), "new shop").expect(0, &[]);
    assert!(
        ended.out.contains("written: package.json") && ended.out.contains("kept:    main.js"),
        "{}",
        ended.out
    );
    assert_eq!(fs::read_to_string(shop.join("main.js")).unwrap(), "// mine\n");
    assert!(
        !shop.join("main.test.js").exists() && !shop.join("public").exists(),
        "they are of another module"
    );
    assert!(shop.join("node_modules/@numax/sdk/src/index.js").is_file(), "editors do not find the SDK");
    let ended = numax(&shop, "new .").expect(0, &[]);
    assert!(ended.out.contains("nothing was missing"), "{}", ended.out);
    numax(folder.path(), "new shop --lang go").expect(2, &["shop already holds a project in JavaScript"]);
}

#[test]
fn names_and_languages_that_cannot_be_say_what_can() {
    let folder = tempfile::tempdir().unwrap();
    for (line, words) in [
        ("new Shop --lang go", "`Shop` is not a valid module name"),
        ("new Shop --lang go", "For example: shop"),
        ("new 7up --lang go", "For example: my-7up"),
        ("new a_b..c --lang go", "For example: a-b-c"),
        ("new / --lang go", "For example: my"),
        ("new shop", "--lang with one of rust, go, js, ts, python"),
        ("new shop --lang cobol", "python"),
        ("new shop --lang go --template x", "reactive"),
        ("new shop --lang go --template login", "the template `login` needs --lang ts"),
        ("new shop --lang go --template sql", "the template `sql` needs --lang ts"),
    ] {
        numax(folder.path(), line).expect(2, &[words]);
    }
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0, "something was made");
    fs::write(folder.path().join("taken"), "").unwrap();
    numax(folder.path(), "new taken --lang js").expect(1, &["cannot create taken"]);
}

#[test]
fn a_project_with_a_hyphen_gets_a_valid_database_name() {
    let folder = tempfile::tempdir().unwrap();
    numax(folder.path(), "new my-shop --lang ts --template sql").expect(0, &[]);
    numax(folder.path(), "policy validate my-shop/policy.toml").expect(0, &[]);
}

#[test]
fn the_doctor_names_what_is_missing_and_how_to_get_it() {
    let folder = tempfile::tempdir().unwrap();
    let nothing = [("PATH", "/nowhere")];
    let ended = run_with(folder.path(), &["doctor"], &nothing).expect(0, &[]);
    for words in ["https://go.dev/dl", "https://rustup.rs", "nodejs.org", "python.org", "open files"] {
        assert!(ended.out.contains(words), "{words}: {}", ended.out);
    }
    assert!(ended.out.lines().all(|line| line.chars().count() <= 80), "{}", ended.out);
    // What the project here needs has to be there.
    fs::write(folder.path().join("go.mod"), "").unwrap();
    run_with(folder.path(), &["doctor"], &nothing).expect(1, &["missing"]);
    let json = run_with(folder.path(), &["doctor", "--json"], &nothing).out;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert!(json.as_array().unwrap().iter().any(|found| found["what"] == "go" && found["ok"] == false));
}

/// `numax build` where no registry answers, and npm and pip have kept nothing.
fn offline_build(folder: &Path, project: &str) -> Command {
    let mut build = super::program::numax(folder);
    build.args(["build", project]).envs(home()).env("npm_config_cache", folder.join("npm"));
    build.envs([
        ("PIP_CONFIG_FILE", "/dev/null"),
        ("PIP_INDEX_URL", "http://127.0.0.1:1"),
        ("PIP_RETRIES", "0"),
    ]);
    build.envs([("npm_config_offline", "true"), ("GOPROXY", "off")]);
    build
}

#[test]
fn without_a_network_a_project_is_made_and_its_first_build_says_what_it_lacks() {
    let folder = tempfile::tempdir().unwrap();
    for (lang, tool) in [("python", "python3"), ("js", "npm")] {
        if there(tool) {
            numax(folder.path(), &format!("new {lang} --lang {lang}")).expect(0, &[]);
            let mut build = offline_build(folder.path(), lang);
            build.env("XDG_CACHE_HOME", folder.path().join("cache"));
            Ended::from(build.output().unwrap()).expect(1, &["Check the network"]);
        }
    }
}

#[test]
fn what_a_build_has_fetched_serves_the_users_next_project() {
    for (lang, tool) in [("python", "python3"), ("js", "npm"), ("go", "go")] {
        if there(tool) {
            let [first, next] = [(); 2].map(|()| tempfile::tempdir().unwrap());
            for folder in [&first, &next] {
                numax(folder.path(), &format!("new shop --lang {lang}")).expect(0, &[]);
            }
            numax(first.path(), "build shop").expect(0, &[]);
            drop(first);
            Ended::from(offline_build(next.path(), "shop").output().unwrap()).expect(0, &[]);
        }
    }
}

#[test]
fn without_room_no_file_is_left_half_and_the_next_try_completes_the_project() {
    let folder = tempfile::tempdir().unwrap();
    // Writes fail as on a full disk: the file is made, and takes no byte.
    let line = "ulimit -f 0; exec \"$0\" new shop --lang python";
    let full = Command::new("sh")
        .current_dir(folder.path())
        .args(["-c", line, env!("CARGO_BIN_EXE_numax")])
        .output();
    Ended::from(full.unwrap()).expect(1, &["cannot write shop/"]);
    let ended = numax(folder.path(), "new shop --lang python").expect(0, &[]);
    assert!(!ended.out.contains("kept") && ended.out.contains("policy.toml"), "{}", ended.out);
}

#[test]
fn flask_works_as_the_readme_says() {
    if !there("python3") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    numax(folder.path(), "new shop --lang python").expect(0, &[]);
    let shop = folder.path().join("shop");
    let readme = fs::read_to_string(shop.join(".numax/sdk/README.md")).unwrap();
    let block = readme.split("```").find(|block| block.contains("import Flask")).unwrap();
    let route = "
import flask, numax
@app.put('/items/<item>')
def add(item):
    numax.Set('shop:items').add(item)
    if flask.request.args.get('fail'):
        raise numax.HttpError(409)
    answer = flask.make_response(flask.render_template('items.txt', items=numax.Set('shop:items')))
    answer.set_cookie('first', flask.request.host)
    answer.set_cookie('second', '2')
    return answer
";
    fs::create_dir(shop.join("templates")).unwrap();
    fs::write(shop.join("templates/items.txt"), "has {{ items | join }}").unwrap();
    fs::write(shop.join("app.py"), [block.trim_start_matches("python"), route].concat()).unwrap();
    fs::write(shop.join("pyproject.toml"), "[project]\ndependencies = ['flask==3.1.2']\n").unwrap();
    numax(&shop, "build --quiet").expect(0, &[]);
    let mut run = super::program::numax(&shop);
    run.args(["run", "dist/shop.wasm", "--http", "127.0.0.1:0"]).envs(home());
    let mut node = Running::of(&shop, "node", run);
    let line = node.line("listening on http://");
    for (item, wanted) in [
        ("tea?fail=1", "HTTP/1.1 409"),
        ("a%20b", "has a b"),
        ("c", "set-cookie: first=test"),
        ("c", "set-cookie: second=2"),
    ] {
        let answer = ask(line.rsplit("http://").next().unwrap(), &format!("PUT /items/{item}"));
        assert!(answer.contains(wanted), "{answer}");
    }
}

#[test]
fn a_second_rust_project_of_the_same_name_has_the_packages_of_the_first_and_its_own_code() {
    let folder = tempfile::tempdir().unwrap();
    // Both before either is built: cargo takes sources that are older than a build for unchanged.
    let projects = ["one", "two"].map(|name| {
        numax(folder.path(), &format!("new {name}/shop --lang rust --template command")).expect(0, &[]);
        let shop = folder.path().join(name).join("shop");
        fs::write(shop.join("src/main.rs"), format!("fn main() {{ print!({name:?}) }}")).unwrap();
        (name, shop)
    });
    let [first, second] = projects.map(|(name, shop)| {
        let mut build = super::program::numax(&shop);
        build.arg("build").envs(home()).env("XDG_CACHE_HOME", folder.path());
        Ended::from(build.output().unwrap()).expect(0, &[]);
        assert_eq!(numax(&shop, "run target/shop.wasm").expect(0, &[]).out, name);
        let compiled = fs::read_dir(shop.join("target/wasm32-wasip2/release/deps")).unwrap().flatten();
        let json = compiled.filter(|file| file.file_name().to_string_lossy().starts_with("libserde_json"));
        json.map(|file| file.metadata().unwrap().modified().unwrap()).max().unwrap()
    });
    assert_eq!(first, second, "compiled twice");
}
