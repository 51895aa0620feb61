//! The relay between the nodes of a soak test, which drops packets on demand.

use crate::random::Random;
use anyhow::Result;
use numax_relay::Relay;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// A relay whose thread runs until the process ends.
pub struct Network {
    relay: Relay,
    loss: Arc<Mutex<Loss>>,
}

/// The share of packets to drop, and the totals since the start.
#[derive(Clone, Copy, Default)]
pub struct Loss {
    percent: u64,
    pub received: u64,
    pub dropped: u64,
}

impl Network {
    /// Starts a relay that drops nothing yet.
    pub fn start(nodes: usize, mut random: Random) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let relay = runtime.block_on(Relay::start(nodes))?;
        std::thread::spawn(move || runtime.block_on(std::future::pending::<()>()));
        let network = Self { relay, loss: Arc::default() };
        let loss = network.loss.clone();
        network.relay.shape(move |_, _, _| {
            let mut loss = loss.lock();
            let is_dropped = random.up_to(99) < loss.percent;
            loss.received += 1;
            loss.dropped += u64::from(is_dropped);
            (!is_dropped).then_some(Duration::ZERO)
        });
        Ok(network)
    }

    /// Connects a node that listens on `real`. Returns the address that it must advertise.
    pub fn attach(&self, node: usize, real: SocketAddr) -> SocketAddr {
        self.relay.attach(node, Some(real));
        self.relay.addresses()[node]
    }

    /// Drops this share of the packets from now on.
    pub fn set_loss(&self, percent: u64) {
        self.loss.lock().percent = percent;
    }

    pub fn counts(&self) -> Loss {
        *self.loss.lock()
    }
}
