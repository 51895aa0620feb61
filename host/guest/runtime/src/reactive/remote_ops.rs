//! The operations of other nodes that a queued change stands for, as `remote-op-handler` gets them.

use numax_crdt::{NodeId, OpKind};
use numax_replica::{Applied, Change};

/// The last operation of one kind on a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RemoteOp {
    /// The name that `wit/changes.wit` gives the kind.
    pub(super) kind: &'static str,
    pub(super) node: Option<NodeId>,
}

/// The remote operations on one value, oldest first. It holds each kind once, which bounds its size.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct RemoteOps(Vec<RemoteOp>);

impl RemoteOps {
    /// The operations behind one of the changes in `applied`.
    pub(super) fn of(applied: &Applied, change: &Change) -> RemoteOps {
        match applied.dot {
            _ if !applied.remote => RemoteOps::default(),
            // A state transfer carries values, not operations.
            None => RemoteOps::unknown(),
            Some(dot) => {
                let node = Some(dot.origin.node);
                RemoteOps(change.ops.iter().map(|op| RemoteOp { kind: name(op), node }).collect())
            }
        }
    }

    /// For a value that may have changed in any way.
    pub(super) fn unknown() -> RemoteOps {
        RemoteOps(vec![RemoteOp { kind: "unknown", node: None }])
    }

    /// Appends `later` operations, which replace earlier ones of their kinds.
    pub(super) fn join(&mut self, later: RemoteOps) {
        self.0.retain(|earlier| later.iter().all(|op| op.kind != earlier.kind));
        self.0.extend(later.0);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &RemoteOp> {
        self.0.iter()
    }
}

fn name(op: OpKind) -> &'static str {
    match op {
        OpKind::Increment => "increment",
        OpKind::Decrement => "decrement",
        OpKind::Set => "set",
        OpKind::Add => "add",
        OpKind::Insert => "insert",
        OpKind::Edit => "edit",
        // Guests empty a register with `registers.remove`.
        OpKind::Remove | OpKind::Clear => "remove",
    }
}

#[cfg(test)]
mod tests {
    use super::super::mailbox::tests::letter;
    use super::*;

    #[test]
    fn each_kind_stays_once_at_its_last_place_and_a_local_write_hides_none() {
        let op = |kind, node| RemoteOp { kind, node: Some(NodeId([node; 32])) };
        let mut queued = letter("key", OpKind::Add);
        for ops in [vec![op("add", 1)], vec![op("remove", 1)], vec![op("add", 2)], vec![]] {
            let mut later = letter("key", OpKind::Add);
            (later.remote, later.remote_ops) = (!ops.is_empty(), RemoteOps(ops));
            queued.join(later);
        }
        assert_eq!(queued.remote_ops.0, [op("remove", 1), op("add", 2)]);
    }

    #[test]
    fn a_state_transfer_names_no_operation() {
        let mut change = letter("key", OpKind::Add).change;
        change.ops.insert(OpKind::Add);
        let (bytes, changes, missed) = Default::default();
        let transfer = Applied { position: 0, dot: None, bytes, remote: true, writer: None, changes, missed };
        assert_eq!(RemoteOps::of(&transfer, &change), RemoteOps::unknown());
    }
}
