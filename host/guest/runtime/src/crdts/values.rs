//! The import `crdts`.

use super::guest::{CrdtType, EXPORT, MAX_STATE, State};
use crate::api::bindings::host::common::{Error, Host as _};
use crate::grant::{SessionError, fits};
use crate::instance::{Data, Merger};
use bytes::Bytes;
use numax_crdt::{Key, Kind::Map, Range};
use wasmtime::component::Linker;
use wasmtime::{Result, StoreContextMut};

/// Concurrent states that are read at a time.
const PAGE: usize = 1000;

type Store<'a> = StoreContextMut<'a, Data>;

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> Result<()> {
    let mut l = linker.instance("numax:experimental/crdts@0.1.0")?;
    l.func_wrap_async("get", |mut store: Store<'_>, (key,): (String,)| {
        Box::new(async move {
            let value = get(&mut store, &key).await;
            answer(&mut store, value)
        })
    })?;
    l.func_wrap_async("update", |mut store: Store<'_>, (key, state): (String, State)| {
        Box::new(async move {
            let done = update(&mut store, &key, state).await;
            answer(&mut store, done)
        })
    })
}

/// The guest is told of a [`SessionError`]; any other ends it.
fn answer<T>(store: &mut Store<'_>, result: Result<T>) -> Result<(Result<T, Error>,)> {
    Ok((match result {
        Ok(value) => Ok(value),
        Err(error) => Err(store.data_mut().session.convert_error(error.downcast()?)?),
    },))
}

async fn get(store: &mut Store<'_>, name: &str) -> Result<Option<State>> {
    let key = store.data().session.readable(Map, name)?;
    Ok(merged(store, &key, None).await?.0)
}

async fn update(store: &mut Store<'_>, name: &str, state: State) -> Result<()> {
    let key = store.data().session.readable(Map, name)?;
    let (state, seen) = merged(store, &key, Some(state)).await?;
    let state = Bytes::from(state.unwrap_or_default());
    fits("merged state", state.len(), MAX_STATE)?;
    let session = &mut store.data_mut().session;
    let field = blake3::hash(&state).to_hex();
    session
        .write(Map, name, field.len() + state.len(), |d, key| d.map_set(key, field.as_bytes(), state.clone()))
        .await?;
    for old in seen.iter().filter(|old| *old != field.as_bytes()) {
        // The update has happened. What stays beside it does not change the value, and goes with the next one.
        if session.write(Map, name, old.len(), |d, key| d.map_remove(key, old)).await.is_err() {
            break;
        }
    }
    Ok(())
}

/// A state merged with all that are stored, and the fields of the first page of those.
async fn merged(
    store: &mut Store<'_>,
    key: &Key,
    mut state: Option<State>,
) -> Result<(Option<State>, Vec<Bytes>)> {
    if store.data().merger.is_none() {
        return Err(no_merger().into());
    }
    let mut rest = Range::default();
    let mut seen = None;
    loop {
        let page = store.data_mut().session.step(|d| d.map_entries(key, &rest, PAGE)).await?;
        seen.get_or_insert_with(|| page.items.iter().map(|(field, _)| field.clone()).collect());
        for (_, other) in page.items {
            state = Some(match state {
                Some(state) => merge(store, state, other.into()).await?,
                None => other.into(),
            });
        }
        match page.next {
            Some(next) => rest = rest.behind(&next),
            None => return Ok((state, seen.unwrap_or_default())),
        }
    }
}

async fn merge(store: &mut Store<'_>, a: State, b: State) -> Result<State> {
    // Taken meanwhile, so that a `merge` which reads a value does not recurse.
    let merge = match store.data_mut().merger.take().ok_or_else(no_merger)? {
        Merger::Running(merge) => merge,
        Merger::Linked { component, overhead } => {
            store.data_mut().session.memory.grow(overhead)?;
            let instance = component.instantiate_async(&mut *store).await?;
            CrdtType::of(&mut *store, instance)?.merge
        }
    };
    let (state,) = merge.call_async(&mut *store, (a, b)).await?;
    store.data_mut().merger = Some(Merger::Running(merge));
    Ok(state)
}

fn no_merger() -> SessionError {
    SessionError::Invalid(format!(
        "the component must export {EXPORT}, and that export must not read or write values"
    ))
}
