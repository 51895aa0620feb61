//! `numax inspect`, `keys`, `get` and `export`.

use std::io::{self, BufWriter, Write};

use numax_api_types::format::{escape_bidi, printable};
use numax_api_types::{KeyQuery, ValueQuery};
use numax_store_tools::look;
use serde_json::json;

use super::args::{ExportKeysArgs, GetArgs, InspectArgs, KeysArgs, LookArgs};
use super::failure;
use super::history::ask;
use super::source::{Source, check_output};
use crate::commands::print;
use crate::exit::Failure;

pub(crate) fn inspect(args: &InspectArgs) -> Result<(), Failure> {
    let family = args.family.clone();
    let row = args.row.clone();
    let limit = Some(args.limit);
    let query = ValueQuery { family, rows: true, row, limit, ..ValueQuery::default() };
    values(&args.look, &args.key, &query, args.json)
}

pub(crate) fn get(args: &GetArgs) -> Result<(), Failure> {
    let query = ValueQuery { family: args.family.clone(), at: args.at.clone(), ..ValueQuery::default() };
    values(&args.look, &args.key, &query, args.json)
}

fn values(args: &LookArgs, key: &str, query: &ValueQuery, json: bool) -> Result<(), Failure> {
    let shown = match Source::open(args, query.at.as_deref())? {
        Source::Node(node) if query.at.is_some() => {
            let found = ask(&node, async |node| node.values(key, query, json).await)?;
            let (warnings, values): (Vec<_>, Vec<_>) =
                found.lines().partition(|line| line.starts_with(look::WARNING));
            warnings.iter().for_each(|line| eprintln!("{}", printable(line)));
            values.join("\n")
        }
        Source::Node(node) => node.call(async |node| node.values(key, query, json).await)?,
        Source::Datastore(store) => {
            let found = look::values(&store, key, query).map_err(failure)?;
            if json { found.json } else { found.text }
        }
    };
    print(&if json { shown } else { escape_bidi(&shown) });
    Ok(())
}

pub(crate) fn keys(args: &KeysArgs) -> Result<(), Failure> {
    let prefix = args.prefix.clone();
    let family = args.family.clone();
    let at = args.at.clone();
    let source = Source::open(&args.look, at.as_deref())?;
    let query = KeyQuery { prefix, family, at, ..KeyQuery::default() };
    let mut out = BufWriter::new(io::stdout().lock());
    let mut first = true;
    source.write_keys(query, |found| match args.json {
        true => write!(out, "{}{}", if std::mem::take(&mut first) { "[\n  " } else { ",\n  " }, json!(found)),
        false => writeln!(out, "{} {}", found.family, escape_bidi(&found.key)),
    })?;
    if args.json {
        check_output(writeln!(out, "{}", if first { "[]" } else { "\n]" }))?;
    }
    check_output(out.flush())
}

pub(crate) fn export(args: &ExportKeysArgs) -> Result<(), Failure> {
    if let Some(file) = &args.sqlite {
        return super::sqlite::export(file, &args.policy, &args.look, args.at.as_deref());
    }
    let source = Source::open(&args.look, args.at.as_deref())?;
    let mut out = BufWriter::new(io::stdout().lock());
    let query = KeyQuery {
        prefix: args.prefix.clone(),
        family: args.family.clone(),
        values: true,
        // Node-local values have no past.
        local: args.family.is_none() && args.at.is_none(),
        at: args.at.clone(),
        ..KeyQuery::default()
    };
    let mut binary = 0;
    source.write_keys(query, |found| {
        if !look::is_app_data(found.key.as_bytes()) {
            return Ok(());
        }
        let plain = args.plain_strings.then(|| super::plain::line(found));
        binary += usize::from(matches!(plain, Some(None)));
        writeln!(out, "{}", json!(plain.flatten().as_ref().unwrap_or(found)))
    })?;
    if binary > 0 {
        eprintln!(
            "warning: lines with bytes that are not UTF-8 keep their escapes, and have \"escaped\":true ({binary} in all)"
        );
    }
    check_output(out.flush())
}
