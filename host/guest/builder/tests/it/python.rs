//! Python guests, built with the real tools.

use crate::{imports_locks, surface};
use numax_builder::{BuildError, BuildOptions, Progress, build};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Whether Python is installed. Reports a skip if it is not.
fn python() -> bool {
    numax_testing::has_tool("python3")
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").canonicalize().unwrap()
}

/// A project of one file, below the repository. Its place is always the same, so that
/// test runs leave no more than one work folder each behind.
fn project(name: &str, app: &str) -> PathBuf {
    let dir = repository().join("target/guest-tests").join(name);
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).unwrap();
    fs::write(dir.join("app.py"), app).unwrap();
    dir
}

/// What the build of a module that cannot be built says: its output, and the error.
fn failure(name: &str, app: &str) -> (String, String) {
    let dir = project(name, app);
    let steps = Arc::new(Mutex::new(String::new()));
    let heard = Arc::clone(&steps);
    let on_progress = Box::new(move |p: Progress<'_>| {
        if let Progress::Output(text) = p {
            heard.lock().unwrap().push_str(&format!("{text}\n"));
        }
    });
    let options = BuildOptions { on_progress: Some(on_progress), ..BuildOptions::default() };
    let error = build(&dir, options).unwrap_err();
    assert!(matches!(error, BuildError::ToolFailed { .. } | BuildError::TopLevel(_)), "{error}");
    let steps = steps.lock().unwrap().clone();
    (steps, error.to_string())
}

#[test]
fn the_example_imports_what_it_uses_of_numax() {
    if !python() {
        return;
    }
    let out = tempfile::tempdir().unwrap();
    let wasm = out.path().join("visits-python.wasm");
    let options = BuildOptions { out: Some(wasm.clone()), quiet: true, ..BuildOptions::default() };
    let built = build(&repository().join("examples/visits-python"), options).unwrap();
    assert!(built.policy.is_file());

    let surface = surface(&wasm);
    for handler in ["wasi:http/incoming-handler@0.2.12", "numax:runtime/request-handler@0.2.0"] {
        assert!(surface.exports.iter().any(|e| e == handler), "{:?}", surface.exports);
    }
    assert!(!imports_locks(&wasm), "a node without locks can load it");
    let of_numax: Vec<_> = surface.imports.iter().filter(|i| i.starts_with("numax:")).collect();
    let used = ["common", "counters", "sets", "turn"].map(|name| format!("numax:runtime/{name}@0.2.0"));
    assert_eq!(of_numax, used.iter().collect::<Vec<_>>());
    assert!(
        !surface.imports.iter().any(|i| i.starts_with("wasi:http/outgoing-handler")),
        "{:?}",
        surface.imports
    );
}

#[test]
fn a_module_without_handlers_says_what_to_define() {
    if python() {
        let (_, error) = failure("py-no-handlers", "answer = 42\n");
        assert!(error.contains("def http(request)") && error.contains("every, cron"), "{error}");
    }
}

#[test]
fn a_syntax_error_is_shown_where_it_is() {
    if python() {
        let (_, error) = failure("py-syntax", "def run():\n    x = = 1\n");
        assert!(error.contains("app.py:2"), "{error}");
    }
}

#[test]
fn what_top_level_code_may_not_do_is_explained() {
    if python() {
        let app = "import os\nfrom numax import Counter\n\nkey = os.getenv('KEY')\nCounter('x').increment()\n\n\n\
                   def run():\n    import uuid\n";
        let (_, error) = failure("py-top-level", app);
        assert!(error.contains("File \"app.py\", line 5") && error.contains("cannot call numax"), "{error}");
    }
}

#[test]
fn an_exception_at_the_top_level_comes_with_its_line_and_what_was_printed() {
    if python() {
        let (output, error) = failure("py-raises", "def run(): pass\nprint('so far')\nprice = 1 / 0\n");
        assert!(output.contains("so far"), "{output}");
        assert!(error.contains("price = 1 / 0") && error.contains("ZeroDivisionError"), "{error}");
        let (_, error) = failure("py-raises", "def run(): pass\nimport flask\n");
        assert!(error.contains("No module named 'flask'") && error.contains("pyproject.toml"), "{error}");
    }
}

#[test]
fn a_package_that_works_as_python_alone_is_taken_and_a_native_one_is_explained() {
    if !python() {
        return;
    }
    let dir = project("py-wheels", "import idna\nassert idna.encode('ü') == b'xn--tda'\ndef run(): pass\n");
    let with = |package: &str| {
        fs::write(dir.join("pyproject.toml"), format!("[project]\ndependencies = ['{package}']\n")).unwrap();
        build(&dir, BuildOptions::default())
    };
    let surface = surface(&with("idna==3.10").unwrap().wasm);
    assert_eq!(surface.exports, ["wasi:cli/run@0.2.12"]);
    let app = "from jinja2 import Template\nassert Template('{{ a|e }}').render(a='<') == '&lt;'\ndef run(): pass\n";
    fs::write(dir.join("app.py"), app).unwrap();
    with("jinja2==3.1.6").unwrap();
    fs::write(dir.join("app.py"), "import orjson\ndef run(): pass\n").unwrap();
    let error = with("orjson==3.11.4").unwrap_err().to_string();
    assert!(error.contains("orjson: machine code cannot run here"), "{error}");
    fs::write(dir.join("app.py"), "def run():\n    import orjson\n").unwrap();
    let error = with("orjson==3.11.4").unwrap_err().to_string();
    assert!(error.contains("orjson: machine code cannot run here"), "a late import: {error}");
}

#[test]
fn what_was_edited_during_a_build_is_not_cached_as_the_version_before() {
    if !python() {
        return;
    }
    // New in each run, so that the cache does not have it.
    let before = format!("def run(): pass\n# {:?}\n", std::time::SystemTime::now());
    let dir = project("py-edited", &before);
    let app = dir.join("app.py");
    let edit = Box::new(move |_: Progress<'_>| fs::write(&app, "def http(request): pass\n").unwrap());
    build(&dir, BuildOptions { on_progress: Some(edit), ..BuildOptions::default() }).unwrap();
    fs::write(dir.join("app.py"), before).unwrap();
    let built = build(&dir, BuildOptions::default()).unwrap();
    assert_eq!(surface(&built.wasm).exports, ["wasi:cli/run@0.2.12"]);
}

#[test]
fn a_module_that_takes_a_lock_imports_it_and_is_granted_it() {
    if !python() {
        return;
    }
    let dir = project("python-locks", "from numax import turn\n\ndef run():\n    turn.lock('a')\n");
    let built = build(&dir, BuildOptions { quiet: true, ..BuildOptions::default() }).unwrap();
    assert!(
        imports_locks(&built.wasm) && fs::read_to_string(built.policy).unwrap().contains("\nlocks = true")
    );
}
