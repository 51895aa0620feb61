//! The changes that a handler is being told of, until it has taken them or they are given up.
//!
//! They do not go back into the mailbox after a failure: that may overflow meanwhile, and would forget them and how often they were tried.

use super::mailbox::Letter;
use std::time::Duration;
use tokio::time::Instant;

/// Failures on the same change. Then it is dropped: a handler that cannot take one must not be kept from all others for ever.
pub(super) const MAX_ATTEMPTS: u32 = 3;

/// [Transient](Outcome::Transient) failures on the same change that are no attempts, and the pause after the first; it doubles. They are
/// few, since a handler can also bring them about by itself.
const MAX_PAUSES: u32 = 8;
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// How a call of the handler has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Handled,
    /// The node has failed, which says nothing against the changes.
    NodeFailed,
    /// The handler has failed after it was refused something that comes back, such as a socket.
    Transient,
    Failed,
}

#[derive(Debug, Default)]
pub(super) struct Delivery {
    letters: Vec<Letter>,
    /// After any failure: to find the one that is to blame, or because together they need more than a quota or the memory has.
    one_by_one: bool,
    failures: Failures,
}

/// Those on the first of the changes.
#[derive(Debug, Default)]
struct Failures {
    attempts: u32,
    pauses: u32,
    paused_until: Option<Instant>,
}

impl Delivery {
    pub(super) fn of(letters: Vec<Letter>) -> Delivery {
        Delivery { letters, ..Delivery::default() }
    }

    /// How many changes are not done.
    pub(super) fn left(&self) -> usize {
        self.letters.len()
    }

    /// Waits until the next call may be made.
    pub(super) async fn ready(&self) {
        if let Some(end) = self.failures.paused_until {
            tokio::time::sleep_until(end).await;
        }
    }

    pub(super) fn forget_failures(&mut self) {
        self.failures = Failures::default();
    }

    /// Keeps only those that an instance wants.
    pub(super) fn retain(&mut self, wants: impl Fn(&Letter) -> bool) {
        if !self.letters.first().is_some_and(&wants) {
            self.forget_failures();
        }
        self.letters.retain(wants);
    }

    /// The changes of the next call. They stay here until it has [ended](Delivery::ended), so one that is given up loses none.
    pub(super) fn next(&self) -> &[Letter] {
        self.letters.get(..1).filter(|_| self.one_by_one).unwrap_or(&self.letters)
    }

    /// Notes how that call has ended. Gives the change that is dropped, if one is.
    pub(super) fn ended(&mut self, outcome: Outcome, now: Instant) -> Option<Letter> {
        let (told, failures) = (self.next().len(), &mut self.failures);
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
            _ if failures.attempts + 1 < MAX_ATTEMPTS => failures.attempts += 1,
            _ => {
                self.forget_failures();
                return self.letters.drain(..told).next();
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
    fn only_the_change_that_fails_is_dropped_and_not_for_a_failure_of_the_node() {
        use Outcome::*;
        let [good, bad, last] = ["good", "bad", "last"].map(|key| letter(key, OpKind::Add));
        for (outcome, calls) in [(Failed, Some(3)), (Transient, Some(11)), (NodeFailed, None)] {
            let (mut delivery, now) =
                (Delivery::of(vec![good.clone(), bad.clone(), last.clone()]), Instant::now());
            assert_eq!(delivery.next().len(), 3);
            assert_eq!([outcome, Handled].map(|outcome| delivery.ended(outcome, now)), [None, None]);
            let dropped = (1..100).find_map(|call| Some((call, delivery.ended(outcome, now)?)));
            assert_eq!(dropped, calls.map(|calls| (calls, bad.clone())));
            assert_eq!(delivery.next(), [if calls.is_some() { last.clone() } else { bad.clone() }]);
        }
    }
}
