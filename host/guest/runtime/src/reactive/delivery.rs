//! The changes that a handler is being told of, until it has taken them or they are given up.
//!
//! They do not go back into the mailbox after a failure: that may overflow meanwhile, and would forget them and how often they were tried.

use super::mailbox::Letter;
use numax_crdt::{Key, Kind};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// Failures on the same change. Then it is dropped: a handler that cannot take one must not be kept from all others for ever.
pub(super) const MAX_ATTEMPTS: u32 = 3;

/// [Transient](Outcome::Transient) failures on the same change that are no attempts, and the pause after the first; it doubles. They are
/// few, since a handler can also bring them about by itself.
const MAX_PAUSES: u32 = 8;
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// After those a change lets the others pass: how often, and for how long at first. That doubles too, to 17 hours in all.
const MAX_DELAYS: u32 = 12;
const FIRST_DELAY: Duration = Duration::from_secs(15);

/// Changes that are postponed at a time. Further ones have only their attempts.
const MAX_POSTPONED: usize = 256;

/// How a call of the handler has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Handled,
    /// The node has failed, which says nothing against the changes.
    NodeFailed,
    /// The handler has failed after it was refused something that comes back, such as memory or a socket.
    Transient,
    Failed,
}

/// What has become of a change that holds up the others no more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Postponed(Duration),
    Dropped,
}

#[derive(Debug, Default)]
pub(super) struct Delivery {
    letters: Vec<Letter>,
    postponed: BTreeMap<(Kind, Key), (Letter, Failures)>,
    /// After any failure: to find the one that is to blame, or because together they need more than a quota or the memory has.
    one_by_one: bool,
    failures: Failures,
}

/// Those on the first of the changes.
#[derive(Debug, Default)]
struct Failures {
    attempts: u32,
    pauses: u32,
    delays: u32,
    paused_until: Option<Instant>,
}

impl Failures {
    async fn pause(&self) {
        if let Some(end) = self.paused_until {
            tokio::time::sleep_until(end).await;
        }
    }
}

fn name(letter: &Letter) -> (Kind, Key) {
    (letter.change.kind, letter.change.key.clone())
}

impl Delivery {
    /// Goes on with these, when it is not busy. A postponed change must not come after a later one of its value, so they become one.
    pub(super) fn begin(&mut self, letters: Vec<Letter>) {
        self.one_by_one = false;
        for later in letters {
            match self.postponed.get_mut(&name(&later)) {
                // At once, but alone and without new pauses: a value that changes often would hold up the others each time.
                Some((earlier, failures)) => {
                    earlier.join(later);
                    *failures = Failures { pauses: failures.pauses, ..Failures::default() };
                }
                None => self.letters.push(later),
            }
        }
    }

    /// Whether it has changes that come before all others.
    pub(super) fn is_busy(&self) -> bool {
        !self.letters.is_empty()
    }

    /// How many changes are not done.
    pub(super) fn left(&self) -> usize {
        self.letters.len() + self.postponed.len()
    }

    /// Waits until the next call may be made. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        if self.is_busy() {
            return self.failures.pause().await;
        }
        let Some((_, failures)) = self.first_postponed() else { return std::future::pending().await };
        failures.pause().await;
        self.resume();
    }

    /// When the next call may be made, for a caller with its own clock; `now` if nothing delays it. None if no change is left.
    pub(super) fn due(&self, now: Instant) -> Option<Instant> {
        let failures = if self.is_busy() { &self.failures } else { &self.first_postponed()?.1 };
        Some(failures.paused_until.unwrap_or(now))
    }

    /// Makes the first postponed change the next one, unless others come first.
    pub(super) fn resume(&mut self) {
        if !self.is_busy()
            && let Some(first) = self.first_postponed().map(|(letter, _)| name(letter))
            && let Some((letter, failures)) = self.postponed.remove(&first)
        {
            (self.letters, self.failures) = (vec![letter], failures);
        }
    }

    fn first_postponed(&self) -> Option<&(Letter, Failures)> {
        self.postponed.values().min_by_key(|(_, failures)| failures.paused_until)
    }

    /// All changes have their attempts again, and at once.
    pub(super) fn start_over(&mut self) {
        self.postponed.values_mut().for_each(|(_, failures)| *failures = Failures::default());
        self.forget_failures();
    }

    fn forget_failures(&mut self) {
        self.failures = Failures::default();
    }

    /// Keeps only those that an instance wants.
    pub(super) fn retain(&mut self, wants: impl Fn(&Letter) -> bool) {
        if !self.letters.first().is_some_and(&wants) {
            self.forget_failures();
        }
        self.postponed.retain(|_, (letter, _)| wants(letter));
        self.letters.retain(wants);
    }

    /// The changes of the next call. They stay here until it has [ended](Delivery::ended), so one that is given up loses none.
    pub(super) fn next(&self) -> &[Letter] {
        self.letters.get(..1).filter(|_| self.one_by_one).unwrap_or(&self.letters)
    }

    /// Notes how that call has ended. Gives the change that makes way for the others, if one does.
    pub(super) fn ended(&mut self, outcome: Outcome, now: Instant) -> Option<((Kind, Key), Fate)> {
        let told = self.next().len();
        let failures = &mut self.failures;
        self.one_by_one = true;
        match outcome {
            Outcome::Handled => {
                self.letters.drain(..told);
                self.forget_failures();
            }
            Outcome::NodeFailed => {}
            Outcome::Transient if failures.pauses < MAX_PAUSES => {
                failures.paused_until = Some(now + FIRST_PAUSE * 2_u32.pow(failures.pauses));
                failures.pauses += 1;
            }
            Outcome::Transient if failures.delays < MAX_DELAYS && self.postponed.len() < MAX_POSTPONED => {
                let delay = FIRST_DELAY * 2_u32.pow(failures.delays);
                let letter = self.letters.drain(..told.min(1)).next()?;
                (failures.paused_until, failures.delays) = (Some(now + delay), failures.delays + 1);
                let name = name(&letter);
                self.postponed.insert(name.clone(), (letter, std::mem::take(failures)));
                return Some((name, Fate::Postponed(delay)));
            }
            _ if failures.attempts + 1 < MAX_ATTEMPTS => failures.attempts += 1,
            _ => {
                self.forget_failures();
                return self.letters.drain(..told.min(1)).next().map(|letter| (name(&letter), Fate::Dropped));
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::super::mailbox::tests::letter;
    use super::*;
    use numax_crdt::OpKind;

    #[test]
    fn only_the_change_that_fails_makes_way_and_not_for_a_failure_of_the_node() {
        use Outcome::*;
        let [good, bad, last] = ["good", "bad", "last"].map(|key| letter(key, OpKind::Add));
        for (outcome, end) in [
            (Failed, Some((3, Fate::Dropped))),
            (Transient, Some((9, Fate::Postponed(FIRST_DELAY)))),
            (NodeFailed, None),
        ] {
            let mut delivery = Delivery::default();
            let now = Instant::now();
            delivery.begin(vec![good.clone(), bad.clone(), last.clone()]);
            assert_eq!(delivery.next().len(), 3);
            assert_eq!([outcome, Handled].map(|outcome| delivery.ended(outcome, now)), [None, None]);
            let gone = (1..100).find_map(|call| Some((call, delivery.ended(outcome, now)?)));
            assert_eq!(gone, end.map(|(calls, fate)| (calls, (name(&bad), fate))));
            assert_eq!(delivery.next(), [if end.is_some() { last.clone() } else { bad.clone() }]);
        }
    }

    #[tokio::test]
    async fn a_postponed_change_comes_for_hours_and_never_behind_a_later_one() {
        let mut delivery = Delivery::default();
        let mut delays = Duration::ZERO;
        delivery.begin(vec![letter("large", OpKind::Add)]);
        while delivery.left() > 0 {
            if let Some((_, Fate::Postponed(delay))) = delivery.ended(Outcome::Transient, Instant::now()) {
                delays += delay;
                tokio::time::timeout(Duration::ZERO, delivery.ready()).await.unwrap_err();
                delivery.postponed.values_mut().for_each(|(_, failures)| failures.paused_until = None);
                delivery.ready().await;
            }
        }
        assert_eq!(delays.as_secs() / 3600, 17);
        delivery.begin(vec![letter("large", OpKind::Add)]);
        while delivery.ended(Outcome::Transient, Instant::now()).is_none() {}
        delivery.begin(["first", "large", "last"].map(|key| letter(key, OpKind::Add)).into());
        assert_eq!((delivery.ended(Outcome::Transient, Instant::now()), delivery.left()), (None, 3));
        for key in ["first", "last", "large"] {
            delivery.ready().await;
            assert_eq!(name(&delivery.next()[0]), name(&letter(key, OpKind::Add)));
            delivery.ended(Outcome::Handled, Instant::now());
        }
        assert_eq!(delivery.left(), 0);
    }
}
