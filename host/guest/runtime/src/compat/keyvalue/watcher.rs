//! `wasi:keyvalue/watcher`, on the mailbox of a reactive module.
//!
//! A mailbox merges, retries and drops changes value by value, and a whole store is one value. So each changed key travels
//! as a change of its own, of a map `__nx/kv/<store>/<key>` that is not stored. Its value is read when it is delivered.

use super::PREFIX;
use super::bucket::Bucket;
use crate::error::RunError;
use crate::instance::Data;
use crate::session::Watch;
use bytes::Bytes;
use numax_crdt::{Key, Kind, Range};
use numax_policy::{Capability, KeyPattern, Policy};
use numax_replica::{Change, Draft, DraftError, Page};
use wasmtime::component::{Component, ComponentExportIndex, Instance, Resource, TypedFunc};
use wasmtime::{Result, Store, format_err};

/// The store that a reserved key belongs to, and the rest of the key.
fn split(key: &[u8]) -> Option<(&str, &str)> {
    str::from_utf8(key.strip_prefix(PREFIX.as_bytes())?).ok()?.split_once('/')
}

/// Whether a key belongs to a store that the policy grants.
pub(crate) fn is_granted(policy: &Policy, key: &[u8]) -> bool {
    split(key).is_some_and(|(store, _)| policy.allows(Capability::KeyValue, store))
}

/// What a watcher watches: every store that its policy grants.
pub(crate) fn watches(policy: &Policy) -> impl Iterator<Item = Watch> {
    policy
        .stores()
        .iter()
        .map(|store| Watch { kind: Kind::Map, keys: KeyPattern::below(&format!("{PREFIX}{store}/")) })
}

/// A change of a store's map or of one of its counters, as one change for each key. None if too many changed to be named.
pub(crate) fn by_key(change: &Change) -> Option<Vec<Change>> {
    let keys = match change.kind {
        Kind::Map if change.entries.is_empty() => return None,
        Kind::Map => change.entries.iter().map(|key| [change.key.as_bytes(), key].concat()).collect(),
        _ => vec![change.key.as_str()?.rsplit_once('/')?.0.into()],
    };
    let op = change.op;
    let ops = change.ops;
    let one = |key| Change { kind: Kind::Map, key, op, ops, entries: Vec::new(), removed: false };
    Some(keys.into_iter().filter_map(|key| Key::new(key).ok()).map(one).collect())
}

/// The keys of a store from the beginning of `rest` on, named as in [`by_key`]: for a watcher that has missed changes.
pub(crate) fn page(
    draft: &mut Draft,
    watch: &Watch,
    rest: &Range,
    limit: usize,
) -> Result<Page<Bytes>, DraftError> {
    let map = Key::new(watch.keys.start().to_owned()).map_err(|e| DraftError::Invalid(e.to_string()))?;
    let from = Bytes::copy_from_slice(rest.from.strip_prefix(map.as_bytes()).unwrap_or_default());
    let page = draft.as_system(|d| d.map_entries(&map, &Range { from, ..Range::default() }, limit))?;
    let named = |key: Bytes| Bytes::from([map.as_bytes(), &key].concat());
    Ok(Page {
        items: page.items.into_iter().map(|(key, _)| named(key)).collect(),
        next: page.next.map(named),
    })
}

/// Where a component has its watcher's functions. Both drafts have the same.
pub(crate) struct WatcherIndices {
    on_set: ComponentExportIndex,
    on_delete: ComponentExportIndex,
}

impl WatcherIndices {
    pub(crate) fn new(component: &Component, export: &str) -> Result<WatcherIndices> {
        let interface = component.get_export_index(None, export);
        let find = |name| {
            component.get_export_index(interface.as_ref(), name).ok_or_else(|| format_err!("it lacks {name}"))
        };
        Ok(WatcherIndices { on_set: find("on-set")?, on_delete: find("on-delete")? })
    }

    pub(crate) fn load(&self, store: &mut Store<Data>, instance: &Instance) -> Result<Watcher> {
        let on_set = instance.get_typed_func(&mut *store, self.on_set)?;
        Ok(Watcher { on_set, on_delete: instance.get_typed_func(store, self.on_delete)? })
    }
}

/// The watcher of an instance.
pub(crate) struct Watcher {
    on_set: TypedFunc<(Resource<Bucket>, String, Vec<u8>), ()>,
    on_delete: TypedFunc<(Resource<Bucket>, String), ()>,
}

impl Watcher {
    /// Tells the guest what stands under a changed key now. Changes of other values are passed over.
    pub(crate) async fn tell(&self, store: &mut Store<Data>, change: &Change) -> Result<()> {
        let Some((name, key)) = split(change.key.as_bytes()) else { return Ok(()) };
        let data = store.data_mut();
        let bucket = Bucket::open(&data.session, name)?;
        let entry =
            bucket.entry(&mut data.session, key).await.map_err(|e| RunError::Unavailable(e.to_string()))?;
        let bucket = data.table.push(bucket)?;
        let key = key.to_owned();
        match entry {
            Some(entry) => self.on_set.call_async(store, (bucket, key, entry.value)).await,
            None => self.on_delete.call_async(store, (bucket, key)).await,
        }
    }
}
