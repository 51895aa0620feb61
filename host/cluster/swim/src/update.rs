//! What one node says of another.

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_crdt::limits::LimitError;
use std::sync::Arc;

/// Bytes of a member's name.
pub const MAX_NAME: usize = 255;

/// Bytes of an address: the longest host name, a colon and a port.
pub const MAX_ADDRESS: usize = 261;

/// Addresses of a member: IPv4 and IPv6, inside and outside.
pub const MAX_ADDRESSES: usize = 4;

/// Bytes of a member's facts. Every node holds those of all others, and gets them some seven times when they change.
pub const MAX_FACTS: usize = 512;

/// Accusers that count. A fifth makes nobody surer.
pub const MAX_ACCUSERS: usize = 4;

/// Which life of a node something is said of. What is said of a greater one replaces what was said before.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Life {
    /// When its process began, in milliseconds since 1970.
    pub began: u64,
    /// How often it has begun anew since: refuted an accusation, or changed its profile.
    pub renewed: u32,
}

impl Life {
    /// The least life above this one.
    #[must_use]
    pub fn next(self) -> Self {
        match self.renewed.checked_add(1) {
            Some(renewed) => Self { renewed, ..self },
            None => Self { began: self.began.saturating_add(1), renewed: 0 },
        }
    }
}

/// What a member says of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Profile {
    name: String,
    addresses: Vec<String>,
    facts: Bytes,
}

impl Profile {
    /// A name for people; where others can dial the member, `host:port` each, none if nowhere; and facts that this crate
    /// does not read.
    ///
    /// # Errors
    /// When one of them is larger than others would take.
    pub fn new(name: String, addresses: Vec<String>, facts: Bytes) -> Result<Self, LimitError> {
        within("member's name", name.len(), MAX_NAME)?;
        within("member's number of addresses", addresses.len(), MAX_ADDRESSES)?;
        addresses.iter().try_for_each(|address| within("member's address", address.len(), MAX_ADDRESS))?;
        within("member's facts", facts.len(), MAX_FACTS)?;
        Ok(Self { name, addresses, facts })
    }

    /// Its name for people; not unique.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Where it can be dialled. None: it dials.
    #[must_use]
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Whether it can be dialled.
    #[must_use]
    pub fn listens(&self) -> bool {
        !self.addresses.is_empty()
    }

    /// What it wants the others to know.
    #[must_use]
    pub fn facts(&self) -> &Bytes {
        &self.facts
    }
}

fn within(what: &'static str, size: usize, limit: usize) -> Result<(), LimitError> {
    if size > limit { Err(LimitError { what, size, limit }) } else { Ok(()) }
}

/// Who accuses: the first bytes of a node id. Accusers are only counted, and two that are taken for one do no harm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Accuser(pub [u8; 4]);

impl From<NodeId> for Accuser {
    fn from(node: NodeId) -> Self {
        Self(node.0.first_chunk().copied().unwrap_or_default())
    }
}

/// What is said of a life.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Says {
    /// It began, and the member says this of itself. Only this makes a life known; the others speak of a known one.
    Alive(Arc<Profile>),
    /// These neighbours got no answer: [`MAX_ACCUSERS`] at most, in order.
    Suspect(Vec<Accuser>),
    /// It did not object for long enough.
    Dead,
    /// It said goodbye.
    Left,
}

/// Something that one node says of another, or of itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Update {
    /// Of whom.
    pub node: NodeId,
    /// Of which of its lives.
    pub life: Life,
    /// What.
    pub says: Says,
}
