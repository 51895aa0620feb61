//! A module's look-ups. Name servers refuse a machine that asks too much, and with it the module's neighbours.

use super::Network;
use super::recent::Recent;
use crate::grant::Quota;
use std::collections::VecDeque;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Addresses that are taken of one name.
const MAX_ADDRESSES: usize = 16;

/// For how long an answer is used, also that there is none. The system does not tell a record's own time, which is seldom shorter.
const KEPT: Duration = Duration::from_secs(3);

/// Answers that are kept.
const MAX_ANSWERS: usize = 256;

/// Without `bytes_sent_per_sec` the system is asked so often in about that time.
const ASKED: (f64, Duration) = (200.0, Duration::from_secs(10));

/// With it a look-up counts as so many bytes: a query for each family of addresses.
const QUERIES: usize = 256;

#[derive(Debug)]
pub(crate) struct Resolver {
    /// The newest first.
    answers: Mutex<VecDeque<Answer>>,
    asked: Recent,
}

#[derive(Debug)]
struct Answer {
    at: Instant,
    name: String,
    addresses: Vec<IpAddr>,
}

impl Default for Resolver {
    fn default() -> Self {
        Resolver { answers: Mutex::default(), asked: Recent::new(ASKED.1) }
    }
}

impl Resolver {
    fn answers(&self) -> MutexGuard<'_, VecDeque<Answer>> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn known(&self, name: &str) -> Option<Vec<IpAddr>> {
        let answers = self.answers();
        answers
            .iter()
            .find(|it| it.name == name)
            .filter(|it| it.at.elapsed() < KEPT)
            .map(|it| it.addresses.clone())
    }

    fn learn(&self, name: String, addresses: Vec<IpAddr>) {
        let (mut answers, at) = (self.answers(), Instant::now());
        let fresh = answers.partition_point(|it| at < it.at + KEPT);
        answers.truncate(fresh.min(MAX_ANSWERS - 1));
        answers.push_front(Answer { at, name, addresses });
    }
}

impl Network {
    /// The addresses of a name that was authorised. None if that fails.
    pub(super) async fn resolve(&self, name: String) -> Vec<IpAddr> {
        let (grant, backend, client) = (self.grant.clone(), self.uplink.backend.clone(), self.cpu.client());
        if let Some(known) = grant.resolver().known(&name) {
            return known;
        }
        let turn = grant.queues().lookups.acquire(client).await;
        // Many may have waited with one name.
        if let Some(known) = grant.resolver().known(&name) {
            return known;
        }
        match grant.has_send_quota() {
            true => grant.pace_sending(client, QUERIES).await,
            false => {
                grant
                    .resolver()
                    .asked
                    .wait(client, |asked| asked < ASKED.0, || grant.exceeded(Quota::Sent))
                    .await
            }
        }
        self.room_for_flow().await;
        let (tell, found) = tokio::sync::oneshot::channel();
        // Not one of the threads that read rows: a name server that is silent for a dozen modules would take them all. Without a thread nobody tells.
        let _ = std::thread::Builder::new().name("numax-lookup".to_owned()).spawn(move || {
            // The thread stays taken when the guest gives up, and so does the turn.
            let _turn = turn;
            let found = backend.resolve(&name).unwrap_or_default();
            let found = Vec::from_iter(found.iter().take(MAX_ADDRESSES).map(IpAddr::to_canonical));
            grant.resolver().learn(name, found.clone());
            let _ = tell.send(found);
        });
        found.await.unwrap_or_default()
    }
}
