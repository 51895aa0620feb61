//! The state machine: events to effects. Each module below adds one concern to it, and only they see its fields.

mod dial;
mod spread;
mod watch;

pub use self::dial::ReconnectDelays;
use self::spread::Link;
use self::watch::Asked;
use crate::table::{Table, Taken};
use crate::{Accuser, Effect, Event, Life, Member, Message, Millis, Profile, Report, Says, State, Update};
use numax_crdt::NodeId;
use rand::rngs::ChaCha8Rng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The mean time between two questions to neighbours, and between two looks at links that are missing.
const WATCH_MS: u64 = 1_000;

/// The mean time between two comparisons with random neighbours. They find what broken links have lost.
const COMPARE_MS: u64 = 10_000;

/// Who is called later than promised by more than this did not run, and heard nobody.
const LATE_MS: u64 = 200;

/// The same thing is reported, and another process under our id is answered, once in so many milliseconds.
const AGAIN_MS: u64 = 60_000;

/// How far ahead of this node's clock a life may have begun: a thousand years. The bound moves with the time, so that there is
/// soon a life above any that a liar names.
const AHEAD_MS: u64 = 1_000 * 365 * 86_400_000;

/// Membership, as one node sees it.
#[derive(Debug)]
pub struct Swim {
    node: NodeId,
    /// When this process began, by its own clock.
    began: u64,
    life: Life,
    profile: Arc<Profile>,
    leaving: bool,
    table: Table,
    /// With whom there should be links, and since when.
    neighbours: BTreeMap<NodeId, Millis>,
    links: BTreeMap<NodeId, Link>,
    asked: BTreeMap<NodeId, Asked>,
    /// The last number of a question.
    questions: u64,
    /// Zero when we are well. Grows when neighbours do not answer, when we are accused, and when we stood still: then the
    /// fault may be ours, and others get more time.
    unwell: u64,
    /// Addresses to try, and who was found there.
    contacts: BTreeMap<String, Option<NodeId>>,
    /// Who is not dialled, and until when.
    backed_off: BTreeMap<NodeId, Millis>,
    /// Members came or went since neighbours were chosen.
    moved: bool,
    /// When we last outdid another process under our id.
    outdid: Option<Millis>,
    reported: BTreeMap<Report, Millis>,
    rng: ChaCha8Rng,
    now: Millis,
    wake: Millis,
    next_flush: Millis,
    next_watch: Millis,
    next_compare: Millis,
    next_seek: Millis,
    reconnect: Option<ReconnectDelays>,
    /// With `reconnect`: the current delay in milliseconds, or 0 before the first attempt.
    reconnect_delay_ms: u64,
}

impl Swim {
    /// A node whose process began `began` milliseconds after 1970. All its randomness comes from `seed`. Its first event
    /// should be [`Event::Contacts`], or a timer.
    #[must_use]
    pub fn new(node: NodeId, began: u64, profile: Profile, seed: u64) -> Self {
        Self {
            node,
            began,
            life: Life { began, renewed: 0 },
            table: Table::new(profile.listens()),
            profile: Arc::new(profile),
            leaving: false,
            neighbours: BTreeMap::new(),
            links: BTreeMap::new(),
            asked: BTreeMap::new(),
            questions: 0,
            unwell: 0,
            contacts: BTreeMap::new(),
            backed_off: BTreeMap::new(),
            moved: false,
            outdid: None,
            reported: BTreeMap::new(),
            rng: ChaCha8Rng::seed_from_u64(seed),
            now: Millis(0),
            wake: Millis::NEVER,
            next_flush: Millis::NEVER,
            next_watch: Millis(0),
            next_compare: Millis(0),
            next_seek: Millis(0),
            reconnect: None,
            reconnect_delay_ms: 0,
        }
    }

    /// When [`Event::Timer`] is wanted. May change with every event.
    #[must_use]
    pub fn wake(&self) -> Millis {
        self.wake
    }

    /// What this node says of itself.
    #[must_use]
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// How many other members count as living.
    #[must_use]
    pub fn count_living(&self) -> usize {
        self.table.count_living()
    }

    /// The other members, by id: those that live, and those that were there in the last day.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        self.table.iter()
    }

    /// What is known of one of them.
    #[must_use]
    pub fn member(&self, node: NodeId) -> Option<&Member> {
        self.table.get(node)
    }

    /// Whether there are links with exactly the living members.
    #[must_use]
    pub fn is_linked_with_all(&self) -> bool {
        self.table.living().map(|(node, _)| node).eq(self.links.keys().copied())
    }

    /// Takes an event at a time that never goes back, and appends what is to be done.
    pub fn step(&mut self, now: Millis, event: Event, fx: &mut Vec<Effect>) {
        self.now = self.now.max(now);
        self.notice_a_stall();
        match event {
            Event::Contacts(contacts) => self.take_contacts(contacts, fx),
            Event::BackOff { peer, until } => _ = self.backed_off.insert(peer, until),
            Event::Found { address, peer } => {
                self.contacts.entry(address).and_modify(|found| *found = Some(peer));
            }
            Event::LinkUp { peer, dialed } => self.link_up(peer, dialed, fx),
            Event::LinkDown { peer } => {
                self.links.remove(&peer);
                self.asked.remove(&peer);
                self.reset_reconnect_delay();
                let lives = self.table.get(peer).is_some_and(|member| member.state().lives());
                if lives && self.neighbours.contains_key(&peer) {
                    self.ask(peer, fx);
                }
            }
            Event::Message { peer, message } => self.message(peer, message, fx),
            Event::Heard { peer } => self.heard(peer),
            Event::Profile(profile) => {
                self.moved |= self.profile.listens() != profile.listens();
                self.table.listens = profile.listens();
                self.profile = Arc::new(profile);
                self.renew(self.life);
            }
            Event::Timer => {}
            Event::Leave => {
                self.leaving = true;
                self.news(self.node, false, None);
                self.flush_all(fx);
            }
        }
        if self.wake <= self.now || self.wake == Millis::NEVER {
            self.run_timers(fx);
        }
    }

    /// We were to be called at a certain time. If it is much later, this process did not run, and answers may wait to be
    /// read: everybody gets that time back.
    fn notice_a_stall(&mut self) {
        let late = self.now.since(self.wake);
        if late > LATE_MS {
            self.feel_worse();
            self.table.stood_still(late);
            self.asked.values_mut().for_each(|asked| asked.due = asked.due.plus(late));
            self.wake = self.now;
        }
    }

    fn link_up(&mut self, peer: NodeId, dialed: bool, fx: &mut Vec<Effect>) {
        self.links.insert(peer, Link::new(self.now, dialed));
        self.asked.remove(&peer);
        self.backed_off.remove(&peer);
        self.table.reached(peer);
        if dialed {
            self.compare_all(peer, fx);
        }
    }

    fn message(&mut self, peer: NodeId, message: Message, fx: &mut Vec<Effect>) {
        if !self.links.contains_key(&peer) {
            return;
        }
        self.heard(peer);
        match message {
            Message::Ping(id) => fx.push(Effect::Send { peer, message: Message::Pong(id) }),
            Message::Pong(id) => self.answered(peer, id),
            Message::Updates(updates) => {
                updates.iter().for_each(|update| self.receive_update(peer, update, fx))
            }
            Message::Digest { parts, answer } => self.compared(peer, &parts, answer, fx),
        }
    }

    fn receive_update(&mut self, peer: NodeId, update: &Update, fx: &mut Vec<Effect>) {
        if update.life.began.saturating_sub(self.began) > self.now.plus(AHEAD_MS).0 {
            return;
        }
        if update.node == self.node {
            return self.receive_own_update(update, fx);
        }
        let before = self.table.get(update.node).map(Member::state);
        let other_profile = match (&update.says, self.table.get(update.node)) {
            (Says::Alive(profile), Some(member)) => **profile != *member.profile(),
            _ => false,
        };
        let taken = self.table.take(self.now, Accuser::from(peer), Accuser::from(self.node), update);
        let knows = self.table.nothing_to_add(update).then_some(peer);
        match taken {
            Taken::News => {
                self.news(update.node, matches!(update.says, Says::Alive(_)), knows);
                // With another profile it is as good as a new member.
                self.changed(update.node, before.filter(|_| !other_profile), fx);
                match self.table.get(update.node).map(Member::state) {
                    Some(State::Suspect) if self.neighbours.contains_key(&update.node) => {
                        self.ask(update.node, fx);
                    }
                    // It has just spoken, if by way of others: an older question needs no answer any more.
                    Some(State::Alive) => {
                        self.asked.remove(&update.node);
                        self.heard(update.node);
                    }
                    _ => {}
                }
            }
            Taken::Wrong => self.owe(peer, update.node, false),
            Taken::Old => {
                if knows.is_some() {
                    self.spare(peer, update.node);
                }
            }
            Taken::Full => self.report(Report::Full, fx),
        }
    }

    /// Whatever is said of us, we know better.
    fn receive_own_update(&mut self, update: &Update, fx: &mut Vec<Effect>) {
        let accused = !matches!(update.says, Says::Alive(_));
        if self.leaving || update.life < self.life || (update.life == self.life && !accused) {
            return;
        }
        if update.life > self.life {
            // The process before us, whose clock was ahead; or another one beside us, and then we would outdo each other
            // for ever.
            if self.outdid.is_some_and(|before| self.now.since(before) < AGAIN_MS) {
                return self.report(Report::Twin, fx);
            }
            self.outdid = Some(self.now);
        }
        if accused {
            self.feel_worse();
        }
        self.renew(update.life);
    }

    /// Begins a life above this one, and tells everybody.
    fn renew(&mut self, above: Life) {
        self.life = above.next();
        self.news(self.node, true, None);
    }

    /// Says so if the state of a member is not what it was.
    fn changed(&mut self, node: NodeId, before: Option<State>, fx: &mut Vec<Effect>) {
        let Some(state) = self.table.get(node).map(Member::state) else { return };
        if before != Some(state) {
            self.moved |= before.is_some_and(State::lives) != state.lives();
            fx.push(Effect::Changed { node, state });
        }
    }

    fn report(&mut self, report: Report, fx: &mut Vec<Effect>) {
        let before = self.reported.get(&report);
        if before.is_none_or(|before| self.now.since(*before) >= AGAIN_MS) {
            self.reported.insert(report, self.now);
            fx.push(Effect::Report(report));
        }
    }

    fn run_timers(&mut self, fx: &mut Vec<Effect>) {
        let now = self.now;
        if self.leaving {
            self.wake = Millis::NEVER;
            return;
        }
        self.accuse_silent(fx);
        for node in self.table.judge(now) {
            self.news(node, false, None);
            self.changed(node, Some(State::Suspect), fx);
        }
        if std::mem::take(&mut self.moved) {
            self.choose_neighbours();
            self.link_neighbours(fx);
        }
        if self.next_watch <= now {
            self.next_watch = self.about(WATCH_MS);
            self.watch(fx);
            self.let_go(fx);
        }
        if self.next_compare <= now {
            self.next_compare = self.about(COMPARE_MS);
            let linked: Vec<NodeId> = self.links.keys().copied().collect();
            if let Some(peer) = self.one_of(&linked) {
                self.compare_all(peer, fx);
            }
        }
        if self.next_seek <= now {
            self.seek(fx);
        }
        if self.next_flush <= now {
            self.flush_all(fx);
        }
        let due = self.asked.values().map(|asked| asked.due).min().unwrap_or(Millis::NEVER);
        let regular = self.next_watch.min(self.next_compare).min(self.next_seek);
        self.wake = regular.min(self.next_flush).min(due).min(self.table.next_verdict());
    }

    fn one_of(&mut self, nodes: &[NodeId]) -> Option<NodeId> {
        let at = if nodes.is_empty() { 0 } else { self.rng.random_range(0..nodes.len()) };
        nodes.get(at).copied()
    }

    /// After about so many milliseconds: up to a fifth sooner or later, so that nodes do not fall into step.
    fn about(&mut self, ms: u64) -> Millis {
        self.now.plus(ms - ms / 5 + self.rng.random_range(0..=2 * (ms / 5)))
    }
}
