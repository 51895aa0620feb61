//! One connection's progress through its live queries. A client that lacks too many differences gets the latest result.

use super::channel::Next;
use super::close::Close;
use super::hub::Hub;
use super::query::{Latest, LiveQuery, Published};
use super::result::numbered;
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
    /// The position of that result among the query's differences. None if it came from a query with other parameters.
    position: Option<u64>,
    query: Arc<LiveQuery>,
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
            followed.push(Followed { latest: query.subscribe(), sent: None, position: None, query, _memory });
        }
        Ok(Results(followed))
    }

    /// Changes to the same queries with other parameters. The client gets only the results that differ from those it has.
    pub(super) fn switch(&mut self, hub: &Hub, plan: &Plan) -> Result<(), Close> {
        let previous = std::mem::replace(self, Results::new(hub, plan)?);
        self.0.iter_mut().zip(previous.0).for_each(|(followed, previous)| followed.sent = previous.sent);
        Ok(())
    }

    pub(super) fn queries(&self) -> Vec<Arc<LiveQuery>> {
        self.0.iter().map(|followed| followed.query.clone()).collect()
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
            let Some(latest) = followed.latest.borrow_and_update().clone() else { continue };
            for event in followed.advance_to(latest?) {
                client.send_event(numbered(&hub.context, event, number)?, None).await?;
            }
        }
        Ok(())
    }
}

impl Followed {
    /// Records that the client has this result, and returns the events that give it that result.
    fn advance_to(&mut self, latest: Published) -> Vec<Bytes> {
        let differences = self.differences_to(&latest);
        let sent = self.sent.replace(latest.whole.clone());
        self.position = Some(latest.position);
        match differences {
            Some(events) => events,
            None if sent.is_some_and(|sent| sent == latest.whole) => Vec::new(),
            None => vec![latest.whole],
        }
    }

    /// None if some are no longer kept, or if the whole result is shorter.
    fn differences_to(&self, latest: &Published) -> Option<Vec<Bytes>> {
        let mut reader = self.query.differences().reader();
        reader.position = self.position?;
        let mut events = Vec::new();
        while reader.position < latest.position {
            let Some(Next::Event(event)) = reader.take(None) else { return None };
            events.push(event);
        }
        let bytes: usize = events.iter().map(Bytes::len).sum();
        (bytes < latest.whole.len()).then_some(events)
    }
}
