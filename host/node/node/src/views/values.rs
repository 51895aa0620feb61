//! Values with their last change. Rows name the batch that changed them, and the log has its time. All functions block.

use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::Problem;
use numax_api_types::problem::unavailable;
use numax_api_types::views::{RowSummary, SummaryPage, SummaryQuery, ValueDetail, ValueSummary};
use numax_crdt::{BatchHeader, Dot, Kind, Read, Told};
use numax_peer_reports::Names;
use numax_replica::Replica;
use numax_store_tools::summary::{self, PAGE, Summary};
use parking_lot::Mutex;

use super::family;

/// The pages of log after which a request looks up no further batch. Later requests find the remaining times.
const MAX_LOG_READS: usize = 16;
const MAX_CACHED: usize = 2048;

#[derive(Default)]
pub(crate) struct Explorer {
    /// The commit times of batches; `None` for those that the log does not have.
    times: Mutex<BTreeMap<Dot, Option<u64>>>,
}

impl Explorer {
    pub(crate) fn page(
        &self,
        replica: &Replica,
        names: &Names,
        query: &SummaryQuery,
    ) -> Result<SummaryPage, Problem> {
        family(&query.family)?;
        let view = replica.flushed_view().map_err(unavailable)?;
        let mut found = summary::values(&view, query).map_err(Problem::from)?;
        let has_more = found.len() > PAGE;
        found.truncate(PAGE);
        self.add_times(replica, found.iter_mut().map(|(_, value)| value));
        let values: Vec<_> = found.into_iter().map(|(kind, value)| describe(kind, value, names)).collect();
        let next = values.last().filter(|_| has_more).map(|last| format!("{} {}", last.family, last.key));
        Ok(SummaryPage { values, next })
    }

    pub(crate) fn detail(
        &self,
        replica: &Replica,
        names: &Names,
        family_name: &str,
        key: &str,
    ) -> Result<ValueDetail, Problem> {
        let kind = family(family_name)?
            .ok_or_else(|| Problem::usage("the family is empty; name one, such as maps"))?;
        let absent = || Problem::absent(format!("there is nothing under {key:?} among the {family_name}"));
        let key = numax_store_tools::store::key(key).map_err(Problem::from)?;
        let view = replica.flushed_view().map_err(unavailable)?;
        let mut value = summary::value(&view, kind, &key).map_err(Problem::from)?.ok_or_else(absent)?;
        let mut rows = summary::rows(&view, kind, &key).map_err(Problem::from)?;
        let more = rows.len() > PAGE;
        rows.truncate(PAGE);
        self.add_times(replica, rows.iter_mut().chain([&mut value]));
        let row = |row: Summary| RowSummary {
            row: row.name,
            content: row.preview,
            author: names.of(row.batch.origin.node),
            changed_ms: row.time_ms,
        };
        Ok(ValueDetail {
            summary: describe(kind, value, names),
            rows: rows.into_iter().map(row).collect(),
            more,
        })
    }

    fn add_times<'a>(&self, replica: &Replica, summaries: impl Iterator<Item = &'a mut Summary>) {
        let undated: Vec<_> = summaries.filter(|summary| summary.time_ms.is_none()).collect();
        let wanted: BTreeSet<Dot> = undated.iter().map(|summary| summary.batch).collect();
        // Held while reading, so that viewers of the same page share one search.
        let mut times = self.times.lock();
        if times.len() > MAX_CACHED {
            times.retain(|batch, _| wanted.contains(batch));
        }
        let mut reads = 0;
        for batch in &wanted {
            if reads < MAX_LOG_READS && !times.contains_key(batch) {
                let headers = headers_from(replica, *batch, &mut reads).into_iter();
                times.insert(*batch, None);
                times.extend(
                    headers
                        .map(|header| (header.dot(), Some(header.hlc.ms())))
                        .filter(|(dot, _)| wanted.contains(dot)),
                );
            }
        }
        for summary in undated {
            summary.time_ms = times.get(&summary.batch).copied().flatten();
        }
    }
}

/// The header of a batch and of the next few by the same writer; empty if the log does not have it.
fn headers_from(replica: &Replica, batch: Dot, reads: &mut usize) -> Vec<BatchHeader> {
    let mut after = replica.vector();
    let mut cursor = None;
    after.set(batch.origin, batch.seq.saturating_sub(1));
    while let Ok(Told::Log(Some(page))) =
        replica.read(Read::Log { after: after.clone(), cursor, max_bytes: 64 << 10 })
    {
        *reads += 1;
        if !page.batches.is_empty() || page.next.is_none() {
            return page.batches.iter().filter_map(|bytes| BatchHeader::peek(bytes).ok()).collect();
        }
        cursor = page.next;
    }
    Vec::new()
}

fn describe(kind: Kind, value: Summary, names: &Names) -> ValueSummary {
    let author = value.batch.origin.node;
    ValueSummary {
        family: kind.config_name().to_owned(),
        key: value.name,
        preview: value.preview,
        changed_ms: value.time_ms,
        author: names.of(author),
        author_id: author.to_string(),
    }
}
