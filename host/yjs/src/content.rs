//! A document put together by Yrs, to read it or to edit the text of a part.

use std::panic::{AssertUnwindSafe, catch_unwind};

use numax_crdt::{codec::put_bytes, text::EditError};
use serde_json::Value;
use yrs::{
    Any, ClientID, Doc, OffsetKind, Options, Out, ReadTxn, Text, Transact, types::text::YChange,
    updates::decoder::Decode,
};

use crate::{
    Error, RichDocument, Update,
    builder::Pieces,
    input::Input,
    json::{self, Shape},
    outline::Outline,
    structs::{ANY, EMBED, FORMAT, JSON, MAP, SUBDOCUMENT, Struct, TYPE, XML_HOOK},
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
pub struct Content(Doc);

impl Content {
    /// Puts a document together. Edits will be written as `client`.
    ///
    /// # Errors
    /// [`Error::Unreadable`] if that exceeds the limits, or the document's structure is invalid.
    pub fn of(document: &RichDocument, client: u64, limits: &ReadLimits<'_>) -> Result<Self, Error> {
        let (all, mut pieces, mut memory) = (document.compacted()?, Pieces::new(STEP), 0);
        // Writers have checked their own updates, but not the union with concurrent ones.
        Outline::default().extend(&all, |item, checked| {
            checked.map_err(unreadable)?;
            memory += memory_in_yrs(&item);
            if memory > limits.memory {
                return Err(unreadable(format!("it needs more than {} bytes of memory", limits.memory)));
            }
            adapted(item).map(|item| pieces.push(item))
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
            guarded(|| {
                let update = yrs::Update::decode_v1(&piece.encode()).map_err(unreadable)?;
                doc.transact_mut().apply_update(update).map_err(unreadable)
            })?;
        }
        Ok(Self(doc))
    }

    /// The parts that are not empty, by name.
    ///
    /// # Errors
    /// [`Error::Unreadable`] if Yrs fails.
    pub fn json(&self) -> Result<Value, Error> {
        guarded(|| Ok(json::document(&self.0.transact())))
    }

    /// The text of a part, without formatting.
    ///
    /// # Errors
    /// The part is a map, an array or XML.
    pub fn text(&self, part: &str) -> Result<String, Error> {
        let (txn, mut out) = (self.0.transact(), String::new());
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
        let (old, text) = (self.text(part)?, self.0.get_or_insert_text(part));
        let (end, size) = (u64::from(index) + u64::from(len), text.len(&self.0.transact()));
        if end > size.into() {
            return Err(EditError::OutOfRange { index: end, size }.into());
        }
        let splits = |at: &u32| matches!(old.encode_utf16().nth(*at as usize), Some(0xdc00..0xe000));
        if let Some(index) = [index, index + len].into_iter().find(splits) {
            return Err(EditError::InCharacter { index }.into());
        }
        guarded(|| {
            let mut txn = self.0.transact_mut();
            // Inserted first, so that it gets the formatting of the text that it replaces.
            text.insert(&mut txn, index + len, chunk);
            if len > 0 {
                text.remove_range(&mut txn, index, len);
            }
            Update::decode(&txn.encode_update_v1())
        })
    }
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
        SUBDOCUMENT => 2048,
        TYPE => 512,
        _ => 256,
    };
    fixed + 96 * item.values + 4 * item.content.len()
}

/// Replaces what Yjs accepts and Yrs 0.28 misreads: XML hooks, values in the old JSON encoding, and JSON with a lone surrogate.
fn adapted(mut item: Struct<'_>) -> Result<Struct<'_>, Error> {
    let (mut input, mut content) = (Input::new(&item.content), Vec::new());
    match item.kind {
        TYPE if item.content.first() == Some(&XML_HOOK) => content.push(MAP),
        JSON => {
            for _ in item.clock..item.end {
                Any::from_json(input.string()?).unwrap_or(Any::Null).encode(&mut content);
            }
            item.kind = ANY;
        }
        EMBED | FORMAT => {
            if item.kind == FORMAT {
                put_bytes(&mut content, input.buffer()?);
            }
            let json = input.string()?;
            put_bytes(&mut content, if Any::from_json(json).is_ok() { json.as_bytes() } else { b"null" });
        }
        _ => return Ok(item),
    }
    item.content = content.into();
    Ok(item)
}
