//! What happens in a run. Random faults rarely line up as the hardest cases need, so those have [scripts](super::scripts).

use super::{load, random, scripts};
use crate::world::World;
use numax_claims::VoterList;
use rand::rngs::ChaCha8Rng;

/// What happens in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Story {
    /// Turns of every kind, among random faults of every kind.
    Random,
    /// The same turns without a fault, and one that runs for 20 s. No session may be taken over.
    Calm,
    /// Clients on all nodes keep locking one name. None may be refused, and each node must get its share.
    Crowd,
    /// A holder is killed, frozen or cut off. Its names must be free within 10 s.
    Failover,
    /// A busy holder loses its links every few seconds.
    Flapping,
    /// A voter is cut off while another node keeps locking. It must take nothing over when it returns.
    ReturningVoter,
    /// All nodes are restored from snapshots that were taken under load, one after another.
    RestoredCluster,
    /// Two turns take two names in opposite orders on two nodes. At least one is refused, and both names become free.
    OppositeOrders,
    /// A holder that is cut off proposes a batch, and reads it. It returns after the takeover.
    ReturningHolder,
    /// Only one other node gets a proposal. The holder dies after its turn has timed out.
    StrandedProposal,
    /// The holder can no longer send while a ballot is open, and runs further turns. A voter without its proposals takes over.
    OneWay,
    /// A turn loses its first name while it waits for the second.
    LostName,
    /// Three nodes take over at once. One of them loses power, and the holder returns in the middle.
    Takers,
    /// The holder loses power while its proposal waits for a sync.
    PowerCut,
    /// Just after a confirmation, the holder loses its disk and all other nodes lose power.
    Blackout,
    /// The holder's disk fills up, before a proposal and after one.
    FullDisk,
    /// A snapshot brings a void proposal back after its number was used again.
    RestoredHolder,
    /// The holder is retired while the only node with its proposal is cut off.
    RetiredHolder,
    /// The holder stops cleanly, first without an undecided turn and then with one.
    CleanStop,
    /// The holder loses its disk when the voters have only some parts of a proposal.
    LargeTurn,
    /// A sweep and a clean-up run while the turn that has stored a file is undecided.
    Files,
}

impl Story {
    /// All stories, with their names in reports.
    pub const ALL: [(&str, Self); 21] = [
        ("random", Self::Random),
        ("calm", Self::Calm),
        ("crowd", Self::Crowd),
        ("failover", Self::Failover),
        ("flapping", Self::Flapping),
        ("returning-voter", Self::ReturningVoter),
        ("restored-cluster", Self::RestoredCluster),
        ("opposite-orders", Self::OppositeOrders),
        ("returning-holder", Self::ReturningHolder),
        ("stranded-proposal", Self::StrandedProposal),
        ("one-way", Self::OneWay),
        ("lost-name", Self::LostName),
        ("takers", Self::Takers),
        ("power-cut", Self::PowerCut),
        ("blackout", Self::Blackout),
        ("full-disk", Self::FullDisk),
        ("restored-holder", Self::RestoredHolder),
        ("retired-holder", Self::RetiredHolder),
        ("clean-stop", Self::CleanStop),
        ("large-turn", Self::LargeTurn),
        ("files", Self::Files),
    ];

    /// Tells the story in a cluster whose voters all vote. Returns the list that all nodes are to have in the end.
    pub(super) fn tell(self, world: &mut World<'_>, voters: VoterList, rng: &mut ChaCha8Rng) -> VoterList {
        match self {
            Self::Random => return random::tell(world, voters, rng),
            Self::Calm => random::calm(world, rng),
            Self::Crowd => load::crowd(world),
            Self::Failover => load::failover(world, rng),
            Self::Flapping => load::flapping(world, rng),
            Self::ReturningVoter => load::returning_voter(world),
            Self::RestoredCluster => load::restored_cluster(world, rng),
            Self::OppositeOrders => scripts::opposite_orders(world),
            Self::ReturningHolder => scripts::returning_holder(world),
            Self::StrandedProposal => scripts::stranded_proposal(world),
            Self::OneWay => scripts::one_way(world),
            Self::LostName => scripts::lost_name(world),
            Self::Takers => scripts::takers(world, rng),
            Self::PowerCut => scripts::power_cut(world),
            Self::Blackout => scripts::blackout(world),
            Self::FullDisk => scripts::full_disk(world),
            Self::RestoredHolder => scripts::restored_holder(world),
            Self::RetiredHolder => scripts::retired_holder(world),
            Self::CleanStop => scripts::clean_stop(world),
            Self::LargeTurn => scripts::large_turn(world),
            Self::Files => scripts::files(world),
        }
        voters
    }
}
