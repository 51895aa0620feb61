//! Replaces a document's content by that of an update.
//!
//! A deleted id stays deleted, so merging an earlier state brings nothing back. The content is copied under new client ids.

use numax_crdt::text::Deletes;

use crate::{Error, RichDocument, Update, outline::Outline, update::Run};

impl Update {
    /// Whether it is a whole document, and builds on no other update.
    pub fn is_complete(&self) -> bool {
        Outline::default().check(self, drop).is_ok()
    }

    /// The same content under consecutive client ids from `first` on. The clients keep their order, which sorts concurrent edits.
    fn copy(&self, first: u64) -> Result<Self, Error> {
        let clients = self.clients();
        let rename = |client: u64| first + clients.partition_point(|other| *other < client) as u64;
        let deletes: Deletes =
            self.deletes.iter().map(|(client, ranges)| (rename(*client), ranges.clone())).collect();
        let mut copy = Self { deletes, ..Self::default() };
        for (&(client, clock), run) in &self.runs {
            let mut bytes = Vec::with_capacity(run.bytes.len());
            for item in run.structs(client) {
                item?.write_renamed(rename, &mut bytes)?;
            }
            copy.runs.insert((rename(client), clock), Run { bytes: bytes.into(), ..*run });
        }
        Ok(copy)
    }
}

impl RichDocument {
    /// An update that deletes all of this document, and inserts a copy of the [complete](Update::is_complete) update `content`.
    ///
    /// `random` keeps two nodes that do this at once from choosing the same client ids.
    ///
    /// # Errors
    /// See [`diff`](Self::diff).
    pub fn replacement(mut self, content: &Update, random: u16) -> Result<Update, Error> {
        let clearing = self.clearing()?;
        self.add(clearing);
        let mut update = self.compacted()?;
        // Of two entries for one key of a map, that of the higher client wins, even if it is deleted.
        let highest = update.clients().into_iter().chain(update.deletes.keys().copied()).max().unwrap_or(0);
        update.extend(content.copy(highest + 1 + u64::from(random))?);
        Ok(update)
    }
}

#[cfg(test)]
mod tests {
    use yrs::{
        Array, ClientID, Doc, Map, MapPrelim, Options, ReadTxn, StateVector, Text, Transact,
        updates::decoder::Decode,
    };

    use crate::{Content, ReadLimits, RichDocument, Update};

    /// What an editor writes that has seen no other. All editors write the same keys and positions.
    fn edits(client: u64) -> Update {
        let doc = Doc::with_options(Options::with_guid_and_client_id("".into(), ClientID::new(client)));
        let map = doc.get_or_insert_map("map");
        let list = doc.get_or_insert_array("list");
        let text = doc.get_or_insert_text("text");
        let word = format!("by {client};");
        let mut txn = doc.transact_mut();
        map.insert(&mut txn, "winner", word.as_str());
        map.insert(&mut txn, word.as_str(), MapPrelim::default()).insert(&mut txn, "nested", word.as_str());
        list.push_back(&mut txn, word.as_str());
        text.insert(&mut txn, 0, &word);
        text.remove_range(&mut txn, 0, 1);
        Update::decode(&txn.encode_state_as_update_v1(&StateVector::default())).unwrap()
    }

    fn merge(document: &mut RichDocument, update: &Update) {
        let news = document.news(&Update::decode(&update.encode()).unwrap()).unwrap();
        document.check(&news).unwrap();
        document.add(news);
    }

    fn document(clients: &[u64]) -> RichDocument {
        let mut document = RichDocument::default();
        clients.iter().for_each(|client| merge(&mut document, &edits(*client)));
        document
    }

    fn json(document: &RichDocument) -> serde_json::Value {
        let limits = ReadLimits { memory: usize::MAX, is_late: &|| false };
        Content::of(document, 0, &limits).unwrap().json().unwrap()
    }

    #[test]
    fn a_replacement_reads_like_its_source_whatever_was_there() {
        let source = document(&[900, 5, 70]);
        let content = source.compacted().unwrap();
        assert!(content.is_complete());
        for clients in [&[900, 5, 70][..], &[900, 5, 70, 6, u32::MAX.into()], &[1], &[]] {
            let mut stored = document(clients);
            let update = document(clients).replacement(&content, 3).unwrap();
            yrs::Update::decode_v1(&update.encode()).unwrap();
            merge(&mut stored, &update);
            assert_eq!(json(&stored), json(&source), "{clients:?}");
        }
    }
}
