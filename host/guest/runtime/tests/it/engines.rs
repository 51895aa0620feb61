//! Modules in JavaScript and Python: the engine of their language is compiled once for all of them, and each instance has a
//! memory of its own.

use crate::built;
use crate::client::{get, post};
use crate::node::{Node, OPEN, engine_with, policy};
use crate::server::serve_on;
use numax_builder::{BuildOptions, build};
use numax_runtime::{Module, ModuleOptions};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const JS: [&str; 2] = [
    "import { counter } from '@numax/sdk';
let calls = 0;
export default {
  async fetch(request) {
    const visits = counter('demo:js');
    visits.increment();
    const said = await request.text();
    return Response.json({ calls: ++calls, visits: visits.get(), said, random: Math.random(), day: new Date().getFullYear() });
  },
};
",
    "import { map } from '@numax/sdk';
let calls = 0;
export const run = () => {};
export default {
  fetch() {
    map('demo:fields').set('a', 'b');
    return Response.json({ calls: ++calls, fields: new Map([...map('demo:fields')]).size });
  },
};
",
];

const PYTHON: [&str; 2] = [
    "import random
from datetime import date, datetime
from numax import Counter, Request

calls = []


def http(request: Request):
    calls.append(1)
    Counter('demo:python').increment()
    day = datetime.strptime(str(date.today()), '%Y-%m-%d').year
    return {'calls': len(calls), 'visits': Counter('demo:python').get(), 'said': request.text(), 'random': random.random(), 'day': day}
",
    "from numax import Counter

calls = []


def http(request):
    calls.append(2)
    return {'calls': len(calls), 'fields': 1 + Counter('demo:none').get()}
",
];

/// Compiled code in a folder, with its sizes.
fn entries(code: &Path) -> BTreeMap<String, u64> {
    let files = fs::read_dir(code).into_iter().flatten().map(Result::unwrap);
    let code = files.filter(|file| file.path().extension().is_some_and(|e| e == "cwasm"));
    code.map(|file| (file.file_name().into_string().unwrap(), file.metadata().unwrap().len())).collect()
}

async fn share(file: &str, tool: &str, sources: [&str; 2]) {
    if !numax_testing::has_tool(tool) {
        return;
    }
    let dir = built::cache().join("engines").join(file);
    let code = dir.join("code");
    let engine = engine_with(|config| (config.cache_dir, config.max_instances) = (Some(code.clone()), 10));
    // New in each run of the test, so that there is something to compile.
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_nanos();
    let comment = if file.ends_with("py") {
        format!("build = '{now}'\n")
    } else {
        format!("export const build = '{now}';\n")
    };
    let modules = sources.map(|source| {
        let project = dir.join(format!("project-{}", source.len()));
        fs::create_dir_all(&project).unwrap();
        fs::write(project.join(file), format!("{source}{comment}")).unwrap();
        let before = entries(&code);
        let wasm = build(&project, BuildOptions::default()).unwrap_or_else(|e| panic!("{e}")).wasm;
        let granted = policy(&format!("{OPEN}random = true\n"));
        let module = Module::load(&engine, wasm, granted, ModuleOptions::default()).unwrap();
        let new: Vec<_> = entries(&code).into_iter().filter(|(name, _)| !before.contains_key(name)).collect();
        (module, new)
    });
    let [(first, _), (second, new)] = modules;
    let size: u64 = new.iter().map(|(_, size)| size).sum();
    assert!((1..18 << 20).contains(&size), "the second module has an engine of its own: {new:?}");

    let node = Node::new();
    let server = serve_on(engine.clone(), &node, vec![first], |_| {}).await;
    let mut random = Vec::new();
    for visits in 1..=3 {
        let answer = post(server.addr(), "/", "hello").await;
        let answer: Value =
            serde_json::from_slice(&answer.body).unwrap_or_else(|e| panic!("{e}: {}", answer.text()));
        assert_eq!(
            (&answer["calls"], &answer["visits"], &answer["said"]),
            (&1.into(), &visits.into(), &"hello".into())
        );
        assert!(answer["day"].as_u64().unwrap() > 2025, "{answer}");
        random.push(answer["random"].to_string());
    }
    random.sort();
    random.dedup();
    assert_eq!(random.len(), 3, "instances draw the same numbers");
    let server = serve_on(engine, &node, vec![second], |_| {}).await;
    for _ in 0..2 {
        assert_eq!(get(server.addr(), "/").await.text(), r#"{"calls":1,"fields":1}"#);
    }
}

#[tokio::test]
async fn modules_in_javascript_share_their_engine_and_no_memory() {
    share("main.js", "node", JS).await;
}

#[tokio::test]
async fn modules_in_python_share_their_engine_and_no_memory() {
    share("app.py", "python3", PYTHON).await;
}
