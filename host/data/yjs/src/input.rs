//! The primitives of the Yjs update format, version 1.

use numax_crdt::{
    limits::MAX_TEXT_CLOCK,
    text::{Deletes, ItemId, Ranges, UpdateError},
};
use serde::de::IgnoredAny;

use crate::{Error, MAX_VALUE_DEPTH};

pub(crate) struct Input<'a> {
    bytes: &'a [u8],
    pub at: usize,
    /// The number of values read, including nested ones.
    pub values: usize,
}

impl<'a> Input<'a> {
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0, values: 0 }
    }

    pub fn malformed(&self, what: &'static str) -> Error {
        UpdateError::Malformed { what, at: self.at }.into()
    }

    /// The bytes that were read from `start` on.
    pub fn since(&self, start: usize) -> &'a [u8] {
        self.bytes.get(start..self.at).unwrap_or_default()
    }

    fn take(&mut self, len: usize) -> Result<&'a [u8], Error> {
        let taken = self.bytes.get(self.at..self.at.saturating_add(len));
        let taken = taken.ok_or(UpdateError::Cut { at: self.at })?;
        self.at += len;
        Ok(taken)
    }

    pub fn byte(&mut self) -> Result<u8, Error> {
        let byte = *self.bytes.get(self.at).ok_or(UpdateError::Cut { at: self.at })?;
        self.at += 1;
        Ok(byte)
    }

    pub fn number(&mut self) -> Result<u64, Error> {
        let mut value = 0;
        let mut shift = 0;
        while shift < 56 {
            let byte = self.byte()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
            shift += 7;
        }
        Err(self.malformed("number"))
    }

    pub fn client(&mut self) -> Result<u64, Error> {
        let client = self.number()?;
        if client >> f64::MANTISSA_DIGITS == 0 { Ok(client) } else { Err(self.malformed("client")) }
    }

    /// Reads a number and adds it to the clock `from`.
    pub fn clock(&mut self, from: u32) -> Result<u32, Error> {
        let len = self.number()?;
        self.advanced(from, len)
    }

    pub fn advanced(&self, clock: u32, len: u64) -> Result<u32, Error> {
        let end = u32::try_from(len + u64::from(clock)).ok();
        end.filter(|end| *end <= MAX_TEXT_CLOCK).ok_or_else(|| self.malformed("clock"))
    }

    pub fn id(&mut self) -> Result<ItemId, Error> {
        Ok(ItemId { client: self.client()?, clock: self.clock(0)? })
    }

    pub fn buffer(&mut self) -> Result<&'a [u8], Error> {
        let len = self.number()?;
        self.take(usize::try_from(len).unwrap_or(usize::MAX))
    }

    pub fn string(&mut self) -> Result<&'a str, Error> {
        std::str::from_utf8(self.buffer()?).map_err(|_| self.malformed("string"))
    }

    /// Skips a string that holds JSON. Invalid JSON would make every editor fail to open the document.
    pub fn json(&mut self, may_be_undefined: bool) -> Result<(), Error> {
        let start = self.at;
        let text = self.string()?;
        if serde_json::from_str::<IgnoredAny>(text).is_err() && !(may_be_undefined && text == "undefined") {
            return Err(self.malformed("JSON"));
        }
        let mut depth = 0;
        let mut is_quoted = false;
        let mut bytes = text.bytes();
        self.values += 1;
        while let Some(byte) = bytes.next() {
            match byte {
                b'\\' => _ = bytes.next(),
                b'"' => is_quoted = !is_quoted,
                _ if is_quoted => {}
                b'[' | b'{' if depth == MAX_VALUE_DEPTH => return Err(Error::DeepValue(start)),
                b'[' | b'{' => (depth, self.values) = (depth + 1, self.values + 1),
                b']' | b'}' => depth -= 1,
                b',' => self.values += 1,
                _ => {}
            }
        }
        Ok(())
    }

    /// Skips a value in the binary encoding of lib0, inside `depth` arrays and objects.
    pub fn any(&mut self, depth: usize) -> Result<(), Error> {
        const ARRAY: u8 = 117;
        const OBJECT: u8 = 118;
        self.values += 1;
        match self.byte()? {
            116 => _ = self.buffer()?,
            ARRAY | OBJECT if depth == MAX_VALUE_DEPTH => return Err(Error::DeepValue(self.at)),
            tag @ (ARRAY | OBJECT) => {
                for _ in 0..self.number()? {
                    if tag == OBJECT {
                        self.string()?;
                    }
                    self.any(depth + 1)?;
                }
            }
            119 => _ = self.string()?,
            // true, false, null and undefined
            120 | 121 | 126 | 127 => {}
            // bigint and float64, then float32
            122 | 123 => _ = self.take(8)?,
            124 => _ = self.take(4)?,
            125 => _ = self.number()?,
            _ => return Err(self.malformed("value")),
        }
        Ok(())
    }

    /// Reads the deletions, with which the input must end.
    pub fn deletes(mut self) -> Result<Deletes, Error> {
        let mut deletes = Deletes::new();
        for _ in 0..self.number()? {
            let client = self.client()?;
            let mut ranges = Vec::new();
            for _ in 0..self.number()? {
                let start = self.clock(0)?;
                ranges.push((start, self.clock(start)?));
            }
            let ranges = Ranges::collect(ranges);
            if !ranges.is_empty() && deletes.insert(client, ranges).is_some() {
                return Err(self.malformed("repeated client"));
            }
        }
        if self.at == self.bytes.len() { Ok(deletes) } else { Err(UpdateError::Cut { at: self.at }.into()) }
    }
}
