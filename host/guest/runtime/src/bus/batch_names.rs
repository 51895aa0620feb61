//! The names that clients get for batches, so that they can read their writes on any node.
//!
//! ```text
//! name       = base64url(nonce 12 bytes | ChaCha20-Poly1305(node 32 bytes | start u64 | seq u64))
//! plain name = node in hex "." start in hex "." seq
//! ```
//!
//! A plain name shows how many batches a node has written, and so what a request and its jobs have done. Nodes before 0.2.3 know no
//! other, so a cluster uses plain names while it has such a node. A name with `seq` 0 stands for no batch.

use super::Bus;
use super::peer::{PeerState, PeerView};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use numax_crdt::{Dot, NodeId, Origin};
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use std::sync::OnceLock;

const KEY_CONTEXT: &str = "numax batch names";

/// The bytes of a name: the nonce, the batch and the tag.
const NAME_BYTES: usize = NONCE_LEN + 48 + 16;

/// The cipher of one node.
#[derive(Debug, Default)]
pub(super) struct NameKey(OnceLock<Option<LessSafeKey>>);

impl NameKey {
    /// The first call decides the key.
    fn get(&self, secret: impl FnOnce() -> [u8; 32]) -> Option<&LessSafeKey> {
        let create = || UnboundKey::new(&CHACHA20_POLY1305, &blake3::derive_key(KEY_CONTEXT, &secret()));
        self.0.get_or_init(|| create().ok().map(LessSafeKey::new)).as_ref()
    }

    fn encrypt(&self, batch: Option<Dot>) -> Option<String> {
        let Dot { origin, seq } = batch.unwrap_or(Dot { origin: Origin::default(), seq: 0 });
        let nonce: [u8; NONCE_LEN] = rand::random();
        let mut bytes = Vec::with_capacity(NAME_BYTES);
        bytes.extend_from_slice(&nonce);
        bytes.extend_from_slice(&origin.node.0);
        bytes.extend_from_slice(&origin.start.to_be_bytes());
        bytes.extend_from_slice(&seq.to_be_bytes());
        let nonce = Nonce::assume_unique_for_key(nonce);
        let key = self.get(rand::random)?;
        let tag = key.seal_in_place_separate_tag(nonce, Aad::empty(), bytes.get_mut(NONCE_LEN..)?).ok()?;
        bytes.extend_from_slice(tag.as_ref());
        Some(BASE64_URL_SAFE_NO_PAD.encode(bytes))
    }

    fn decrypt(&self, name: &str) -> Option<Dot> {
        let mut bytes = BASE64_URL_SAFE_NO_PAD.decode(name).ok()?;
        let (nonce, sealed) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        let nonce = Nonce::assume_unique_for_key(*nonce);
        let plain = self.get(rand::random)?.open_in_place(nonce, Aad::empty(), sealed).ok()?;
        let (node, rest) = plain.split_first_chunk::<32>()?;
        let (start, seq) = rest.split_first_chunk::<8>()?;
        let origin = Origin { node: NodeId(*node), start: u64::from_be_bytes(*start) };
        let seq = u64::from_be_bytes(seq.try_into().ok()?);
        (seq > 0).then_some(Dot { origin, seq })
    }
}

fn parse_plain(name: &str) -> Option<Dot> {
    let (node, rest) = name.split_once('.')?;
    let (start, seq) = rest.split_once('.')?;
    let origin = Origin { node: node.parse().ok()?, start: u64::from_str_radix(start, 16).ok()? };
    Some(Dot { origin, seq: seq.parse().ok()? })
}

impl Bus {
    /// Sets the secret that all members share, before the first request. A node without one draws its own.
    pub fn set_cluster_secret(&self, secret: [u8; 32]) {
        self.0.name_key.get(|| secret);
    }

    /// A name for a batch, or for none. A client cannot tell those apart, unless the cluster has an older node.
    pub(crate) fn batch_name(&self, batch: Option<Dot>) -> Option<String> {
        if self.has_older_peer() {
            return batch.map(|Dot { origin, seq }| format!("{}.{:x}.{seq}", origin.node, origin.start));
        }
        self.0.name_key.encrypt(batch)
    }

    /// The batch that a name stands for.
    pub(crate) fn named_batch(&self, name: &str) -> Option<Dot> {
        let Some(batch) = parse_plain(name) else { return self.0.name_key.decrypt(name) };
        // Otherwise a client with a name from before the upgrade could find a node's count, by testing which numbers have arrived.
        let is_of_newer_node =
            self.0.members.borrow().get(&batch.origin.node).is_some_and(PeerView::encrypts_names);
        (!is_of_newer_node || self.has_older_peer()).then_some(batch)
    }

    /// A member that has not told its facts yet does not count.
    fn has_older_peer(&self) -> bool {
        let is_live = |peer: &&PeerView| matches!(peer.state, PeerState::Alive | PeerState::Suspect);
        let members = self.0.members.borrow();
        members.values().filter(is_live).any(|peer| !peer.facts.is_empty() && !peer.encrypts_names())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    const BATCH: Dot = Dot { origin: Origin { node: NodeId([1; 32]), start: 0xab }, seq: 12 };

    fn member(secret: u8) -> Bus {
        let bus = Bus::default();
        bus.set_cluster_secret([secret; 32]);
        bus
    }

    fn peer(id: u8, facts: Bytes, state: PeerState) -> PeerView {
        PeerView { id: NodeId([id; 32]), name: String::new(), addresses: vec![], facts, state, rtt: None }
    }

    #[test]
    fn only_members_can_read_a_name_and_no_two_names_are_alike() {
        let [first, second, empty] =
            [Some(BATCH), Some(BATCH), None].map(|it| member(7).batch_name(it).unwrap());
        assert_ne!(first, second);
        assert_eq!(first.len(), empty.len());
        assert_eq!(member(7).named_batch(&first), Some(BATCH));
        assert_eq!(member(7).named_batch(&empty), None);
        assert_eq!(member(8).named_batch(&first), None);
        let mut changed = BASE64_URL_SAFE_NO_PAD.decode(first).unwrap();
        changed[NONCE_LEN + 47] ^= 1;
        assert_eq!(member(7).named_batch(&BASE64_URL_SAFE_NO_PAD.encode(changed)), None);
    }

    #[test]
    fn names_are_plain_only_while_an_older_node_runs() {
        let writer = member(7);
        writer.extend_facts(Bytes::new());
        let bus = member(7);
        bus.set_peer(peer(1, writer.facts().borrow().clone(), PeerState::Alive));
        let plain = format!("{}.ab.12", BATCH.origin.node);
        for (state, is_plain) in [(PeerState::Alive, true), (PeerState::Left, false)] {
            bus.set_peer(peer(2, vec![0; 9].into(), state));
            assert_eq!(bus.batch_name(Some(BATCH)).unwrap() == plain, is_plain);
            assert_eq!(bus.named_batch(&plain), is_plain.then_some(BATCH));
        }
    }
}
