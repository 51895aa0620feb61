//! A module's look-ups. Name servers refuse a machine that asks too much, and with it the module's neighbours.

use super::Network;
use numax_limits::{Permits, WeakMap};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::ops::ControlFlow;
use std::time::{Duration, Instant};
use tokio::sync::RwLock;

/// Addresses that are taken of one name.
const MAX_ADDRESSES: usize = 16;

/// For how long an answer is used. The system does not tell a record's own time, which is seldom shorter.
const KEPT: Duration = Duration::from_secs(3);

/// The same for a failure, which may be over when a guest tries again.
const FAILURE_KEPT: Duration = Duration::from_millis(500);

/// Answers that are kept.
const MAX_ANSWERS: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct Resolver {
    /// The newest first.
    answers: Mutex<VecDeque<Answer>>,
    /// Locked for writing while the system is asked for a name.
    asking: WeakMap<String, RwLock<()>>,
}

#[derive(Debug)]
struct Answer {
    at: Instant,
    name: String,
    addresses: Vec<IpAddr>,
}

impl Resolver {
    fn known(&self, name: &str) -> Option<Vec<IpAddr>> {
        let answers = self.answers.lock();
        answers
            .iter()
            .find(|it| it.name == name)
            .filter(|it| it.at.elapsed() < if it.addresses.is_empty() { FAILURE_KEPT } else { KEPT })
            .map(|it| it.addresses.clone())
    }

    /// The right to ask the system for a name, or the answer that somebody else has got meanwhile. Neither the name nor the turn is held
    /// while the other is waited for: a silent name would take all turns.
    async fn turn(&self, name: &str, turns: &Permits) -> ControlFlow<Vec<IpAddr>, impl Send + use<>> {
        let unknown = || self.known(name).map_or(ControlFlow::Continue(()), ControlFlow::Break);
        loop {
            self.asking.get(name.to_owned(), RwLock::default).read_owned().await;
            unknown()?;
            let turn = turns.acquire().await;
            if let Ok(asking) = self.asking.get(name.to_owned(), RwLock::default).try_write_owned() {
                unknown()?;
                return ControlFlow::Continue((asking, turn));
            }
        }
    }

    fn learn(&self, name: String, addresses: Vec<IpAddr>) {
        let mut answers = self.answers.lock();
        let at = Instant::now();
        let fresh = answers.partition_point(|it| at < it.at + KEPT);
        answers.truncate(fresh.min(MAX_ANSWERS - 1));
        answers.push_front(Answer { at, name, addresses });
    }
}

impl Network {
    /// The addresses of a name that was authorised. None if that fails.
    pub(crate) async fn resolve(&self, name: String) -> Vec<IpAddr> {
        let resolver = self.resolver.clone();
        let backend = self.uplink.backend.clone();
        let turn = match resolver.turn(&name, &self.grant.blocking().lookups).await {
            ControlFlow::Continue(turn) => turn,
            ControlFlow::Break(known) => return known,
        };
        self.grant.pace_lookup().await;
        let (tell, found) = tokio::sync::oneshot::channel();
        // Not one of the threads that read rows: a name server that is silent for a dozen modules would take them all. If none starts, the look-up fails.
        let _ = std::thread::Builder::new().name("numax-lookup".to_owned()).spawn(move || {
            // The thread stays taken when the guest gives up, and so does the turn.
            let _turn = turn;
            let found = backend.resolve(&name).unwrap_or_default();
            let found = Vec::from_iter(found.iter().take(MAX_ADDRESSES).map(IpAddr::to_canonical));
            resolver.learn(name, found.clone());
            let _ = tell.send(found);
        });
        found.await.unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Poll, Waker};

    #[test]
    fn concurrent_lookups_of_a_name_share_one_query() {
        let resolver = Resolver::default();
        let turns = Permits::new(1);
        let cx = &mut Context::from_waker(Waker::noop());
        let mut calls = Vec::from(
            ["api", "a", "api", "b", "a"].map(|name| (name, Box::pin(resolver.turn(name, &turns)))),
        );
        let mut asked = Vec::new();
        while !calls.is_empty() {
            let mut asking = Vec::new();
            calls.retain_mut(|(name, call)| {
                let Poll::Ready(end) = call.as_mut().poll(cx) else { return true };
                asking.extend(end.continue_value().map(|turn| (*name, turn)));
                false
            });
            for (name, _turn) in asking {
                resolver.learn(name.to_owned(), vec![[1; 4].into()]);
                asked.push(name);
            }
        }
        assert_eq!(asked, ["api", "a", "b"]);
    }
}
