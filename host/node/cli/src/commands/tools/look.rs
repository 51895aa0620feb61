//! `numax inspect`, `keys`, `get` and `export`: they read from a running node, or from a datastore that is not in use.

use std::io::{self, BufWriter, Write};

use numax_admin::ClientError;
use numax_api_types::format::{escape_bidi, printable};
use numax_api_types::{KeyFacts, KeyQuery, ValueQuery};
use numax_store_tools::store::Store;
use numax_store_tools::{DatastoreError, look};
use serde_json::json;

use super::args::{ExportKeysArgs, GetArgs, InspectArgs, KeysArgs, LookArgs};
use super::failure;
use super::history::{ask, warn};
use super::interrupt::clean_up_on_signals;
use crate::commands::print;
use crate::exit::Failure;
use crate::target::Running;

enum Source {
    Node(Box<Running>),
    Datastore(Box<Store>),
}

impl Source {
    fn open(args: &LookArgs, at: Option<&str>) -> Result<Self, Failure> {
        if let Some(node) = args.target.connect_if_running()? {
            return Ok(Self::Node(Box::new(node)));
        }
        let dir = args.target.data.dir()?;
        if at.is_some() {
            return Err(Failure::failed(format!(
                "--at needs a running node, and none has {} open; start the node, or use `numax log export --until` and \
                 `numax replay`",
                dir.display()
            )));
        }
        clean_up_on_signals();
        match Store::open(&dir, args.scratch.scratch.as_deref()) {
            Ok(store) => Ok(Self::Datastore(Box::new(store))),
            Err(DatastoreError::NoDatastore { .. }) => Err(Failure::no_datastore(&dir)),
            Err(other) => Err(failure(other)),
        }
    }

    /// Writes the keys page by page, because there may be millions.
    fn write_keys(
        &self,
        mut query: KeyQuery,
        mut write: impl FnMut(&KeyFacts) -> io::Result<()>,
    ) -> Result<(), Failure> {
        loop {
            let page = match self {
                Self::Node(node) if query.at.is_some() => ask(node, async |node| node.keys(&query).await)?,
                Self::Node(node) => {
                    node.block_on(async |node| node.keys(&query).await).map_err(page_failure)?
                }
                Self::Datastore(store) => look::keys(store, &query).map_err(failure)?,
            };
            if query.cursor.is_none() {
                warn(&page.notes);
            }
            let written = page.keys.iter().try_for_each(&mut write);
            if written.is_err() || page.next.is_none() {
                return check_output(written);
            }
            query.cursor = page.next;
        }
    }
}

fn page_failure(error: ClientError) -> Failure {
    match error {
        ClientError::Problem(problem) if problem.detail.contains("unknown field `local`") => Failure::failed(
            "that node runs an older numax, which cannot export one moment; upgrade it, or export from another node",
        ),
        error => crate::target::failure(error),
    }
}

/// A closed pipe is no failure, but a full disk is.
fn check_output(written: io::Result<()>) -> Result<(), Failure> {
    match written {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::failed(format!("cannot write the output: {error}")))
        }
        _ => Ok(()),
    }
}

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
