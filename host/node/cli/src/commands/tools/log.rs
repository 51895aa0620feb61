//! `numax log export`.

use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::ops::RangeInclusive;
use std::path::Path;

use numax_crdt::names::OriginPattern;
use numax_history::{HistoryError, parse_time};
use numax_os::owner;
use numax_replica::at_rest::now_ms;
use numax_store_tools::DatastoreError;
use numax_store_tools::log::{Filter, Lines, export};
use numax_store_tools::store::{key, kinds};

use super::args::{ExportArgs, LogArgs, LogCommand};
use super::failure;
use crate::exit::Failure;
use crate::node_name;

pub(crate) fn run(args: &LogArgs) -> Result<(), Failure> {
    let LogCommand::Export(args) = &args.command;
    let filter = filter(args)?;
    let mut out: Box<dyn Write> = match &args.out {
        None => Box::new(BufWriter::new(io::stdout().lock())),
        Some(path) => Box::new(BufWriter::new(Output::new(path)?)),
    };
    let done = export(&args.data.dir()?, &filter, &mut out);
    match done {
        // A reader that has left has what it wanted.
        Err(DatastoreError::Io { source, .. }) if source.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(failure(error)),
        Ok(done) => {
            if args.out.is_some() {
                let left_out =
                    if done.left_out > 0 { format!(", {} left out", done.left_out) } else { String::new() };
                eprintln!("{} records{left_out}", done.records);
            }
            for damage in &done.log.damaged {
                eprintln!(
                    "note: {} is damaged at byte {}; the damaged part is skipped",
                    damage.file, damage.offset
                );
            }
            Ok(())
        }
    }
}

/// The file of `--out`. It is created at the first write, so a mistyped datastore does not empty an earlier export.
struct Output<'a> {
    path: &'a Path,
    file: Option<File>,
}

impl<'a> Output<'a> {
    fn new(path: &'a Path) -> Result<Self, Failure> {
        let has_content = path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0);
        let is_export = |file: File| Lines::new(io::BufReader::new(file.take(4096))).is_ok();
        if has_content && !File::open(path).is_ok_and(is_export) {
            return Err(Failure::failed(format!(
                "{} exists and is not a numax log export; remove it, or choose another file",
                path.display()
            )));
        }
        Ok(Self { path, file: None })
    }
}

impl Write for Output<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", self.path.display()));
        match &mut self.file {
            Some(file) => file.write(bytes),
            None => self.file.insert(create_private(self.path).map_err(named)?).write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Creates or empties a file that only its owner can read.
fn create_private(path: &Path) -> io::Result<File> {
    let file = owner::private_file().create(true).truncate(true).open(path)?;
    if file.metadata()?.is_file() {
        // An earlier export may have another mode. Some file systems have no modes.
        let _ = owner::set_mode(path, 0o600);
    }
    Ok(file)
}

fn filter(args: &ExportArgs) -> Result<Filter, Failure> {
    let origin = args.origin.as_deref().map(|text| {
        OriginPattern::parse(&with_id(text, &args.data.dir()?)?).ok_or_else(|| {
            Failure::usage(format!(
                "--origin {text}: expected NODE or NODE/START, where NODE is a name that this datastore knows, a node id \
                 or a prefix of one"
            ))
        })
    });
    let kind = match args.family.as_deref() {
        None => None,
        Some(name) => kinds(Some(name)).map_err(failure)?.first().copied(),
    };
    let until = args.until.as_deref().and_then(|text| text.parse().ok());
    if let Some(number) = args.until.as_deref().filter(|text| until.is_some() && parse_time(text, 0).is_ok())
    {
        eprintln!("note: --until {number} is read as a log position; for a Unix time, write @{number}");
    }
    Ok(Filter {
        after: args.after,
        until,
        until_ms: args.until.as_deref().filter(|_| until.is_none()).map(past_time).transpose()?,
        origin: origin.transpose()?,
        seq: args.seq.as_deref().map(numbers).transpose()?,
        key: args.key.as_deref().map(key).transpose().map_err(failure)?,
        kind,
    })
}

fn past_time(text: &str) -> Result<u64, Failure> {
    let now_ms = now_ms();
    let wrong = |error: String| Failure::usage(format!("--until: {error}"));
    let time = parse_time(text, now_ms).map_err(wrong)?;
    super::history::warn(time.note.as_slice());
    if time.ms > now_ms {
        Err(wrong(HistoryError::Future { at_ms: time.ms, now_ms }.to_string()))
    } else {
        Ok(time.ms)
    }
}

/// Replaces the name in `NAME` or `NAME/START` with the node's id. A name such as `a` wins over the ids that start with it.
fn with_id(origin: &str, datastore: &Path) -> Result<String, Failure> {
    if let Some(id) = node_name::id_of(origin, datastore)? {
        return Ok(id);
    }
    let Some((node, start)) = origin.rsplit_once('/') else { return Ok(origin.to_owned()) };
    Ok(format!("{}/{start}", node_name::id_of(node, datastore)?.as_deref().unwrap_or(node)))
}

/// `N` or `N..M`, both ends included.
fn numbers(text: &str) -> Result<RangeInclusive<u64>, Failure> {
    let wrong = || Failure::usage(format!("--seq {text}: expected a number or a range such as 120..130"));
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    let first = first.parse().map_err(|_| wrong())?;
    let last = last.parse().map_err(|_| wrong())?;
    if first <= last { Ok(first..=last) } else { Err(wrong()) }
}
