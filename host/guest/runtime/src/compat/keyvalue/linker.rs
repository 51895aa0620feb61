//! The stores under their three names: two drafts of wasi:keyvalue, and Spin's own interface.

use super::atomics::{Cas, increment};
use super::bucket::Bucket;
use super::{Answer, Failure};
use crate::grant::SessionError;
use crate::instance::Data;
use wasmtime::Result;
use wasmtime::component::{ComponentType, Lift, Linker, LinkerInstance, Lower, Resource, ResourceType};

type Instance<'a> = LinkerInstance<'a, Data>;
type Handle = Resource<Bucket>;

#[derive(ComponentType, Lower)]
#[component(variant)]
#[expect(dead_code, reason = "part of the interface's type; every granted store exists")]
enum Error {
    #[component(name = "no-such-store")]
    NoSuchStore,
    #[component(name = "access-denied")]
    AccessDenied,
    #[component(name = "other")]
    Other(String),
}

#[derive(ComponentType, Lift, Lower)]
#[component(variant)]
pub(super) enum SpinError {
    #[component(name = "store-table-full")]
    StoreTableFull,
    #[component(name = "no-such-store")]
    NoSuchStore,
    #[component(name = "access-denied")]
    AccessDenied,
    #[component(name = "other")]
    Other(String),
}

#[derive(ComponentType, Lower)]
#[component(variant)]
enum CasError {
    #[component(name = "store-error")]
    Store(Error),
    #[component(name = "cas-failed")]
    Failed(Resource<Cas>),
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct KeyResponse<Cursor> {
    keys: Vec<String>,
    cursor: Option<Cursor>,
}

impl From<SessionError> for Error {
    fn from(error: SessionError) -> Error {
        match error {
            SessionError::Denied(_) => Error::AccessDenied,
            other => Error::Other(other.to_string()),
        }
    }
}

impl From<SessionError> for SpinError {
    fn from(error: SessionError) -> SpinError {
        match error {
            SessionError::Denied(_) => SpinError::AccessDenied,
            other => SpinError::Other(other.to_string()),
        }
    }
}

/// Separates what the guest is told from what stops it.
pub(super) fn told<T, E: From<SessionError>>(answer: Answer<T>, data: &mut Data) -> Result<Result<T, E>> {
    match answer {
        Ok(value) => Ok(Ok(value)),
        Err(Failure::Guest(error)) => {
            data.session.note(&error);
            Ok(Err(error.into()))
        }
        Err(Failure::Fatal(error)) => Err(error),
    }
}

/// Links a function whose first parameter is a bucket, and whose body gives an [`Answer`].
macro_rules! on_bucket {
    ($l:ident, $name:expr, $error:ty, |$data:ident, $bucket:ident $(, $arg:ident: $ty:ty)*| $body:expr) => {
        $l.func_wrap_async($name, |mut cx, (handle, $($arg,)*): (Handle, $($ty,)*)| {
            Box::new(async move {
                let $data: &mut Data = cx.data_mut();
                let $bucket = $data.table.get(&handle)?.clone();
                let answer = async {
                    let _held = $data.session.hold_bytes(0 $(+ crate::instance::bytes_of(&$arg))*)?;
                    $body
                };
                Ok((told::<_, $error>(answer.await, $data)?,))
            })
        })?
    };
}

pub(in crate::compat) fn resource<T: Send + 'static>(l: &mut Instance<'_>, name: &str) -> Result<()> {
    l.resource(name, ResourceType::host::<T>(), |mut cx, rep| {
        cx.data_mut().table.delete(Resource::<T>::new_own(rep))?;
        Ok(())
    })
}

/// What all three have in common, with their names for the resource and for opening one.
fn store<E: From<SessionError> + Lower + 'static>(
    l: &mut Instance<'_>,
    name: &str,
    open: &str,
) -> Result<()> {
    resource::<Bucket>(l, name)?;
    l.func_wrap(open, |mut cx, (name,): (String,)| match Bucket::open(&cx.data().session, &name) {
        Ok(bucket) => Ok((Ok(cx.data_mut().table.push(bucket)?),)),
        Err(error) => Ok((Err(E::from(error)),)),
    })?;
    let method = |function| format!("[method]{name}.{function}");
    on_bucket!(l, &method("get"), E, |d, b, key: String| b.get(&mut d.session, &key).await);
    on_bucket!(l, &method("set"), E, |d, b, key: String, value: Vec<u8>| b.set(d, &key, &value).await);
    on_bucket!(l, &method("delete"), E, |d, b, key: String| b.delete(&mut d.session, &key).await);
    on_bucket!(l, &method("exists"), E, |d, b, key: String| {
        Ok(b.entry(&mut d.session, &key).await?.is_some())
    });
    Ok(())
}

fn batch_writes(l: &mut Instance<'_>) -> Result<()> {
    on_bucket!(l, "set-many", Error, |d, b, entries: Vec<(String, Vec<u8>)>| {
        let _held = d.session.hold_list(entries.iter().map(|(key, value)| key.len() + value.len()))?;
        for (key, value) in entries {
            b.set(d, &key, &value).await?;
        }
        Ok(())
    });
    on_bucket!(l, "delete-many", Error, |d, b, keys: Vec<String>| {
        let _held = d.session.hold_list(keys.iter().map(String::len))?;
        for key in keys {
            b.delete(&mut d.session, &key).await?;
        }
        Ok(())
    });
    Ok(())
}

fn draft(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("wasi:keyvalue/store@0.2.0-draft")?;
    store::<Error>(&mut l, "bucket", "open")?;
    // A number cannot name a place among keys that come and go, so there is one page, as in wasmtime.
    on_bucket!(l, "[method]bucket.list-keys", Error, |d, b, skip: Option<u64>| {
        let skip = usize::try_from(skip.unwrap_or(0)).unwrap_or(usize::MAX);
        let keys = b.all_keys(&mut d.session).await?.into_iter().skip(skip).collect();
        Ok(KeyResponse::<u64> { keys, cursor: None })
    });

    let mut l = linker.instance("wasi:keyvalue/atomics@0.2.0-draft")?;
    on_bucket!(l, "increment", Error, |d, b, key: String, delta: u64| {
        increment(&mut d.session, &b, &key, delta).await
    });

    let mut l = linker.instance("wasi:keyvalue/batch@0.2.0-draft")?;
    on_bucket!(l, "get-many", Error, |d, b, keys: Vec<String>| {
        let found = b.get_many(&mut d.session, keys).await?;
        Ok(Vec::from_iter(found.into_iter().map(|(key, value)| Some((key, value?)))))
    });
    batch_writes(&mut l)
}

fn draft2(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("wasi:keyvalue/store@0.2.0-draft2")?;
    store::<Error>(&mut l, "bucket", "open")?;
    on_bucket!(l, "[method]bucket.list-keys", Error, |d, b, after: Option<String>| {
        b.keys(&mut d.session, after).await.map(|(keys, cursor)| KeyResponse { keys, cursor })
    });

    let mut l = linker.instance("wasi:keyvalue/atomics@0.2.0-draft2")?;
    on_bucket!(l, "increment", Error, |d, b, key: String, delta: i64| {
        increment(&mut d.session, &b, &key, delta).await
    });
    resource::<Cas>(&mut l, "cas")?;
    on_bucket!(l, "[static]cas.new", Error, |d, b, key: String| {
        let cas = Cas::new(d, b, key).await?;
        Ok(d.table.push(cas)?)
    });
    l.func_wrap("[method]cas.current", |mut cx, (cas,): (Resource<Cas>,)| {
        let value = cx.data().table.get(&cas)?.current();
        let given = value.map(|value| cx.data_mut().session.give(value)).transpose();
        Ok((told::<_, Error>(given.map_err(Failure::Guest), cx.data_mut())?,))
    })?;
    l.func_wrap_async("swap", |mut cx, (cas, value): (Resource<Cas>, Vec<u8>)| {
        Box::new(async move {
            let data = cx.data_mut();
            Ok((match told(data.table.delete(cas)?.swap(data, &value).await, data)? {
                Ok(None) => Ok(()),
                Ok(Some(again)) => Err(CasError::Failed(data.table.push(again)?)),
                Err(error) => Err(CasError::Store(error)),
            },))
        })
    })?;

    let mut l = linker.instance("wasi:keyvalue/batch@0.2.0-draft2")?;
    on_bucket!(l, "get-many", Error, |d, b, keys: Vec<String>| b.get_many(&mut d.session, keys).await);
    batch_writes(&mut l)
}

fn spin(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("fermyon:spin/key-value@2.0.0")?;
    on_bucket!(l, "[method]store.get-keys", SpinError, |d, b| b.all_keys(&mut d.session).await);
    store::<SpinError>(&mut l, "store", "[static]store.open")
}

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    draft(linker)?;
    draft2(linker)?;
    spin(linker)
}
