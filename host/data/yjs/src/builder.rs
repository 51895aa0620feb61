//! Builds updates from structs: when one is decoded, split into pieces, or rewritten without deleted content.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::text::{Deletes, Ranges};

use crate::{
    Error, MAX_EDIT,
    garbage::Garbage,
    input::Input,
    structs::{COLLECTED, GAP, Struct},
    update::{Run, Update},
};

/// Bytes at which a run ends and a long struct is split. Finding a clock decodes one run.
const RUN: usize = 16 << 10;

/// Bytes that a struct takes besides its content, usually.
pub(crate) const STRUCT_OVERHEAD: usize = 16;

#[derive(Default)]
struct Builder<'a> {
    update: Update,
    /// The run that is being written, with its client. Its bytes are in `bytes`.
    run: Option<(u64, Run)>,
    bytes: Vec<u8>,
    /// The latest struct, which the next one may continue.
    last: Option<Struct<'a>>,
    /// Consecutive values may be entries of one map key. They can be joined only after overwritten ones have lost their content.
    joins_values: bool,
}

impl<'a> Builder<'a> {
    fn push(&mut self, item: Struct<'a>) {
        let last = self.last.as_mut().filter(|last| last.size() + item.size() < RUN);
        if !last.is_some_and(|last| last.try_append(&item, self.joins_values)) {
            self.write_last();
            self.last = Some(item);
        }
    }

    fn push_run(&mut self, client: u64, run: &Run) {
        self.write_last();
        self.end_run();
        self.update.runs.insert((client, run.clock), run.clone());
    }

    fn write_last(&mut self) {
        let Some(item) = self.last.take() else { return };
        let follows = |(client, run): &(u64, Run)| (*client, run.end) == (item.client, item.clock);
        if self.bytes.len() + item.size() > RUN || !self.run.as_ref().is_some_and(follows) {
            self.end_run();
        }
        let empty = Run { clock: item.clock, end: item.clock, count: 0, bytes: Bytes::new() };
        let (_, run) = self.run.get_or_insert((item.client, empty));
        (run.end, run.count) = (item.end, run.count + 1);
        item.write(&mut self.bytes);
    }

    fn end_run(&mut self) {
        if let Some((client, run)) = self.run.take() {
            let bytes = Bytes::copy_from_slice(&self.bytes);
            self.update.runs.insert((client, run.clock), Run { bytes, ..run });
            self.bytes.clear();
        }
    }

    fn finish(mut self, deletes: Deletes) -> Update {
        self.write_last();
        self.end_run();
        Update { deletes, ..self.update }
    }
}

/// Which deleted content to drop.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Strip {
    All,
    /// Only where that saves space. A small hole in a string takes more than its characters.
    IfSmaller,
}

impl Update {
    /// Decodes and checks an update in the Yjs format, version 1.
    ///
    /// # Errors
    /// The bytes are malformed, or a value is too deep or too large.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        let mut input = Input::new(bytes);
        let mut builder = Builder::default();
        let mut clients = BTreeSet::new();
        for _ in 0..input.number()? {
            let count = input.number()?;
            let client = input.client()?;
            let mut clock = input.clock(0)?;
            if !clients.insert(client) {
                return Err(input.malformed("repeated client"));
            }
            for _ in 0..count {
                let mut item = Struct::read(&mut input, client, clock)?;
                clock = item.end;
                while item.content.len() > RUN
                    && let (boundary, _) = item.boundary(item.end, RUN)?
                    && boundary < item.end
                {
                    builder.push(item.split_to(boundary)?);
                }
                if item.kind != GAP {
                    builder.push(item);
                }
            }
        }
        let update = builder.finish(input.deletes()?);
        // With room for the header of its run.
        match update.runs.values().map(|run| run.bytes.len() + 64).find(|size| *size > MAX_EDIT) {
            Some(size) => Err(Error::LargeValue(size)),
            None => Ok(update),
        }
    }

    /// The same update with neighbouring structs joined, and without deleted content and garbage. `deletes` and `garbage` are
    /// those of the whole document.
    pub(crate) fn stripped(&self, deletes: &Deletes, garbage: &Garbage, strip: Strip) -> Result<Self, Error> {
        let mut builder = Builder { joins_values: true, ..Builder::default() };
        let none = Ranges::default();
        for ((client, _), run) in &self.runs {
            let deleted = deletes.get(client).unwrap_or(&none);
            // Most runs of a large document have nothing to drop and little to join, and need no copy.
            if strip == Strip::All
                && run.bytes.len() >= RUN / 2
                && deleted.within(run.clock, run.end).next().is_none()
                && !garbage.overlaps(*client, run.clock, run.end)
            {
                builder.push_run(*client, run);
                continue;
            }
            for item in run.structs(*client) {
                let mut item = item?;
                if garbage.is_collected(&item) {
                    item = item.collected();
                } else if garbage.is_overwritten(&item) {
                    item = item.without_content();
                } else if !item.content.is_empty() && (strip == Strip::All || savings(&item, deleted) > 0) {
                    for (start, end) in deleted.within(item.clock, item.end) {
                        if item.clock < start {
                            builder.push(item.split_to(start)?);
                        }
                        builder.push(item.split_to(end)?.without_content());
                    }
                }
                if item.clock < item.end {
                    builder.push(item);
                }
            }
        }
        Ok(builder.finish(widened(&self.deletes, deletes)))
    }

    /// About how many of its bytes belong to the units `ids`.
    pub(crate) fn bytes_of(&self, ids: &Deletes) -> usize {
        let mut sum = 0;
        for (client, ranges) in ids {
            for run in self.runs_of(*client).filter(|run| ranges.within(run.clock, run.end).next().is_some())
            {
                for item in run.structs(*client).map_while(Result::ok).filter(|item| item.kind != COLLECTED) {
                    let is_whole = ranges.covers(item.clock, item.end);
                    sum += savings(&item, ranges) + if is_whole { STRUCT_OVERHEAD } else { 0 };
                }
            }
        }
        sum
    }
}

/// The ranges of `all` that contain those of `own`. Scattered deletions become one range when their surroundings are deleted too.
fn widened(own: &Deletes, all: &Deletes) -> Deletes {
    let widen = |(client, own): (&u64, &Ranges)| {
        let all = all.get(client).into_iter().flat_map(Ranges::iter);
        let containing = all.filter(|(start, end)| own.within(*start, *end).next().is_some());
        (*client, Ranges::collect(containing.collect()))
    };
    own.iter().map(widen).collect()
}

/// About how many bytes of a struct's content it saves to drop `deleted`.
fn savings(item: &Struct<'_>, deleted: &Ranges) -> usize {
    let mut units = 0;
    let mut cuts = 0;
    for (start, end) in deleted.within(item.clock, item.end) {
        units += (end - start) as usize;
        cuts += usize::from(item.clock < start) + usize::from(end < item.end);
    }
    let bytes = item.content.len().saturating_mul(units) / (item.end - item.clock) as usize;
    bytes.saturating_sub(cuts * STRUCT_OVERHEAD)
}

/// Packs structs into updates of a limited size, in the order in which they are pushed.
pub(crate) struct Pieces<'a> {
    limit: usize,
    builder: Builder<'a>,
    size: usize,
    done: Vec<Update>,
}

impl<'a> Pieces<'a> {
    pub fn new(limit: usize) -> Self {
        Self { limit, builder: Builder::default(), size: 0, done: Vec::new() }
    }

    pub fn push(&mut self, item: Struct<'a>) {
        if self.size + item.size() > self.limit {
            self.end_piece();
        }
        self.size += item.size();
        self.builder.push(item);
    }

    fn end_piece(&mut self) {
        if std::mem::take(&mut self.size) > 0 {
            self.done.push(std::mem::take(&mut self.builder).finish(Deletes::new()));
        }
    }

    /// The deletions come last, after the structs that they name.
    pub fn finish(mut self, deletes: &Deletes) -> Vec<Update> {
        /// Bytes of a range and its client, at most.
        const RANGE: usize = 22;
        self.end_piece();
        let all: Vec<_> =
            deletes.iter().flat_map(|(client, own)| own.iter().map(|range| (*client, range))).collect();
        for piece in all.chunks(self.limit / RANGE) {
            let deletes = piece.chunk_by(|a, b| a.0 == b.0).filter_map(|own| {
                Some((own.first()?.0, Ranges::collect(own.iter().map(|(_, range)| *range).collect())))
            });
            self.done.push(Update { deletes: deletes.collect(), ..Update::default() });
        }
        self.done
    }
}
