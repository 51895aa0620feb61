//! What calls cost the host, which no guest can see.

use super::page::within;
use crate::bindings::host::common::Range;
use crate::session::{ModuleGrant, Session};
use crate::{Allocation, Backend, Bus, Engine, EngineConfig, Runtime};
use numax_crdt::{Key, Kind, NodeId};
use numax_policy::Policy;
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_store::{MemDisk, MemGenerations};
use std::sync::Arc;

struct Alone(Replica, Bus);

#[async_trait::async_trait]
impl Backend for Alone {
    async fn replica(&self) -> Result<Replica, String> {
        Ok(self.0.clone())
    }

    async fn node_id(&self) -> Result<NodeId, String> {
        Ok(self.0.node())
    }

    fn bus(&self) -> &Bus {
        &self.1
    }
}

fn key(number: usize) -> Key {
    Key::new(format!("{number:04}")).unwrap()
}

/// A session that may read one of 3,000 registers of a kilobyte, none of which is in memory.
async fn session() -> Session {
    let mut config = ReplicaConfig::new("", NodeId([1; 32]));
    config.core.cache_rows = 0;
    let replica =
        Replica::open_on(config, Arc::new(MemDisk::new()), Arc::new(MemGenerations::new())).unwrap();
    let mut draft = Draft::new(replica.reader(), 0);
    draft.load_inline(true);
    (0..3000).for_each(|number| draft.register_set(&key(number), vec![0; 1000].into()).unwrap());
    replica.commit(draft.take()).await.unwrap();
    replica.view().unwrap();
    let engine = Engine::new(EngineConfig { allocation: Allocation::OnDemand, ..EngineConfig::default() });
    let policy = Policy::parse("[capabilities]\nregisters = ['2999']", "test").unwrap();
    let grant = Arc::new(ModuleGrant::new("test".to_owned(), policy, None));
    let cpu = Arc::new(crate::instance::CpuMeter::new(None, Arc::default(), Arc::default()));
    Session::new(grant, &Runtime::new(engine.unwrap(), Arc::new(Alone(replica, Bus::default()))), cpu)
}

#[tokio::test]
async fn a_listing_does_not_walk_over_what_the_module_may_not_read() {
    let all = Range {
        prefix: String::new(),
        after: None,
        before: None,
        backwards: false,
        limit: Default::default(),
    };
    let (mut session, mut read) = (session().await, 0);
    let listed = within(&mut session, &all, Some(Kind::Register.into()), |draft, range, limit| {
        let page = draft.keys(Kind::Register, range, limit)?;
        read += page.items.len();
        Ok(super::page::names(page, |key| key))
    });
    assert_eq!((listed.await.unwrap().0.len(), read), (1, 1));
}

#[tokio::test]
async fn a_turn_does_not_keep_all_that_it_has_read() {
    let (mut session, mut attempts) = (session().await, 0);
    for number in (0..400).chain([0]) {
        attempts = 0;
        let read = session.step(|draft| {
            attempts += 1;
            draft.register_get(&key(number))
        });
        read.await.unwrap().unwrap();
    }
    assert!(attempts > 1, "the first row was still there");
}
