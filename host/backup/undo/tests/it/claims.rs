//! Claims return only through the vote. The command line's tests use real voters.

use numax_api_types::UndoOutcome::{AlreadyRestored, ChangedAgain, NotRestored, Restored};
use numax_claims::{Handover, rows};
use numax_crdt::Kind;
use numax_undo::{Claim, Options};

use crate::node::{Node, Recorder, key, nodes, options, outcomes, sync};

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

/// The owners of a key, separated by commas.
fn owner(node: &Node, name: &str) -> String {
    Vec::from_iter(rows::owners(&node.turn(|draft| rows::read(draft, &key(name))))).join(",")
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

    let unavailable = expected([NotRestored, Restored, ChangedAgain, NotRestored, ChangedAgain]);
    let mut preview = Recorder::default();
    node.undo_with(&period, Options { write: false, ..options("a") }, &mut preview).unwrap();
    assert_eq!(outcomes(&preview.entries), unavailable);
    assert_eq!(outcomes(&node.undo(&period)), unavailable);
    assert_eq!(names.map(|name| owner(&node, name)), ["", "", "", "bot", "bob"]);

    // The majority is lost during the vote, after the mark was written.
    let fails = |claim: &Claim| {
        assert_eq!(owner(&node, "a-stolen"), "ada");
        if claim.key == key("a-stolen") {
            win(&node, "a-stolen", "ada");
        }
        Err("too few voters".to_owned())
    };
    let mut host = Recorder { voters: Some(&fails), ..Recorder::default() };
    node.undo_with(&period, options("a"), &mut host).unwrap();
    assert_eq!(host.entries.last().unwrap().reason.as_deref(), Some("it stays with \"bot\": too few voters"));
    assert_eq!(names.map(|name| owner(&node, name)), ["", "", "", "bot", "bob"]);

    // An undo was killed during the vote.
    node.turn(|draft| Handover::begin(draft, &key("a-stolen"), "bot", "ada"));
    let wins = |claim: &Claim| {
        win(&node, str::from_utf8(claim.key.as_bytes()).unwrap(), &claim.owner);
        Ok(true)
    };
    let mut host = Recorder { voters: Some(&wins), ..Recorder::default() };
    node.undo_with(&period, options("a"), &mut host).unwrap();
    assert_eq!(
        outcomes(&host.entries),
        expected([Restored, AlreadyRestored, ChangedAgain, Restored, ChangedAgain])
    );
    assert_eq!(names.map(|name| owner(&node, name)), ["ada", "", "", "ada", "bob"]);
    assert_eq!(node.turn(|draft| rows::read(draft, &key("a-stolen"))).len(), 1);
}

#[test]
fn a_failed_vote_does_not_bring_back_a_claim_that_was_released_elsewhere() {
    for learns_during_the_vote in [true, false] {
        let [one, two] = nodes();
        win(&one, "a", "ada");
        let period = one.during(|| {
            release(&one, "a", "ada");
            win(&one, "a", "bot");
        });
        sync(&[&one, &two]);
        release(&two, "a", "bot");
        win(&two, "a", "eve");
        let fails = |_: &Claim| {
            if learns_during_the_vote {
                sync(&[&one, &two]);
            }
            Err("too few voters".to_owned())
        };
        one.undo_with(&period, options("a"), &mut Recorder { voters: Some(&fails), ..Recorder::default() })
            .unwrap();
        sync(&[&one, &two]);
        assert_eq!([owner(&one, "a"), owner(&two, "a")], ["eve"; 2]);
    }
}
