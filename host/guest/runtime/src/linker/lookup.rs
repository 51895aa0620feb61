//! `wasi:sockets/ip-name-lookup`. wasmtime's own knows no policy, no time limit, and does not say what it has found.

use super::wrap::{closes, wrap_sync};
use crate::grant::Cost;
use crate::instance::Data;
use numax_policy::Capability;
use numax_policy::network::Host;
use std::net::IpAddr;
use std::task::{Context, Waker};
use std::vec::IntoIter;
use tokio_util::task::AbortOnDropHandle;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::p2::bindings::sockets::network::{ErrorCode, IpAddress};
use wasmtime_wasi::p2::{Pollable, SocketResult, subscribe};

type Found = std::result::Result<IntoIter<IpAddr>, ErrorCode>;

/// A `resolve-address-stream`.
pub(crate) enum Lookup {
    Asked(AbortOnDropHandle<Found>),
    Done(Found),
}

#[async_trait::async_trait]
impl Pollable for Lookup {
    async fn ready(&mut self) {
        if let Lookup::Asked(task) = self {
            *self = Lookup::Done(task.await.unwrap_or(Err(ErrorCode::TemporaryResolverFailure)));
        }
    }
}

impl Lookup {
    fn next(&mut self) -> std::result::Result<Option<IpAddress>, ErrorCode> {
        // Whether it is ready shows in its state.
        let _ = self.ready().as_mut().poll(&mut Context::from_waker(Waker::noop()));
        match self {
            Lookup::Asked(_) => Err(ErrorCode::WouldBlock),
            Lookup::Done(Ok(addresses)) => Ok(addresses.next().map(Into::into)),
            Lookup::Done(Err(code)) => Err(*code),
        }
    }
}

/// `resolve-addresses`. An address is its own answer, and needs no grant.
pub(crate) fn begin(data: &mut Data, name: &str) -> SocketResult<Resource<Lookup>> {
    let name = match Host::parse(name) {
        Ok(Host::Name(name)) => name,
        Ok(Host::Address(address)) => {
            return Ok(data.table.push(Lookup::Done(Ok(vec![address].into_iter())))?);
        }
        _ => return Err(ErrorCode::InvalidArgument.into()),
    };
    let network = data.hooks.network.clone();
    let filter = data.sockets.filter.clone();
    if network.grant.authorise(Capability::Resolve, &name, Cost::Free).is_err() || !network.exists() {
        return Err(ErrorCode::AccessDenied.into());
    }
    let permit = network.socket_permit().ok_or(ErrorCode::TemporaryResolverFailure)?;
    let task = tokio::spawn(async move {
        let found = tokio::time::timeout(network.timeout(), network.resolve(name.clone())).await;
        drop(permit);
        let found = found.map_err(|_| ErrorCode::TemporaryResolverFailure)?;
        if found.is_empty() {
            return Err(ErrorCode::NameUnresolvable);
        }
        if let Some(filter) = filter {
            filter.learn(&name, &found);
        }
        Ok(found.into_iter())
    });
    Ok(data.table.push(Lookup::Asked(AbortOnDropHandle::new(task)))?)
}

/// All but `resolve-addresses`, which is a commit point.
pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    const LOOKUP: &str = "wasi:sockets/ip-name-lookup";
    wrap_sync!(l, LOOKUP, "[method]resolve-address-stream.resolve-next-address", |d,
                                                                                  lookup: Resource<
        Lookup,
    >| {
        Ok((d.table.get_mut(&lookup)?.next(),))
    });
    wrap_sync!(l, LOOKUP, "[method]resolve-address-stream.subscribe", |d, lookup: Resource<Lookup>| {
        Ok((subscribe(&mut d.table, lookup)?,))
    });
    closes::<Lookup>(l, LOOKUP, "resolve-address-stream", |_, _| {})
}
