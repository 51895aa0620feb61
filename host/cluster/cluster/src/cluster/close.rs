//! Links that end by an error: who is told, and how long the peer is left alone.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis, Report};
use numax_crdt::NodeId;
use numax_wire::{Backoff, Message, WireError};
use rand::RngExt;

/// The same error with the same peer is reported once in so many milliseconds. Errors count as in a row until the peer was
/// welcome again for as long.
const AGAIN_MS: u64 = 60_000;

/// The errors in a row with one peer.
#[derive(Debug, Default)]
pub(super) struct Failures {
    count: u32,
    /// Until when the peer is not dialled.
    until: Millis,
    /// What was reported lately: when, the error's code, and whether it was ours.
    reported: Vec<(Millis, u8, bool)>,
}

impl Cluster {
    /// The peer ends the link.
    pub(super) fn peer_error(&mut self, link: LinkId, error: WireError, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get(&link) else { return };
        // A goodbye overtakes the peer's last pushes. It closes the link itself when those have arrived.
        let is_goodbye = error == WireError::Shutdown;
        self.failed(state.peer, error, false, fx);
        if !is_goodbye {
            fx.push(Effect::Close { link, error: None });
            self.forget(link, fx);
        }
    }

    /// Ends a link because of what its peer did.
    pub(super) fn refuse(&mut self, link: LinkId, error: WireError, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get(&link) else { return };
        self.failed(state.peer, error.clone(), true, fx);
        close(link, error, fx);
        self.forget(link, fx);
    }

    /// Two processes with one key take turns on a link. Without a pause neither would keep it long enough to get anything.
    pub(super) fn give_way(&mut self, link: LinkId, fx: &mut Vec<Effect>) {
        let Some(peer) = self.links.get(&link).map(|state| state.peer) else { return };
        let until = self.now.plus(self.rng.random_range(1_000..2_000));
        self.tell_members(numax_swim::Event::BackOff { peer, until }, fx);
        self.forget(link, fx);
    }

    pub(super) fn malformed(&mut self, link: LinkId, detail: String, fx: &mut Vec<Effect>) {
        self.refuse(link, WireError::Malformed { detail }, fx);
    }

    /// Says goodbye to all.
    pub(super) fn stop(&mut self, why: &WireError, fx: &mut Vec<Effect>) {
        self.flush_fleeting(fx);
        self.tell_members(numax_swim::Event::Leave, fx);
        std::mem::take(&mut self.links).into_keys().for_each(|link| close(link, why.clone(), fx));
    }

    fn failed(&mut self, peer: NodeId, error: WireError, ours: bool, fx: &mut Vec<Effect>) {
        let now = self.now;
        self.failures.retain(|_, failures| now.since(failures.until) < AGAIN_MS);
        let failures = self.failures.entry(peer).or_default();
        let Backoff { first_ms, limit_ms } = error.backoff();
        let wait = first_ms.saturating_mul(2_u64.saturating_pow(failures.count)).min(limit_ms);
        // Up to half as much again, so that those who failed together do not come back together.
        let until = now.plus(wait + self.rng.random_range(0..=wait / 2));
        (failures.count, failures.until) = (failures.count.saturating_add(1), until);
        failures.reported.retain(|(at, ..)| now.since(*at) < AGAIN_MS);
        if !failures.reported.iter().any(|(_, code, by_us)| (*code, *by_us) == (error.code(), ours)) {
            failures.reported.push((now, error.code(), ours));
            let report =
                if ours { Report::Refused { peer, error } } else { Report::RefusedBy { peer, error } };
            fx.push(Effect::Report(report));
        }
        self.tell_members(numax_swim::Event::BackOff { peer, until }, fx);
    }
}

fn close(link: LinkId, error: WireError, fx: &mut Vec<Effect>) {
    fx.push(Effect::Send { link, message: Message::Error(error.clone()) });
    fx.push(Effect::Close { link, error: Some(error) });
}
