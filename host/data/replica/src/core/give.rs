//! The sending side of a state transfer: pages of this node's rows, read from a view while writes go on.

use parking_lot::Mutex;
use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{
    Kind, PageRequest, Range, Told, VersionVector,
    family::{is_replicated, text},
    row,
    row::RemoteWrite,
};
use numax_store::{KvError, Table};

use super::{
    Core,
    abridge::abridge,
    inspect::digest,
    page::{Content, Page},
};
use crate::{
    error::{ROWS_LOST, StateError},
    planted::Planted,
    rows::{
        name::{self, end_of_rows, first_row},
        scan::engine_step,
        state_view::StateView,
    },
};

/// How long a view serves pages. The receiver applies to each page all batches that are newer than its view, so an old
/// view makes a transfer ever slower.
const VIEW_MS: u64 = 1_000;
/// How long a verified checksum counts after the last page: over the pauses of a slow line, and not for the next transfer.
const CHECK_MS: u64 = 300_000;
/// Rows read at once.
const STEP: usize = 256;
/// A page has so many times the bytes of its vector at least.
const WORTH: usize = 4;
/// A value that is not sent counts this fraction of its bytes towards a page: both sides still read it.
const UNSENT: usize = 64;

/// Whether the rows match their checksum, which is verified before each state transfer, in either direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Checked {
    #[default]
    Not,
    Now,
    Good,
    Lost,
}

/// The state of sending rows.
#[derive(Default)]
pub(super) struct Giving {
    view: Option<(u64, Arc<StateView>)>,
    pub(super) checked: Arc<Mutex<Checked>>,
    /// When [`Checked::Good`] ends.
    checked_until: u64,
}

impl Giving {
    /// The rows were replaced.
    pub(super) fn forget(&mut self) {
        *self = Self::default();
    }

    /// Closes an old view, and forgets an old verification.
    pub(super) fn tidy(&mut self, now_ms: u64) {
        self.view.take_if(|(until, _)| *until < now_ms);
        let mut checked = self.checked.lock();
        if *checked == Checked::Good && self.checked_until < now_ms {
            *checked = Checked::Not;
        }
    }

    pub(super) fn has_lost_rows(&self) -> bool {
        self.checked() == Checked::Lost
    }

    fn checked(&self) -> Checked {
        *self.checked.lock()
    }
}

/// A view from which pages can be read, on any thread.
pub(crate) struct Pages {
    view: Arc<StateView>,
    checked: Arc<Mutex<Checked>>,
}

impl Core {
    /// Reads a page of this node's rows for a peer. The first call verifies the checksum of all rows, which reads
    /// everything.
    ///
    /// # Errors
    /// See [`StateError`].
    pub fn state_page(&mut self, request: &PageRequest, now_ms: u64) -> Result<Bytes, StateError> {
        self.given(request, now_ms)?.page(request)
    }

    /// A page is about to be sent or taken, which keeps a recent verification valid.
    pub(crate) fn page_moves(&mut self, now_ms: u64) {
        self.giving.tidy(now_ms);
        self.giving.checked_until = now_ms.saturating_add(CHECK_MS);
    }

    /// The rows from which a page can be read.
    pub(crate) fn given(&mut self, request: &PageRequest, now_ms: u64) -> Result<Pages, StateError> {
        self.page_moves(now_ms);
        let is_first = request.from.is_empty();
        // A first page without news would start a transfer without any.
        let knows = |view: &StateView| {
            let is_news = !is_first || !request.knows.covers_vector(view.vector());
            is_news && view.vector().covers_vector(&request.needs)
        };
        let (until, view) = match self.giving.view.take() {
            Some((until, view)) if knows(&view) => (until, view),
            _ => {
                (now_ms.saturating_add(VIEW_MS), Arc::new(StateView::new(self.now.shared.engine().view()?)?))
            }
        };
        self.giving.view = Some((until, view.clone()));
        if !knows(&view) {
            return Err(StateError::Behind);
        }
        if self.config.has_bug(Planted::Unchecked) {
            self.giving.checked = Arc::new(Mutex::new(Checked::Good));
        }
        Ok(Pages { view, checked: self.giving.checked.clone() })
    }

    /// The rows, if the engine has all batches: a digest of older ones would find nobody to be compared with.
    pub(super) fn to_compare(&self) -> Result<Pages, StateError> {
        let view = Arc::new(StateView::new(self.saved.until_closed(self.now.shared.engine().view()?))?);
        if *view.vector() != self.now.vector || self.config.has_bug(Planted::Unchecked) {
            return Err(StateError::Behind);
        }
        Ok(Pages { view, checked: self.giving.checked.clone() })
    }

    /// The rows, if their checksum is not verified yet. That comes before they are merged, where a lost row would
    /// look like one that was removed here.
    pub(crate) fn unchecked(&self) -> Result<Option<Pages>, KvError> {
        if matches!(self.giving.checked(), Checked::Good | Checked::Lost) {
            return Ok(None);
        }
        let view = Arc::new(StateView::new(self.now.shared.engine().view()?)?);
        Ok(Some(Pages { view, checked: self.giving.checked.clone() }))
    }
}

impl Pages {
    /// The pages of rows that no open datastore holds.
    pub(super) fn of(view: StateView) -> Self {
        Self { view: Arc::new(view), checked: Arc::default() }
    }

    /// Whether the rows may be sent or merged; verifies their checksum once. Blocks, long.
    pub(crate) fn check(&self) -> Result<(), StateError> {
        let checked = || self.checked.lock();
        let before = {
            let mut checked = checked();
            let before = *checked;
            if before == Checked::Not {
                *checked = Checked::Now;
            }
            before
        };
        match before {
            Checked::Good => return Ok(()),
            Checked::Lost => return Err(StateError::Lost),
            Checked::Now => return Err(StateError::NotYet),
            Checked::Not => {}
        }
        let is_intact = match self.view.verify(&[Table::Rows], |_| Ok::<_, KvError>(())) {
            Err(error) if error.passes() => {
                *checked() = Checked::Not;
                return Err(error.into());
            }
            verified => verified.is_ok(),
        };
        *checked() = if is_intact { Checked::Good } else { Checked::Lost };
        if is_intact {
            return Ok(());
        }
        tracing::error!("{ROWS_LOST}");
        Err(StateError::Lost)
    }

    /// Reads all rows for their digest. Blocks, long.
    pub(super) fn digest(&self) -> Result<Told, StateError> {
        digest(&self.view).inspect_err(|error| {
            if matches!(error, StateError::Store(KvError::Corrupt { .. })) {
                tracing::error!("{ROWS_LOST}");
                *self.checked.lock() = Checked::Lost;
            }
        })
    }

    /// Reads a page; blocks.
    pub(crate) fn page(&self, request: &PageRequest) -> Result<Bytes, StateError> {
        self.check()?;
        let from = request.from.clone().max(first_row());
        let vector = self.view.vector().clone();
        let enough = request.max_bytes.max(WORTH * vector.encode().len());
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut rest = Some(Range { from: from.clone(), to: Some(end_of_rows()), back: false });
        while let Some(range) = rest.take() {
            let page = engine_step(self.view.rows(), &range, STEP)?;
            rest = page.rest;
            for (name, row) in page.rows {
                if bytes >= enough {
                    rest = Some(Range { from: name, ..range });
                    break;
                }
                if let Some(content) = self.content(&name, &row, &request.knows, &mut bytes)? {
                    bytes += name.len();
                    rows.push((name, content));
                }
            }
            if bytes >= enough {
                break;
            }
        }
        let to = rest.map(|rest| rest.from);
        let mut page = Page { vector, from, to, rows, left_out: None };
        let whole = page.encode();
        if !request.abridged {
            return Ok(whole);
        }
        abridge(&mut page);
        // If the hash does not match, the page is sent twice: worth the risk only where it saves much.
        Ok(Some(page.encode()).filter(|abridged| abridged.len() < whole.len() / 2).unwrap_or(whole))
    }

    /// A row as a page has it; none for derived rows.
    fn content(
        &self,
        name: &Bytes,
        row: &Bytes,
        knows: &VersionVector,
        bytes: &mut usize,
    ) -> Result<Option<Content>, StateError> {
        let Some((kind, key, sub)) = name::parse(name) else { return Ok(None) };
        if !is_replicated(kind, sub) {
            return Ok(None);
        }
        let value = self.view.value(kind, &key);
        if kind == Kind::Doc {
            *bytes += usize::try_from(text::stored_bytes(&value)?).unwrap_or(usize::MAX);
            return Ok(Some(Content::Text(text::read(&value)?.0)));
        }
        let mut writes: Vec<RemoteWrite> = Vec::new();
        for write in row::writes(kind, &value, row)? {
            let is_news = !knows.covers(write.dot);
            *bytes += if is_news { 16 + write.value.len() } else { 4 + write.value.len() / UNSENT };
            writes.push((write.dot, is_news.then_some((write.hlc, write.value))));
        }
        Ok(Some(Content::Writes(writes)))
    }
}
