//! The delayed jobs of one queue that are not due soon.
//!
//! There can be a million, so each takes only 24 bytes, in sorted chunks. They are not ordered by time: a pass over all of them
//! finds those that become due, at most once a minute.

use crate::names::JobId;

/// The most jobs in a chunk. A change moves and reads up to that many.
const CHUNK_JOBS: usize = 256;

#[derive(Clone, Copy, Debug)]
pub(super) struct DistantJob {
    pub id: JobId,
    /// The lower bytes of the time, in big-endian order.
    time_ms: [u8; 6],
    /// The home's position in the index.
    pub home: u8,
    /// Whether it was read since the current scan began.
    pub is_seen: bool,
}

impl DistantJob {
    /// Returns `None` if the time or the home does not fit.
    pub(super) fn new(id: JobId, time_ms: u64, home: u32) -> Option<Self> {
        let [0, 0, time_ms @ ..] = time_ms.to_be_bytes() else { return None };
        Some(Self { id, time_ms, home: home.try_into().ok()?, is_seen: true })
    }

    pub(super) fn time_ms(&self) -> u64 {
        let [a, b, c, d, e, f] = self.time_ms;
        u64::from_be_bytes([0, 0, a, b, c, d, e, f])
    }
}

#[derive(Debug)]
struct Chunk {
    jobs: Vec<DistantJob>,
    earliest_ms: u64,
}

impl Chunk {
    fn new(jobs: Vec<DistantJob>) -> Self {
        let mut chunk = Self { jobs, earliest_ms: 0 };
        chunk.refresh();
        chunk
    }

    /// Call this after a removal.
    fn refresh(&mut self) {
        self.earliest_ms = self.jobs.iter().map(DistantJob::time_ms).min().unwrap_or(u64::MAX);
        self.jobs.shrink_to(2 * self.jobs.len());
    }

    fn search(&self, id: JobId) -> Result<usize, usize> {
        self.jobs.binary_search_by_key(&id, |job| job.id)
    }
}

#[derive(Debug, Default)]
pub(super) struct DistantJobs {
    /// In the order of the ids. None is empty.
    chunks: Vec<Chunk>,
    len: usize,
}

impl DistantJobs {
    /// The first chunk whose last id is not below this one, or the number of chunks.
    fn position(&self, id: JobId) -> usize {
        let is_before = |chunk: &Chunk| chunk.jobs.last().is_some_and(|last| last.id < id);
        // Scans and new jobs without a key come in the order of their ids.
        if self.chunks.last().is_none_or(is_before) {
            return self.chunks.len();
        }
        self.chunks.partition_point(is_before)
    }

    pub(super) fn get(&self, id: JobId) -> Option<&DistantJob> {
        let chunk = self.chunks.get(self.position(id))?;
        chunk.jobs.get(chunk.search(id).ok()?)
    }

    /// The job's id must be new.
    pub(super) fn insert(&mut self, job: DistantJob) {
        self.len += 1;
        let mut position = self.position(job.id);
        if position == self.chunks.len()
            && self.chunks.last().is_some_and(|last| last.jobs.len() < CHUNK_JOBS - 1)
        {
            position -= 1;
        }
        let Some(chunk) = self.chunks.get_mut(position) else {
            return self.chunks.push(Chunk::new(vec![job]));
        };
        let (Ok(index) | Err(index)) = chunk.search(job.id);
        chunk.jobs.insert(index, job);
        chunk.earliest_ms = chunk.earliest_ms.min(job.time_ms());
        if chunk.jobs.len() == CHUNK_JOBS {
            let upper = Chunk::new(chunk.jobs.split_off(CHUNK_JOBS / 2));
            chunk.refresh();
            self.chunks.insert(position + 1, upper);
        }
    }

    pub(super) fn remove(&mut self, id: JobId) {
        let position = self.position(id);
        let Some(chunk) = self.chunks.get_mut(position) else { return };
        let Ok(index) = chunk.search(id) else { return };
        self.len -= 1;
        chunk.jobs.remove(index);
        chunk.refresh();
        if chunk.jobs.is_empty() {
            self.chunks.remove(position);
        }
    }

    /// Removes the jobs for which `is_taken` returns true, and returns them.
    pub(super) fn take(&mut self, is_taken: impl Fn(&DistantJob) -> bool) -> Vec<DistantJob> {
        let mut taken = Vec::new();
        self.chunks.retain_mut(|chunk| {
            taken.extend(chunk.jobs.extract_if(.., |job| is_taken(job)));
            chunk.refresh();
            !chunk.jobs.is_empty()
        });
        self.len -= taken.len();
        taken
    }

    /// The caller must not change the ids.
    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut DistantJob> {
        self.chunks.iter_mut().flat_map(|chunk| &mut chunk.jobs)
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn earliest_ms(&self) -> Option<u64> {
        self.chunks.iter().map(|chunk| chunk.earliest_ms).min()
    }

    /// The ids after a given one, in order.
    pub(super) fn ids(&self, after: Option<JobId>) -> impl Iterator<Item = JobId> {
        let chunks = self.chunks.iter().skip(after.map_or(0, |id| self.position(id)));
        chunks.flat_map(|chunk| &chunk.jobs).map(|job| job.id).filter(move |id| Some(*id) > after)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use numax_crdt::mix;

    use super::*;

    #[test]
    fn it_acts_like_a_map() {
        assert_eq!(size_of::<DistantJob>(), 24);
        let id = |number: u64| JobId(u128::from(number).to_be_bytes());
        let mut jobs = DistantJobs::default();
        let mut model = BTreeMap::new();
        for step in 0..6000_u64 {
            let next = id(if step < 600 { step } else { mix(step) % 2000 });
            jobs.remove(next);
            model.remove(&next);
            if step % 5 != 0 {
                let time_ms = mix(!step) >> 16;
                jobs.insert(DistantJob::new(next, time_ms, 0).unwrap());
                model.insert(next, time_ms);
            }
            if step % 2500 == 2499 {
                let taken = jobs.take(|job| job.time_ms() < 1 << 47);
                assert_eq!(taken.len(), model.extract_if(.., |_, time_ms| *time_ms < 1 << 47).count());
            }
            assert_eq!(jobs.get(next).map(DistantJob::time_ms), model.get(&next).copied());
            if step % 100 == 0 {
                assert_eq!((jobs.len(), jobs.earliest_ms()), (model.len(), model.values().min().copied()));
                assert!(jobs.ids(Some(next)).eq(model.keys().copied().filter(|id| *id > next)));
            }
        }
        assert!(jobs.ids(None).eq(model.into_keys()));
        assert!(DistantJob::new(id(0), 1 << 48, 0).is_none());
    }
}
