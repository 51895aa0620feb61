//! `compose MIDDLEWARE.wasm SERVICE.wasm OUT.wasm` does what `wac plug` does.

use wac_graph::types::Package;
use wac_graph::{CompositionGraph, EncodeOptions, plug};

fn main() -> anyhow::Result<()> {
    let [_, middleware, service, out] = &Vec::from_iter(std::env::args())[..] else {
        anyhow::bail!("usage: compose MIDDLEWARE.wasm SERVICE.wasm OUT.wasm");
    };
    let mut graph = CompositionGraph::new();
    let mut add = |name: &str, path: &str| {
        let package = Package::from_file(name, None, path, graph.types_mut())?;
        anyhow::Ok(graph.register_package(package)?)
    };
    let middleware = add("test:middleware", middleware)?;
    let service = add("test:service", service)?;
    plug(&mut graph, vec![service], middleware)?;
    Ok(std::fs::write(out, graph.encode(EncodeOptions::default())?)?)
}
