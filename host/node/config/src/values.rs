//! The types of settings and how they are read from text.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
pub use numax_crdt::CopyCount;
use numax_net::{ClusterName, PeerAddr};
use numax_policy::{MAX_COPIES, text};
use numax_snapshots::{Location, LocationError};

/// A type that reads itself from a flag, a variable or a string of the file.
pub(crate) trait FromText: Sized {
    /// Whether it is a path.
    const PATH: bool = false;

    fn from_text(text: &str) -> Result<Self, String>;
}

/// What a setting can be: one value, perhaps none, or a list.
pub(crate) trait Shape: Sized {
    /// Any number of values.
    const MANY: bool = false;
    /// Whether they are paths.
    const PATH: bool = false;

    /// From the words of the layer that counts; none when no layer says anything.
    fn read(words: Option<&[String]>) -> Result<Self, String>;
}

impl<T: FromText> Shape for T {
    const PATH: bool = <T as FromText>::PATH;

    fn read(words: Option<&[String]>) -> Result<Self, String> {
        Option::<T>::read(words)?.ok_or_else(|| "must be set".to_owned())
    }
}

impl<T: FromText> Shape for Option<T> {
    const PATH: bool = <T as FromText>::PATH;

    fn read(words: Option<&[String]>) -> Result<Self, String> {
        words.and_then(<[String]>::last).map(|word| T::from_text(word)).transpose()
    }
}

impl<T: FromText> Shape for Vec<T> {
    const MANY: bool = true;

    fn read(words: Option<&[String]>) -> Result<Self, String> {
        words.unwrap_or_default().iter().map(|word| T::from_text(word)).collect()
    }
}

/// None lets a list that is not given differ from an empty one.
impl<T: FromText> Shape for Option<Vec<T>> {
    const MANY: bool = true;

    fn read(words: Option<&[String]>) -> Result<Self, String> {
        words.map(|words| Vec::<T>::read(Some(words))).transpose()
    }
}

impl FromText for String {
    fn from_text(text: &str) -> Result<Self, String> {
        if text.is_empty() { Err("must not be empty".to_owned()) } else { Ok(text.to_owned()) }
    }
}

impl FromText for PathBuf {
    const PATH: bool = true;

    fn from_text(text: &str) -> Result<Self, String> {
        String::from_text(text).map(Self::from)
    }
}

impl FromText for Location {
    const PATH: bool = true;

    fn from_text(text: &str) -> Result<Self, String> {
        text.parse().map_err(|error: LocationError| error.to_string())
    }
}

impl FromText for ClusterName {
    fn from_text(text: &str) -> Result<Self, String> {
        text.parse()
    }
}

impl FromText for PeerAddr {
    fn from_text(text: &str) -> Result<Self, String> {
        text.parse::<Self>().map_err(|error| error.to_string())
    }
}

impl FromText for Duration {
    fn from_text(text: &str) -> Result<Self, String> {
        text::parse_duration(text)
    }
}

impl FromText for bool {
    fn from_text(text: &str) -> Result<Self, String> {
        text.to_ascii_lowercase().parse().map_err(|_| format!("`{text}` is neither true nor false"))
    }
}

impl FromText for numax_crdt::NodeId {
    fn from_text(text: &str) -> Result<Self, String> {
        let next = "`numax ca show DATASTORE` prints a node's id";
        text.parse().map_err(|_| format!("`{text}` is not an id, which has 64 hexadecimal digits; {next}"))
    }
}

impl FromText for usize {
    fn from_text(text: &str) -> Result<Self, String> {
        text.replace('_', "").parse().map_err(|_| format!("`{text}` is not a whole number"))
    }
}

impl FromText for NonZeroU32 {
    fn from_text(text: &str) -> Result<Self, String> {
        let number = u32::try_from(usize::from_text(text)?).ok().and_then(Self::new);
        number.ok_or_else(|| format!("`{text}`: write a number from 1 to {}", u32::MAX))
    }
}

impl FromText for SocketAddr {
    fn from_text(text: &str) -> Result<Self, String> {
        let Address { ip, port } = Address::from_text(text)?;
        Ok(Self::new(ip, port))
    }
}

impl FromText for IpNet {
    fn from_text(text: &str) -> Result<Self, String> {
        text.parse::<Self>().or_else(|_| text.parse::<IpAddr>().map(Self::from)).map_err(|_| {
            format!("`{text}` is not an IP address or network; write one such as 127.0.0.1 or 10.0.0.0/8")
        })
    }
}

/// A number of bytes, written with a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ByteSize(pub u64);

impl fmt::Display for ByteSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const UNITS: [(u64, &str); 3] = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
        match UNITS.into_iter().find(|(size, _)| self.0 >= *size && self.0.is_multiple_of(*size)) {
            Some((size, unit)) => write!(f, "{}{unit}", self.0 / size),
            None => write!(f, "{}B", self.0),
        }
    }
}

impl FromText for ByteSize {
    fn from_text(text: &str) -> Result<Self, String> {
        text::parse_size(text).map(Self)
    }
}

/// Bytes of a request's head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeadSize(pub usize);

impl FromText for HeadSize {
    fn from_text(text: &str) -> Result<Self, String> {
        match usize::try_from(ByteSize::from_text(text)?.0) {
            // The server never reads less at once.
            Ok(size @ 0x2000..=0x100_0000) => Ok(Self(size)),
            _ => Err(format!("`{text}`: the limit on request headers must be from 8KiB to 16MiB")),
        }
    }
}

/// How many headers a request has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeaderCount(pub usize);

impl FromText for HeaderCount {
    fn from_text(text: &str) -> Result<Self, String> {
        match usize::from_text(text)? {
            // A module that hands them on may have no more.
            count @ 1..=4096 => Ok(Self(count)),
            _ => Err(format!("`{text}`: a request may have from 1 to 4096 headers")),
        }
    }
}

impl FromText for CopyCount {
    fn from_text(text: &str) -> Result<Self, String> {
        if text.eq_ignore_ascii_case("auto") {
            return Ok(Self::Auto);
        }
        match usize::from_text(text) {
            Ok(nodes @ 1..=MAX_COPIES) => Ok(Self::Nodes(nodes)),
            _ => Err(format!(
                "`{text}`: write `auto`, or a number from 1 to {MAX_COPIES}; this node counts as one copy"
            )),
        }
    }
}

/// A time after which somebody is given up: not at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeout(pub Duration);

impl FromText for Timeout {
    fn from_text(text: &str) -> Result<Self, String> {
        match Duration::from_text(text)? {
            Duration::ZERO => Err("the timeout must be greater than zero".to_owned()),
            time => Ok(Self(time)),
        }
    }
}

/// An address to listen on. `localhost`, `:9000` and a bare port are understood.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Address {
    /// Interface.
    pub ip: IpAddr,
    /// 0: any free one.
    pub port: u16,
}

impl From<Address> for SocketAddr {
    fn from(address: Address) -> Self {
        Self::new(address.ip, address.port)
    }
}

impl FromText for Address {
    fn from_text(text: &str) -> Result<Self, String> {
        let loopback = IpAddr::from([127, 0, 0, 1]);
        if let Ok(full) = text.parse::<SocketAddr>() {
            return Ok(Self { ip: full.ip(), port: full.port() });
        }
        let port = text.strip_prefix("localhost:").or_else(|| text.strip_prefix(':')).unwrap_or(text);
        match port.parse::<u16>() {
            Ok(port) => Ok(Self { ip: loopback, port }),
            Err(_) => {
                Err(format!("`{text}` is not an address to listen on; write IP:PORT, such as 127.0.0.1:9000"))
            }
        }
    }
}

macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$vdoc:meta])* $variant:ident = $word:literal),+ $(,)? }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name { $($(#[$vdoc])* $variant),+ }

        impl $name {
            /// Every word that can be written.
            pub const WORDS: &[&str] = &[$($word),+];
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(Self::$variant => $word),+ })
            }
        }

        impl FromText for $name {
            fn from_text(text: &str) -> Result<Self, String> {
                match text.to_ascii_lowercase().as_str() {
                    $($word => Ok(Self::$variant),)+
                    _ => Err(unknown_word(text, Self::WORDS)),
                }
            }
        }
    };
}

fn unknown_word(word: &str, words: &[&str]) -> String {
    match text::suggest(word, words) {
        Some(near) => format!("`{word}` is not known; did you mean `{near}`?"),
        None => format!("`{word}` is not known; write one of: {}", words.join(", ")),
    }
}

words! {
    /// A way to find other nodes.
    DiscoveryMode {
        /// The configured peers, which should all be there. The default.
        Static = "static",
        /// The configured peers, of which one is enough.
        Bootstrap = "bootstrap",
        /// Multicast DNS.
        Mdns = "mdns",
        /// SRV records.
        DnsSrv = "dns-srv",
        /// A file.
        File = "file",
    }
}

words! {
    /// What carries links.
    Transport {
        /// QUIC, and TCP where that gets no answer. The default.
        Both = "both",
        /// QUIC only.
        Quic = "quic",
        /// TCP only.
        Tcp = "tcp",
    }
}

words! {
    /// How QUIC decides how fast to send.
    CongestionControl {
        /// Cubic that does not slow down for random loss. The default.
        Tolerant = "tolerant",
        /// Cubic.
        Cubic = "cubic",
        /// BBR.
        Bbr = "bbr",
    }
}

words! {
    /// A storage engine.
    Engine {
        /// redb, the default.
        Redb = "redb",
        /// fjall.
        Fjall = "fjall",
        /// sled.
        Sled = "sled",
    }
}

words! {
    /// When a commit counts as done, and its response may leave.
    Durability {
        /// When it is on the disk: survives power loss. The default.
        Fsync = "fsync",
        /// When the operating system has it: survives a kill; power loss costs the writes since the last sync.
        Interval = "interval",
        /// When it is in memory.
        None = "none",
    }
}

words! {
    /// What happens when a write has fewer copies than the number in `copies`.
    CopiesShort {
        /// The request fails. The default.
        Refuse = "refuse",
        /// The response is sent anyway.
        Answer = "answer",
    }
}

words! {
    /// How much is logged.
    LogLevel {
        /// What failed.
        Error = "error",
        /// And what is odd.
        Warn = "warn",
        /// And what happens, the default.
        Info = "info",
        /// And how.
        Debug = "debug",
        /// And everything else.
        Trace = "trace",
    }
}

words! {
    /// How it is logged.
    LogFormat {
        /// For people.
        Text = "text",
        /// One object a line.
        Json = "json",
    }
}

/// Whether a module can name this variable. A valid name is also a safe file name.
#[must_use]
pub fn is_variable_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_have_short_forms() {
        for (text, full) in [
            ("127.0.0.1:9000", "127.0.0.1:9000"),
            ("localhost:9000", "127.0.0.1:9000"),
            (":9000", "127.0.0.1:9000"),
            ("9000", "127.0.0.1:9000"),
            ("[::1]:0", "[::1]:0"),
            ("0.0.0.0:1", "0.0.0.0:1"),
        ] {
            assert_eq!(SocketAddr::from_text(text).unwrap().to_string(), full);
        }
        for text in ["", "example.com:9000", "127.0.0.1", "70000", "127.0.0.1:x"] {
            Address::from_text(text).unwrap_err();
        }
    }

    #[test]
    fn limits_that_would_let_nobody_in_are_refused() {
        assert_eq!(HeadSize::from_text("8KiB"), Ok(HeadSize(8 << 10)));
        HeadSize::from_text("8191B").unwrap_err();
        HeadSize::from_text("17MiB").unwrap_err();
        assert_eq!(HeaderCount::from_text("4_096"), Ok(HeaderCount(4096)));
        HeaderCount::from_text("0").unwrap_err();
        HeaderCount::from_text("4097").unwrap_err();
        Timeout::from_text("0s").unwrap_err();
    }

    #[test]
    fn words_suggest() {
        assert_eq!(Durability::from_text("fsync"), Ok(Durability::Fsync));
        assert!(Durability::from_text("fsinc").unwrap_err().contains("`fsync`"));
        assert!(Engine::from_text("postgres").unwrap_err().contains("one of: redb, fjall, sled"));
    }
}
