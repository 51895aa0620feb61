//! This node's session: it opens with the first claim, and lasts until it is sealed.

use numax_crdt::{Origin, VersionVector, mix};

use super::waiting::Wait;
use super::{Locks, Purpose, Stage};
use crate::event::{Effect, Report};
use crate::store::{Edit, Found, Query};

#[derive(Debug)]
pub(super) enum Own {
    None,
    Opening {
        origin: Origin,
        /// Whether an earlier process has left it.
        is_continued: bool,
    },
    Open(Session),
}

/// The three numbers are those of proposals, and each is at most the one before it.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) origin: Origin,
    /// Covers the session's row, and the carriers of its proposals.
    pub(super) batches: VersionVector,
    pub(super) proposed: u64,
    pub(super) confirmed: u64,
    pub(super) published: u64,
    /// The last proposal that the open ballot covers.
    pub(super) ballot: Option<u64>,
    /// The last proposal that is being published.
    pub(super) publishing: Option<u64>,
    /// No ballot or publication starts before this time.
    pub(super) retry_at: u64,
    /// Why the last one has failed.
    pub(super) problem: Option<String>,
}

impl Own {
    pub(super) fn origin(&self) -> Option<Origin> {
        match self {
            Self::None => None,
            Self::Opening { origin, .. } | Self::Open(Session { origin, .. }) => Some(*origin),
        }
    }

    /// The session, if it is open and has this origin.
    pub(super) fn get(&mut self, origin: Origin) -> Option<&mut Session> {
        match self {
            Self::Open(session) if session.origin == origin => Some(session),
            _ => None,
        }
    }
}

impl Locks {
    /// The session for a new claim. If there is none yet, this begins to open one.
    pub(super) fn session_for_claim(&mut self) -> Option<Origin> {
        match &self.own {
            Own::Open(session) => {
                let origin = session.origin;
                // An idle session can have been sealed unnoticed. The read ends before the vote does, so no turn starts in vain.
                self.read(Purpose::Session(origin), Query::Session(origin, VersionVector::new()));
                return Some(origin);
            }
            Own::Opening { .. } => {}
            Own::None => {
                let left = self.config.session.take().filter(|left| !self.takeovers.contains_key(left));
                let origin =
                    left.unwrap_or_else(|| Origin { node: self.node, start: mix(self.next_number()) });
                let is_continued = left.is_some();
                self.own = Own::Opening { origin, is_continued };
                let edit = if is_continued { Edit::Continue(origin) } else { Edit::Open(origin) };
                self.write(Purpose::Session(origin), edit);
            }
        }
        None
    }

    pub(super) fn session_opened(&mut self, opened: Origin, heads: Result<VersionVector, String>) {
        let Own::Opening { origin, is_continued } = self.own else { return };
        if origin != opened {
            return;
        }
        self.own = Own::None;
        match heads {
            Ok(batches) => {
                self.own = Own::Open(Session {
                    origin,
                    batches,
                    proposed: 0,
                    confirmed: 0,
                    published: 0,
                    ballot: None,
                    publishing: None,
                    retry_at: 0,
                    problem: None,
                });
            }
            Err(_) if is_continued => {}
            Err(why) => return self.with_each_name(|this, _, name| this.refuse_if(name, &why, |_| true)),
        }
        self.tick_names();
    }

    pub(super) fn session_checked(&mut self, origin: Origin, found: Option<Found>) {
        let is_sealed = found.is_some_and(|found| found.sessions.values().any(|rows| rows.is_sealed));
        if is_sealed && self.own.origin() == Some(origin) {
            self.take_over(origin);
        }
    }

    /// Gives up this node's session, if it is this one. Only a takeover frees its names, because that decides their turns first.
    pub(super) fn leave_session(&mut self, origin: Origin) {
        self.config.session.take_if(|left| *left == origin);
        if self.own.origin() != Some(origin) {
            return;
        }
        self.own = Own::None;
        self.fx.push(Effect::Report(Report::SessionEnded));
        self.void_readers(origin);
        self.with_each_name(|this, _, name| {
            if matches!(name.stage, Stage::Holding(_)) {
                name.stage = Stage::Waiting(Wait::unknown(this.now));
            }
        });
    }
}
