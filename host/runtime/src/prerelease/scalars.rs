//! Counters and registers.

use super::bindings::Answer;
use super::bindings::old::crdt;
use super::handle::{Handle, close, open, resolve};
use crate::api::bindings::host::{counters, pn_counters, registers};
use crate::instance::Data;
use crate::session::fits;
use bytes::Bytes;
use numax_crdt::Kind;
use numax_crdt::limits::MAX_VALUE;

impl crdt::HostGCounter for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::Counter, key)
    }

    async fn increment(&mut self, this: Handle, by: u64) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(counters::Host::increment(session, key, by).await?)
    }

    async fn value(&mut self, this: Handle) -> Answer<u64> {
        let (session, key) = resolve(self, this)?;
        Ok(counters::Host::get(session, key).await?)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}

impl crdt::HostPnCounter for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::PnCounter, key)
    }

    async fn increment(&mut self, this: Handle, by: u64) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(pn_counters::Host::increment(session, key, by).await?)
    }

    async fn decrement(&mut self, this: Handle, by: u64) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(pn_counters::Host::decrement(session, key, by).await?)
    }

    async fn value(&mut self, this: Handle) -> Answer<i64> {
        let (session, key) = resolve(self, this)?;
        Ok(pn_counters::Host::get(session, key).await?)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}

impl crdt::HostLwwRegister for Data {
    async fn open(&mut self, key: String) -> Answer<Handle> {
        open(self, Kind::Register, key)
    }

    async fn set(&mut self, this: Handle, value: Vec<u8>) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(registers::Host::set(session, key, value).await?)
    }

    async fn get(&mut self, this: Handle) -> Answer<Option<Vec<u8>>> {
        let (session, key) = resolve(self, this)?;
        Ok(registers::Host::get(session, key).await?)
    }

    async fn clear(&mut self, this: Handle) -> Answer<()> {
        let (session, key) = resolve(self, this)?;
        Ok(registers::Host::remove(session, key).await?)
    }

    async fn compare_and_set(
        &mut self,
        this: Handle,
        expected: Option<Vec<u8>>,
        value: Vec<u8>,
    ) -> Answer<bool> {
        let (session, key) = resolve(self, this)?;
        fits("value", value.len(), MAX_VALUE)?;
        let _held = session.hold_bytes(value.len() + expected.as_ref().map_or(0, Vec::len))?;
        session.readable(Kind::Register, &key)?;
        let key = session.writable(Kind::Register, &key, value.len())?;
        session.commit().await?;
        let found = session.step(|draft| draft.register_get(&key)).await?;
        if found.as_deref() != expected.as_deref() {
            return Ok(false);
        }
        let row = (Kind::Register, key, Bytes::new());
        Ok(session.compare_and_set(row, found, value.into(), ()).await??)
    }

    async fn drop(&mut self, this: Handle) -> wasmtime::Result<()> {
        close(self, this)
    }
}
