//! Core modules on the legacy ABI. Most guests are written in the text format, so that they can pass any number.

mod functions;
mod hostile;
mod languages;
mod runs;
mod script;

use crate::node::{Node, engine, policy};
use numax_runtime::{Artifact, LoadError, Module, ModuleOptions, RunError, Runtime};
use tokio::sync::mpsc::{Receiver, channel};

/// Grants all that the ABI can ask for, except messages.
const ALL: &str = r#"
[capabilities]
counters = ["*"]
pn-counters = ["*"]
registers = ["*"]
maps = ["*"]
sets = ["*"]
lists = ["*"]
local = ["*"]
env = ["*"]
cluster = true
random = true
time = true
"#;

fn load(name: &str, policy_text: &str, wat: &(impl AsRef<[u8]> + ?Sized)) -> Result<Module, LoadError> {
    let env =
        [("NX_SHOP", "north"), ("HOME", "/root")].map(|(name, value)| (name.into(), value.into())).into();
    let options = ModuleOptions { name: name.to_owned(), env, ..ModuleOptions::default() };
    Artifact::new(wat::parse_bytes(wat.as_ref()).unwrap().into_owned(), policy(policy_text), options)?
        .load(&engine())
}

/// How a module ends, with its standard output and error.
async fn run(node: &Node, module: &Module) -> (Result<i32, RunError>, Vec<u8>, Vec<u8>) {
    async fn all(mut stream: Receiver<bytes::Bytes>) -> Vec<u8> {
        let mut all = Vec::new();
        while let Some(piece) = stream.recv().await {
            all.extend(piece);
        }
        all
    }
    let (out, stdout) = channel(1);
    let (err, stderr) = channel(1);
    let runtime = Runtime::new(engine(), node.backend());
    tokio::join!(runtime.run_command_for(module, [out, err]), all(stdout), all(stderr))
}
