//! wasi:logging: into the node's log, within the module's rate of lines.

use crate::grant::ModuleGrant;
use crate::instance::Data;
use wasmtime::component::{ComponentType, Lift, Linker};

/// Bytes of a message that are logged.
const MAX_MESSAGE: usize = 8 << 10;
/// Bytes of its context.
const MAX_CONTEXT: usize = 256;

#[derive(Clone, Copy, ComponentType, Lift)]
#[component(enum)]
#[repr(u8)]
#[expect(dead_code, reason = "made by wasmtime from the guest's number")]
enum Level {
    #[component(name = "trace")]
    Trace,
    #[component(name = "debug")]
    Debug,
    #[component(name = "info")]
    Info,
    #[component(name = "warn")]
    Warn,
    #[component(name = "error")]
    Error,
    #[component(name = "critical")]
    Critical,
}

fn log(grant: &ModuleGrant, level: Level, mut context: String, mut message: String) {
    context.truncate(context.floor_char_boundary(MAX_CONTEXT));
    message.truncate(message.floor_char_boundary(MAX_MESSAGE));
    macro_rules! at {
        ($level:ident) => {
            // Lines below the node's level do not use up the rate.
            if tracing::enabled!(target: "numax::guest", tracing::Level::$level) {
                // Line by line, so that a guest cannot forge a record of the node's.
                for line in message.lines().flat_map(|line| line.split('\r')).take_while(|line| grant.may_log(&[&context, line])) {
                    tracing::event!(target: "numax::guest", tracing::Level::$level, module = %grant.name(), context, "{line}");
                }
            }
        };
    }
    match level {
        Level::Trace => at!(TRACE),
        Level::Debug => at!(DEBUG),
        Level::Info => at!(INFO),
        Level::Warn => at!(WARN),
        Level::Error | Level::Critical => at!(ERROR),
    }
}

pub(super) fn add_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    super::interfaces_of("wasi:logging/").try_for_each(|interface| {
        linker.instance(&interface)?.func_wrap("log", |cx, (level, context, message)| {
            log(cx.data().session.grant(), level, context, message);
            Ok(())
        })
    })
}
