//! `numax:runtime/messaging`.

use super::Answer;
use super::bindings::host::messaging::Host;
use crate::session::Session;

impl Host for Session {
    async fn publish(&mut self, topic: String, payload: Vec<u8>) -> Answer<()> {
        Session::publish(self, topic, payload.into()).await
    }

    async fn subscribe(&mut self, topics: String) -> Answer<()> {
        Session::subscribe(self, &topics)
    }
}
