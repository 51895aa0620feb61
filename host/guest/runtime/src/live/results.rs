//! One connection's progress through its live queries. A slow client skips results, and gets the latest one.

use super::close::Close;
use super::hub::Hub;
use super::query::{Latest, LiveQuery, numbered};
use super::transport::Transport;
use crate::session::live::Plan;
use bytes::Bytes;
use futures_util::future::select_all;
use numax_limits::Reservation;
use std::sync::Arc;
use tokio::sync::watch;

/// In the order of the guest's calls.
pub(super) struct Results(Vec<Followed>);

struct Followed {
    latest: watch::Receiver<Latest>,
    /// The result that the client has.
    sent: Option<Bytes>,
    _query: Arc<LiveQuery>,
    /// For the connection's copy of the statement, and its share of the query's task.
    _memory: Reservation,
}

/// Bytes that a followed query takes beside its statement and result.
const QUERY_BYTES: usize = 4 << 10;

impl Results {
    pub(super) fn new(hub: &Hub, plan: &Plan) -> Result<Results, Close> {
        let mut followed = Vec::with_capacity(plan.queries.len());
        for statement in &plan.queries {
            let _memory = hub.reserve(QUERY_BYTES + statement.bytes())?;
            let query = hub.query(statement);
            followed.push(Followed { latest: query.subscribe(), sent: None, _query: query, _memory });
        }
        Ok(Results(followed))
    }

    /// Changes to the same queries with other parameters. The client gets only the results that differ from those it has.
    pub(super) fn switch(&mut self, hub: &Hub, plan: &Plan) -> Result<(), Close> {
        let previous = std::mem::replace(self, Results::new(hub, plan)?);
        self.0.iter_mut().zip(previous.0).for_each(|(followed, previous)| followed.sent = previous.sent);
        Ok(())
    }

    /// Whether the client has a result of every query.
    pub(super) fn is_complete(&self) -> bool {
        self.0.iter().all(|followed| followed.sent.is_some())
    }

    /// Waits until there is a result to send. Cancel-safe.
    pub(super) async fn ready(&mut self) {
        if self.0.is_empty() {
            return std::future::pending().await;
        }
        let waits = self.0.iter_mut().map(|Followed { latest, .. }| {
            Box::pin(async move {
                match latest.changed().await {
                    Ok(()) => latest.mark_changed(),
                    Err(_) => std::future::pending().await,
                }
            })
        });
        select_all(waits).await;
    }

    /// Sends each result that the client lacks.
    pub(super) async fn send_changed(&mut self, hub: &Hub, client: &mut Transport) -> Result<(), Close> {
        for (number, followed) in self.0.iter_mut().enumerate() {
            if !followed.latest.has_changed().unwrap_or(false) {
                continue;
            }
            let Some(event) = followed.latest.borrow_and_update().clone() else { continue };
            let event = event?;
            if followed.sent.replace(event.clone()).is_none_or(|sent| sent != event) {
                client.send_event(numbered(&hub.context, event, number)?, None).await?;
            }
        }
        Ok(())
    }
}
