//! Spin's key-value interface 3.0.0, whose functions are asynchronous. They run as jobs, so they do not end the turn.

use super::bucket::{Bucket, memory_of};
use super::linker::{SpinError, resource, told};
use crate::compat::stream::Items;
use crate::instance::concurrent::with_data;
use crate::instance::{Data, bytes_of};
use wasmtime::Result;
use wasmtime::component::{Accessor, FutureReader, Linker, Resource, StreamReader};

type Handle = Resource<Bucket>;

fn bucket(accessor: &Accessor<Data>, handle: &Handle) -> Result<Bucket> {
    accessor.with(|mut store| Ok(store.data_mut().table.get(handle)?.clone()))
}

/// Links a method of a store, whose body gives an [`Answer`](super::Answer).
macro_rules! method {
    ($l:ident, $name:literal, |$data:ident, $bucket:ident $(, $arg:ident: $ty:ty)*| $body:expr) => {
        $l.func_wrap_concurrent($name, |accessor, (handle, $($arg,)*): (Handle, $($ty,)*)| {
            Box::pin(async move {
                let $bucket = bucket(accessor, &handle)?;
                let bytes = 0 $(+ bytes_of(&$arg))*;
                with_data(accessor, bytes, move |$data| {
                    Box::pin(async move {
                        let answer = async { $body }.await;
                        Ok((told::<_, SpinError>(answer, $data)?,))
                    })
                })
                .await
            })
        })?
    };
}

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("spin:key-value/key-value@3.0.0")?;
    resource::<Bucket>(&mut l, "store")?;
    l.func_wrap_concurrent("[static]store.open", |accessor, (name,): (String,)| {
        Box::pin(async move { Ok((accessor.with(|mut store| open(store.data_mut(), &name))?,)) })
    })?;
    method!(l, "[method]store.get", |d, b, key: String| b.get(&mut d.session, &key).await);
    method!(l, "[method]store.set", |d, b, key: String, value: Vec<u8>| b.set(d, &key, &value).await);
    method!(l, "[method]store.delete", |d, b, key: String| b.delete(&mut d.session, &key).await);
    method!(l, "[method]store.exists", |d, b, key: String| Ok(b
        .entry(&mut d.session, &key)
        .await?
        .is_some()));
    l.func_wrap_concurrent("[method]store.get-keys", |accessor, (handle,): (Handle,)| {
        Box::pin(async move { Ok((keys(accessor, bucket(accessor, &handle)?).await?,)) })
    })
}

fn open(data: &mut Data, name: &str) -> Result<Result<Handle, SpinError>> {
    match Bucket::open(&data.session, name) {
        Ok(bucket) => Ok(Ok(data.table.push(bucket)?)),
        Err(error) => Ok(Err(error.into())),
    }
}

/// Lists all keys at once, so the stream shows the store as it was at the call.
async fn keys(
    accessor: &Accessor<Data>,
    bucket: Bucket,
) -> Result<(StreamReader<String>, FutureReader<Result<(), SpinError>>)> {
    let listing = with_data(accessor, 0, move |data| {
        Box::pin(async move {
            let (keys, outcome) = match told(bucket.all_keys(&mut data.session).await, data)? {
                Ok(keys) => (keys, Ok(())),
                Err(error) => (Vec::new(), Err::<(), SpinError>(error)),
            };
            let memory = data.session.memory.reserve(memory_of(&keys) as u64)?;
            Ok((Items::new(keys, memory), outcome))
        })
    });
    let (keys, outcome) = listing.await?;
    accessor.with(|mut store| {
        let outcome = std::future::ready(wasmtime::error::Ok(outcome));
        Ok((StreamReader::new(&mut store, keys)?, FutureReader::new(&mut store, outcome)?))
    })
}
