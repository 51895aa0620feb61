//! `numax set`, `remove` and `import`. They need a running node.

use std::io::Read;

use bytes::Bytes;
use numax_crdt::Kind;
use serde_json::Value;

use super::args::{ImportArgs, RemoveArgs, SetArgs};
use crate::commands::print;
use crate::exit::Failure;
use crate::progress::Meter;

/// An import is sent in requests of about this many bytes.
const CHUNK: usize = 1 << 20;

pub(crate) fn set(args: &SetArgs) -> Result<(), Failure> {
    let SetArgs { key, value, family, target } = args;
    let example = match Kind::from_config_name(family) {
        Some(Kind::Counter | Kind::PnCounter) => Some("42"),
        Some(Kind::Map) => Some(r#"{"field":"value"}"#),
        Some(Kind::Set | Kind::List) => Some(r#"["a","b"]"#),
        _ => None,
    };
    let value = match example {
        Some(example) => serde_json::from_str(value).map_err(|error| {
            Failure::usage(format!("VALUE: {error}; for {family}, write JSON such as '{example}'"))
        })?,
        None => Value::from(value.as_str()),
    };
    let value = if Kind::from_config_name(family) == Some(Kind::Doc) { value } else { escaped(value) };
    target.connect()?.call(async |node| node.set_key(key, family, value).await)
}

/// Escapes every string for the API, so that the node stores it as it was typed.
fn escaped(value: Value) -> Value {
    let escape = |text: String| text.replace('\\', r"\\");
    match value {
        Value::String(text) => escape(text).into(),
        Value::Array(elements) => elements.into_iter().map(escaped).collect(),
        Value::Object(fields) => {
            fields.into_iter().map(|(name, value)| (escape(name), escaped(value))).collect()
        }
        other => other,
    }
}

pub(crate) fn remove(args: &RemoveArgs) -> Result<(), Failure> {
    args.target.connect()?.call(async |node| node.delete_key(&args.key, args.family.as_deref()).await)
}

pub(crate) fn import(args: &ImportArgs) -> Result<(), Failure> {
    let node = args.target.connect()?;
    let mut text = Vec::new();
    let read = match args.file.to_str() {
        Some("-") => std::io::stdin().read_to_end(&mut text),
        _ => std::fs::File::open(&args.file).and_then(|mut file| file.read_to_end(&mut text)),
    };
    read.map_err(|error| Failure::failed(format!("cannot read {}: {error}", args.file.display())))?;
    let text = Bytes::from(text);
    let send = |what: &str, dry_run: bool| {
        let (meter, mut rest, mut line, mut keys) = (Meter::new(what), text.clone(), 1, 0);
        while !rest.is_empty() {
            let end = rest
                .iter()
                .skip(CHUNK)
                .position(|byte| *byte == b'\n')
                .map_or(rest.len(), |at| CHUNK + at + 1);
            let chunk = rest.split_to(end);
            keys += node.call(async |node| node.import(chunk.clone(), line, dry_run).await)?;
            line += chunk.iter().filter(|byte| **byte == b'\n').count();
            meter.at((text.len() - rest.len()) as u64, text.len() as u64);
        }
        Ok::<_, Failure>(keys)
    };
    let keys = send("checking", true).inspect_err(|_| eprintln!("nothing was imported"))?;
    if !args.dry_run {
        send("importing", false)
            .inspect_err(|_| eprintln!("the import is incomplete; it is safe to run it again"))?;
    }
    let verb = if args.dry_run { "checked" } else { "imported" };
    print(&format!("{verb} {keys} key{}", if keys == 1 { "" } else { "s" }));
    Ok(())
}
