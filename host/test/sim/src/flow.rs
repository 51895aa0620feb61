//! Guests that obey flow control and publish messages, and the checks of the invariants `flow` and `messages`.

use crate::ledger::{Messages, Process, Published};
use crate::world::World;
use bytes::Bytes;
use numax_cluster::Event;
use numax_crdt::{Dot, NodeId};
use numax_wire::MAX_PAYLOAD;

/// Modules that publish on each node.
const MODULES: u64 = 3;

/// In half of the runs, this turn publishes enough large messages to fill a link's window and slow its module.
const BURST_TURN: u64 = 20;
const BURST_MESSAGES: usize = 45;

impl World<'_> {
    /// Publishes the messages of a turn.
    pub(crate) fn publish_for(&mut self, node: usize, turn: u64) {
        self.publish(node, turn % MODULES, turn.to_string().into());
        if turn == BURST_TURN && self.plan.seed.is_multiple_of(2) {
            let payload = Bytes::from(vec![b'm'; MAX_PAYLOAD]);
            (0..BURST_MESSAGES).for_each(|_| self.publish(node, turn % MODULES, payload.clone()));
        }
    }

    fn publish(&mut self, node: usize, module: u64, payload: Bytes) {
        let (Some(machine), Some(life)) = (self.nodes.get(node), self.life_number(node)) else { return };
        let topic = self.messages.published.len().to_string();
        self.messages.published.push(Published {
            by: (node, life),
            node: machine.id,
            module,
            payload: payload.clone(),
            after_faults: self.quiet,
        });
        self.step(node, Event::Publish { module, topic, payload });
    }

    /// A message must arrive unchanged, at most once, and in the order of its module.
    pub(crate) fn delivered(&mut self, to: Process, from: (NodeId, u64), topic: &str, payload: &Bytes) {
        let Messages { published, delivered, recovered } = &mut self.messages;
        let index = topic.parse().unwrap_or(usize::MAX);
        let matches = |it: &&Published| (it.node, it.module) == from && it.payload == payload && it.by != to;
        let Some(message) = published.get(index).filter(matches) else {
            let detail = format!("node {} got a message {topic} that no other process published", to.0);
            return self.oracle.violation("messages", detail);
        };
        if let Some(last) =
            delivered.insert((to, message.by, message.module), index).filter(|last| *last >= index)
        {
            self.oracle.violation("messages", format!("node {} got message {index} after {last}", to.0));
        }
        recovered.extend(message.after_faults.then_some((message.by.0, to.0)));
        self.stats.delivered += 1;
    }

    /// Publishes on each node that has not reached all others since the faults ended. Returns one of those nodes.
    pub(crate) fn node_without_listeners(&mut self) -> Option<usize> {
        let running =
            (0..self.nodes.len()).filter(|node| self.plan.flow && self.life_number(*node).is_some());
        let reaches = |from, to| from == to || self.messages.recovered.contains(&(from, to));
        let unheard: Vec<usize> =
            running.clone().filter(|from| !running.clone().all(|to| reaches(*from, to))).collect();
        unheard.iter().for_each(|node| self.publish(*node, BURST_TURN % MODULES, Bytes::new()));
        unheard.first().copied()
    }

    /// A node must not acknowledge a batch that it has not applied. State transfers are exempt: they count from their first page.
    pub(crate) fn inspect_ack(&mut self, node: usize, last: Dot) {
        if self.plan.flow
            && !self.plan.has_oversized_batches()
            && self.oracle.facts(node).applied.get(&last.origin) < last.seq
        {
            self.oracle.violation("flow", format!("node {node} acknowledges {last}, which it lacks"));
        }
    }
}
