//! Which turns of a client may hold, or queue for, what all clients need: locks and documents.
//!
//! Those are given in order of arrival, so a client has one turn at a time in the queue of a name. And a turn that holds one must not
//! wait for a processor behind hundreds of its client's other calls, so holders have a line of their own, which is short.

use crate::cpu::CpuMeter;
use crate::fair::{ClientId, PerKey};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;

/// Holders of one client at a time: so many for each processor, and no fewer than the least.
const PER_PROCESSOR: usize = 2;
const LEAST: usize = 8;

/// The holders of a module.
#[derive(Debug)]
pub(crate) struct Holders {
    names: PerKey<(ClientId, String)>,
    clients: PerKey<ClientId>,
}

/// A turn is one of its client's holders until this is dropped.
#[derive(Debug)]
pub(crate) struct Holder {
    cpu: Arc<CpuMeter>,
    _permits: [Option<OwnedSemaphorePermit>; 2],
}

impl Holders {
    pub(crate) fn new(processors: usize) -> Holders {
        Holders { names: PerKey::new(1), clients: PerKey::new(LEAST.max(PER_PROCESSOR * processors)) }
    }

    /// Waits until a turn that holds nothing yet may ask for this name.
    pub(crate) async fn admit(&self, cpu: &Arc<CpuMeter>, name: &str) -> Holder {
        // In this order, or those that wait for one name would keep their client from all others.
        let name = self.names.acquire((cpu.client(), name.to_owned()), 1).await;
        let place = self.clients.acquire(cpu.client(), 1).await;
        cpu.set_holder(true);
        Holder { cpu: cpu.clone(), _permits: [name, place] }
    }
}

impl Drop for Holder {
    fn drop(&mut self) {
        self.cpu.set_holder(false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cpu::{Processors, Size};
    use std::task::{Context, Poll, Waker};

    fn poll<F: Future + Unpin>(future: &mut F) -> Poll<F::Output> {
        std::pin::pin!(tokio::task::unconstrained(future)).poll(&mut Context::from_waker(Waker::noop()))
    }

    fn meters(count: usize) -> Vec<Arc<CpuMeter>> {
        let processors = Arc::<Processors>::default();
        (0..count).map(|_| Arc::new(CpuMeter::new(None, processors.clone(), Arc::default()))).collect()
    }

    #[test]
    fn a_client_has_few_holders_and_those_that_wait_for_a_name_are_none() {
        let (holders, meters) = (Holders::new(1), meters(200));
        let names: Vec<_> = (0..200).map(|number| number.max(99).to_string()).collect();
        let mut all: Vec<_> =
            meters.iter().zip(&names).map(|(cpu, name)| Box::pin(holders.admit(cpu, name))).collect();
        let admitted: Vec<_> = all.iter_mut().map(poll).collect();
        let count = |some: &[Poll<Holder>]| some.iter().filter(|holder| holder.is_ready()).count();
        assert_eq!((count(&admitted[..100]), count(&admitted[100..])), (1, LEAST - 1));
    }

    #[tokio::test]
    async fn a_holder_does_not_wait_behind_its_clients_other_calls() {
        let meters = meters(1000);
        let _holder = Holders::new(1).admit(&meters[999], "lock").await;
        let mut waiting: Vec<_> = meters.iter().map(|cpu| Box::pin(cpu.elsewhere(Size::Small))).collect();
        let mut running = Vec::new();
        // In each round those that run end, and all others look whether it is their turn.
        for _ in 0..3 {
            running.clear();
            let mut is_last_served = false;
            waiting.retain_mut(|call| {
                running.push(poll(call));
                is_last_served = running.last().is_some_and(Poll::is_ready);
                !is_last_served
            });
            if is_last_served {
                return;
            }
        }
        panic!("{} calls are still ahead of it", waiting.len());
    }
}
