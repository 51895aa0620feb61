//! What the vote on claims loses when a node is retired or revoked.

use numax_claims::{HeardNode, Status, VoterState};
use numax_crdt::NodeId;

const GUIDE: &str = "docs/guides/claims.md";

/// The effect of removing one node.
#[derive(Debug)]
pub struct VoteLoss {
    /// What holds once the node is gone, and what to do then.
    pub warning: String,
    /// Why the node should stay while it runs, and the steps that make its removal safe. `None` if a majority remains.
    pub refusal: Option<String>,
}

impl VoteLoss {
    /// `None` if the vote does not depend on the node. `status.heard` must not list nodes that are revoked.
    pub fn of(status: &Status, id: NodeId, name: &str) -> Option<Self> {
        let (own, others): (Vec<&HeardNode>, Vec<_>) = status.heard.iter().partition(|node| node.id == id);
        let state = own.first().map(|node| node.state);
        let list = Vec::from_iter(status.voters.iter().map(|(name, _)| name.as_str()));
        if list.is_empty() {
            return (state == Some(VoterState::OtherList)).then(|| Self {
                warning: format!(
                    "{name} is in a voter list that this node lacks; check `numax status` on a voter"
                ),
                refusal: Some(
                    "it has a voter list and this node has none; run the command on a voter".to_owned(),
                ),
            });
        }
        let has = |name: &str, state| others.iter().any(|node| node.name == name && node.state == state);
        let (voting, missing): (Vec<&str>, Vec<_>) =
            list.iter().partition(|name| has(name, VoterState::Voting));
        let needed = list.len() / 2 + 1;
        if !list.contains(&name) {
            let is_changing =
                voting.len() < needed && list.iter().any(|name| has(name, VoterState::CatchingUp));
            return (state.is_some() && is_changing).then(|| Self {
                warning: format!("the change of the voter list may not end without {name}; see {GUIDE}"),
                refusal: Some(
                    "it was a voter, and the change of the voter list has not ended. Restart it with the new list, and wait \
                     until `numax status` shows that a majority is reachable"
                        .to_owned(),
                ),
            });
        }
        // A new node with the same name votes once the old one is gone, if it can catch up with all others.
        let has_successor = has(name, VoterState::CatchingUp) && (state.is_none() || missing == [name]);
        if state == Some(VoterState::Replaced) || voting.contains(&name) || has_successor {
            return None;
        }
        let count = format!(
            "a claim needs {needed} of the voters ({}), and {} would remain",
            list.join(", "),
            voting.len()
        );
        if voting.len() >= needed {
            let warning = format!(
                "{name} is still in the voter list ({}), of which a claim needs {needed}.\nStart a new node under its name, or \
                 remove it from the list on every node.",
                list.join(", ")
            );
            return Some(Self { warning, refusal: None });
        }
        Some(Self {
            warning: format!(
                "claims fail without {name}: they need {needed} of the voters ({}).\nStart the missing voters ({}), or new nodes \
                 under their names.",
                list.join(", "),
                missing.join(", ")
            ),
            refusal: Some(format!(
                "it votes on claims, which would then fail:\n{count}.\n{}",
                steps(&list, &missing, name)
            )),
        })
    }
}

/// How to take `name` out of the list. Each change needs a majority of the list before it, so the other missing voters go first.
fn steps(list: &[&str], missing: &[&str], name: &str) -> String {
    let down = Vec::from_iter(missing.iter().copied().filter(|other| *other != name));
    let start = format!("Start or replace the voters that do not vote ({})", down.join(", "));
    if list.len() == 1 {
        return format!("Add another voter first, and then remove {name} from the list; see {GUIDE}");
    }
    if list.len() - down.len() <= list.len() / 2 {
        return start;
    }
    let mut text = if down.is_empty() { "First".to_owned() } else { format!("{start}.\nOr first") };
    text +=
        " change the voters. After each step, wait until `numax status`\nshows that a majority is reachable:";
    let mut list = list.to_vec();
    for (number, removed) in (1..).zip(down.into_iter().chain([name])) {
        list.retain(|voter| *voter != removed);
        text += &format!(
            "\n  {number}. restart every node, also {name}, with --voter {}",
            list.join(" --voter ")
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use VoterState::{CatchingUp, OtherList, Replaced, Unreachable, Voting};

    use super::*;

    /// Removes the node with the id 0, which is named `x`. A heard node's id is its index, plus 1 if `x` is lost.
    fn loss(list: &str, is_lost: bool, heard: &[(&str, VoterState)]) -> Option<VoteLoss> {
        let node = |(id, (name, state)): (u8, &(&str, VoterState))| HeardNode {
            id: NodeId([id; 32]),
            name: (*name).to_owned(),
            state: *state,
        };
        let voters = list.split_whitespace().map(|name| (name.to_owned(), Unreachable)).collect();
        let heard = (u8::from(is_lost)..).zip(heard).map(node).collect();
        VoteLoss::of(&Status { voters, heard, ..Status::default() }, NodeId([0; 32]), "x")
    }

    #[test]
    fn a_node_that_the_vote_does_not_need_costs_nothing() {
        assert!(loss("a", false, &[("x", Replaced), ("a", Voting)]).is_none());
        assert!(loss("a b x", false, &[("x", Replaced), ("a", Voting)]).is_none());
        assert!(loss("a x", false, &[("x", Voting), ("x", CatchingUp), ("a", Voting)]).is_none());
        assert!(loss("a b x", true, &[("x", Voting)]).is_none());
        assert!(loss("", true, &[("a", OtherList)]).is_none());
        let spare = loss("a b x", false, &[("x", Voting), ("a", Voting), ("b", Voting)]).unwrap();
        assert!(spare.refusal.is_none() && spare.warning.contains("still in the voter list"));
    }

    #[test]
    fn a_refusal_gives_steps_that_keep_a_majority() {
        let refusal = |list, heard| loss(list, false, heard).unwrap().refusal.unwrap();
        let steps = refusal("a b x", &[("x", Voting), ("a", Voting)]);
        assert!(
            steps.ends_with("--voter a --voter x\n  2. restart every node, also x, with --voter a"),
            "{steps}"
        );
        assert!(refusal("a b x", &[("x", Voting)]).ends_with("do not vote (a, b)"));
        assert!(refusal("x", &[("x", Voting)]).contains("Add another voter"));
        assert!(refusal("a", &[("x", OtherList), ("a", CatchingUp)]).contains("has not ended"));
        assert!(refusal("", &[("x", OtherList)]).contains("on a voter"));
    }
}
