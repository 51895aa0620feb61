//! Generates the dispatch of calls from `wit/`, and the JSON form of its types. `src/calls.rs` includes the result.

use std::error::Error;
use std::fmt::Write;
use std::path::Path;
use wit_parser::{Resolve, TypeDefKind, WorldItem};

const WIT: &str = "../../../wit";

/// The runtime links these by hand, so they have no generated trait.
const LINKED_BY_HAND: [&str; 2] = ["crypto", "passwords"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed={WIT}");
    let mut resolve = Resolve::default();
    let (package, _) = resolve.push_dir(WIT)?;
    let world = resolve.select_world(&[package], Some("everything"))?;
    let mut code = String::new();
    let mut arms = String::new();
    for item in resolve.worlds[world].imports.values() {
        let WorldItem::Interface { id, .. } = item else { continue };
        let interface = &resolve.interfaces[*id];
        let name = interface.name.as_deref().unwrap_or_default();
        if interface.package != Some(package) || LINKED_BY_HAND.contains(&name) {
            continue;
        }
        let module = format!("wit::{}", snake(name));
        for (type_name, id) in &interface.types {
            code += &conversion(&format!("{module}::{}", camel(type_name)), &resolve.types[*id].kind)?;
        }
        for (function, signature) in &interface.functions {
            let count = signature.params.len();
            let arguments = ", arguments.next()?".repeat(count);
            let call = format!("{module}::Host::{}(session{arguments})", snake(function));
            writeln!(
                arms,
                "\"{name}.{function}\" => {{ arguments.check({count})?; {call}.await?.encode() }}"
            )?;
        }
    }
    writeln!(
        code,
        "async fn call_generated(session: &mut Session, name: &str, mut arguments: Arguments) -> Result<Value, CallError> {{
            Ok(match name {{\n{arms} _ => return Err(unknown_function()) }})
        }}"
    )?;
    Ok(std::fs::write(Path::new(&std::env::var("OUT_DIR")?).join("calls.rs"), code)?)
}

/// The `impl Json` of a type. An alias needs none.
fn conversion(path: &str, kind: &TypeDefKind) -> Result<String, std::fmt::Error> {
    let mut decoded = String::new();
    let mut encoded = String::new();
    let cases = match kind {
        TypeDefKind::Record(record) => {
            for field in &record.fields {
                let name = &field.name;
                writeln!(decoded, "{}: json::field(&mut value, {name:?})?,", snake(name))?;
                writeln!(encoded, "({name:?}, self.{}.encode()),", snake(name))?;
            }
            let decode = format!("let mut value = value; Ok(Self {{ {decoded} }})");
            return Ok(implementation(path, &decode, &format!("json::object([{encoded}])")));
        }
        TypeDefKind::Variant(variant) => Vec::from_iter(variant.cases.iter().map(|it| (&it.name, it.ty))),
        TypeDefKind::Enum(names) => Vec::from_iter(names.cases.iter().map(|it| (&it.name, None))),
        _ => return Ok(String::new()),
    };
    for (name, payload) in cases {
        let case = format!("Self::{}", camel(name));
        if payload.is_some() {
            writeln!(decoded, "{name:?} => Ok({case}(Json::decode(_payload)?)),")?;
            writeln!(encoded, "{case}(payload) => json::case({name:?}, Some(payload.encode())),")?;
        } else {
            writeln!(decoded, "{name:?} => Ok({case}),")?;
            match kind {
                TypeDefKind::Enum(_) => writeln!(encoded, "{case} => json::enumerator({name:?}),")?,
                _ => writeln!(encoded, "{case} => json::case({name:?}, None),")?,
            }
        }
    }
    let decode = format!(
        "let (tag, _payload) = json::split_case(value)?; match tag.as_str() {{ {decoded} _ => Err(json::unknown_case(&tag)) }}"
    );
    Ok(implementation(path, &decode, &format!("match self {{ {encoded} }}")))
}

fn implementation(path: &str, decode: &str, encode: &str) -> String {
    format!(
        "impl Json for {path} {{
            fn decode(value: Value) -> Result<Self, String> {{ {decode} }}
            fn encode(self) -> Value {{ {encode} }}
        }}\n"
    )
}

/// The name that wasmtime gives a function, a field or a module.
fn snake(name: &str) -> String {
    match name {
        "in" | "match" | "move" | "ref" | "type" | "use" | "where" => format!("{name}_"),
        _ => name.replace('-', "_"),
    }
}

/// The name that it gives a type or a case.
fn camel(name: &str) -> String {
    name.split('-').map(|word| word[..1].to_uppercase() + &word[1..]).collect()
}
