//! Where a module may connect to: hosts by name, address or range, and the addresses that a name never opens.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// Bytes of the longest name in the DNS.
const MAX_NAME: usize = 253;

const fn v4([a, b, c, d]: [u8; 4], prefix: u8) -> IpNet {
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(a, b, c, d), prefix))
}

const fn v6([first, second, last]: [u16; 3], prefix: u8) -> IpNet {
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(first, second, 0, 0, 0, 0, 0, last), prefix))
}

/// The metadata services of clouds. They are special even where a wider range has them, so that a grant of that range leaves them out.
const METADATA: &[IpNet] = &[
    v4([100, 100, 100, 200], 32),
    v4([168, 63, 129, 16], 32),
    v4([169, 254, 169, 254], 32),
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe), 128)),
    v6([0xfd00, 0xec2, 0x254], 128),
    v6([0xfd20, 0xce, 0x254], 128),
];

/// What else is not the public internet: IANA's special-purpose registries.
const SPECIAL: &[IpNet] = &[
    v4([0, 0, 0, 0], 8),        // this network
    v4([10, 0, 0, 0], 8),       // private
    v4([100, 64, 0, 0], 10),    // carrier-grade NAT
    v4([127, 0, 0, 0], 8),      // loopback
    v4([169, 254, 0, 0], 16),   // link-local
    v4([172, 16, 0, 0], 12),    // private
    v4([192, 0, 0, 0], 24),     // protocol assignments
    v4([192, 0, 2, 0], 24),     // documentation
    v4([192, 88, 99, 0], 24),   // 6to4 relays
    v4([192, 168, 0, 0], 16),   // private
    v4([198, 18, 0, 0], 15),    // benchmarks
    v4([198, 51, 100, 0], 24),  // documentation
    v4([203, 0, 113, 0], 24),   // documentation
    v4([224, 0, 0, 0], 3),      // multicast, reserved, broadcast
    v6([0, 0, 0], 3),           // loopback, IPv4-compatible, local NAT64
    v6([0x2001, 0, 0], 23),     // protocol assignments, Teredo
    v6([0x2001, 0xdb8, 0], 32), // documentation
    v6([0x2002, 0, 0], 16),     // 6to4
    v6([0x3fff, 0, 0], 20),     // documentation
    v6([0x4000, 0, 0], 2),      // reserved
    v6([0x8000, 0, 0], 1),      // unique local, link-local, multicast
];

pub(crate) fn is_metadata(address: IpAddr) -> bool {
    METADATA.contains(&destination(address).into())
}

/// The special ranges that this one lies within.
pub(crate) fn specials_around(range: IpNet) -> impl Iterator<Item = &'static IpNet> {
    SPECIAL.iter().chain(METADATA).filter(move |special| special.contains(&range))
}

/// Where packets for an address end up: the IPv4 address inside of one that is IPv4-mapped or of NAT64.
pub(crate) fn destination(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V6(long) if v6([0x64, 0xff9b, 0], 96).contains(&address) => {
            let [.., a, b, c, d] = long.octets();
            [a, b, c, d].into()
        }
        _ => address.to_canonical(),
    }
}

/// Whether an address is on the public internet. Any other must be granted itself: whoever owns a name can point it
/// anywhere.
#[must_use]
pub fn is_public(address: IpAddr) -> bool {
    let address = destination(address);
    !SPECIAL.iter().chain(METADATA).any(|special| special.contains(&address))
}

/// One host or many.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Host {
    /// A name, in lower case.
    Name(String),
    /// All names below this domain: `*.example.org`.
    Below(String),
    /// An address.
    Address(IpAddr),
    /// A range of addresses: `10.0.0.0/8`, `[fd00::/8]`.
    Range(IpNet),
    /// Every name, and every public address: `*`.
    Public,
}

impl Host {
    /// Reads a host.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub fn parse(text: &str) -> Result<Self, String> {
        if text == "*" {
            return Ok(Self::Public);
        }
        let bare = text.strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
        if let Ok(address) = bare.parse::<IpAddr>() {
            return Ok(Self::Address(address.to_canonical()));
        }
        if let Ok(range) = bare.parse::<IpNet>() {
            return Ok(Self::Range(range.trunc()));
        }
        let below = text.strip_prefix("*.");
        let name = below.unwrap_or(text);
        if name.contains('*') {
            return Err(
                "use `*` for subdomains, as in *.example.org, or alone for every public host".to_owned()
            );
        }
        let letter = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        let mut labels = name.strip_suffix('.').unwrap_or(name).split('.');
        if name.len() > MAX_NAME || !labels.all(|label| !label.is_empty() && label.bytes().all(letter)) {
            return Err("a host is a name in ASCII, an address, or a range such as 10.0.0.0/8".to_owned());
        }
        let name = name.to_ascii_lowercase();
        Ok(if below.is_some() { Self::Below(name) } else { Self::Name(name) })
    }

    /// Whether a grant of this is one of that single name or address. A range has special addresses only if it lies within
    /// their range: `0.0.0.0/0` is the public internet.
    #[must_use]
    pub fn covers(&self, one: &Self) -> bool {
        match (self, one) {
            (Self::Name(own), Self::Name(name)) => own == name,
            (Self::Below(domain), Self::Name(name) | Self::Below(name)) => {
                name.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'))
            }
            (Self::Address(own), Self::Address(address)) => destination(*own) == destination(*address),
            (Self::Range(range), Self::Address(address)) => {
                let address = destination(*address);
                range.contains(&address)
                    && specials_around(address.into()).all(|special| special.contains(range))
            }
            (Self::Range(own), Self::Range(range)) => {
                own.contains(range) && specials_around(*range).all(|special| special.contains(own))
            }
            (Self::Public, Self::Name(_) | Self::Below(_)) => true,
            (Self::Public, Self::Address(address)) => is_public(*address),
            (Self::Public, Self::Range(range)) => specials_around(*range).next().is_none(),
            _ => false,
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name(name) => f.write_str(name),
            Self::Below(domain) => write!(f, "*.{domain}"),
            Self::Address(IpAddr::V6(address)) => write!(f, "[{address}]"),
            Self::Address(address) => address.fmt(f),
            Self::Range(IpNet::V6(range)) => write!(f, "[{range}]"),
            Self::Range(range) => range.fmt(f),
            Self::Public => f.write_str("*"),
        }
    }
}

/// One entry of `network.tcp` or `network.udp`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The host, or hosts.
    pub host: Host,
    /// Their port.
    pub port: u16,
}

impl Endpoint {
    /// Reads `host:port`.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (host, port) = split_port(text)?;
        Ok(Self { host: Host::parse(host)?, port: port.ok_or("the port is missing; write host:port")? })
    }

    pub(crate) fn covers(&self, one: &Self) -> bool {
        self.port == one.port && self.host.covers(&one.host)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// One entry of `network.outbound`: an origin, or several.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outbound {
    /// True for https.
    pub tls: bool,
    /// The host, or hosts.
    pub host: Host,
    /// Their port.
    pub port: u16,
}

impl Outbound {
    /// Reads `https://host[:port]`.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (tls, rest) = match text.split_once("://") {
            Some(("https", rest)) => (true, rest),
            Some(("http", rest)) => (false, rest),
            _ => return Err("an origin starts with https:// or http://".to_owned()),
        };
        let parsed = split_port(rest).and_then(|(host, port)| {
            Ok(Self { tls, host: Host::parse(host)?, port: port.unwrap_or(default_port(tls)) })
        });
        parsed.map_err(|why| match rest.contains(['/', '?', '#', '@']) {
            true => "an origin is a scheme, a host and a port; paths cannot be granted".to_owned(),
            false => why,
        })
    }

    pub(crate) fn covers(&self, one: &Self) -> bool {
        (self.tls, self.port) == (one.tls, one.port) && self.host.covers(&one.host)
    }
}

impl fmt::Display for Outbound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.tls { "https" } else { "http" }, self.host)?;
        if self.port == default_port(self.tls) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

fn default_port(tls: bool) -> u16 {
    if tls { 443 } else { 80 }
}

/// Splits `host:port`, `[v6]:port` and `host`.
fn split_port(text: &str) -> Result<(&str, Option<u16>), String> {
    let Some((host, port)) = text.rsplit_once(':').filter(|_| !text.ends_with(']')) else {
        return Ok((text, None));
    };
    if host.contains(':') && !host.ends_with(']') {
        return Err("an IPv6 address or range must be in brackets, as in [fd00::1]:5432".to_owned());
    }
    match port.parse::<u16>() {
        Ok(port) if port > 0 => Ok((host, Some(port))),
        _ => Err(format!("`{port}` is not a port")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins() {
        let good = "https://api.example.com http://*.example.org:8443 https://[::1]:9 http://10.0.0.1 \
                    http://10.0.0.0/8:81 https://[fd00::/8] https://* http://*:81";
        for text in good.split(' ') {
            assert_eq!(Outbound::parse(text).unwrap().to_string(), text);
        }
        let bad = "api.example.com ftp://x https:// https://*. https://*:* https://a.*.b https://x/y https://x:0 https://a@b \
                   https://::1 https://a..b https://[x] http://10.0.0.0/33 https://bücher.example";
        for text in bad.split(' ') {
            Outbound::parse(text).unwrap_err();
        }
    }

    #[test]
    fn special_addresses_are_not_public_in_any_disguise() {
        let special = "0.0.0.0 127.0.0.2 10.1.2.3 172.31.0.1 192.168.0.1 100.64.0.1 169.254.169.254 168.63.129.16 \
                       224.0.0.251 255.255.255.255 :: ::1 fe80::1 fd00::1 ff02::1 ::ffff:127.0.0.1 ::127.0.0.1 \
                       64:ff9b::10.0.0.1 64:ff9b:1::1 2002:7f00:1:: 2001::1";
        for text in special.split(' ') {
            assert!(!is_public(text.parse().unwrap()), "{text}");
        }
        for text in ["1.1.1.1", "172.32.0.1", "2606:4700::1", "::ffff:1.1.1.1", "64:ff9b::1.1.1.1"] {
            assert!(is_public(text.parse().unwrap()), "{text}");
        }
    }

    #[test]
    fn what_a_grant_covers() {
        for (granted, asked, covered) in [
            ("example.org", "EXAMPLE.org", true),
            ("example.org", "a.example.org", false),
            ("*.example.org", "a.b.example.org", true),
            ("*.example.org", "example.org", false),
            ("*.example.org", "badexample.org", false),
            ("*.example.org", "*.example.org", false),
            ("*", "example.org", true),
            ("*", "[2606:4700::1]", true),
            ("*", "[::ffff:10.0.0.1]", false),
            ("*", "168.63.129.16", false),
            ("*.0.0.1", "127.0.0.1", false),
            ("127.0.0.1", "[::ffff:127.0.0.1]", true),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/24", "10.1.2.3", false),
            ("0.0.0.0/0", "1.1.1.1", true),
            ("0.0.0.0/0", "10.1.2.3", false),
            ("[::/0]", "[::ffff:127.0.0.1]", false),
            ("[::/0]", "[::1]", false),
            ("169.254.0.0/16", "169.254.1.1", true),
            ("169.254.0.0/16", "169.254.169.254", false),
            ("[fd00::/8]", "[fd20:ce::254]", false),
            ("169.254.169.254", "169.254.169.254", true),
        ] {
            let covers = Host::parse(granted).unwrap().covers(&Host::parse(asked).unwrap());
            assert_eq!(covers, covered, "{granted} and {asked}");
        }
    }
}
