//! `numax:runtime/live`. The calls only record a plan, which the server carries out after the response.

use super::bindings::host::expiring;
use super::bindings::host::live::Host;
use super::{Answer, family, pattern};
use crate::session::live::Edit;
use crate::session::reads::Names;
use crate::session::{self, Cost, Session, fits};
use numax_crdt::limits::MAX_KEY;
use numax_crdt::{Kind, Position};
use numax_policy::Capability;

/// Bytes of an editor's name.
const MAX_NAME: usize = 1 << 10;

impl Host for Session {
    async fn follow(&mut self, family: String, keys: String, news: bool) -> Answer<()> {
        let kind = self::family(&family)?;
        let keys = pattern(&keys)?;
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
        let document = self.authorise_read(Kind::Doc, &key)?;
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
        self.authorise_read(kind, &key)?;
        fits("entry", entry.as_ref().map_or(0, String::len), MAX_KEY)?;
        self.live.check(|_| ())?;
        if kind == Kind::EXPIRING {
            // Only a read finds the deadline.
            return expiring::Host::get(self, key).await.map(drop);
        }
        let entry = entry.and_then(|entry| match kind {
            Kind::List => Some(entry.parse::<Position>().ok()?.bytes().to_vec()),
            _ => Some(entry.into_bytes()),
        });
        let entries = entry.as_ref().map_or(Names::ALL, Names::one);
        self.live.record(|reads| reads.add(kind, Names::one(&key), entries));
        Ok(())
    }
}
