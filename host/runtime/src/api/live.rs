//! `numax:runtime/live`. The calls only record a plan, which the server carries out after the response.

use super::bindings::host::live::Host;
use super::{Answer, family, pattern};
use crate::session::live::Edit;
use crate::session::{self, Cost, Session, fits};
use numax_crdt::Kind;
use numax_crdt::limits::MAX_KEY;
use numax_policy::Capability;

/// Bytes of an editor's name.
const MAX_NAME: usize = 1 << 10;

impl Host for Session {
    async fn follow(&mut self, family: String, keys: String, news: bool) -> Answer<()> {
        let (kind, keys) = (self::family(&family)?, pattern(&keys)?);
        self.listens(kind, &keys)?;
        let granted = self.grant().policy().access(kind).read.widest();
        self.live.add(|plan| {
            for granted in granted.iter().filter(|granted| granted.overlaps(&keys)) {
                let narrower = if granted.covers(&keys) { &keys } else { granted };
                plan.follow.insert((kind, narrower.clone()));
                plan.initial.extend((!news).then(|| (kind, narrower.clone())));
            }
        })
    }

    async fn edit(&mut self, key: String, write: bool, name: String) -> Answer<()> {
        let document = self.readable(Kind::Doc, &key)?;
        if write {
            self.authorise(Capability::Write(Kind::Doc.into()), &key, Cost::Free)?;
        }
        fits("name", name.len(), MAX_NAME)?;
        self.live.add(|plan| plan.edit = Some(Edit { key: document, write, name }))
    }

    async fn listen(&mut self, topics: String, send: bool) -> Answer<()> {
        let pattern = session::topics(&topics)?;
        self.authorise(Capability::Subscribe, &topics, Cost::Free)?;
        self.live.add(|plan| {
            plan.topics.insert(pattern);
            plan.send |= send;
        })
    }

    async fn recheck(&mut self, family: String, key: String, entry: Option<String>) -> Answer<()> {
        let kind = if family == "expiring" { Kind::EXPIRING } else { self::family(&family)? };
        let key = self.readable(kind, &key)?;
        fits("entry", entry.as_ref().map_or(0, String::len), MAX_KEY)?;
        self.live.add(|plan| plan.recheck.extend([(kind, key, entry)]))
    }
}
