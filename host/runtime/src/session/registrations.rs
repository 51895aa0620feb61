//! What a module asks to hear of.

use super::{Session, SessionError, fits};
use numax_crdt::Kind;
use numax_crdt::limits::MAX_KEY;
use numax_policy::{Capability, KeyPattern};
use std::time::Duration;

/// Timers and watches that one module may register; more are a mistake or an attack.
const MAX_REGISTRATIONS: usize = 1000;

/// What an instance registered from its `init`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Registrations {
    /// Timers by period.
    pub every: Vec<Every>,
    /// Changes by family and key.
    pub watch: Vec<Watch>,
}

/// A timer, counted from the end of the last call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Every {
    /// What `on-tick` is told.
    pub name: String,
    /// At least a millisecond.
    pub period: Duration,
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
                "timers and changes are asked for in lifecycle.init, and only there".to_owned(),
            )),
            Some(r) if r.every.len() + r.watch.len() >= MAX_REGISTRATIONS => {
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
            return Err(SessionError::Invalid("a period of 0 ms".to_owned()));
        }
        fits("name", name.len(), MAX_KEY)?;
        let period = Duration::from_millis(u64::from(period_ms));
        self.registering()?.every.push(Every { name, period });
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
        self.grant.authorise_keys(Capability::Read(kind.into()), keys).map_err(SessionError::Denied)
    }
}
