//! A reference model of every family in plain collections, and random writes to both it and a datastore.

use std::collections::{BTreeMap, BTreeSet};

use numax_blobs::Upload;
use numax_crdt::{
    Batch, Key, Kind, Position,
    codec::{put_bytes, put_varint},
};
use numax_history::Past;
use numax_replica::{Draft, DraftError, Place, at_rest::now_ms};
use numax_store_tools::{
    extended::Extended,
    store::families,
    value::{Value, get},
};
use rand::{RngExt, rngs::ChaCha8Rng};
use serde_json::{Value as Json, json};

use super::node::{Node, key};

/// The values of one key, by family, in a form that is easy to compare.
pub type Shown = BTreeMap<&'static str, Json>;

/// What one key holds.
#[derive(Clone, Default)]
pub struct Values {
    counter: Option<u64>,
    pn_counter: Option<i64>,
    register: Option<String>,
    map: BTreeMap<String, String>,
    set: BTreeSet<String>,
    list: Vec<(Position, String)>,
    /// The parts of a document. One with a title is rich.
    text: String,
    title: String,
    /// A value and its deadline.
    expiring: Option<(String, u64)>,
    claim: Option<String>,
    file: Option<String>,
}

impl Values {
    /// Makes a random write under `name`, and returns the time of its batch.
    pub fn write(&mut self, node: &Node, name: &str, random: &mut ChaCha8Rng) -> u64 {
        let key = key(name);
        let word = format!("w{}", random.random::<u16>());
        let mut applied = node.replica.applied();
        let began_ms = now_ms();
        match random.random_range(0..12) {
            0 if self.file.take().is_some() => {
                numax_fixture::run(numax_blobs::remove_file(&node.replica, key)).unwrap();
            }
            0 | 1 => {
                let content = self.file.insert(word.repeat(20));
                numax_fixture::run(async {
                    let mut upload = Upload::begin(&node.replica, key, "text/plain").unwrap();
                    upload.write(content.as_bytes()).await.unwrap();
                    upload.commit().await.unwrap();
                });
            }
            _ => node.commit(|draft| {
                // This key is in no scope, and no batch is empty.
                draft.counter_increment(&super::node::key("writes"), 1).unwrap();
                self.change(draft, &key, word, random).unwrap();
            }),
        }
        loop {
            let batch = Batch::decode(applied.blocking_recv().unwrap().bytes.clone());
            let is_visible = |batch: &Batch| batch.ops.iter().any(|op| op.kind != Kind::BLOB_CHUNKS);
            let is_new =
                |batch: &Batch| batch.origin.node == node.replica.node() && batch.hlc.ms() >= began_ms;
            if let Some(batch) = batch.ok().filter(is_new).filter(is_visible) {
                return batch.hlc.ms();
            }
        }
    }

    fn change(
        &mut self,
        draft: &mut Draft,
        key: &Key,
        word: String,
        random: &mut ChaCha8Rng,
    ) -> Result<(), DraftError> {
        let entry = format!("e{}", random.random_range(0..3));
        let removes = random.random_range(0..3) == 0;
        match (random.random_range(0..9), removes) {
            (0, _) => {
                *self.counter.get_or_insert(0) += 3;
                draft.counter_increment(key, 3)
            }
            (1, false) => {
                *self.pn_counter.get_or_insert(0) += 2;
                draft.pn_counter_increment(key, 2)
            }
            (1, true) => {
                *self.pn_counter.get_or_insert(0) -= 5;
                draft.pn_counter_decrement(key, 5)
            }
            (2, false) => draft.register_set(key, self.register.insert(word).clone().into()),
            (2, true) => {
                self.register = None;
                draft.register_clear(key)
            }
            (3, false) => {
                self.map.insert(entry.clone(), word.clone());
                draft.map_set(key, entry.as_bytes(), word.into())
            }
            (3, true) => {
                self.map.remove(&entry);
                draft.map_remove(key, entry.as_bytes())
            }
            (4, false) => {
                self.set.insert(entry.clone());
                draft.set_add(key, entry.into())
            }
            (4, true) => {
                self.set.remove(&entry);
                draft.set_remove(key, entry.as_bytes())
            }
            (5, true) if !self.list.is_empty() => {
                let (id, value) = self.list.remove(random.random_range(0..self.list.len()));
                if random.random() {
                    return draft.list_remove(key, &id);
                }
                self.list.insert(0, (id.clone(), value));
                draft.list_move(key, &id, &Place::First)
            }
            (5, _) => {
                self.list.push((draft.list_insert(key, &Place::Last, word.clone().into())?, word));
                Ok(())
            }
            (6, _) => {
                let is_rich = key.as_bytes().ends_with(b"rich") && random.random();
                let (part, text) =
                    if is_rich { ("title", &mut self.title) } else { ("text", &mut self.text) };
                let from = random.random_range(0..=text.len());
                let to = if removes { text.len() } else { from };
                text.replace_range(from..to, &word);
                draft.text_replace_part(key, part, from as u32, (to - from) as u32, &word)
            }
            (7, _) => {
                let now_ms = now_ms();
                let ttl_ms = random.random_range(1..400);
                self.expiring = Some((word.clone(), now_ms + ttl_ms));
                numax_expiry::set(draft, key, word.into(), ttl_ms, now_ms)
            }
            _ => self.claim(draft, key, word),
        }
    }

    /// Releases the claim, or stores an attempt with its mark, as a vote does.
    fn claim(&mut self, draft: &mut Draft, key: &Key, owner: String) -> Result<(), DraftError> {
        let [attempt, mark] = [b'a', b'm'].map(|part| [&[0; 16][..], &[part]].concat());
        if self.claim.take().is_some() {
            return [attempt, mark].iter().try_for_each(|row| draft.named_remove(Kind::CLAIMS, key, row));
        }
        let mut value = vec![0];
        put_varint(&mut value, now_ms());
        value.extend([1; 32]);
        put_bytes(&mut value, self.claim.insert(owner).as_bytes());
        draft.named_put(Kind::CLAIMS, key, &attempt, value.into())?;
        draft.named_put(Kind::CLAIMS, key, &mark, vec![0].into())
    }

    /// What a reader sees at a time.
    pub fn shown(&self, at_ms: u64) -> Shown {
        let list = Vec::from_iter(
            self.list.iter().map(|(id, value)| json!({ "id": id.to_string(), "value": value })),
        );
        let expiring = self.expiring.as_ref().filter(|(_, deadline_ms)| *deadline_ms > at_ms);
        let all = [
            ("counters", json!(self.counter)),
            ("pn-counters", json!(self.pn_counter)),
            ("registers", json!(self.register)),
            ("maps", json!(self.map)),
            ("sets", json!(self.set)),
            ("lists", json!(list)),
            ("docs", json!([self.text, self.title])),
            ("expiring", json!(expiring.map(|(value, ms)| json!({ "value": value, "expires_ms": ms })))),
            ("claims", json!(self.claim.as_ref().map(|owner| json!({ "owner": owner })))),
            ("blobs", json!(self.file)),
        ];
        let absent = [json!(null), json!({}), json!([]), json!(["", ""])];
        all.into_iter().filter(|(_, value)| !absent.contains(value)).collect()
    }
}

/// What a past state holds under a key.
pub fn shown(past: &Past, name: &str) -> Shown {
    let show = |value: Value| match value {
        Value::Text { text, .. } => json!([text, ""]),
        Value::Rich { content, .. } => {
            let parts: Json = serde_json::from_str(&content).unwrap();
            json!(["text", "title"].map(|part| parts[part][0]["insert"].as_str().unwrap_or_default()))
        }
        Value::Extended(Extended::File(manifest)) => {
            let content =
                numax_blobs::read_rows(&past.rows().value(Kind::BLOB_CHUNKS, &key(name)), &manifest, 0);
            json!(str::from_utf8(&content.unwrap()).unwrap())
        }
        other => other.json(),
    };
    let found = get(past.store(), &key(name), &Vec::from_iter(families())).unwrap();
    found.into_iter().map(|(kind, value)| (kind.config_name(), show(value))).collect()
}
