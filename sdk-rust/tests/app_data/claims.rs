use crate::{MINUTE, cluster, noon};
use numax::test::Node;
use numax::{Error, Result, claims};

fn claim(node: &Node, owner: &str) -> Result<bool> {
    node.turn(|| claims::claim("name", owner))
}

fn owner(node: &Node) -> Option<String> {
    node.turn(|| claims::owner("name")).unwrap()
}

#[test]
fn only_the_majority_can_claim() {
    let [a, b, c] = cluster();
    c.cut(&a);
    c.cut(&b);
    assert!(matches!(claim(&c, "eve"), Err(Error::Unavailable(_))));
    assert_eq!((claim(&a, "ada"), owner(&c)), (Ok(true), None));

    // The majority moves, and takes the claim along.
    b.cut(&a);
    b.sync(&c);
    assert_eq!((claim(&c, "eve"), claim(&a, "eve")), (Ok(false), Ok(false)));
    assert!(matches!(claim(&a, "ada"), Err(Error::Unavailable(_))));

    // A release counts once the majority has it.
    assert_eq!(a.turn(|| claims::release("name", "ada")), Ok(true));
    assert_eq!(claim(&c, "eve"), Ok(false));
    a.sync(&b);
    assert_eq!((claim(&c, "eve"), owner(&a)), (Ok(true), Some("eve".into())));
}

#[test]
fn concurrent_claims_have_one_winner() {
    let [node] = cluster();
    assert_eq!(node.concurrently(4, |n| claim(&node, &n.to_string()).unwrap()), [true, false, false, false]);
}

#[test]
fn a_claim_with_a_ttl_follows_the_clock() {
    let [node] = cluster();
    assert_eq!(claims::claim_with_ttl("name", "ada", MINUTE), Ok(true));
    assert_eq!(claim(&node, "eve"), Ok(false));
    node.at(noon() + MINUTE);
    assert_eq!((owner(&node), claim(&node, "eve")), (None, Ok(true)));
}
