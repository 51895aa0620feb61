//! Everything that a core module can import, with its signature.

use super::call::{Call, Span, code};
use super::{crdt, db, preview1, rga, system};
use crate::error::ImportStatus;
use crate::import_table::{self, Needs};
use crate::instance::Data;
use numax_policy::legacy::{self, NAMESPACE, PREVIEW1};
use numax_policy::text::suggest;
use numax_policy::{Capability, Policy, denial};
use wasmtime::{Caller, Engine, Linker, Result, WasmTyList};

/// Links functions that answer a code, each under its own name. A `Span` stands for two parameters.
macro_rules! link {
    ($l:ident: $($file:ident::$name:ident($($arg:tt),*);)*) => {
        $(link!(@$l $file $name [] [] $($arg)*);)*
    };
    (@$l:ident $file:ident $name:ident [$($params:tt)*] [$($args:tt)*] Span $($rest:tt)*) => {
        link!(@$l $file $name [$($params)* ptr: u32, len: u32,] [$($args)* Span { ptr, len },] $($rest)*)
    };
    (@$l:ident $file:ident $name:ident [$($params:tt)*] [$($args:tt)*] $ty:tt $($rest:tt)*) => {
        link!(@$l $file $name [$($params)* number: $ty,] [$($args)* number,] $($rest)*)
    };
    (@$l:ident $file:ident $name:ident [$($param:ident: $ty:ty,)*] [$($args:tt)*]) => {
        link_function::<($($ty,)*)>(&mut $l, stringify!($name), |mut caller, ($($param,)*)| {
            Box::new(async move {
                let answer = async { $file::$name(Call::of(&mut caller)?, $($args)*).await }.await;
                code(&caller.data().session, stringify!($name), answer)
            })
        })?
    };
}

type CodeFuture<'a> = Box<dyn Future<Output = Result<i32>> + Send + 'a>;

/// Takes a function pointer, so that functions with the same parameters share wasmtime's generated code.
fn link_function<Params: WasmTyList + 'static>(
    linker: &mut Linker<Data>,
    name: &str,
    function: for<'a> fn(Caller<'a, Data>, Params) -> CodeFuture<'a>,
) -> Result<()> {
    linker.func_wrap_async(NAMESPACE, name, function).map(drop)
}

pub(super) fn build(engine: &Engine) -> Result<Linker<Data>> {
    let mut l = Linker::new(engine);
    link! { l:
        db::db_get(Span, Span);
        db::db_set(Span, Span);
        db::db_delete(Span);
        db::db_exists(Span);
        db::db_scan(Span, u64, u32, Span);
        db::db_keys(Span, u64, u32, Span);
        db::db_scan_after(Span, Span, u32, Span);
        db::db_keys_after(Span, Span, u32, Span);
        crdt::crdt_gcounter_inc(Span, u64);
        crdt::crdt_gcounter_value(Span, Span);
        crdt::crdt_pncounter_inc(Span, u64);
        crdt::crdt_pncounter_dec(Span, u64);
        crdt::crdt_pncounter_value(Span, Span);
        crdt::crdt_lww_set(Span, Span);
        crdt::crdt_lww_get(Span, Span);
        crdt::crdt_lww_map_set(Span, Span, Span);
        crdt::crdt_lww_map_remove(Span, Span);
        crdt::crdt_lww_map_get(Span, Span, Span);
        crdt::crdt_lww_map_contains(Span, Span);
        crdt::crdt_lww_map_entries(Span, Span);
        crdt::crdt_orset_add(Span, Span);
        crdt::crdt_orset_remove(Span, Span);
        crdt::crdt_orset_contains(Span, Span);
        crdt::crdt_orset_elements(Span, Span);
        rga::crdt_rga_insert(Span, Span, Span, Span);
        rga::crdt_rga_delete(Span, Span);
        rga::crdt_rga_values(Span, Span);
        system::random_bytes(Span);
        system::hash_sha256(Span, Span);
        system::hash_blake3(Span, Span);
        system::host_log_v2(Span);
        system::env_get(Span, Span);
        system::module_id(Span);
        system::host_capabilities(Span);
        system::event_emit(Span, Span);
        system::net_node_id(Span);
        system::net_peers(Span);
    }
    l.func_wrap(NAMESPACE, "time_now", system::time_now)?;
    l.func_wrap(NAMESPACE, "time_monotonic", system::time_monotonic)?;
    l.func_wrap(NAMESPACE, "abort", system::abort)?;
    l.func_wrap_async(NAMESPACE, "host_log", |mut caller: Caller<'_, Data>, (ptr, len)| {
        Box::new(async move {
            let answer = async { system::host_log_v2(Call::of(&mut caller)?, Span { ptr, len }).await }.await;
            code(&caller.data().session, "host_log", answer).map(drop)
        })
    })?;
    preview1::add_to_linker(&mut l)?;
    Ok(l)
}

/// What becomes of a core module's import, such as `nx.db_get`, under a policy.
pub(crate) fn import_status(import: &str, policy: &Policy) -> ImportStatus {
    let (known, name): (Vec<_>, _) = match import.split_once('.') {
        Some((NAMESPACE, name)) => (legacy::FUNCTIONS.map(|(name, _)| name).into(), name),
        Some((PREVIEW1, name)) => (preview1::FUNCTIONS.split(' ').collect(), name),
        _ => return ImportStatus::Unknown { meant: None },
    };
    if !known.contains(&name) {
        return ImportStatus::Unknown { meant: suggest(name, &known) };
    }
    missing_grant(import, policy).map_or(ImportStatus::Provided, |line| ImportStatus::Denied { line })
}

/// The policy line without which every call of an import is denied. It needs what its replacement needs.
fn missing_grant(import: &str, policy: &Policy) -> Option<String> {
    let (interface, function) = legacy::replacement(import)?.split_once('#')?;
    let functions = import_table::interfaces().find(|i| i.name == interface)?.functions;
    let Needs::Grant(capability) = functions.iter().find(|f| f.name == function)?.needs else { return None };
    let missing = match capability {
        Capability::Read(values) => policy.access(values).read.is_empty(),
        Capability::Write(values) => policy.access(values).write.is_empty(),
        Capability::Random | Capability::Time | Capability::Cluster => !policy.allows(capability, ""),
        _ => false,
    };
    missing.then(|| denial::line(capability, "*"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_function_is_linked() {
        let mut linker = build(&Engine::default()).unwrap();
        let own = legacy::FUNCTIONS.map(|(name, _)| (NAMESPACE, name));
        for (module, name) in preview1::FUNCTIONS.split(' ').map(|name| (PREVIEW1, name)).chain(own) {
            assert!(linker.func_wrap(module, name, || ()).is_err(), "{module}.{name} was free");
        }
    }

    #[test]
    fn every_replacement_exists_and_stands_in_the_guide() {
        let guide = include_str!("../../../../../docs/guides/legacy.md");
        for (name, replacement) in legacy::FUNCTIONS {
            let row = guide.lines().find(|line| line.starts_with(&format!("| `{name}("))).expect(name);
            let Some((interface, function)) = replacement.and_then(|r| r.split_once('#')) else { continue };
            let functions =
                import_table::interfaces().find(|i| i.name == interface).expect(interface).functions;
            assert!(functions.iter().any(|f| f.name == function), "{interface}#{function}");
            let short = interface.trim_start_matches("numax:runtime/");
            assert!(row.contains(&format!("`{short}.{function}`")), "{row}");
        }
    }
}
