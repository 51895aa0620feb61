//! The members that a node knows, and what it believes of them.

use crate::rings::name;
use crate::{Accuser, Life, MAX_ACCUSERS, MAX_PARTS, Millis, Profile, Says, Update};
use numax_crdt::{NodeId, mix};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Members that a node takes, those included that are gone: some 10 MB with the greatest profiles.
pub const MAX_MEMBERS: usize = 10_000;

/// How long a member that is accused by all who count has to object, in milliseconds: longer than a process stands still
/// now and then, and its word needs to come round through a bad network.
const OBJECT_MS: u64 = 6_000;

/// How many times longer it has when a single neighbour accuses it.
const DOUBT: u64 = 6;

/// How long a member has to object from when the first suspicion was heard here, if another node has already judged.
const JUDGED_MS: u64 = 2_000;

/// For how long a death is told as such. Later it is only a reason to ask: the member may be back where it is told.
const NEWS_MS: u64 = 5_000;

/// How long a member that is gone is remembered, and dialled now and then.
const REMEMBER_MS: u64 = 24 * 60 * 60 * 1_000;

/// The same in a table that is half full: those who are gone must not keep newcomers out.
const CROWDED_MS: u64 = 10 * 60 * 1_000;

/// After its second refuted accusation a node does not accuse that member for so long; after each further one about twice as long.
const BELIEVE_MS: u64 = 4_000;

/// What is believed of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum State {
    /// It is there.
    Alive,
    /// Somebody got no answer from it lately.
    Suspect,
    /// It did not object to that.
    Dead,
    /// It said goodbye.
    Left,
}

impl State {
    /// Whether it counts as there.
    #[must_use]
    pub fn lives(self) -> bool {
        self <= Self::Suspect
    }
}

/// What is known of a member.
#[derive(Clone, Debug)]
pub struct Member {
    life: Life,
    profile: Arc<Profile>,
    state: State,
    /// When that state began.
    since: Millis,
    /// Who accuses it, in order.
    accusers: Vec<Accuser>,
    /// When that ends, if it is suspect.
    verdict: Millis,
    /// How often it refuted us since we last reached it.
    refuted: u32,
    /// Until when we do not accuse it of ourselves.
    believed: Millis,
}

impl Member {
    /// Which life is spoken of.
    #[must_use]
    pub fn life(&self) -> Life {
        self.life
    }

    /// What it says of itself.
    #[must_use]
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// What is believed of it.
    #[must_use]
    pub fn state(&self) -> State {
        self.state
    }

    /// When it counts as dead, if it is suspect.
    fn verdict(&self) -> Option<Millis> {
        (self.state == State::Suspect).then_some(self.verdict)
    }

    fn become_state(&mut self, state: State, now: Millis) {
        (self.state, self.since) = (state, now);
        if state != State::Suspect {
            self.accusers = Vec::new();
        }
    }

    /// Adds accusers, and says whether any of them is new and counts.
    fn accuse(&mut self, accusers: &[Accuser]) -> bool {
        let before = self.accusers.len();
        for accuser in accusers {
            if self.accusers.len() < MAX_ACCUSERS
                && let Err(at) = self.accusers.binary_search(accuser)
            {
                self.accusers.insert(at, *accuser);
            }
        }
        self.accusers.len() > before
    }
}

/// What became of an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// It was news.
    News,
    /// It was known, or of no use.
    Old,
    /// Its sender takes a member for living that is gone as far as we know.
    Wrong,
    /// There is no room for another member.
    Full,
}

#[derive(Debug, Default)]
pub(crate) struct Table {
    members: BTreeMap<NodeId, Member>,
    /// How many of them count as living.
    living: usize,
    /// Those of them that are suspect, and perhaps some that were.
    suspects: BTreeSet<NodeId>,
    /// Whether the node whose table this is can be dialled.
    pub(crate) listens: bool,
}

impl Table {
    pub(crate) fn new(listens: bool) -> Self {
        Self { listens, ..Self::default() }
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<&Member> {
        self.members.get(&node)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.members.iter().map(|(node, member)| (*node, member))
    }

    pub(crate) fn living(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.iter().filter(|(_, member)| member.state.lives())
    }

    pub(crate) fn count_living(&self) -> usize {
        self.living
    }

    /// Takes what `from` says of a member, who is not this node.
    pub(crate) fn take(&mut self, now: Millis, from: Accuser, own: Accuser, update: &Update) -> Taken {
        let Some(member) = self.members.get_mut(&update.node) else {
            // A stranger that is gone is no news: else those that were forgotten would come back for ever.
            let Says::Alive(profile) = &update.says else { return Taken::Old };
            if self.members.len() >= MAX_MEMBERS {
                return Taken::Full;
            }
            self.members.insert(update.node, Member::new(update.life, profile.clone(), now));
            self.living += 1;
            return Taken::News;
        };
        if update.life < member.life {
            // The node may have restarted with its clock set back. Digests cover only the living, so nothing else would tell it.
            let is_back = matches!(update.says, Says::Alive(_)) && from == Accuser::from(update.node);
            return if is_back && !member.state.lives() { Taken::Wrong } else { Taken::Old };
        }
        let lived = member.state.lives();
        let taken = if update.life > member.life {
            let Says::Alive(profile) = &update.says else { return Taken::Old };
            if member.accusers.contains(&own) {
                member.refuted = member.refuted.saturating_add(1);
                let times = (1_u64 << member.refuted.min(8)) / 2 - 1;
                member.believed = now.plus(BELIEVE_MS * times);
            }
            (member.life, member.profile) = (update.life, profile.clone());
            member.become_state(State::Alive, now);
            Taken::News
        } else {
            match (&update.says, member.state) {
                (Says::Alive(_), State::Dead | State::Left) => Taken::Wrong,
                (Says::Alive(_), _) | (_, State::Left) => Taken::Old,
                (Says::Left, _) => {
                    member.become_state(State::Left, now);
                    Taken::News
                }
                (_, State::Dead) => Taken::Old,
                (Says::Suspect(accusers), _) => self.suspect(now, update.node, accusers),
                (Says::Dead, State::Alive) => self.suspect(now, update.node, &[from]),
                (Says::Dead, State::Suspect) => {
                    member.verdict = member.verdict.min(member.since.plus(JUDGED_MS));
                    Taken::Old
                }
            }
        };
        let lives = self.members.get(&update.node).is_some_and(|member| member.state.lives());
        self.living = self.living + usize::from(lives) - usize::from(lived);
        taken
    }

    fn suspect(&mut self, now: Millis, node: NodeId, accusers: &[Accuser]) -> Taken {
        let others = self.witnesses(node);
        let Some(member) = self.members.get_mut(&node) else { return Taken::Old };
        if member.state == State::Alive {
            member.become_state(State::Suspect, now);
            member.verdict = Millis::NEVER;
            self.suspects.insert(node);
        }
        if !member.accuse(accusers) {
            return Taken::Old;
        }
        let time = time_to_object(member.accusers.len(), others);
        member.verdict = member.verdict.min(member.since.plus(time));
        Taken::News
    }

    /// How many nodes, this one included, can have a link with a member and tell the others of it: counted as far as it matters.
    fn witnesses(&self, node: NodeId) -> usize {
        let others = self.living().filter(|(other, member)| *other != node && member.profile.listens());
        let listeners = usize::from(self.listens) + others.take(MAX_ACCUSERS).count();
        let listens = self.get(node).is_some_and(|member| member.profile.listens());
        if listens && listeners > 0 { self.living } else { listeners }
    }

    /// We got no answer from this member.
    pub(crate) fn accuse(&mut self, now: Millis, own: Accuser, node: NodeId) -> Taken {
        match self.members.get(&node) {
            Some(member) if member.state == State::Suspect => self.suspect(now, node, &[own]),
            Some(member) if member.state == State::Alive && member.believed <= now => {
                self.suspect(now, node, &[own])
            }
            _ => Taken::Old,
        }
    }

    /// We have a link with this member, or an answer.
    pub(crate) fn reached(&mut self, node: NodeId) {
        if let Some(member) = self.members.get_mut(&node) {
            (member.refuted, member.believed) = (0, Millis(0));
        }
    }

    /// Gives a suspect its whole time to object again.
    pub(crate) fn restart_suspicion(&mut self, now: Millis, node: NodeId) {
        if let Some(member) = self.members.get_mut(&node).filter(|member| member.state == State::Suspect) {
            member.verdict = member.verdict.plus(now.since(member.since));
            member.since = now;
        }
    }

    /// When the next suspicion ends.
    pub(crate) fn next_verdict(&self) -> Millis {
        let suspects = self.suspects.iter().filter_map(|node| self.members.get(node));
        suspects.filter_map(Member::verdict).min().unwrap_or(Millis::NEVER)
    }

    /// Those that did not object in time, and count as dead from now on.
    pub(crate) fn judge(&mut self, now: Millis) -> Vec<NodeId> {
        let mut dead = Vec::new();
        self.suspects.retain(|node| {
            let Some(member) = self.members.get_mut(node) else { return false };
            let verdict = member.verdict();
            if verdict.is_some_and(|verdict| verdict <= now) {
                member.become_state(State::Dead, now);
                dead.push(*node);
            }
            verdict.is_some_and(|verdict| verdict > now)
        });
        self.living -= dead.len();
        dead
    }

    /// For so many milliseconds we heard nobody, whoever may have objected.
    pub(crate) fn stood_still(&mut self, ms: u64) {
        for node in &self.suspects {
            if let Some(member) = self.members.get_mut(node).filter(|member| member.verdict().is_some()) {
                (member.since, member.verdict) = (member.since.plus(ms), member.verdict.plus(ms));
            }
        }
    }

    /// Forgets those that are gone for long, and names them.
    pub(crate) fn forget(&mut self, now: Millis) -> impl Iterator<Item = NodeId> {
        let remember = if self.members.len() > MAX_MEMBERS / 2 { CROWDED_MS } else { REMEMBER_MS };
        let long_gone = move |_: &NodeId, member: &mut Member| {
            !member.state.lives() && now.since(member.since) >= remember
        };
        self.members.extract_if(.., long_gone).map(|(node, _)| node)
    }

    /// Those that are gone and have an address that no living member has taken over; the last to go first.
    pub(crate) fn lost(&self, own: &Profile) -> Vec<NodeId> {
        if self.living == self.members.len() {
            return Vec::new();
        }
        let taken: BTreeSet<&String> =
            self.living().flat_map(|(_, member)| member.profile.addresses()).chain(own.addresses()).collect();
        let replaced = |member: &Member| member.profile.addresses().iter().all(|at| taken.contains(at));
        let mut lost: Vec<_> =
            self.iter().filter(|(_, member)| !member.state.lives() && !replaced(member)).collect();
        lost.sort_by_key(|(_, member)| std::cmp::Reverse(member.since));
        lost.into_iter().map(|(node, _)| node).collect()
    }

    /// What we say of a member. A life that the hearer may not know is introduced first.
    pub(crate) fn updates(&self, now: Millis, own: Accuser, node: NodeId, introduce: bool) -> Vec<Update> {
        let Some(member) = self.members.get(&node) else { return vec![] };
        let update = |says| Update { node, life: member.life, says };
        let alive = update(Says::Alive(member.profile.clone()));
        let says = match member.state {
            State::Alive => return vec![alive],
            State::Suspect => Says::Suspect(member.accusers.clone()),
            State::Dead if now.since(member.since) < NEWS_MS => Says::Dead,
            State::Dead => Says::Suspect(vec![own]),
            State::Left => Says::Left,
        };
        if introduce { vec![alive, update(says)] } else { vec![update(says)] }
    }

    /// Whether whoever says this knows all that we know of the member.
    pub(crate) fn nothing_to_add(&self, update: &Update) -> bool {
        self.members.get(&update.node).is_none_or(|member| match &update.says {
            _ if update.life != member.life => update.life > member.life,
            Says::Alive(_) => member.state == State::Alive,
            Says::Suspect(accusers) => {
                member.state == State::Suspect && member.accusers.iter().all(|one| accusers.contains(one))
            }
            Says::Dead => member.state <= State::Dead,
            Says::Left => true,
        })
    }
}

impl Member {
    fn new(life: Life, profile: Arc<Profile>, now: Millis) -> Self {
        Self {
            life,
            profile,
            state: State::Alive,
            since: now,
            accusers: vec![],
            verdict: Millis::NEVER,
            refuted: 0,
            believed: Millis(0),
        }
    }
}

/// How long a member has to object when it is accused by so many of so many who could. Each accuser
/// shortens it, the first ones most.
fn time_to_object(accusers: usize, others: usize) -> u64 {
    /// 1,000 ln(n + 1)
    const LN: [u64; MAX_ACCUSERS] = [0, 693, 1_099, 1_386];
    let ln = |confirmed: usize| LN.get(confirmed).or(LN.last()).copied().unwrap_or_default();
    let confirmed = ln(accusers.saturating_sub(1));
    let possible = ln(others.saturating_sub(1));
    let doubt = OBJECT_MS * (DOUBT - 1);
    OBJECT_MS + doubt - (doubt * confirmed.min(possible)).checked_div(possible).unwrap_or(doubt)
}

/// Digests of who lives, this node included: one for each of so many parts, a power of two.
pub(crate) fn digest(living: impl Iterator<Item = (NodeId, Life)>, parts: usize) -> Vec<u64> {
    let mut sums = vec![0_u64; parts];
    for (node, life) in living {
        if let Some(sum) = sums.get_mut(part(node, parts)) {
            *sum = sum.wrapping_add(mix(mix(name(node) ^ life.began).wrapping_add(u64::from(life.renewed))));
        }
    }
    sums
}

/// The part that a member belongs to.
pub(crate) fn part(node: NodeId, parts: usize) -> usize {
    usize::try_from(name(node) % parts.max(1) as u64).unwrap_or(0)
}

/// Into how many parts a table of so many living is divided: sixteen members in each.
pub(crate) fn parts(living: usize) -> usize {
    (living / 16 + 1).next_power_of_two().min(MAX_PARTS)
}
