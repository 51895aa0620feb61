//! Reads a page of state and merges its texts beside the core: all writers would wait for that, half a second for a dear text.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    Key, Kind,
    family::text::{Union, stored_bytes},
};

use super::{
    Core,
    page::{Content, Page},
};
use crate::rows::{
    name,
    view::{Access, Supplied, View},
};

/// Bytes of this node's texts after which the rest of a page is left to the committer.
const MAX_READ: u64 = 16 << 20;

pub(super) type Unions = BTreeMap<Key, Union>;

/// A page for [`Request::Page`](super::Request::Page).
#[derive(Debug, Clone)]
pub struct Prepared {
    pub(super) page: Page,
    pub(super) unions: Unions,
}

impl Core {
    /// The work on a page that needs no core, and blocks. It gives none if the bytes are no page.
    pub fn prepare_page(&self, bytes: Bytes) -> impl FnOnce() -> Option<Box<Prepared>> + use<> {
        let shared = self.now.shared.clone();
        let is_trusted = !self.is_distrusted();
        move || {
            let page = Page::decode(bytes).ok()?;
            let supplied = Supplied::default();
            let mut read = 0;
            let access = Access::new(&shared, &supplied, true);
            let unions = page.rows.iter().filter_map(|(name, content)| {
                let Content::Text(theirs) = content else { return None };
                let (_, key, _) = name::parse(name).filter(|_| read < MAX_READ)?;
                let ours = View::new(&access, Kind::Doc, &key);
                read += stored_bytes(&ours).ok()?;
                Some((key.clone(), Union::of(is_trusted.then_some(&ours), theirs.clone()).ok()?))
            });
            Some(Box::new(Prepared { unions: unions.collect(), page }))
        }
    }
}
