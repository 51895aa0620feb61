//! The problems that `numax status` shows about a node's cluster and its members.

use numax_api_types::Trouble;
use numax_api_types::format::counted;
use numax_crdt::NodeId;
use numax_peer_reports::{Inspector, advice_for_down, is_down};
use numax_runtime::{PeerState, PeerView};

/// Members beyond this number are only counted, so that they do not bury the other problems.
const MAX_NAMED: usize = 3;

/// The problem of an empty node that has not reached its cluster.
pub(crate) fn no_first_peer() -> Trouble {
    Trouble {
        what: "it has no data yet, and is not ready until it has met a peer".to_owned(),
        next: "start another member; the first node of a cluster needs no --peer".to_owned(),
    }
}

/// The problem of a node that its cluster has revoked.
pub(crate) fn revoked() -> Trouble {
    Trouble {
        what: "it is revoked, so it refuses replicated writes".to_owned(),
        next: "stop it; the machine can rejoin with a new datastore and `numax join`".to_owned(),
    }
}

/// The problem of values that a comparison has found to differ.
pub(crate) fn differing_values(inspector: &Inspector) -> Option<Trouble> {
    let differing = inspector.differing_values();
    (differing > 0).then(|| Trouble {
        what: format!("{} between nodes", counted(differing, "value differs", "values differ")),
        next: "`numax compare` shows the rows and what to do".to_owned(),
    })
}

/// One problem for each member that is down.
pub(crate) fn down(
    members: &[PeerView],
    own_name: &str,
    is_revoked: impl Fn(NodeId) -> bool,
) -> Vec<Trouble> {
    let is_replaced = |name: &str| {
        !name.is_empty()
            && (name == own_name || members.iter().any(|other| other.name == name && !is_down(other)))
    };
    let mut down: Vec<_> = members.iter().filter(|member| is_down(member)).collect();
    down.sort_by_key(|member| &member.name);
    let mut troubles = Vec::new();
    for member in down.iter().take(MAX_NAMED) {
        let id = member.id.short();
        let name = if member.name.is_empty() { &id } else { &member.name };
        let state = if member.state == PeerState::Left { "has stopped" } else { "does not respond" };
        troubles.push(match is_replaced(&member.name) {
            _ if is_revoked(member.id) => Trouble {
                what: format!("the member {name} is revoked, but not retired"),
                next: format!("run `numax retire {id}`"),
            },
            true => Trouble {
                what: format!("an earlier member named {name} {state}"),
                next: format!("if it was replaced, run `numax retire {id}`"),
            },
            false => Trouble { what: format!("the member {name} {state}"), next: advice_for_down(member.id) },
        });
    }
    if let more @ 1.. = down.len().saturating_sub(MAX_NAMED) {
        troubles.push(Trouble {
            what: format!("{} down", counted(more as u64, "more member is", "more members are")),
            next: "`numax peers` lists them; start them, or retire those that are lost".to_owned(),
        });
    }
    troubles
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reported(members: &[(&str, PeerState)]) -> Vec<String> {
        let member = |(number, (name, state)): (u8, &(&str, PeerState))| PeerView {
            id: NodeId([number; 32]),
            name: (*name).to_owned(),
            addresses: Vec::new(),
            facts: Default::default(),
            state: *state,
            rtt: None,
        };
        let members: Vec<_> = (1..).zip(members).map(member).collect();
        down(&members, "a", |_| false).into_iter().map(|trouble| trouble.what).collect()
    }

    #[test]
    fn a_replaced_member_is_told_from_its_namesake() {
        let members = [
            ("a", PeerState::Dead),
            ("b", PeerState::Left),
            ("b", PeerState::Alive),
            ("c", PeerState::Suspect),
        ];
        assert_eq!(
            reported(&members),
            ["an earlier member named a does not respond", "an earlier member named b has stopped"]
        );
    }

    #[test]
    fn many_members_are_counted() {
        let troubles = reported(&[("", PeerState::Dead); 5]);
        assert_eq!(troubles[2..], ["the member 03030303 does not respond", "2 more members are down"]);
    }
}
