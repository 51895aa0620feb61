//! One struct of an update: consecutive units of one client. Its content stays encoded.
//!
//! ```text
//! struct = info | [origin] | [right origin] | [parent | [map key]] | content
//! ```
//! Only a struct without origins names its parent. The others have the parent of their origins.

use std::borrow::Cow;

use numax_crdt::{codec::put_varint, text::ItemId};

use crate::{Error, input::Input};

const HAS_ORIGIN: u8 = 0x80;
const HAS_RIGHT: u8 = 0x40;
const HAS_KEY: u8 = 0x20;
const KIND: u8 = 0x1f;

pub(crate) const COLLECTED: u8 = 0;
pub(crate) const DELETED: u8 = 1;
pub(crate) const JSON: u8 = 2;
const BINARY: u8 = 3;
pub(crate) const STRING: u8 = 4;
pub(crate) const EMBED: u8 = 5;
pub(crate) const FORMAT: u8 = 6;
pub(crate) const TYPE: u8 = 7;
pub(crate) const ANY: u8 = 8;
pub(crate) const SUBDOCUMENT: u8 = 9;
pub(crate) const GAP: u8 = 10;

pub(crate) const MAP: u8 = 1;
const XML_ELEMENT: u8 = 3;
pub(crate) const XML_HOOK: u8 = 5;
const XML_TEXT: u8 = 6;

#[derive(Debug, Clone, Default)]
pub(crate) struct Struct<'a> {
    pub client: u64,
    pub clock: u32,
    pub end: u32,
    pub kind: u8,
    has_key: bool,
    pub origin: Option<ItemId>,
    pub right: Option<ItemId>,
    pub parent: Option<ItemId>,
    /// The encoded parent and map key.
    place: &'a [u8],
    /// Without the length that precedes a string or a list of values.
    pub content: Cow<'a, [u8]>,
    /// The number of values in the content when it was read, including nested ones.
    pub values: usize,
}

impl<'a> Struct<'a> {
    pub fn read(input: &mut Input<'a>, client: u64, clock: u32) -> Result<Self, Error> {
        let info = input.byte()?;
        let mut item =
            Self { client, clock, kind: info & KIND, has_key: info & HAS_KEY != 0, ..Self::default() };
        match item.kind {
            COLLECTED | GAP if info == item.kind => {}
            DELETED..=SUBDOCUMENT => item.read_place(input, info)?,
            _ => return Err(input.malformed("kind of struct")),
        }
        input.values = 0;
        let len = item.read_content(input)?;
        (item.end, item.values) = (input.advanced(clock, len)?, input.values);
        if len == 0 { Err(input.malformed("empty struct")) } else { Ok(item) }
    }

    fn read_place(&mut self, input: &mut Input<'a>, info: u8) -> Result<(), Error> {
        self.origin = (info & HAS_ORIGIN != 0).then(|| input.id()).transpose()?;
        self.right = (info & HAS_RIGHT != 0).then(|| input.id()).transpose()?;
        if info & (HAS_ORIGIN | HAS_RIGHT) == 0 {
            let start = input.at;
            match input.byte()? {
                0 => self.parent = Some(input.id()?),
                1 => _ = input.string()?,
                _ => return Err(input.malformed("parent")),
            }
            if self.has_key {
                input.string()?;
            }
            self.place = input.since(start);
        }
        Ok(())
    }

    /// Returns the number of units.
    fn read_content(&mut self, input: &mut Input<'a>) -> Result<u64, Error> {
        let len = if self.has_count() { input.number()? } else { 1 };
        let start = input.at;
        match self.kind {
            STRING => {
                let text = input.string()?;
                self.content = text.as_bytes().into();
                return Ok(if text.is_ascii() { text.len() } else { text.encode_utf16().count() } as u64);
            }
            JSON | ANY => (0..len).try_for_each(|_| self.skip_value(input))?,
            BINARY => _ = input.buffer()?,
            EMBED => input.json(false)?,
            FORMAT => input.string().and_then(|_| input.json(false))?,
            SUBDOCUMENT => input.string().and_then(|_| input.any(0))?,
            TYPE => match input.byte()? {
                XML_ELEMENT | XML_HOOK => _ = input.string()?,
                0..=XML_TEXT => {}
                _ => return Err(input.malformed("shared type")),
            },
            _ => {}
        }
        self.content = input.since(start).into();
        Ok(len)
    }

    fn has_count(&self) -> bool {
        matches!(self.kind, COLLECTED | GAP | DELETED | JSON | ANY)
    }

    fn skip_value(&self, input: &mut Input<'_>) -> Result<(), Error> {
        if self.kind == JSON { input.json(true) } else { input.any(0) }
    }

    pub fn write(&self, out: &mut Vec<u8>) {
        let flag = |is_set: bool, flag: u8| if is_set { flag } else { 0 };
        let origins = flag(self.origin.is_some(), HAS_ORIGIN) | flag(self.right.is_some(), HAS_RIGHT);
        out.push(self.kind | origins | flag(self.has_key, HAS_KEY));
        for id in self.origin.iter().chain(&self.right) {
            put_varint(out, id.client);
            put_varint(out, id.clock.into());
        }
        out.extend_from_slice(self.place);
        if self.has_count() {
            put_varint(out, (self.end - self.clock).into());
        } else if self.kind == STRING {
            put_varint(out, self.content.len() as u64);
        }
        out.extend_from_slice(&self.content);
    }

    /// Writes it with other client ids in its origins and its parent.
    pub fn write_renamed(&self, rename: impl Fn(u64) -> u64, out: &mut Vec<u8>) -> Result<(), Error> {
        let mut input = Input::new(self.place);
        let mut place = Vec::new();
        if self.parent.is_some() {
            place.push(input.byte()?);
            put_varint(&mut place, rename(input.client()?));
        }
        place.extend_from_slice(self.place.get(input.at..).unwrap_or_default());
        let [origin, right] =
            [self.origin, self.right].map(|id| id.map(|id| ItemId { client: rename(id.client), ..id }));
        Struct { origin, right, place: &place, content: Cow::Borrowed(&self.content), ..*self }.write(out);
        Ok(())
    }

    /// The encoded parent and key of a map entry without origins.
    pub fn parent_and_key(&self) -> Option<&'a [u8]> {
        (self.has_key && !self.place.is_empty()).then_some(self.place)
    }

    /// An upper bound of its encoded bytes.
    pub fn size(&self) -> usize {
        32 + self.place.len() + self.content.len()
    }

    /// The clock and content offset of the first boundary between characters or values that reaches either argument.
    pub fn boundary(&self, clock: u32, offset: usize) -> Result<(u32, usize), Error> {
        if self.content.is_empty() {
            return Ok((clock, 0));
        }
        let mut input = Input::new(&self.content);
        let mut reached = self.clock;
        while reached < clock && input.at < offset {
            reached += 1;
            match self.kind {
                STRING => {
                    let continuation_bytes = input.byte()?.leading_ones().saturating_sub(1);
                    input.at += continuation_bytes as usize;
                    reached += u32::from(continuation_bytes == 3);
                }
                JSON | ANY => self.skip_value(&mut input)?,
                _ => input.at = self.content.len(),
            }
        }
        Ok((reached, input.at))
    }

    /// Removes and returns the units before `clock`.
    pub fn split_to(&mut self, clock: u32) -> Result<Self, Error> {
        let (reached, offset) = self.boundary(clock, usize::MAX)?;
        let (mut front, mut back): (Cow<'a, [u8]>, Cow<'a, [u8]>) = match std::mem::take(&mut self.content) {
            Cow::Borrowed(all) => {
                let (front, back) = all.split_at(offset);
                (front.into(), back.into())
            }
            Cow::Owned(mut all) => {
                let back = all.split_off(offset);
                (all.into(), back.into())
            }
        };
        if reached > clock {
            // Yjs replaces both halves of a split surrogate pair.
            front.to_mut().splice(offset - 4.., "\u{fffd}".bytes());
            back.to_mut().splice(..0, "\u{fffd}".bytes());
        }
        let front = Self { end: clock, content: front, ..*self };
        *self = Self { clock, origin: front.next_origin(), parent: None, place: &[], content: back, ..*self };
        Ok(front)
    }

    /// The origin of a struct that continues this one.
    fn next_origin(&self) -> Option<ItemId> {
        (self.kind != COLLECTED).then(|| ItemId { client: self.client, clock: self.end - 1 })
    }

    /// Appends `next` if the two can be written as one. Values are joined only with `joins_values`.
    pub fn try_append(&mut self, next: &Self, joins_values: bool) -> bool {
        let continues = (next.client, next.clock, next.kind) == (self.client, self.end, self.kind)
            && (next.origin, next.right) == (self.next_origin(), self.right)
            && (matches!(self.kind, COLLECTED | DELETED | STRING) || self.kind == ANY && joins_values);
        if continues {
            self.end = next.end;
            self.content.to_mut().extend_from_slice(&next.content);
        }
        continues
    }

    pub fn without_content(self) -> Self {
        Self { kind: DELETED, content: Cow::default(), ..self }
    }

    /// Only its ids, which Yjs calls a GC struct.
    pub fn collected(&self) -> Self {
        Self { client: self.client, clock: self.clock, end: self.end, kind: COLLECTED, ..Self::default() }
    }
}
