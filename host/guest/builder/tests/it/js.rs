//! JavaScript guests, built with the real tools.

use crate::{imports_locks, surface};
use numax_builder::{BuildError, BuildOptions, Progress, build};
use numax_policy::Policy;
use numax_runtime::{Artifact, ModuleOptions};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// Whether Node is installed. Reports a skip if it is not.
fn node() -> bool {
    numax_testing::has_tool("node")
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").canonicalize().unwrap()
}

/// A project of these files. Its place is always the same, so that test runs leave no more than one work folder each behind.
fn project(name: &str, files: &[(&str, &str)]) -> PathBuf {
    let dir = repository().join("target/guest-tests").join(name);
    let _ = fs::remove_dir_all(&dir);
    for (name, text) in files {
        fs::create_dir_all(dir.join(name).parent().unwrap()).unwrap();
        fs::write(dir.join(name), text).unwrap();
    }
    dir
}

fn failure(name: &str, files: &[(&str, &str)]) -> String {
    let error =
        build(&project(name, files), BuildOptions { quiet: true, ..BuildOptions::default() }).unwrap_err();
    assert!(matches!(error, BuildError::ToolFailed { .. }), "{error}");
    error.to_string()
}

#[test]
fn the_example_imports_what_it_uses_and_nothing_else() {
    if !node() {
        return;
    }
    let out = tempfile::tempdir().unwrap();
    let wasm = out.path().join("visits-js.wasm");
    let options = BuildOptions { out: Some(wasm.clone()), quiet: true, ..BuildOptions::default() };
    let built = build(&repository().join("examples/visits-js"), options).unwrap();
    assert!(built.policy.is_file());

    let surface = surface(&wasm);
    assert_eq!(surface.exports, ["wasi:http/incoming-handler@0.2.12", "numax:runtime/request-handler@0.2.0"]);
    let of_numax: Vec<_> = surface.imports.iter().filter(|i| i.starts_with("numax:")).collect();
    let used = ["common", "counters", "sets", "turn"].map(|name| format!("numax:runtime/{name}@0.2.0"));
    assert_eq!(of_numax, used.iter().collect::<Vec<_>>());
    assert!(!imports_locks(&wasm), "a node without locks can load it");
    // The example neither calls out, nor draws random numbers, nor reads a clock.
    for unwanted in ["outgoing-handler", "wasi:random", "wasi:sockets"] {
        assert!(!surface.imports.iter().any(|i| i.contains(unwanted)), "{unwanted}: {:?}", surface.imports);
    }
}

#[test]
fn following_values_and_using_claims_imports_no_other_data_interface() {
    if !node() {
        return;
    }
    let main = "import { claims, follow, maps } from '@numax/sdk';\n\
                export const run = () => follow(maps(claims.owner('a')));\n";
    let dir = project("js-imports", &[("main.js", main)]);
    let wasm = dir.join("dist/imports.wasm");
    build(&dir, BuildOptions { out: Some(wasm.clone()), quiet: true, ..BuildOptions::default() }).unwrap();
    let imports = surface(&wasm).imports;
    let is_imported = |name: &&str| imports.contains(&format!("numax:runtime/{name}@0.2.0"));
    let found =
        Vec::from_iter(["sql", "database", "expiring", "claims", "blobs"].into_iter().filter(is_imported));
    assert_eq!(found, ["claims"]);
}

#[test]
fn a_module_that_keeps_the_whole_sdk_imports_the_database_only_if_it_names_it() {
    if !node() {
        return;
    }
    for (name, is_imported) in [("counter", false), ("database", true)] {
        let main = format!(
            "import * as sdk from '@numax/sdk';\nexport const run = () => console.log(sdk, sdk.{name});\n"
        );
        let dir = project("js-database", &[("main.js", &main), ("policy.toml", "version = 1\n")]);
        let built = build(&dir, BuildOptions { quiet: true, ..BuildOptions::default() }).unwrap();
        let imports = surface(&built.wasm).imports;
        assert_eq!(imports.iter().any(|i| i.starts_with("numax:runtime/database@")), is_imported, "{name}");
    }
}

#[test]
fn a_module_with_the_grant_time_gets_the_clock_however_it_reaches_it() {
    if !node() {
        return;
    }
    let main = "export const run = () => console.log(Function('return Date.now()')());\n";
    let dir = project("js-clock", &[("main.js", main), ("policy.toml", "capabilities.time = true\n")]);
    let wasm = dir.join("dist/clock.wasm");
    build(&dir, BuildOptions { out: Some(wasm.clone()), quiet: true, ..BuildOptions::default() }).unwrap();
    assert!(surface(&wasm).imports.iter().any(|name| name.starts_with("wasi:clocks/wall-clock")));
}

#[test]
fn a_module_without_handlers_says_what_to_export() {
    if node() {
        let text =
            failure("js-no-handlers", &[("package.json", "{}"), ("main.js", "export const answer = 42;")]);
        assert!(text.contains("export default { fetch(request)"), "{text}");
        assert!(text.contains("every, cron"), "{text}");
    }
}

#[test]
fn what_is_wrong_is_shown_where_it_is() {
    if !node() {
        return;
    }
    let run = "export const run = () => {};\n";
    let cases = [
        ("syntax", "let x = ;\n", "main.js:2:8", "Unexpected \";\""),
        ("thrown", "import { price } from './lib.js';\nprice(null);\n", "lib.js:2:", "return item.price;"),
        ("random", "const id = Math.random();\n", "main.js:2:", "Math.random() at the top level"),
        (
            "call",
            "import { counter } from '@numax/sdk';\ncounter('a').get();\n",
            "main.js:3:",
            "cannot call numax",
        ),
        ("node", "import 'fs';\n", "main.js:2:7", "a part of Node"),
        ("needs-node", "import 'native';\n", "node_modules/native/index.js:1:", "a part of Node"),
        ("package", "import 'nowhere';\n", "main.js:2:7", "npm install nowhere"),
    ];
    for (name, source, place, says) in cases {
        let main = format!("{run}{source}");
        let lib = "export const price = (item) => {\n  return item.price;\n};\n";
        let text = failure(
            &format!("js-{name}"),
            &[
                ("package.json", "{}"),
                ("main.js", &main),
                ("lib.js", lib),
                ("node_modules/native/index.js", "require('node:net');"),
            ],
        );
        assert!(text.contains(place) && text.contains(says), "{name}: {text}");
    }
}

#[test]
fn the_export_for_servers_is_preferred_unless_it_needs_another_host() {
    if !node() {
        return;
    }
    let manifest = r##"{
        "exports": {
            ".": { "browser": "./browser.js", "worker": "./worker.js", "edge-light": "./edge.js" },
            "./late": { "browser": "./browser.js", "import": { "worker": "./worker.js" } },
            "./files/*": { "browser": "./browser.js", "workerd": { "types": "./none.d.ts", "default": "./*.js" } },
            "./private": "./private.js"
        },
        "imports": { "#own": { "browser": "./browser.js", "workerd": "./edge.js" } }
    }"##;
    let paths = ["", "/late", "/private", "/files/edge", "/files/node", "/files/cloudflare"];
    let imports = paths.map(|path| format!("(await import('tea{path}')).default"));
    let main =
        format!("export const run = () => {{}};\nthrow new Error([{}].join(' '));", imports.join(", "));
    let text = failure(
        "js-exports",
        &[
            ("package.json", "{}"),
            ("main.js", &main),
            ("node_modules/tea/package.json", manifest),
            ("node_modules/tea/browser.js", "export default 'browser';"),
            ("node_modules/tea/worker.js", "export default 'worker';"),
            ("node_modules/tea/edge.js", "export default 'edge';"),
            ("node_modules/tea/private.js", "export { default } from '#own';"),
            ("node_modules/tea/node.js", "export default import('node:async_hooks').catch(() => {});"),
            ("node_modules/tea/cloudflare.js", "export { connect as default } from 'cloudflare:sockets';"),
        ],
    );
    assert!(text.contains("edge worker edge edge browser browser"), "{text}");
}

#[test]
fn an_import_that_needs_a_file_later_is_warned_of() {
    if !node() {
        return;
    }
    let source = "export const run = async (name) => {\n  await import(name);\n};\n";
    // New in each run, so that the cache does not have it.
    let source = format!("{source}export {{ init }} from 'other'; // {:?}", std::time::SystemTime::now());
    let other = ("node_modules/other/index.js", "export const init = (name) => import(name);");
    let dir = project("js-late", &[("package.json", "{}"), ("main.js", &source), other]);
    let heard = Arc::new(Mutex::new(String::new()));
    let lines = Arc::clone(&heard);
    let on_progress = Box::new(move |progress: Progress<'_>| {
        if let Progress::Output(line) = progress {
            lines.lock().unwrap().push_str(line);
        }
    });
    build(&dir, BuildOptions { on_progress: Some(on_progress), ..BuildOptions::default() }).unwrap();
    let heard = heard.lock().unwrap();
    assert!(
        heard.contains("main.js:2:9: this import needs a file") && !heard.contains("node_modules"),
        "{heard}"
    );
}

#[test]
fn one_process_builds_version_after_version_and_each_in_a_fresh_engine() {
    if node() {
        for version in 0..15 {
            let main = format!(
                "export const run = () => {{}};\nglobalThis.seen ??= {version};\nthrow new Error(`saw ${{seen}}.`);"
            );
            let text = failure("js-versions", &[("main.js", &main)]);
            assert!(text.contains(&format!("saw {version}.")), "{text}");
        }
    }
}

/// A module that never names `subtle` does not get the SDK's WebCrypto, and uses the engine's own keys.
#[test]
fn the_engines_hmac_keys_keep_their_secret() {
    let main = r"
        export const run = () => {};
        const api = crypto[atob('c3VidGxl')];
        const secret = new Uint8Array(32).fill(107);
        const keys = [];
        for (const [format, data] of [['raw', secret], ['jwk', { kty: 'oct', k: 'a2tr'.repeat(10) + 'a2s' }]]) {
          keys.push(await api.importKey(format, data, { name: 'HMAC', hash: 'SHA-256' }, false, ['sign']));
        }
        secret.fill(0);
        // Causes a full garbage collection, and reuses the memory that it frees.
        for (let n = 0; n < 100; n++) new ArrayBuffer(1 << 20);
        for (let n = 0; n < 50_000; n++) new ArrayBuffer(128);
        const macs = await Promise.all(keys.map((key) => api.sign('HMAC', key, new Uint8Array(1))));
        throw new Error(`got ${macs.map((mac) => new Uint8Array(mac, 0, 4).toHex())}.`);";
    if node() {
        let text = failure("js-engine-keys", &[("main.js", main)]);
        assert!(text.contains("got aa4cfc79,aa4cfc79."), "{text}");
    }
}

#[test]
fn only_components_that_use_subtle_crypto_without_the_fix_get_a_security_warning() {
    if !node() {
        return;
    }
    let warns = |component| {
        let artifact = Artifact::new(component, Policy::default_denied(), ModuleOptions::default());
        artifact.unwrap().security_warning().is_some()
    };
    for (call, is_affected) in [("subtle.digest('SHA-1', new Uint8Array(1))", true), ("randomUUID()", false)]
    {
        let dir = project("js-advisory", &[("main.js", &format!("export const run = () => crypto.{call};"))]);
        let built = build(&dir, BuildOptions { quiet: true, ..BuildOptions::default() }).unwrap();
        let mut component = fs::read(built.wasm).unwrap();
        assert!(!warns(component.clone()), "{call}");

        // Earlier versions of numax wrote no marker.
        let marker = b"numax-fix:stable-bytes";
        while let Some(at) = component.windows(marker.len()).position(|window| window == marker) {
            component[at] = b'_';
        }
        assert_eq!(warns(component), is_affected, "{call}");
    }
}

#[test]
fn locks_are_imported_if_the_source_or_the_policy_names_them() {
    if !node() {
        return;
    }
    for (call, policy) in [("turn.lock('a')", ""), ("turn['lo' + 'ck']('a')", "locks = true")] {
        let main = format!("import {{ turn }} from '@numax/sdk';\nexport const run = () => {call};\n");
        let dir =
            project("js-locks", &[("main.js", &main), ("policy.toml", &format!("[capabilities]\n{policy}"))]);
        let built = build(&dir, BuildOptions { quiet: true, ..BuildOptions::default() }).unwrap();
        assert!(imports_locks(&built.wasm), "{call}");
    }
}
