//! `numax import`: into a running node, or into a datastore that is not in use.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_admin::ClientError;
use numax_api_types::format::escape_bidi;
use numax_api_types::{ImportOptions, ImportWarning, Imported, LineOutcome, LinePreview};
use numax_node::OfflineDatastore;
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::args::ImportArgs;
use super::input::Input;
use super::sqlite::{is_sqlite, to_lines};
use crate::commands::print;
use crate::exit::Failure;
use crate::progress::Meter;
use crate::target::{Running, TargetArgs, failure, runtime};

/// A warning names this many of its lines.
const NAMED_LINES: usize = 10;

enum Destination {
    Node(Box<Running>),
    Datastore(Box<(Runtime, OfflineDatastore)>),
}

impl Destination {
    fn open(target: &TargetArgs) -> Result<Self, Failure> {
        if let Some(node) = target.connect_if_running()? {
            return Ok(Self::Node(Box::new(node)));
        }
        let dir = target.data.dir()?;
        let runtime = runtime()?;
        let datastore = OfflineDatastore::open(&dir).map_err(Failure::failed)?;
        Ok(Self::Datastore(Box::new((runtime, datastore.ok_or_else(|| Failure::no_datastore(&dir))?))))
    }

    fn send(&self, text: &Bytes, options: ImportOptions) -> Result<Imported, ClientError> {
        match self {
            Self::Node(node) => node.block_on(async |node| node.import(text.clone(), options).await),
            Self::Datastore(open) => Ok(open.0.block_on(open.1.import(text.clone(), options))?),
        }
    }

    /// Sends the text in chunks of whole lines. `show` receives the previews of each chunk.
    fn send_all(
        &self,
        input: &mut Input,
        options: ImportOptions,
        mut show: impl FnMut(Vec<LinePreview>),
    ) -> Result<Imported, Failure> {
        let meter = Meter::new(if options.dry_run { "checking" } else { "importing" });
        let mut offset = 0;
        let mut line = 1;
        let mut total = Imported::default();
        while let chunk = input.chunk(offset)?
            && !chunk.is_empty()
        {
            let options =
                ImportOptions { first_line: u32::try_from(line).ok(), open_file: total.open_file, ..options };
            let Imported { keys, lines, warnings, open_file } =
                self.send(&chunk, options).map_err(failure)?;
            (total.keys, total.open_file) = (total.keys + keys, open_file);
            for ImportWarning { lines, message } in warnings {
                lines.into_iter().for_each(|line| total.warn(line, &message));
            }
            show(lines);
            line += chunk.iter().filter(|byte| **byte == b'\n').count();
            offset += chunk.len() as u64;
            meter.at(offset, input.size);
        }
        match total.open_file {
            Some(_) => Err(Failure::failed(format!(
                "{} ends in the middle of a file of the family blobs; export it again",
                input.name
            ))),
            None => Ok(total),
        }
    }

    fn close(self) -> Result<(), Failure> {
        let Self::Datastore(open) = self else { return Ok(()) };
        let (runtime, datastore) = *open;
        runtime.block_on(datastore.close()).map_err(Failure::failed)
    }
}

pub(crate) fn run(args: &ImportArgs) -> Result<(), Failure> {
    // Read first: the input may be an export of the same stopped datastore, which needs its lock.
    let folder = is_sqlite(&args.file).then(TempDir::new).transpose();
    let folder =
        folder.map_err(|error| Failure::failed(format!("cannot create a temporary directory: {error}")))?;
    let lines =
        folder.as_ref().map(|folder| to_lines(&args.file, &args.policy, &args.look, folder)).transpose()?;
    let mut input = Input::open(lines.as_ref().unwrap_or(&args.file))?;
    let destination = Destination::open(&args.look.target)?;
    let check = ImportOptions {
        dry_run: true,
        escaped: args.escaped,
        plain_strings: args.plain_strings,
        ..ImportOptions::default()
    };
    let result = match args.dry_run {
        true => preview(&destination, &mut input, check),
        false => import(&destination, &mut input, check),
    };
    result.and(destination.close())
}

fn import(destination: &Destination, input: &mut Input, check: ImportOptions) -> Result<(), Failure> {
    destination.send_all(input, check, drop).inspect_err(|_| eprintln!("nothing was imported"))?;
    let mut refused = 0;
    let list_refusals = |lines: Vec<LinePreview>| {
        refused += lines.len();
        for LinePreview { line, detail, .. } in lines {
            print(&escape_bidi(&format!("line {line}: refused: {detail}")));
        }
    };
    let imported = destination
        .send_all(input, ImportOptions { dry_run: false, ..check }, list_refusals)
        .inspect_err(|_| eprintln!("the import is incomplete; it is safe to run it again"))?;
    print_warnings(&imported);
    print(&format!("imported {}", keys(imported.keys)));
    match refused {
        0 => Ok(()),
        1 => Err(Failure::failed("1 claim was refused; all other lines were imported")),
        _ => Err(Failure::failed(format!("{refused} claims were refused; all other lines were imported"))),
    }
}

/// Lists the lines that would change a key or be refused. Fails if one would be refused.
fn preview(destination: &Destination, input: &mut Input, check: ImportOptions) -> Result<(), Failure> {
    let mut tally = Tally::default();
    let options = ImportOptions { preview: true, ..check };
    let checked = destination
        .send_all(input, options, |lines| {
            let rows = Vec::from_iter(lines.into_iter().filter_map(|line| tally.add(line)));
            if !rows.is_empty() {
                print(&escape_bidi(&rows.join("\n")));
            }
        })
        .inspect_err(|_| eprintln!("nothing was imported"))?;
    print_warnings(&checked);
    let Tally { added, overwritten, unchanged, refused, first_refusal, .. } = tally;
    let counts = match added + overwritten + unchanged + refused {
        0 => String::new(),
        _ => format!(
            ": {added} would be added, {overwritten} overwritten, {unchanged} unchanged, {refused} refused"
        ),
    };
    print(&format!("checked {}{counts}", keys(checked.keys)));
    first_refusal.map_or(Ok(()), |refusal| {
        eprintln!("nothing was imported");
        Err(Failure::failed(refusal))
    })
}

#[derive(Default)]
struct Tally {
    added: usize,
    overwritten: usize,
    unchanged: usize,
    refused: usize,
    first_refusal: Option<String>,
    /// The keys that earlier lines change. The node compares each line only with what it stores.
    changed: BTreeSet<String>,
}

impl Tally {
    /// Counts a line, and returns what to print for it.
    fn add(&mut self, LinePreview { line, outcome, detail }: LinePreview) -> Option<String> {
        let (count, effect) = match outcome {
            LineOutcome::Refused => {
                self.refused += 1;
                self.first_refusal.get_or_insert_with(|| format!("line {line}: {detail}"));
                return Some(format!("line {line}: would be refused: {detail}"));
            }
            _ if self.changed.contains(&detail) => (&mut self.overwritten, "overwritten"),
            LineOutcome::Overwritten => (&mut self.overwritten, "overwritten"),
            LineOutcome::Added => (&mut self.added, "added"),
            LineOutcome::Unchanged => {
                self.unchanged += 1;
                return None;
            }
        };
        *count += 1;
        let row = format!("line {line}: would be {effect}: {detail}");
        self.changed.insert(detail);
        Some(row)
    }
}

fn print_warnings(imported: &Imported) {
    for ImportWarning { lines, message } in &imported.warnings {
        let named = Vec::from_iter(lines.iter().take(NAMED_LINES).map(|line| format!("line {line}")));
        let more = lines.len() - named.len();
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        eprintln!("warning: {}{more}: {message}", named.join(", "));
    }
}

fn keys(count: usize) -> String {
    format!("{count} key{}", if count == 1 { "" } else { "s" })
}
