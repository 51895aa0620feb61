//! Imports JSON lines: checks all of them, and then writes them or says what they would do.

use bytes::Bytes;
use numax_api_types::problem::unavailable;
use numax_api_types::{ImportOptions, Imported, KeyWrite, LineOutcome, LinePreview, Problem};
use numax_replica::Replica;
use numax_text::escape::escape;

use super::check::Checker;
use super::claims::{Ballot, OFFLINE};
use super::files::{OpenFile, OpenFiles};
use super::lines::{self, Line};
use super::parse::{self, NewValue, Target};
use super::writer::Writer;
use super::{NO_RESTORE, ONE_WRITER, is_replicated};
use crate::value::has_backslash;

const AMBIGUOUS: &str = "the line is ambiguous, because its backslashes may be escapes; pass --escaped for an export of \
                         numax 0.2.2 or earlier, or --plain-strings to store the strings as they are";

const EXPIRED: &str = "`expires_ms` is in the past, so the line is skipped";

const MARKED: &str = "the map has the field `__nx/no-restore`, as a session does, so the line is skipped";

/// The lines of one request of an import.
pub struct Import {
    lines: Vec<Line>,
    options: ImportOptions,
    /// Whether claims can be put to the vote.
    can_vote: bool,
}

impl Import {
    /// Splits the text into lines. They are checked when the import runs.
    pub fn parse(text: &[u8], options: ImportOptions) -> Result<Self, Problem> {
        if options.escaped && options.plain_strings {
            return Err(Problem::usage("`escaped` and `plain_strings` contradict each other; pass only one"));
        }
        Ok(Self {
            lines: lines::split(text, options.first_line.unwrap_or(1).into())?,
            options,
            can_vote: true,
        })
    }

    /// Makes a preview refuse claims, for a datastore that no node has open.
    fn offline(self) -> Self {
        Self { can_vote: false, ..self }
    }

    /// Whether it writes something that other nodes receive.
    pub fn replicates(&self) -> bool {
        let mut writes = self.lines.iter().filter_map(|line| line.write.as_ref().ok());
        !self.options.dry_run && !self.options.preview && writes.any(|write| is_replicated(&write.family))
    }

    /// Returns the claims too, which the caller must put to the vote.
    pub fn run(self, replica: &Replica, files: &OpenFiles) -> Result<(Imported, Vec<Ballot>), Problem> {
        let _exclusive = ONE_WRITER.lock();
        let Self { lines, options, can_vote } = self;
        let writes = !options.dry_run && !options.preview;
        let mut checker = Checker::new(replica);
        let mut writer = Writer::new(replica);
        checker.can_vote = can_vote;
        checker.has_unseen_lines = options.dry_run && options.first_line.is_some_and(|line| line > 1);
        if let Some(id) = options.open_file {
            let file = files.take(id, writes)?;
            (checker.open_file, writer.upload) = (Some(file.check), file.upload);
        }
        let last_line = lines.last().map_or(0, |line| line.number);
        let (mut result, targets) = check(&mut checker, lines, options)?;
        // Only a part of a longer text may end within a file.
        if let Some(file) = checker.open_file.take_if(|_| options.first_line.is_none()) {
            if !options.preview {
                return Err(at(last_line)(file.incomplete()));
            }
            let detail = file.incomplete().detail;
            result.lines.push(LinePreview { line: last_line, outcome: LineOutcome::Refused, detail });
        }
        let mut ballots = Vec::new();
        let mut upload = None;
        if writes {
            for (line, target) in targets {
                match target.value {
                    NewValue::Claim(claim) => ballots.push(Ballot { line, key: target.key, claim }),
                    NewValue::Expired | NewValue::Skipped => result.keys -= 1,
                    _ => writer
                        .write(target)
                        .map_err(at(line))?
                        .into_iter()
                        .for_each(|it| result.warn(line, it)),
                }
            }
            upload = writer.upload.take();
            writer.finish()?;
        }
        result.open_file = checker.open_file.map(|check| files.keep(OpenFile { check, upload }));
        Ok((result, ballots))
    }
}

/// Imports into a datastore that no node has open. Claims are refused, because they need a vote.
pub async fn import_offline(
    replica: Replica,
    files: OpenFiles,
    text: Bytes,
    options: ImportOptions,
) -> Result<Imported, Problem> {
    let import =
        numax_tasks::spawn_blocking(move || Import::parse(&text, options)?.offline().run(&replica, &files));
    let (mut result, ballots) = import.await.map_err(unavailable)??;
    ballots.iter().for_each(|ballot| ballot.refuse(OFFLINE, &mut result));
    Ok(result)
}

/// Checks or previews all lines. Returns what to write, with the line numbers.
fn check(
    checker: &mut Checker<'_>,
    lines: Vec<Line>,
    options: ImportOptions,
) -> Result<(Imported, Vec<(u64, Target)>), Problem> {
    let mut result = Imported::default();
    let mut targets = Vec::new();
    for Line { number, write } in lines {
        let checked = write.map_err(Problem::invalid).and_then(|mut write| {
            write.escaped = Some(is_escaped(&write, options)?);
            let mut target = checker.check(&write)?;
            if matches!(target.value, NewValue::Expired) {
                result.warn(number, EXPIRED);
            }
            if matches!(&target.value, NewValue::Map(fields) if fields.contains_key(NO_RESTORE.as_bytes())) {
                result.warn(number, MARKED);
                target.value = NewValue::Skipped;
            }
            Ok((write.family, target))
        });
        // A file counts as one key, at its last line.
        let ends_key = checked.is_err() || checker.open_file.is_none();
        result.keys += usize::from(ends_key);
        if !options.preview {
            targets.push((number, checked.map_err(at(number))?.1));
        } else if ends_key {
            let (outcome, detail, warning) = preview(checker, checked).map_err(at(number))?;
            result.lines.push(LinePreview { line: number, outcome, detail });
            warning.into_iter().for_each(|warning| result.warn(number, warning));
        }
    }
    Ok((result, targets))
}

/// The outcome of a line, its key or the reason for refusing it, and a warning. Fails only if the node is at fault.
fn preview(
    checker: &mut Checker<'_>,
    checked: Result<(String, Target), Problem>,
) -> Result<(LineOutcome, String, Option<&'static str>), Problem> {
    let previewed = checked.and_then(|(family, target)| {
        let (outcome, warning) = checker.preview(&target)?;
        Ok((outcome, format!("{family} {}", escape(target.key.as_bytes())), warning))
    });
    match previewed {
        Err(problem) if problem.status < 500 => Ok((LineOutcome::Refused, problem.detail, None)),
        other => other,
    }
}

/// Whether the backslashes of a line start escapes. If neither the line nor the options say so, a line that no export could have
/// written is taken as it was typed.
fn is_escaped(write: &KeyWrite, options: ImportOptions) -> Result<bool, Problem> {
    if let Some(escaped) = write.escaped {
        return Ok(escaped);
    }
    if options.escaped || options.plain_strings {
        return Ok(options.escaped);
    }
    let is_ambiguous = has_backslash(&write.family, &write.key, &write.value)
        && parse::write(&KeyWrite { escaped: Some(true), ..write.clone() }).is_ok();
    if is_ambiguous { Err(Problem::invalid(AMBIGUOUS)) } else { Ok(false) }
}

fn at(line: u64) -> impl Fn(Problem) -> Problem {
    move |problem| Problem { detail: format!("line {line}: {problem}"), ..problem }
}
