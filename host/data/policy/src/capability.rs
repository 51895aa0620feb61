//! The things that can be granted, typed.

use std::borrow::Cow;
use std::path::PathBuf;

use numax_crdt::{Kind, limits};

use crate::pattern::{KeyPattern, KeyPatterns};

/// Values that are named by keys: a family of replicated ones, or those of this node alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Values {
    /// Replicated values of this family.
    Of(Kind),
    /// Values of this node alone.
    Local,
}

impl Values {
    /// All of them, in the order in which policies are written.
    pub const ALL: [Self; 11] = [
        Self::Of(Kind::Counter),
        Self::Of(Kind::PnCounter),
        Self::Of(Kind::Register),
        Self::Of(Kind::Map),
        Self::Of(Kind::Set),
        Self::Of(Kind::List),
        Self::Of(Kind::Doc),
        Self::Local,
        Self::Of(Kind::EXPIRING),
        Self::Of(Kind::CLAIMS),
        Self::Of(Kind::BLOBS),
    ];

    /// The name of their interface and of their grant.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Of(kind) => kind.config_name(),
            Self::Local => "local",
        }
    }
}

impl From<Kind> for Values {
    fn from(kind: Kind) -> Self {
        Self::Of(kind)
    }
}

/// One kind of permission: what the runtime asks for, and what a denial names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Capability {
    /// Read values. Subject: a key.
    Read(Values),
    /// Write values. Subject: a key.
    Write(Values),
    /// Use a key-value store of the interfaces of other hosts. Subject: its name.
    KeyValue,
    /// See the members of the cluster. No subject.
    Cluster,
    /// Take cluster locks, with `turn.lock` and `turn.once`. No subject.
    Locks,
    /// Enqueue and cancel jobs. Subject: a queue. `[queues.NAME]` grants it, outside `[capabilities]`.
    Queue,
    /// Publish messages. Subject: a topic.
    Publish,
    /// Receive messages. Subject: a topic.
    Subscribe,
    /// Answer HTTP. No subject.
    Serve,
    /// Call out over HTTP. Subject: an origin, `https://host[:port]`.
    Outbound,
    /// Open TCP connections. Subject: `host:port`.
    Tcp,
    /// Send and receive UDP. Subject: `host:port`.
    Udp,
    /// Look up a name. Subject: the name.
    Resolve,
    /// Random numbers. No subject.
    Random,
    /// Clocks and timers. No subject.
    Time,
    /// See an environment variable. Subject: its name.
    Env,
}

/// What a [`Capability`] is used on.
#[derive(Debug, Clone, Copy)]
pub enum Subject<'a> {
    /// One key, topic, address or other name; empty where there is none. Only a key need not be text.
    One(&'a [u8]),
    /// Many keys. Reading needs some of them, because the others are left out; writing needs all.
    Keys(&'a KeyPattern),
}

impl<'a> Subject<'a> {
    /// As it stands in a log.
    #[must_use]
    pub fn text(self) -> Cow<'a, str> {
        match self {
            Self::One(name) => String::from_utf8_lossy(name),
            Self::Keys(keys) => keys.to_string().into(),
        }
    }
}

impl<'a, T: AsRef<[u8]> + ?Sized> From<&'a T> for Subject<'a> {
    fn from(name: &'a T) -> Self {
        Self::One(name.as_ref())
    }
}

/// Which keys may be read and which written. Keys that numax reserves are in neither.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Access {
    /// Patterns of the keys that may be read.
    pub read: KeyPatterns,
    /// Patterns of the keys that may be written.
    pub write: KeyPatterns,
}

impl Access {
    /// Access to nothing.
    pub(crate) const NONE: &'static Self = &Self { read: KeyPatterns::none(), write: KeyPatterns::none() };

    /// True if this key may be read.
    #[must_use]
    pub fn can_read(&self, key: &[u8]) -> bool {
        !reserved(key) && self.read.matches(key)
    }

    /// True if this key may be written.
    #[must_use]
    pub fn can_write(&self, key: &[u8]) -> bool {
        !reserved(key) && self.write.matches(key)
    }

    /// True if there may be a readable key of this pattern: listing and watching make sense.
    #[must_use]
    pub fn can_read_some(&self, keys: &KeyPattern) -> bool {
        !reserved(keys.start().as_bytes()) && self.read.overlap(keys)
    }

    /// True if every key of this pattern may be written. Reserved keys are never among them.
    #[must_use]
    pub fn can_write_all(&self, keys: &KeyPattern) -> bool {
        !reserved(keys.start().as_bytes()) && self.write.cover(keys)
    }

    /// True if nothing is granted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.read.is_empty() && self.write.is_empty()
    }
}

fn reserved(key: &[u8]) -> bool {
    // The prefix that numax keeps for itself, whatever a pattern such as `*` says.
    key.starts_with(limits::RESERVED_PREFIX.as_bytes())
}

/// One entry of `fs`: a folder of the host shown to the guest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FsGrant {
    /// Folder on the host, as written.
    pub host: PathBuf,
    /// What that counts from: the folder of the policy's file, or the project if `numax build` has copied the policy.
    pub base: PathBuf,
    /// Where the guest sees it.
    pub guest: String,
    /// True if the guest may write in it.
    pub write: bool,
}

impl FsGrant {
    /// Where the folder is.
    #[must_use]
    pub fn path(&self) -> PathBuf {
        self.base.join(&self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_keys_are_in_no_pattern() {
        let all = KeyPatterns::new(vec![KeyPattern::any()]);
        let access = Access { read: all.clone(), write: all };
        assert!(access.can_read(b"") && access.can_write(b"__n"));
        assert!(!access.can_read(b"__nx/cron") && !access.can_write(b"__nx/"));
        assert!(
            !access.can_read_some(&KeyPattern::below("__nx/")) && access.can_read_some(&KeyPattern::any())
        );
        assert!(
            !access.can_write_all(&KeyPattern::below("__nx/")) && access.can_write_all(&KeyPattern::any())
        );
    }
}
