//! Claims return only through the vote. The command line's tests use real voters.

use std::cell::RefCell;

use numax_claims::rows;
use numax_crdt::Kind;
use numax_introspect::UndoOutcome::{AlreadyRestored, ChangedAgain, NotRestored, Restored};
use numax_undo::Claim;

use crate::node::{Node, Recorder, key, nodes, options, outcomes};

/// Writes the rows of a won claim without a deadline.
fn win(node: &Node, name: &str, owner: &str) {
    let id = [[1; 8], node.replica.now_ms().to_be_bytes()].concat();
    let attempt = [&[0, 0][..], &[1; 32], &[owner.len() as u8], owner.as_bytes()].concat();
    node.turn(|draft| {
        draft.named_put(Kind::CLAIMS, &key(name), &[&id[..], b"a"].concat(), attempt.into())?;
        draft.named_put(Kind::CLAIMS, &key(name), &[&id[..], b"m"].concat(), vec![0].into())
    });
}

fn release(node: &Node, name: &str, owner: &str) {
    assert!(node.turn(|draft| rows::release(draft, &key(name), owner)));
}

fn owner(node: &Node, name: &str) -> String {
    rows::won(&node.turn(|draft| rows::read(draft, &key(name))))
        .map(|claim| claim.owner.clone())
        .unwrap_or_default()
}

#[test]
fn earlier_owners_need_the_vote_and_a_failed_vote_can_be_repeated() {
    let [node] = nodes();
    let released = ["a-freed", "a-reused", "a-stolen", "a-taken"];
    released.into_iter().for_each(|name| win(&node, name, "ada"));
    let period = node.during(|| {
        released.into_iter().for_each(|name| release(&node, name, "ada"));
        win(&node, "a-stolen", "bot");
        win(&node, "a-new", "bot");
    });
    win(&node, "a-taken", "bob");
    win(&node, "a-reused", "bob");
    release(&node, "a-reused", "bob");
    let names = ["a-freed", "a-new", "a-reused", "a-stolen", "a-taken"];
    let expected = |outcomes: [_; 5]| Vec::from_iter(names.into_iter().zip(outcomes));

    assert_eq!(
        outcomes(&node.undo(&period)),
        expected([NotRestored, Restored, ChangedAgain, NotRestored, ChangedAgain])
    );
    assert_eq!(names.map(|name| owner(&node, name)), ["", "", "", "", "bob"]);

    let asked = RefCell::new(Vec::new());
    let voters = |claim: &Claim| {
        asked.borrow_mut().push(claim.clone());
        true
    };
    let mut host = Recorder { voters: Some(&voters), ..Recorder::default() };
    node.undo_with(&period, options("a"), &mut host).unwrap();
    assert_eq!(
        outcomes(&host.entries),
        expected([Restored, AlreadyRestored, ChangedAgain, Restored, ChangedAgain])
    );
    let claim = |name| Claim { key: key(name), owner: "ada".to_owned(), ttl_ms: None };
    assert_eq!(*asked.borrow(), [claim("a-freed"), claim("a-stolen")]);
}
