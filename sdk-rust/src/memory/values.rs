//! The families on a node in memory, with the host's limits and errors.

use super::limits::{DOT, Kind, MAX_NAME, MAX_VALUE, OPERATION, TOTALS, fit, require};
use super::node::{HERE, here, next_number};
use super::{Error, Result, grants, scheduler};
use crate::{Place, Range};

const MAX_PAGE: usize = 10_000;

/// A value with entries, by family and key. A register is a map of one field.
#[derive(Clone, Copy)]
pub struct Of<'k>(pub &'static str, pub &'k str);

/// That a call may be made.
pub fn check(family: &str, key: &str, entry: &str) -> Result {
    if here(|node| node.denied.contains(family)) {
        return Err(Error::Denied(format!("{family} = [{key:?}]")));
    }
    require(!key.starts_with("__nx/"), "keys that begin with __nx/ are reserved")?;
    fit("a name", key.len().max(entry.len()), MAX_NAME)
}

/// What lies within a range; `stands` says where a name is in the order.
fn select(all: Vec<String>, within: &Range, stands: impl Fn(&str) -> Result<String>) -> Result<Vec<String>> {
    let after = within.after.as_deref().map(&stands).transpose()?;
    let before = within.before.as_deref().map(&stands).transpose()?;
    let mut found = each(&all, |name| Ok((Some(stands(name)?), name.to_owned())))?;
    found.retain(|(at, _)| *at > after && (before.is_none() || *at < before));
    found.sort_by(|a, b| if within.backwards { b.cmp(a) } else { a.cmp(b) });
    let names = found.into_iter().map(|(_, name)| name).filter(|name| name.starts_with(&within.prefix));
    Ok(names.take(if within.limit == 0 { usize::MAX } else { within.limit as usize }).collect())
}

/// A listing leaves out the keys that the caller cannot read.
pub fn keys_in(family: &str, within: &Range) -> Result<Vec<String>> {
    grants::read_some(family, &format!("{}*", within.prefix))?;
    keys_where(family, within, |key| grants::can_read(family, key))
}

pub fn clearable_keys(family: &str, within: &Range) -> Result<Vec<String>> {
    grants::write(family, &format!("{}*", within.prefix))?;
    keys_where(family, within, |_| true)
}

fn keys_where(family: &str, within: &Range, is_listed: impl Fn(&str) -> bool) -> Result<Vec<String>> {
    check(family, &format!("{}*", within.prefix), "")?;
    let mut all: Vec<String> = here(|node| {
        let rows = node.rows.iter().filter(|(row, entries)| row.0 == family && !entries.is_empty());
        rows.map(|(row, _)| row.1.clone()).collect()
    });
    all.retain(|key| is_listed(key));
    select(all, within, |key| Ok(key.to_owned()))
}

pub fn each<T>(names: &[String], f: impl Fn(&str) -> Result<T>) -> Result<Vec<T>> {
    names.iter().map(|name| f(name)).collect()
}

/// Has the fields of every interface's own.
pub struct Page<T> {
    pub keys: Vec<String>,
    pub entries: Vec<T>,
    pub next: Option<String>,
}

pub fn page(mut keys: Vec<String>) -> Page<String> {
    let next = (keys.len() > MAX_PAGE).then(|| keys[MAX_PAGE - 1].clone());
    keys.truncate(MAX_PAGE);
    Page { entries: keys.clone(), keys, next }
}

/// A page of these names with their values.
pub fn pairs<T>(names: Vec<String>, get: impl Fn(&str) -> Result<T>) -> Result<Page<(String, T)>> {
    let Page { keys, next, .. } = page(names);
    Ok(Page { entries: each(&keys, |name| Ok((name.to_owned(), get(name)?)))?, keys, next })
}

/// A new position in a list, between two neighbours; "" is none.
fn between(low: &str, high: &str) -> String {
    let number = next_number();
    let node = format!("{:04x}", HERE.get());
    let run = &low[..low.len().saturating_sub(8)];
    match format!("{run}{number:08x}") {
        next if run.ends_with(&node) && (high.is_empty() || *next < *high) => next,
        _ if high.is_empty() => format!("{:08x}{node}{number:08x}", (1 << 31) + number),
        _ => format!("{low}{:08x}{node}{number:08x}", (1 << 31) - number),
    }
}

impl Of<'_> {
    fn row(self, entry: &str) -> Result<(&'static str, String)> {
        check(self.0, self.1, entry).map(|()| (self.0, self.1.to_owned()))
    }

    /// Writes within the turn's limits, to which only the last write of an entry counts.
    fn write(self, entry: &str, value: Option<&[u8]>, default: bool) -> Result {
        let row = self.row(entry)?;
        let size = value.unwrap_or_default().len();
        fit("a value", size, MAX_VALUE)?;
        let Self(family, key) = self;
        let slot = |entry: &str| (family, key.to_owned(), entry.to_owned());
        let bytes = OPERATION + key.len() + entry.len() + size;
        here(|node| {
            let stored = node.read(&row, entry).map(|value| value.len());
            let turn = &mut node.task.turn;
            if family.ends_with("counters") {
                turn.charge(slot(""), OPERATION + DOT + TOTALS + key.len(), None)?;
            } else if family == "local" || default {
                turn.charge(slot(entry), bytes, None)?;
            } else if value.is_some() || !turn.forget(&slot(entry)) {
                turn.charge(slot(entry), bytes + DOT, stored)?;
            }
            node.write(row, entry, value.map(Vec::from), default);
            Ok(())
        })
    }

    pub fn get(self, entry: &str) -> Result<Option<Vec<u8>>> {
        self.row(entry).map(|row| here(|node| node.read(&row, entry)))
    }

    pub fn bytes(self, entry: &str) -> Result<Vec<u8>> {
        self.get(entry).map(Option::unwrap_or_default)
    }

    pub fn set(self, entry: &str, value: &[u8]) -> Result {
        self.write(entry, Some(value), false)
    }

    pub fn set_default(self, entry: &str, value: &[u8]) -> Result {
        if self.get(entry)?.is_some() { Ok(()) } else { self.write(entry, Some(value), true) }
    }

    pub fn remove(self, entry: &str) -> Result {
        if self.get(entry)?.is_none() { Ok(()) } else { self.write(entry, None, false) }
    }

    pub fn names(self) -> Result<Vec<String>> {
        self.row("").map(|row| here(|node| node.rows.entry(row).or_default().keys().cloned().collect()))
    }

    pub fn names_in(self, within: &Range) -> Result<Vec<String>> {
        let is_list = self.0 == "lists";
        require(!is_list || within.prefix.is_empty(), "a range of list elements cannot have a prefix")?;
        select(self.names()?, within, |name| if is_list { self.stands(name) } else { Ok(name.to_owned()) })
    }

    pub fn entries(self, within: &Range) -> Result<Page<(String, Vec<u8>)>> {
        pairs(self.names_in(within)?, |name| self.bytes(name))
    }

    pub fn clear(self, within: &Range) -> Result<bool> {
        Ok(each(&self.names_in(within)?, |name| self.remove(name)).is_ok())
    }

    /// A counter has an entry for what each node added, and one for what it took away. Concurrent tasks have their own.
    fn share(self, entry: &str) -> Result<i128> {
        Ok(self.bytes(entry)?.try_into().map_or(0, i128::from_be_bytes))
    }

    pub fn add(self, by: i128) -> Result {
        let entry = format!("{} {} {}", by.signum(), HERE.get(), here(|node| node.task.number));
        let total = self.share(&entry)? + by;
        require(total.abs() <= u64::MAX.into(), "a node counts up to 2^64-1")?;
        if by == 0 { Ok(()) } else { self.set(&entry, &total.to_be_bytes()) }
    }

    pub fn sum(self) -> Result<i128> {
        Ok(each(&self.names()?, |entry| self.share(entry))?.iter().sum())
    }

    /// An element of a list stands at its id, unless it has an entry in `moves`.
    fn stands(self, id: &str) -> Result<String> {
        let is_id = id.len().is_multiple_of(20) && id.bytes().all(|digit| digit.is_ascii_hexdigit());
        require(is_id && !id.is_empty(), format_args!("{id:?} is no id of an element"))?;
        Ok(String::from_utf8_lossy(&Of("moves", self.1).get(id)?.unwrap_or(id.into())).into())
    }

    pub fn position(self, place: &Place) -> Result<String> {
        let taken = each(&self.names()?, |id| self.stands(id))?.into_iter();
        let at = if let Place::Before(id) | Place::Behind(id) = place { &self.stands(id)? } else { "" };
        Ok(match place {
            Place::Last => between(&taken.max().unwrap_or_default(), ""),
            Place::Before(_) => between(&taken.filter(|other| **other < *at).max().unwrap_or_default(), at),
            _ => between(at, &taken.filter(|other| **other > *at).min().unwrap_or_default()),
        })
    }

    pub fn insert(self, place: &Place, value: &[u8]) -> Result<String> {
        let id = self.position(place)?;
        self.set(&id, value).map(|()| id)
    }

    /// The list, if this has the form of an id.
    pub fn at(self, id: &str) -> Result<Self> {
        self.stands(id).map(|_| self)
    }

    /// The list, if it has this element.
    pub fn with(self, id: &str) -> Result<Self> {
        require(self.get(id)?.is_some(), format_args!("the list {:?} has no element {id}", self.1))?;
        Ok(self)
    }

    /// A text is a list of characters. Each is named by its position, a space and its part.
    fn positions(self, part: &str) -> Result<Vec<String>> {
        let position = |name: &String| name.split_once(' ').filter(|it| it.1 == part).map(|it| it.0.into());
        Ok(self.names()?.iter().filter_map(position).collect())
    }

    fn parts(self) -> Result<std::collections::BTreeSet<String>> {
        Ok(self.names()?.iter().filter_map(|name| Some(name.split_once(' ')?.1.into())).collect())
    }

    pub fn text(self, part: &str) -> Result<String> {
        let characters = each(&self.positions(part)?, |at| self.bytes(&format!("{at} {part}")))?;
        Ok(String::from_utf8_lossy(&characters.concat()).into())
    }

    /// A turn holds a document from its first edit.
    fn hold(self) -> Result {
        self.row("")?;
        scheduler::lock(Kind::Document, self.1)
    }

    pub fn clear_texts(self) -> Result {
        self.hold()?;
        self.parts()?.iter().try_for_each(|part| self.set_text(part, ""))
    }

    pub fn json(self) -> Result<String> {
        let escaped = |c| match c {
            '"' | '\\' | ..' ' => format!("\\u{:04x}", u32::from(c)),
            _ => c.into(),
        };
        let escape = |text: &str| text.chars().map(escaped).collect::<String>();
        let mut parts = Vec::new();
        for part in self.parts()? {
            parts.push(format!(r#""{}":[{{"insert":"{}"}}]"#, escape(&part), escape(&self.text(&part)?)));
        }
        Ok(format!("{{{}}}", parts.join(",")))
    }

    fn splice(self, part: &str, start: usize, end: usize, chunk: &str) -> Result {
        if !chunk.is_empty() || start < end {
            here(|node| node.task.turn.edit(self.1, chunk.len()))?;
        }
        let taken = [vec![String::new()], self.positions(part)?, vec![String::new()]].concat();
        let write = |at: &str, value| {
            here(|node| node.write((self.0, self.1.to_owned()), &format!("{at} {part}"), value, false))
        };
        taken[start + 1..=end].iter().for_each(|at| write(at, None));
        let mut at = taken[start].clone();
        for character in chunk.chars() {
            at = between(&at, &taken[end + 1]);
            write(&at, Some(character.to_string().into()));
        }
        Ok(())
    }

    /// Splices by UTF-16 units.
    pub fn edit(self, part: &str, index: u32, length: u32, chunk: &str) -> Result {
        self.hold()?;
        let units: Vec<_> = self.text(part)?.encode_utf16().collect();
        let count = |end: u32| Some(String::from_utf16(units.get(..end as usize)?).ok()?.chars().count());
        match (count(index), count(index.saturating_add(length))) {
            (Some(start), Some(end)) => self.splice(part, start, end, chunk),
            _ => Err(Error::Invalid("an index is not between two characters of the text".into())),
        }
    }

    pub fn set_text(self, part: &str, value: &str) -> Result {
        self.hold()?;
        let old = Vec::from_iter(self.text(part)?.chars());
        let new = Vec::from_iter(value.chars());
        let head = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
        let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(a, b)| a == b).count();
        self.splice(part, head, old.len() - tail, &String::from_iter(&new[head..new.len() - tail]))
    }
}
