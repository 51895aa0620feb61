//! The interfaces that hold no data: `cluster`, `module-info`, `events`, `messaging` and `changes`.
//!
//! Cron timers, messages and change feeds return `unavailable` after the policy check, as they did on the pre-release host.

use super::bindings::old::common::CrdtKind;
use super::bindings::old::{changes, cluster, events, messaging, module_info};
use super::bindings::{Answer, Failure};
use crate::api::bindings::host::cluster::{Peer, PeerState};
use crate::api::bindings::host::{self, info, timers};
use crate::instance::Data;
use crate::session::{Cost, Session, fits, topics};
use numax_crdt::Kind;
use numax_crdt::limits::MAX_KEY;
use numax_policy::prerelease::watched_kinds;
use numax_policy::{Capability, KeyPattern};
use wasmtime::component::Resource;
use wasmtime::{Result, bail};
use wasmtime_wasi::p2::DynPollable;

impl cluster::Host for Data {
    async fn self_id(&mut self) -> Answer<String> {
        Ok(info::Host::node(&mut self.session).await?)
    }

    async fn peers(&mut self) -> Answer<Vec<cluster::Peer>> {
        Ok(host::cluster::Host::peers(&mut self.session).await?.into_iter().map(peer).collect())
    }
}

fn peer(Peer { id, name, addresses, state, rtt_micros }: Peer) -> cluster::Peer {
    let state = match state {
        PeerState::Alive => cluster::PeerState::Alive,
        PeerState::Suspect => cluster::PeerState::Suspect,
        PeerState::Dead | PeerState::Left => cluster::PeerState::Dead,
    };
    cluster::Peer { id, name, address: addresses.into_iter().next().unwrap_or_default(), state, rtt_micros }
}

impl module_info::Host for Data {
    async fn id(&mut self) -> Result<String> {
        info::Host::name(&mut self.session).await
    }

    async fn grants(&mut self) -> Result<Vec<String>> {
        info::Host::grants(&mut self.session).await
    }
}

/// The families and keys that a watch covers. It is denied if the module may read none of them.
fn watched(session: &Session, kind: Option<CrdtKind>, prefix: &str) -> Answer<(Vec<Kind>, KeyPattern)> {
    fits("prefix", prefix.len(), MAX_KEY)?;
    let (kind, keys) = (kind.map(Kind::from), KeyPattern::below(prefix));
    let kinds = watched_kinds(session.grant().policy(), kind, &keys);
    if kinds.is_empty() {
        session.listens(kind.unwrap_or(Kind::Counter), &keys)?;
    }
    Ok((kinds, keys))
}

impl events::Host for Data {
    async fn every(&mut self, name: String, period_ms: u32) -> Answer<()> {
        Ok(timers::Host::every(&mut self.session, name, period_ms).await?)
    }

    async fn cron(&mut self, _name: String, _expression: String, _scope: events::Scope) -> Answer<()> {
        self.session.authorise(Capability::Time, "", Cost::Free)?;
        Err(Failure::NotImplemented("events.cron"))
    }

    async fn watch(&mut self, kind: Option<CrdtKind>, prefix: String) -> Answer<()> {
        let (kinds, keys) = watched(&self.session, kind, &prefix)?;
        Ok(kinds.into_iter().try_for_each(|kind| self.session.watch(kind, keys.clone()))?)
    }

    async fn subscribe(&mut self, topic: String) -> Answer<()> {
        topics(&topic)?;
        self.session.authorise(Capability::Subscribe, &topic, Cost::Free)?;
        Err(Failure::NotImplemented("events.subscribe"))
    }
}

impl messaging::Host for Data {
    async fn publish(&mut self, topic: String, payload: Vec<u8>) -> Answer<()> {
        let _held = self.session.hold_bytes(topic.len() + payload.len())?;
        // This was a commit point although it sent nothing.
        self.session.commit().await?;
        self.session.authorise(Capability::Publish, &topic, Cost::Free)?;
        Err(Failure::NotImplemented("messaging.publish"))
    }
}

impl changes::Host for Data {}

type Feed = Resource<changes::Feed>;

impl changes::HostFeed for Data {
    async fn open(&mut self, kind: Option<CrdtKind>, prefix: String, _since: Option<u64>) -> Answer<Feed> {
        watched(&self.session, kind, &prefix)?;
        Err(Failure::NotImplemented("changes.feed"))
    }

    async fn subscribe(&mut self, _this: Feed) -> Result<Resource<DynPollable>> {
        bail!("no feed is open")
    }

    async fn next(&mut self, _this: Feed) -> Answer<changes::News> {
        Err(Failure::NotImplemented("changes.feed"))
    }

    async fn drop(&mut self, _this: Feed) -> Result<()> {
        Ok(())
    }
}
