//! wasi:config and Spin's variables: the module's settings, which it also sees as its environment.

use crate::grant::Cost;
use crate::instance::Data;
use numax_policy::Capability;
use wasmtime::Result;
use wasmtime::component::{ComponentType, Linker, Lower};
use wasmtime_wasi::cli::WasiCliView;
use wasmtime_wasi::p2::bindings::cli::environment::Host as _;

#[derive(ComponentType, Lower)]
#[component(variant)]
#[expect(dead_code, reason = "part of the interface's type; settings are in memory and cannot fail")]
enum ConfigError {
    #[component(name = "upstream")]
    Upstream(String),
    #[component(name = "io")]
    Io(String),
}

#[derive(ComponentType, Lower)]
#[component(variant)]
#[expect(dead_code, reason = "the other cases are part of the interface's type")]
enum VariableError {
    #[component(name = "invalid-name")]
    InvalidName(String),
    #[component(name = "undefined")]
    Undefined(String),
    #[component(name = "provider")]
    Provider(String),
    #[component(name = "other")]
    Other(String),
}

/// A setting that is not granted looks unset, as it does in the environment; the denial goes to the log.
fn get(data: &mut Data, name: &str) -> Result<Option<String>> {
    if data.session.authorise(Capability::Env, name, Cost::Free).is_err() {
        return Ok(None);
    }
    Ok(data.cli().get_environment()?.into_iter().rfind(|(known, _)| known == name).map(|(_, value)| value))
}

pub(super) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    for interface in super::interfaces_of("wasi:config/") {
        let mut l = linker.instance(&interface)?;
        l.func_wrap("get", |mut cx, (name,): (String,)| {
            Ok((Ok::<_, ConfigError>(get(cx.data_mut(), &name)?),))
        })?;
        l.func_wrap("get-all", |mut cx, ()| {
            Ok((Ok::<_, ConfigError>(cx.data_mut().cli().get_environment()?),))
        })?;
    }
    linker
        .instance("fermyon:spin/variables@2.0.0")?
        .func_wrap("get", |mut cx, (name,): (String,)| Ok((variable(cx.data_mut(), name)?,)))
}

#[cfg(feature = "wasi-03")]
pub(super) fn add_async_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("spin:variables/variables@3.0.0")?;
    l.func_wrap_concurrent("get", |accessor, (name,): (String,)| {
        Box::pin(async move { Ok((accessor.with(|mut store| variable(store.data_mut(), name))?,)) })
    })
}

fn variable(data: &mut Data, name: String) -> Result<Result<String, VariableError>> {
    Ok(get(data, &name)?.ok_or(VariableError::Undefined(name)))
}
