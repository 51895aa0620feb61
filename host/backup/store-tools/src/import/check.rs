//! Checks writes against the stored values, before the first is applied.

use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::{KeyWrite, LineOutcome, Problem};
use numax_crdt::Key;
use numax_replica::{Draft, DraftError, Replica};
use numax_yjs::Update;

use super::claims;
use super::document::{Document, EMPTY};
use super::extended::check_deadline;
use super::files::FileCheck;
use super::parse::{self, NewValue, Target};
use super::writer::{Writer, plain_json};

pub(super) struct Checker<'a> {
    /// Only reads.
    stored: Writer<'a>,
    /// The values that earlier writes give to counters.
    counters: BTreeMap<Key, u64>,
    /// The documents that earlier writes merge an update into. A later update may build on it.
    documents: BTreeSet<Key>,
    /// Earlier lines of the same file were checked in another request, and are not stored yet.
    pub(super) has_unseen_lines: bool,
    /// Whether claims can be put to the vote.
    pub(super) can_vote: bool,
    /// The file whose next piece must follow.
    pub(super) open_file: Option<FileCheck>,
    /// The hash of the file that the last write completed.
    file_hash: Option<[u8; 32]>,
    now_ms: u64,
}

impl<'a> Checker<'a> {
    pub(super) fn new(replica: &'a Replica) -> Self {
        Self {
            stored: Writer::new(replica),
            counters: BTreeMap::new(),
            documents: BTreeSet::new(),
            has_unseen_lines: false,
            can_vote: true,
            open_file: None,
            file_hash: None,
            now_ms: replica.now_ms(),
        }
    }

    pub(super) fn check(&mut self, write: &KeyWrite) -> Result<Target, Problem> {
        let mut target = parse::write(write).map_err(Problem::invalid)?;
        target.value = self.without_expired(target.value).map_err(Problem::invalid)?;
        let key = &target.key;
        if let NewValue::File(Some(piece)) = &target.value {
            self.file_hash = FileCheck::add(&mut self.open_file, key, piece)?;
        } else if let Some(file) = self.open_file.take() {
            return Err(file.incomplete());
        }
        if let NewValue::Document(document) = &target.value {
            document.check_content().map_err(Problem::invalid)?;
        }
        match &target.value {
            &NewValue::Counter(wanted) => {
                let current = self.counters.get(key).copied().map_or_else(|| self.stored.counter(key), Ok)?;
                if wanted < current {
                    return Err(Problem::conflict(format!(
                        "the counter {:?} is {current} and cannot decrease to {wanted}; only pn-counters can",
                        write.key
                    )));
                }
                self.counters.insert(key.clone(), wanted);
            }
            // One of the unseen lines may hold the update that this one builds on.
            NewValue::Document(Document { update, .. })
                if self.has_unseen_lines
                    && Update::decode(update).is_ok_and(|update| !update.is_complete()) => {}
            NewValue::Document(Document { update, .. }) | NewValue::TextWithUpdate(_, update)
                if !self.documents.contains(key) =>
            {
                self.stored.step(|draft| draft.text_split_update(key, update))?;
                self.documents.insert(key.clone());
            }
            _ => {}
        }
        Ok(target)
    }

    /// Checks the deadlines of a value, and drops the parts that have expired.
    fn without_expired(&self, value: NewValue) -> Result<NewValue, String> {
        let deadlines: Vec<u64> = match &value {
            NewValue::Expiring(entry) => {
                let windows = entry.counters.iter().map(|(window, _)| window.end_ms);
                windows.chain(entry.value.as_ref().map(|value| value.deadline_ms)).collect()
            }
            NewValue::Claim(claim) => claim.deadline_ms.into_iter().collect(),
            _ => Vec::new(),
        };
        let Some(latest_ms) = deadlines.into_iter().max() else { return Ok(value) };
        check_deadline(latest_ms, self.now_ms)?;
        Ok(match value {
            _ if latest_ms <= self.now_ms => NewValue::Expired,
            NewValue::Expiring(entry) => NewValue::Expiring(entry.at(self.now_ms)),
            other => other,
        })
    }

    /// What a write would do to the stored value, and the warning that it would give.
    pub(super) fn preview(
        &mut self,
        target: &Target,
    ) -> Result<(LineOutcome, Option<&'static str>), Problem> {
        if let NewValue::Document(document) = &target.value {
            let plan = self.stored.plan(&target.key, document)?;
            return Ok((plan.outcome, plan.warning));
        }
        if matches!(target.value, NewValue::Claim(_)) && !self.can_vote {
            return Err(Problem::conflict(claims::refusal(&target.key, claims::OFFLINE)));
        }
        let stored = self.stored.step(|draft| compare(draft, target, self.now_ms, self.file_hash))?;
        let outcome = match stored {
            Stored { is_equal: true, .. } => LineOutcome::Unchanged,
            Stored { is_empty: true, .. } => LineOutcome::Added,
            _ if matches!(target.value, NewValue::Claim(_)) => {
                return Err(Problem::conflict(claims::refusal(&target.key, claims::TAKEN)));
            }
            _ => LineOutcome::Overwritten,
        };
        Ok((outcome, None))
    }
}

/// A stored value, compared with a wanted one.
struct Stored {
    is_empty: bool,
    is_equal: bool,
}

impl Stored {
    fn of<T: Default + PartialEq>(stored: &T, wanted: &T) -> Self {
        Self { is_empty: *stored == T::default(), is_equal: stored == wanted }
    }

    /// A collection of `size` entries. `matches` says for each wanted entry whether the collection has it.
    fn collection(
        size: u64,
        mut matches: impl ExactSizeIterator<Item = Result<bool, DraftError>>,
    ) -> Result<Self, DraftError> {
        let is_equal = size == matches.len() as u64
            && matches.find(|found| !matches!(found, Ok(true))).transpose()?.is_none();
        Ok(Self { is_empty: size == 0, is_equal })
    }
}

/// `file_hash` is the hash of the content if the target is the last piece of a file.
fn compare(
    draft: &mut Draft,
    Target { key, value }: &Target,
    now_ms: u64,
    file_hash: Option<[u8; 32]>,
) -> Result<Stored, DraftError> {
    Ok(match value {
        NewValue::Counter(wanted) => Stored::of(&draft.counter_value(key)?, wanted),
        NewValue::PnCounter(wanted) => Stored::of(&draft.pn_counter_value(key)?, wanted),
        NewValue::Register(wanted) => Stored::of(&draft.register_get(key)?, wanted),
        NewValue::Local(wanted) => Stored::of(&draft.kv_get(key.as_bytes())?, wanted),
        NewValue::Map(fields) => Stored::collection(
            draft.map_size(key)?,
            fields.iter().map(|(name, value)| Ok(draft.map_get(key, name)?.as_ref() == Some(value))),
        )?,
        NewValue::Set(elements) => Stored::collection(
            draft.set_size(key)?,
            elements.iter().map(|element| draft.set_contains(key, element)),
        )?,
        NewValue::List(elements) => {
            let size = draft.list_size(key)?;
            let mut previous = None;
            let matches = elements.iter().map(|wanted| {
                let order = Some((draft.list_position(key, &wanted.id)?, &wanted.id));
                let is_in_order = std::mem::replace(&mut previous, order) < previous;
                Ok(is_in_order && draft.list_get(key, &wanted.id)?.as_ref() == Some(&wanted.value))
            });
            Stored::collection(size, matches)?
        }
        NewValue::Text(text) | NewValue::TextWithUpdate(text, _) => {
            // A document that cannot be read is overwritten.
            let stored = draft.text_json(key).unwrap_or_default();
            Stored { is_empty: stored == EMPTY, is_equal: stored == plain_json(text) }
        }
        NewValue::Document(_) => Stored { is_empty: false, is_equal: false },
        NewValue::Expiring(wanted) => Stored::of(&numax_expiry::entry(draft, key, now_ms)?, wanted),
        NewValue::Claim(wanted) => Stored::of(&claims::owner(draft, key)?, &Some(wanted.owner.clone())),
        NewValue::File(piece) => Stored::of(
            &numax_blobs::stat(draft, key)?.map(|file| (file.hash, file.content_type)),
            &file_hash.zip(piece.as_ref().map(|piece| piece.header.content_type.clone())),
        ),
        NewValue::Expired | NewValue::Skipped => Stored { is_empty: false, is_equal: true },
    })
}
