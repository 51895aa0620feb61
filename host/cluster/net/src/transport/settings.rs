//! What can be chosen about transports.

use std::time::Duration;

/// What carries a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// QUIC, over UDP.
    Quic,
    /// TLS, over TCP.
    Tcp,
}

impl Protocol {
    /// Its name in settings and lists.
    pub fn name(self) -> &'static str {
        match self {
            Self::Quic => "quic",
            Self::Tcp => "tcp",
        }
    }

    /// What a firewall calls it.
    pub(crate) fn carrier(self) -> &'static str {
        match self {
            Self::Quic => "UDP",
            Self::Tcp => "TCP",
        }
    }
}

/// How QUIC decides how fast to send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Congestion {
    /// Cubic that does not slow down for random loss.
    Tolerant,
    /// Cubic.
    Cubic,
    /// quinn's experimental BBR.
    Bbr,
}

/// What can be chosen about transports.
#[derive(Debug, Clone)]
pub struct TransportSettings {
    /// The only protocol to listen and dial with; `None` is both.
    pub only: Option<Protocol>,
    /// The congestion control of QUIC.
    pub congestion: Congestion,
    /// How long a dial tries one protocol before it also tries the other. 250 ms, as in RFC 8305.
    pub head_start: Duration,
    /// A packet is sent after this long without one, so that a living peer is never taken for dead. 5 s.
    pub keep_alive: Duration,
    /// A peer that is silent for this long is gone: three keep-alives, so that a lost one or two do not matter. 15 s.
    pub idle: Duration,
    /// How many incoming handshakes of each protocol may be unfinished at a time; half of them for one address. 64.
    pub half_open: usize,
}

impl Default for TransportSettings {
    fn default() -> Self {
        Self {
            only: None,
            congestion: Congestion::Tolerant,
            head_start: Duration::from_millis(250),
            keep_alive: Duration::from_secs(5),
            idle: Duration::from_secs(15),
            half_open: 64,
        }
    }
}
