//! What a module asks to hear of.

use super::{Cost, Session, SessionError, fits, outbox};
use numax_crdt::Kind;
use numax_crdt::limits::MAX_KEY;
use numax_cron::Cron;
use numax_policy::{Capability, KeyPattern, Subject, TopicPattern};
use std::time::Duration;

/// Timers, watches and subscriptions that one module may register; more are a mistake or an attack.
const MAX_REGISTRATIONS: usize = 1000;

/// What an instance registered from its `init`.
#[derive(Clone, Debug, Default)]
pub struct Registrations {
    /// Timers, in the order in which they were set.
    pub timers: Vec<Timer>,
    /// Messages by topic.
    pub topics: Vec<TopicPattern>,
    /// Changes by family and key.
    pub watch: Vec<Watch>,
}

/// A timer.
#[derive(Clone, Debug)]
pub struct Timer {
    /// What `on-tick` is told.
    pub name: String,
    /// When it goes off.
    pub when: When,
    /// Whether only one of the nodes that run the module calls its handler.
    pub one_node: bool,
}

/// When a timer goes off.
#[derive(Clone, Debug)]
pub enum When {
    /// So long after the end of its last call: at least a millisecond.
    Every(Duration),
    /// By the wall clock.
    Cron(Cron),
}

/// Values whose changes a module hears of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// Their family.
    pub kind: Kind,
    /// Their keys.
    pub keys: KeyPattern,
}

impl Session {
    /// Lets the guest register for events until [`Session::take_registrations`].
    pub(crate) fn begin_registration(&mut self) {
        self.registrations = Some(Registrations::default());
    }

    /// Ends registration and returns what came.
    pub(crate) fn take_registrations(&mut self) -> Registrations {
        self.registrations.take().unwrap_or_default()
    }

    fn registering(&mut self) -> Result<&mut Registrations, SessionError> {
        match &mut self.registrations {
            None => Err(SessionError::Invalid(
                "timers, changes and messages can be registered only in lifecycle.init".to_owned(),
            )),
            Some(r) if r.timers.len() + r.topics.len() + r.watch.len() >= MAX_REGISTRATIONS => {
                Err(SessionError::Invalid(format!("more than {MAX_REGISTRATIONS} registrations")))
            }
            Some(r) => Ok(r),
        }
    }

    /// Registers a timer.
    ///
    /// # Errors
    /// For a period of zero, and outside of `init`.
    pub fn every(&mut self, name: String, period_ms: u32) -> Result<(), SessionError> {
        if period_ms == 0 {
            return Err(SessionError::Invalid("a timer's period must be at least 1 ms".to_owned()));
        }
        fits("name", name.len(), MAX_KEY)?;
        let period = Duration::from_millis(u64::from(period_ms));
        self.registering()?.timers.push(Timer { name, when: When::Every(period), one_node: false });
        Ok(())
    }

    /// Registers a timer by a cron expression.
    ///
    /// # Errors
    /// For what is no expression or never comes, and outside of `init`.
    pub fn cron(&mut self, name: String, expression: &str, one_node: bool) -> Result<(), SessionError> {
        fits("name", name.len(), MAX_KEY)?;
        fits("cron expression", expression.len(), MAX_KEY)?;
        let registrations = self.registering()?;
        let when = When::Cron(Cron::parse(expression).map_err(SessionError::Invalid)?);
        registrations.timers.push(Timer { name, when, one_node });
        Ok(())
    }

    /// Registers for messages.
    ///
    /// # Errors
    /// For what is no pattern, unless the policy grants all of it, and outside of `init`.
    pub fn subscribe(&mut self, topics: &str) -> Result<(), SessionError> {
        let pattern = outbox::topics(topics)?;
        self.authorise(Capability::Subscribe, topics, Cost::Free)?;
        self.registering()?.topics.push(pattern);
        Ok(())
    }

    /// Registers for changes. What is delivered is cut to what the policy lets the module read.
    ///
    /// # Errors
    /// If the module may read nothing of it, or outside of `init`.
    pub fn watch(&mut self, kind: Kind, keys: KeyPattern) -> Result<(), SessionError> {
        self.listens(kind, &keys)?;
        self.registering()?.watch.push(Watch { kind, keys });
        Ok(())
    }

    /// Whether the module may hear of some key of a pattern.
    ///
    /// # Errors
    /// If it may not.
    pub fn listens(&self, kind: Kind, keys: &KeyPattern) -> Result<(), SessionError> {
        self.grant.authorise(Capability::Read(kind.into()), Subject::Keys(keys), Cost::Free)
    }
}
