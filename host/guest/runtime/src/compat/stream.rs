//! A stream of items that the host has already collected.

use crate::instance::Data;
use numax_limits::Reservation;
use std::pin::Pin;
use std::task::{Context, Poll};
use wasmtime::component::{Destination, StreamProducer, StreamResult, VecBuffer};
use wasmtime::{Result, StoreContextMut};

/// Items that a stream hands to wasmtime at once. wasmtime's buffer is not counted as the module's memory.
const CHUNK: usize = 16;

pub(super) struct Items<T> {
    rest: std::vec::IntoIter<T>,
    _memory: Reservation,
}

impl<T> Items<T> {
    pub(super) fn new(items: Vec<T>, memory: Reservation) -> Items<T> {
        Items { rest: items.into_iter(), _memory: memory }
    }
}

impl<T: Send + Sync + Unpin + 'static> StreamProducer<Data> for Items<T> {
    type Item = T;
    type Buffer = VecBuffer<T>;

    fn poll_produce<'a>(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        _: StoreContextMut<'a, Data>,
        mut destination: Destination<'a, T, VecBuffer<T>>,
        _: bool,
    ) -> Poll<Result<StreamResult>> {
        destination.set_buffer(Vec::from_iter(self.rest.by_ref().take(CHUNK)).into());
        Poll::Ready(Ok(if self.rest.len() == 0 { StreamResult::Dropped } else { StreamResult::Completed }))
    }
}
