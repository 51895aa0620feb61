//! Pages of state: a range of rows of one replica, as they stand on the wire.
//!
//! ```text
//! page = version u8 | vector | from | last u8 | [to] | count | count x row | abridged u8 | [hash]
//! row  = how many bytes its name shares with the one before | the rest of the name | content
//! content = a text's state, or count | count x (index in the vector | seq | 0, or 1 | time | value)
//! ```
//! Names, states and values are a length and bytes, integers varints. The vector says exactly which batches are in
//! the rows. Writes that the receiver has are sent as a dot only.

use bytes::Bytes;
use numax_crdt::{
    CodecError, Dot, Hlc, Key, Kind, LimitError, Op, Origin, Put, Range, RowName, VersionVector,
    codec::{Reader, put_bytes, put_varint},
    family::{counters, is_replicated},
    row::RemoteWrite,
    text::State,
};

use crate::rows::name::{self, end_of_rows, first_row};

/// The version of the format.
const VERSION: u8 = 1;

/// Bytes of all names of a page, written out: a few bytes can repeat a name of a megabyte. A sender ends a page at four times
/// its vector at the latest, which is half of this.
const MAX_NAMES: usize = 64 << 20;

/// What an engine takes can be sent.
const _: () = assert!(numax_store::MAX_ROW == numax_crdt::limits::MAX_ROW);

/// A range of rows of one replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    /// The batches that are in the rows.
    pub vector: VersionVector,
    /// The first name that the range may have.
    pub from: Bytes,
    /// The first name after it; none when no more rows come.
    pub to: Option<Bytes>,
    /// What the sender has in the range, by name.
    pub rows: Vec<(Bytes, Content)>,
    /// The hash of further rows, if the page is [abridged](super::abridge).
    pub left_out: Option<[u8; 32]>,
}

/// What is in a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// The writes that stand there.
    Writes(Vec<RemoteWrite>),
    /// A whole text.
    Text(State),
}

impl Page {
    /// The page's bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let origins: Vec<&Origin> = self.vector.iter().map(|(origin, _)| origin).collect();
        let mut out = vec![VERSION];
        self.vector.encode_into(&mut out);
        put_bytes(&mut out, &self.from);
        out.push(u8::from(self.to.is_none()));
        if let Some(to) = &self.to {
            put_bytes(&mut out, to);
        }
        put_varint(&mut out, self.rows.len() as u64);
        let mut before = &self.from;
        for (name, content) in &self.rows {
            let shared = before.iter().zip(name).take_while(|(a, b)| a == b).count();
            put_varint(&mut out, shared as u64);
            put_bytes(&mut out, name.get(shared..).unwrap_or_default());
            before = name;
            let writes = match content {
                Content::Text(state) => {
                    put_bytes(&mut out, &state.store());
                    continue;
                }
                Content::Writes(writes) => writes,
            };
            put_varint(&mut out, writes.len() as u64);
            for (dot, content) in writes {
                // Exactly the batches of the vector are in the rows.
                put_varint(&mut out, origins.partition_point(|origin| **origin < dot.origin) as u64);
                put_varint(&mut out, dot.seq);
                out.push(u8::from(content.is_some()));
                if let Some((hlc, value)) = content {
                    put_varint(&mut out, hlc.as_u64());
                    put_bytes(&mut out, value);
                }
            }
        }
        out.push(u8::from(self.left_out.is_some()));
        out.extend(self.left_out.iter().flatten());
        out.into()
    }

    /// Reads a page. Values share its memory.
    ///
    /// # Errors
    /// When the bytes are no page, or say what cannot be: a row outside of the range, a write that its family would not make.
    pub fn decode(bytes: Bytes) -> Result<Self, CodecError> {
        const WHAT: &str = "page of state";
        let malformed = || CodecError::Malformed { what: WHAT };
        let mut reader = Reader::new(bytes);
        match reader.u8(WHAT)? {
            VERSION => {}
            found => return Err(CodecError::Version { found, known: VERSION }),
        }
        let vector = VersionVector::read(&mut reader)?;
        let origins: Vec<Origin> = vector.iter().map(|(origin, _)| *origin).collect();
        let from = reader.bytes(WHAT, usize::MAX)?;
        let to = match reader.u8(WHAT)? {
            0 => Some(reader.bytes(WHAT, usize::MAX)?),
            1 => None,
            _ => return Err(malformed()),
        };
        let range =
            Range { from: from.clone(), to: Some(to.clone().unwrap_or_else(end_of_rows)), back: false };
        if from < first_row() || range.to.as_ref().is_some_and(|to| *to <= from || *to > end_of_rows()) {
            return Err(malformed());
        }
        let mut rows: Vec<(Bytes, Content)> = Vec::new();
        let mut names = 0;
        for _ in 0..reader.count(WHAT, usize::MAX, 3)? {
            let before = rows.last().map_or(&from, |(name, _)| name);
            let shared = usize::try_from(reader.varint(WHAT)?).unwrap_or(usize::MAX);
            let start = before.get(..shared).ok_or_else(malformed)?;
            let name = Bytes::from([start, &reader.bytes(WHAT, usize::MAX)?].concat());
            names += name.len();
            if names > MAX_NAMES {
                return Err(
                    LimitError { what: "names in a page of state", size: names, limit: MAX_NAMES }.into()
                );
            }
            let (kind, key, sub) = name::parse(&name).ok_or_else(malformed)?;
            let is_next = rows.last().is_none_or(|(before, _)| *before < name);
            if !range.contains(&name) || !is_next || !is_replicated(kind, sub) {
                return Err(malformed());
            }
            let content = match kind {
                Kind::Doc => {
                    let state = State::load(&reader.bytes(WHAT, usize::MAX)?).map_err(|_| malformed())?;
                    Content::Text(state)
                }
                _ => Content::Writes(writes(&mut reader, &origins, &vector, kind, &key, sub)?),
            };
            rows.push((name, content));
        }
        let left_out = match reader.u8(WHAT)? {
            0 => None,
            // A first page that did not match would begin a transfer and bring nothing.
            1 if from > first_row() => Some(reader.array(WHAT)?),
            _ => return Err(malformed()),
        };
        reader.finish()?;
        Ok(Self { vector, from, to, rows, left_out })
    }
}

fn writes(
    reader: &mut Reader,
    origins: &[Origin],
    vector: &VersionVector,
    kind: Kind,
    key: &Key,
    sub: &[u8],
) -> Result<Vec<RemoteWrite>, CodecError> {
    const WHAT: &str = "write in a page of state";
    let mut writes = Vec::new();
    for _ in 0..reader.count(WHAT, usize::MAX, 3)? {
        let origin = usize::try_from(reader.varint(WHAT)?).ok().and_then(|at| origins.get(at));
        let origin = *origin.ok_or(CodecError::Malformed { what: WHAT })?;
        let dot = Dot { origin, seq: reader.varint(WHAT)? };
        let content = match reader.u8(WHAT)? {
            0 => None,
            1 => Some((Hlc::from_u64(reader.varint(WHAT)?), reader.bytes(WHAT, usize::MAX)?)),
            _ => return Err(CodecError::Malformed { what: WHAT }),
        };
        let is_counter = matches!(kind, Kind::Counter | Kind::PnCounter);
        let is_own = !is_counter || sub == counters::subkey(&origin);
        if let Some((hlc, value)) = content.clone().filter(|_| kind != Kind::Heads) {
            let name = Bytes::copy_from_slice(sub.get(1..).unwrap_or_default());
            let row = if is_counter { RowName::Own } else { RowName::Named(name) };
            let put = Some(Put { hlc, value });
            Op { kind, key: key.clone(), row, takes: Vec::new(), put }.check()?;
        }
        if !vector.covers(dot) || !is_own {
            return Err(CodecError::Malformed { what: WHAT });
        }
        writes.push((dot, content));
    }
    Ok(writes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    fn page() -> Page {
        let origin = |n: u8| Origin { node: NodeId([n; 32]), start: u64::from(n) };
        let name = |key: &[u8]| Bytes::from(name::value_prefix(Kind::Register, key));
        let write = |n, value: Option<&'static str>| {
            (Dot { origin: origin(n), seq: 3 }, value.map(|value| (Hlc::from_u64(300), value.into())))
        };
        Page {
            vector: VersionVector::from_iter([(origin(1), 3), (origin(2), 4)]),
            from: name(b"a"),
            to: Some(name(b"c")),
            left_out: None,
            rows: vec![
                (name(b"a"), Content::Writes(vec![write(2, Some("value"))])),
                (name(b"bb"), Content::Writes(vec![write(1, None), write(2, Some(""))])),
            ],
        }
    }

    #[test]
    fn the_bytes_of_a_page_are_frozen() {
        let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let origin = |n: u8| "01".to_string() + &hex(&[n; 32]) + &format!("{n:016x}");
        let want = format!(
            "01 02 {} 03 {} 04 05 0103610001 00 05 0103630001 02 05 00 01 01 03 01 ac02 05 76616c7565 \
             02 04 62620001 02 00 03 00 01 03 01 ac02 00 00",
            origin(1),
            origin(2)
        );
        let bytes = page().encode();
        assert_eq!(hex(&bytes), want.replace(' ', ""));
        assert_eq!(Page::decode(bytes), Ok(page()));
    }

    #[test]
    fn a_small_page_cannot_fill_the_memory_with_names() {
        let long = [name::value_prefix(Kind::Set, b"s"), vec![1; 1_000_000]].concat();
        let rows =
            (0..70).map(|n| ([&long[..], &[n]].concat().into(), Content::Writes(Vec::new()))).collect();
        let bytes = Page { rows, to: None, ..page() }.encode();
        assert!(bytes.len() < 1_100_000);
        assert!(matches!(Page::decode(bytes), Err(CodecError::Limit(_))));
    }

    #[test]
    fn a_page_that_cannot_be_is_refused() {
        let refuse = |change: &dyn Fn(&mut Page)| {
            let mut page = page();
            change(&mut page);
            assert!(Page::decode(page.encode()).is_err(), "{page:?}");
        };
        refuse(&|page| page.to = Some(page.from.clone()));
        refuse(&|page| page.from = Bytes::from_static(b"\x02local"));
        refuse(&|page| page.to = Some(page.rows[1].0.clone()));
        refuse(&|page| page.rows.swap(0, 1));
        refuse(&|page| page.rows[1].1 = Content::Text(State::default()));
        refuse(&|page| page.rows[1].0 = name::value_prefix(Kind::Set, b"b").into());
        refuse(&|page| page.vector = VersionVector::from_iter(page.vector.iter().map(|(o, _)| (*o, 2))));
        let bytes = page().encode();
        for cut in 0..bytes.len() {
            assert!(Page::decode(bytes.slice(..cut)).is_err(), "cut at {cut}");
        }
        // Nothing that a peer sends makes the decoder panic.
        for at in 0..bytes.len() {
            for value in [0, 1, 0x7f, 0xff] {
                let mut bad = bytes.to_vec();
                bad[at] = value;
                let _ = Page::decode(bad.into());
            }
        }
    }
}
