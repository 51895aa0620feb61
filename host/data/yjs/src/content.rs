//! A document put together by Yrs, to read it or to edit the text of a part.

use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
};

use numax_crdt::text::{EditError, Ranges};
use serde_json::Value;
use yrs::{
    Any, ClientID, Doc, OffsetKind, Options, Out, ReadTxn, Text, Transact, types::text::YChange,
    updates::decoder::Decode,
};

use crate::{
    Error, RichDocument, Update,
    adapt::{Hooks, adapted},
    builder::Pieces,
    json::{Reader, Shape},
    outline::Outline,
    structs::{EMBED, STRING, SUBDOCUMENT, Struct, TYPE},
};

/// Bytes that Yrs gets in one transaction. It cannot be interrupted, and joins a transaction's structs in quadratic time.
const STEP: usize = 8 << 10;

/// Stands for an embedded object in a text, so that indexes are the same as in Yjs.
const EMBEDDED: char = '\u{fffc}';

/// What putting a document together may use.
pub struct ReadLimits<'a> {
    /// Bytes of memory, by an estimate.
    pub memory: usize,
    /// Whether time is up.
    pub is_late: &'a dyn Fn() -> bool,
}

/// What a document says.
#[derive(Debug)]
pub struct Content {
    doc: Doc,
    hooks: Hooks,
    /// The clocks of all strings and embedded objects, by client.
    text_units: BTreeMap<u64, Vec<(u32, u32)>>,
}

impl Content {
    /// Puts a document together. Edits will be written as `client`.
    ///
    /// # Errors
    /// [`Error::Unreadable`] if that exceeds the limits, or the document's structure is invalid.
    pub fn of(document: &RichDocument, client: u64, limits: &ReadLimits<'_>) -> Result<Self, Error> {
        let all = document.compacted()?;
        let mut pieces = Pieces::new(STEP);
        let mut memory = 0;
        let mut hooks = Hooks::new();
        let mut text_units = BTreeMap::<u64, Vec<_>>::new();
        // Writers have checked their own updates, but not the union with concurrent ones.
        Outline::default().extend(&all, |item, checked| {
            checked.map_err(unreadable)?;
            memory += memory_in_yrs(&item);
            if memory > limits.memory {
                return Err(unreadable(format!("it needs more than {} bytes of memory", limits.memory)));
            }
            if matches!(item.kind, STRING | EMBED) {
                text_units.entry(item.client).or_default().push((item.clock, item.end));
            }
            adapted(item, &mut hooks).map(|item| pieces.push(item))
        })?;
        let doc = Doc::with_options(Options {
            offset_kind: OffsetKind::Utf16,
            skip_gc: true,
            cleanup_formatting: false,
            ..Options::with_guid_and_client_id("".into(), ClientID::new(client))
        });
        for piece in pieces.finish(&all.deletes) {
            if (limits.is_late)() {
                return Err(unreadable("it takes too long"));
            }
            apply(&doc, &piece)?;
        }
        Ok(Self { doc, hooks, text_units })
    }

    /// The parts that are not empty, by name.
    ///
    /// # Errors
    /// [`Error::Unreadable`] if Yrs fails.
    pub fn json(self) -> Result<Value, Error> {
        let Self { doc, hooks, text_units } = self;
        let mut parts = guarded(|| Ok(Reader { txn: &doc.transact(), hooks: &hooks }.parts()))?;
        if parts.has_unread_values() {
            // Yrs cannot iterate over values that have text between them.
            let deletes = text_units.into_iter().map(|(client, units)| (client, Ranges::collect(units)));
            apply(&doc, &Update { deletes: deletes.collect(), ..Update::default() })?;
            guarded(|| {
                Reader { txn: &doc.transact(), hooks: &hooks }.read_values(&mut parts);
                Ok(())
            })?;
        }
        Ok(parts.into_json())
    }

    /// The text of a part, without formatting.
    ///
    /// # Errors
    /// The part is a map, an array or XML.
    pub fn text(&self, part: &str) -> Result<String, Error> {
        let txn = self.doc.transact();
        let mut out = String::new();
        let Some(text) = txn.get_text(part) else { return Ok(out) };
        if !matches!(Shape::of(&txn, part), Shape::Text | Shape::Empty) {
            return Err(Error::NotText(part.to_owned()));
        }
        for chunk in text.diff(&txn, YChange::identity) {
            match chunk.insert {
                Out::Any(Any::String(string)) => out.push_str(&string),
                _ => out.push(EMBEDDED),
            }
        }
        Ok(out)
    }

    /// The update that replaces `len` UTF-16 code units of a part, from `index` on, by `chunk`.
    ///
    /// # Errors
    /// The part is not a text, or the range is outside it or splits a character.
    pub fn replace(self, part: &str, index: u32, len: u32, chunk: &str) -> Result<Update, Error> {
        let old = self.text(part)?;
        let text = self.doc.get_or_insert_text(part);
        let end = u64::from(index) + u64::from(len);
        let size = text.len(&self.doc.transact());
        if end > size.into() {
            return Err(EditError::OutOfRange { index: end, size }.into());
        }
        let splits = |at: &u32| matches!(old.encode_utf16().nth(*at as usize), Some(0xdc00..0xe000));
        if let Some(index) = [index, index + len].into_iter().find(splits) {
            return Err(EditError::InCharacter { index }.into());
        }
        guarded(|| {
            let mut txn = self.doc.transact_mut();
            // Inserted first, so that it gets the formatting of the text that it replaces.
            text.insert(&mut txn, index + len, chunk);
            if len > 0 {
                text.remove_range(&mut txn, index, len);
            }
            Update::decode(&txn.encode_update_v1())
        })
    }
}

fn apply(doc: &Doc, update: &Update) -> Result<(), Error> {
    guarded(|| {
        let update = yrs::Update::decode_v1(&update.encode()).map_err(unreadable)?;
        doc.transact_mut().apply_update(update).map_err(unreadable)
    })
}

fn unreadable(reason: impl std::fmt::Display) -> Error {
    Error::Unreadable(reason.to_string())
}

/// Yrs panics on some documents that no editor writes.
fn guarded<T>(work: impl FnOnce() -> Result<T, Error>) -> Result<T, Error> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|_| Err(unreadable("its structure is invalid")))
}

fn memory_in_yrs(item: &Struct<'_>) -> usize {
    let fixed = match item.kind {
        SUBDOCUMENT | TYPE => 512,
        _ => 256,
    };
    fixed + 96 * item.values + 4 * item.content.len()
}
