//! Fairness: the order in which nodes get a lock. No rule for safety depends on it.
//!
//! A node that waits tells the holder. With its release, the holder sends that line to all nodes in it, and puts itself last. The
//! first node claims at once, and takes the rest of the line over. So the nodes do not race, and no hand-over waits for a timer.

use numax_crdt::{Key, NodeId};

use super::{Locks, Stage};
use crate::message::Body;

/// The most nodes in a line. Further ones race for the lock.
const MAX_LINE: usize = 256;

/// The nodes that wait for a name, as far as this node knows.
#[derive(Debug, Default)]
pub(super) struct Line(Vec<NodeId>);

impl Line {
    pub(super) fn first(&self) -> Option<NodeId> {
        self.0.first().copied()
    }

    pub(super) fn join(&mut self, node: NodeId) {
        if !self.0.contains(&node) {
            self.0.push(node);
        }
    }

    pub(super) fn remove(&mut self, node: NodeId) {
        self.0.retain(|other| *other != node);
    }

    pub(super) fn skip_first(&mut self) {
        self.0.drain(..self.0.len().min(1));
    }
}

impl Locks {
    pub(super) fn node_waits(&mut self, key: &Key, node: NodeId) {
        match self.names.get_mut(key) {
            Some(name) if name.line.0.len() < MAX_LINE => name.line.join(node),
            Some(_) => {}
            // The node may be waiting for a claim that an earlier process has left.
            None => self.survey_soon(),
        }
    }

    pub(super) fn send_line(&mut self, key: &Key, line: &Line) {
        let own = self.node;
        for node in line.0.iter().filter(|node| **node != own) {
            self.send(Some(*node), Body::Next(key.clone(), line.0.clone()));
        }
    }

    /// Takes this node out of a line. If the others are waiting for its claim, it tells them.
    pub(super) fn leave_line(&mut self, key: &Key, line: &mut Line) {
        let was_first = line.first() == Some(self.node);
        line.remove(self.node);
        if was_first {
            self.send_line(key, line);
        }
    }

    pub(super) fn line_received(&mut self, key: &Key, mut nodes: Vec<NodeId>) {
        nodes.truncate(MAX_LINE);
        if !self.names.contains_key(key) {
            return self.leave_line(key, &mut Line(nodes));
        }
        self.with_name(key, |this, _, name| match name.stage {
            Stage::Waiting(_) => name.line = Line(nodes),
            // The release has overtaken the message.
            _ => nodes.into_iter().filter(|node| *node != this.node).for_each(|node| name.line.join(node)),
        });
    }
}
