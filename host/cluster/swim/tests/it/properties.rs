//! Properties over generated messages, arbitrary bytes, and hostile members.

use crate::world::id;
use bytes::Bytes;
use numax_crdt::NodeId;
use numax_swim::{
    Accuser, Effect, Event, Life, MAX_ACCUSERS, MAX_MEMBERS, Message, Millis, Profile, Says, State, Swim,
    Update,
};
use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use std::sync::Arc;

fn says() -> impl Strategy<Value = Says> {
    let addresses = vec("[a-z.]{0,20}:[0-9]{1,5}", 0..4);
    let profile = ("\\PC{0,20}", addresses, vec(any::<u8>(), 0..60));
    let alive = profile.prop_map(|(name, addresses, facts)| {
        Says::Alive(Arc::new(Profile::new(name, addresses, facts.into()).unwrap()))
    });
    let accusers = btree_set(any::<[u8; 4]>().prop_map(Accuser), 1..=MAX_ACCUSERS);
    let suspect = accusers.prop_map(|accusers| Says::Suspect(accusers.into_iter().collect()));
    prop_oneof![3 => alive, 3 => suspect, 1 => Just(Says::Dead), 1 => Just(Says::Left)]
}

/// Of few nodes and lives, so that updates meet.
fn update() -> impl Strategy<Value = Update> {
    let life = prop_oneof![
        4 => (0..2_u64, 0..3_u32),
        1 => (Just(u64::MAX), prop_oneof![Just(0), Just(u32::MAX)]),
        1 => any::<(u64, u32)>()
    ];
    (0..6_u8, life, says()).prop_map(|(node, (began, renewed), says)| Update {
        node: id(node),
        life: Life { began, renewed },
        says,
    })
}

fn message() -> impl Strategy<Value = Message> {
    prop_oneof![
        any::<u64>().prop_map(Message::Ping),
        (0..9_u64).prop_map(Message::Pong),
        vec(update(), 0..8).prop_map(Message::Updates),
        (0..5_u32, any::<u64>(), any::<bool>())
            .prop_map(|(parts, sum, answer)| Message::Digest { parts: vec![sum; 1 << parts], answer }),
    ]
}

fn event() -> impl Strategy<Value = Event> {
    let peer = || (1..6_u8).prop_map(id);
    prop_oneof![
        1 => vec("n[0-9]", 0..3).prop_map(Event::Contacts),
        1 => ("n[0-9]", peer()).prop_map(|(address, peer)| Event::Found { address, peer }),
        3 => (peer(), any::<bool>()).prop_map(|(peer, dialed)| Event::LinkUp { peer, dialed }),
        1 => peer().prop_map(|peer| Event::LinkDown { peer }),
        12 => (peer(), message()).prop_map(|(peer, message)| Event::Message { peer, message }),
        1 => peer().prop_map(|peer| Event::Heard { peer }),
        4 => Just(Event::Timer),
    ]
}

fn node() -> Swim {
    Swim::new(id(0), 1, Profile::new("us".into(), vec!["n0".into()], Bytes::new()).unwrap(), 1)
}

proptest! {
    #[test]
    fn messages_round_trip(message in message()) {
        prop_assert_eq!(Message::decode(message.encode()), Ok(message));
    }

    #[test]
    fn bytes_are_refused_or_the_only_ones_of_their_message(bytes in vec(any::<u8>(), 0..200)) {
        if let Ok(message) = Message::decode(bytes.clone().into()) {
            prop_assert_eq!(message.encode(), bytes);
        }
    }

    #[test]
    fn damaged_messages_never_panic(message in message(), at: prop::sample::Index, byte: u8, cut: bool) {
        let mut bytes = message.encode().to_vec();
        let at = at.index(bytes.len());
        if cut { bytes.truncate(at) } else { bytes[at] = byte }
        if let Ok(message) = Message::decode(bytes.clone().into()) {
            prop_assert_eq!(message.encode(), bytes);
        }
    }

    /// Whatever members say, a node goes on, sends to those it has links with, and repeats itself from a seed.
    #[test]
    fn no_story_confuses_a_node(events in vec((0..20_000_u64, event()), 1..80)) {
        let (mut node, mut twin) = (node(), node());
        let mut now = 0;
        let mut links = std::collections::BTreeSet::new();
        for (later, event) in events {
            now += later;
            match &event {
                Event::LinkUp { peer, .. } => { links.insert(*peer); }
                Event::LinkDown { peer } => { links.remove(peer); }
                _ => {}
            }
            let mut fx = vec![];
            let mut again = vec![];
            node.step(Millis(now), event.clone(), &mut fx);
            twin.step(Millis(now), event, &mut again);
            prop_assert_eq!(&fx, &again);
            prop_assert!(node.wake() > Millis(now));
            for effect in fx {
                if let Effect::Send { peer, message } = effect {
                    prop_assert!(links.contains(&peer));
                    prop_assert_eq!(Message::decode(message.encode()), Ok(message));
                }
            }
            let lives = node.members().filter(|(_, member)| member.state().lives()).count();
            prop_assert_eq!(node.count_living(), lives);
            prop_assert!(node.member(id(0)).is_none(), "a node is not among its own members");
        }
    }

    /// Two nodes that hear the same in different order agree in the end on who is there.
    #[test]
    fn the_order_of_updates_does_not_matter(updates in vec(update(), 0..12), swaps in vec(any::<prop::sample::Index>(), 12)) {
        let mut other = updates.clone();
        for (at, swap) in swaps.iter().enumerate().take(other.len()) {
            other.swap(at, swap.index(updates.len()));
        }
        // Every life is introduced first, as links do that keep their order.
        let introduced = |updates: &[Update]| {
            let profile = Arc::new(Profile::default());
            let mut all: Vec<Update> =
                updates.iter().map(|update| Update { says: Says::Alive(profile.clone()), ..update.clone() }).collect();
            all.extend_from_slice(updates);
            all
        };
        let [a, b] = [introduced(&updates), introduced(&other)].map(|updates| {
            let mut node = node();
            let mut step = |event| node.step(Millis(1), event, &mut vec![]);
            step(Event::LinkUp { peer: id(9), dialed: false });
            for update in updates {
                step(Event::Message { peer: id(9), message: Message::Updates(vec![update]) });
            }
            let view = |(node, member): (NodeId, &numax_swim::Member)| (node, member.life(), member.state());
            node.members().map(view).collect::<Vec<_>>()
        });
        prop_assert_eq!(a, b);
    }
}

#[test]
fn a_liar_cannot_fill_the_memory() {
    let mut node = node();
    let mut reports = vec![];
    let mut step = |now, event| {
        let mut fx = vec![];
        node.step(Millis(now), event, &mut fx);
        reports.extend(fx.into_iter().filter(|effect| matches!(effect, Effect::Report(_))));
    };
    step(1, Event::LinkUp { peer: id(9), dialed: false });
    let profile = Arc::new(Profile::default());
    for number in 0..MAX_MEMBERS as u32 + 500 {
        let mut member = [0; 32];
        member[4..8].copy_from_slice(&number.to_be_bytes());
        let says = Says::Alive(profile.clone());
        let updates = vec![Update { node: NodeId(member), life: Life::default(), says }];
        step(1, Event::Message { peer: id(9), message: Message::Updates(updates) });
    }
    assert_eq!(reports.len(), 1, "{reports:?}");
    assert_eq!(node.members().count(), MAX_MEMBERS);
    assert!(node.members().all(|(_, member)| member.state() == State::Alive));
}
