//! Merging the rows of two replicas into new ones.

use bytes::Bytes;
use numax_crdt::{
    Dot, Key, Kind, OpKind, VersionVector, Write, apply,
    family::{entries, is_replicated, text::Union},
    row,
    rows::Rows,
};

use super::{generation::Generation, page::Content, prepare::Unions};
use crate::{
    applied::Changes,
    error::{CoreError, invalid},
    rows::{
        name,
        notes::Rule,
        staging::StagedRows,
        view::{Access, View},
    },
};

/// Two replicas whose rows are merged.
pub(super) struct Merge<'a> {
    pub access: &'a Access<'a>,
    pub rule: Rule,
    pub unions: &'a Unions,
    pub we_know: &'a VersionVector,
    pub they_know: &'a VersionVector,
}

impl Merge<'_> {
    /// Merges one row into new ones, in the order of names.
    pub(super) fn row(
        &self,
        into: &mut Generation,
        changes: &mut Changes,
        name: &Bytes,
        ours: Option<&Bytes>,
        theirs: Option<&Content>,
    ) -> Result<(), CoreError> {
        let Some((kind, key, sub)) = name::parse(name) else { return Ok(()) };
        match kind {
            _ if !is_replicated(kind, sub) => Ok(()),
            Kind::Doc => self.text(into, changes, &key, ours.is_some(), theirs),
            _ => self.writes(into, changes, (kind, &key, sub), ours, theirs),
        }
    }

    fn writes(
        &self,
        into: &mut Generation,
        changes: &mut Changes,
        (kind, key, sub): (Kind, &Key, &[u8]),
        ours: Option<&Bytes>,
        theirs: Option<&Content>,
    ) -> Result<(), CoreError> {
        let view = View::new(self.access, kind, key);
        let ours = ours.map_or(Ok(Vec::new()), |row| row::writes(kind, &view, row))?;
        let theirs = if let Some(Content::Writes(writes)) = theirs { writes.clone() } else { Vec::new() };
        let merged = match self.rule {
            Rule::Unite => row::united(&ours, theirs),
            Rule::Merge | Rule::Replace => row::merged(&ours, self.we_know, theirs, self.they_know),
        };
        let merged =
            merged.ok_or_else(|| invalid("a state transfer page omits a value that this node lacks"))?;
        match entries::shown(kind, ours.first(), merged.first()) {
            None => {}
            Some(gone @ (OpKind::Remove | OpKind::Clear)) => note(changes, kind, key, sub, gone),
            Some(_) => note(changes, kind, key, sub, kind.usual_op()),
        }
        if kind == Kind::Heads {
            into.heads = merged.iter().map(|write| write.dot).collect();
        }
        let Some(Write { dot, .. }) = merged.first().cloned() else { return Ok(()) };
        let mut rows = StagedRows::new(&into.shared, &mut into.staging, kind, key);
        let row = row::encode(&mut rows, merged);
        apply::replace(&mut rows, kind, sub, None, row, dot)?;
        Ok(())
    }

    fn text(
        &self,
        into: &mut Generation,
        changes: &mut Changes,
        key: &Key,
        is_ours: bool,
        theirs: Option<&Content>,
    ) -> Result<(), CoreError> {
        let view = View::new(self.access, Kind::Doc, key);
        let ours = is_ours.then_some::<&dyn Rows>(&view);
        let theirs = if let Some(Content::Text(theirs)) = theirs { Some(theirs) } else { None };
        // The last writer is not known.
        let last: Option<Dot> = into.heads.first().copied();
        let last = last.ok_or_else(|| invalid("a state transfer page has rows that no batch wrote"))?;
        let mut rows = StagedRows::new(&into.shared, &mut into.staging, Kind::Doc, key);
        let alone = theirs.is_none().then(|| Union::alone(ours)).transpose()?;
        let adds = match alone.as_ref().or(self.unions.get(key)) {
            Some(ahead) if ahead.write(ours, &mut rows, key, last)? => ahead.adds,
            _ => {
                let union = Union::of(ours, theirs.cloned().unwrap_or_default())?;
                if !union.write(ours, &mut rows, key, last)? {
                    return Err(invalid("a text changed while it was being merged"));
                }
                union.adds
            }
        };
        if adds || !is_ours {
            changes.add(Kind::Doc, key, None, OpKind::Edit);
        }
        Ok(())
    }
}

fn note(changes: &mut Changes, kind: Kind, key: &Key, sub: &[u8], change: OpKind) {
    if kind != Kind::Heads {
        let row = Bytes::copy_from_slice(sub.get(1..).unwrap_or_default());
        changes.add(kind, key, Some(&row), change);
    }
}
