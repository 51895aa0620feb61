//! What an operator is told, and how often.

use parking_lot::Mutex;
use std::{
    collections::BTreeMap,
    fmt,
    net::SocketAddr,
    time::{Duration, Instant},
};

use numax_crdt::NodeId;

use crate::{
    close::{CloseCode, Closed},
    tls::Refusal,
};

/// Who dialled whom.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// Somebody dialled us.
    Incoming,
    /// We dialled.
    Outgoing,
    /// Nobody: it is about this node.
    Local,
}

/// Something an operator should know. Its text is one line and says what to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Report {
    /// Who dialled.
    pub direction: Direction,
    /// The peer's address as it was configured, or as it is known.
    pub target: String,
    /// The address it was resolved to, or came from.
    pub addr: Option<SocketAddr>,
    /// Who the peer is, as far as that is known.
    pub peer: Option<NodeId>,
    /// What is wrong.
    pub problem: Problem,
    /// How often the same was seen since it was last reported.
    pub repeats: u64,
}

/// What is wrong.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// One of the two does not want the other.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// Nobody answers.
    #[error("{0}; retrying")]
    Unreachable(String),
    /// The name has no address.
    #[error("its name cannot be resolved: {0}; retrying")]
    Unresolved(String),
    /// Handshakes are turned away.
    #[error("connection refused: too many handshakes are in progress, from this address or in total")]
    Overloaded,
    /// A link ended because the peer does not keep to the protocol, or ended before it was one.
    #[error("{0}")]
    Link(Closed),
    /// A source of discovery cannot tell where peers are.
    #[error("{0}; retrying, and keeping the last known addresses")]
    Discovery(String),
    /// Some of what discovery found is of no use.
    #[error("left out: {0}")]
    LeftOut(String),
    /// The node's certificate or a list of revoked nodes cannot be read or saved.
    #[error("{0}. The node keeps using the previous version")]
    Files(String),
    /// The certificate of this node or of a linked peer ends soon.
    #[error("its certificate expires {}: renew it with `numax ca renew`; no restart is needed", ends(*days))]
    CertificateEnds {
        /// How many days are left.
        days: u64,
    },
}

fn ends(days: u64) -> String {
    match days {
        0 => "within a day".to_owned(),
        days => format!("within {} days", days + 1),
    }
}

impl Problem {
    fn kind(&self) -> &'static str {
        match self {
            Self::Refused(refusal) => refusal.kind(),
            Self::Unreachable(_) => "unreachable",
            Self::Unresolved(_) => "unresolved",
            Self::Overloaded => "overloaded",
            Self::Link(_) => "link",
            Self::Discovery(_) => "discovery",
            Self::LeftOut(_) => "left-out",
            Self::Files(_) => "files",
            Self::CertificateEnds { .. } => "certificate-ends",
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.direction {
            Direction::Incoming => write!(f, "peer from {}", self.target)?,
            Direction::Outgoing => write!(f, "peer {}", self.target)?,
            Direction::Local => f.write_str(&self.target)?,
        }
        match self.addr.map(|addr| addr.to_string()).filter(|addr| !self.target.ends_with(addr.as_str())) {
            Some(addr) => write!(f, " ({addr}): ")?,
            None => f.write_str(": ")?,
        }
        write!(f, "{}", self.problem)?;
        match self.repeats {
            0 => Ok(()),
            n => write!(f, " (and {n} times since the last report)"),
        }
    }
}

/// For how long a problem counts as present. What lasts is met again sooner.
const LATELY: Duration = Duration::from_secs(60);

/// The last problems, for who asks how the node is.
#[derive(Debug, Default)]
pub(super) struct Lately {
    /// What is wrong with its files now.
    pub(super) files: Option<String>,
    /// Why a dial failed.
    dial: Option<(Instant, String)>,
    /// Why a peer ended a link that it had taken.
    ended: Option<(Instant, String)>,
}

impl Lately {
    pub(super) fn note(&mut self, report: &Report, now: Instant) {
        let last = match (&report.problem, report.direction) {
            (Problem::Link(Closed::Peer { code: CloseCode::REFUSED, .. }), _) => &mut self.ended,
            (Problem::Refused(_) | Problem::Unreachable(_) | Problem::Unresolved(_), Direction::Outgoing) => {
                &mut self.dial
            }
            _ => return,
        };
        *last = Some((now, report.to_string()));
    }

    /// Dials that fail matter only to a node that is alone.
    pub(super) fn troubles(&self, alone: bool, now: Instant) -> Troubles {
        let present = |last: &Option<(Instant, String)>| {
            last.clone().filter(|(at, _)| now.saturating_duration_since(*at) < LATELY).map(|(_, text)| text)
        };
        Troubles {
            files: self.files.clone(),
            ended: present(&self.ended),
            alone: present(&self.dial).filter(|_| alone),
        }
    }
}

/// What is wrong with a node's network at present, in the words of its reports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Troubles {
    /// With its certificate's file, or a list of revoked nodes.
    pub files: Option<String>,
    /// A peer has thrown it out.
    pub ended: Option<String>,
    /// It has no link, and this is why the last dial failed.
    pub alone: Option<String>,
}

/// Peers and problems that are remembered; a flood of strangers must not become a flood of memory.
const REMEMBERED: usize = 1024;

/// Lets the same failure with the same peer through once per interval, and counts the others.
#[derive(Debug)]
pub(super) struct Reporter {
    interval: Duration,
    seen: Mutex<BTreeMap<(Direction, String, &'static str), Seen>>,
}

#[derive(Debug)]
struct Seen {
    last: Instant,
    repeats: u64,
}

impl Reporter {
    pub(super) fn new(interval: Duration) -> Self {
        Self { interval, seen: Mutex::default() }
    }

    /// The report to make now, if any.
    pub(super) fn admit(&self, mut report: Report, now: Instant) -> Option<Report> {
        // Incoming connections come from a new port every time; the address is who it is.
        let who = match (report.direction, report.addr) {
            (Direction::Incoming, Some(addr)) => addr.ip().to_string(),
            _ => report.target.clone(),
        };
        let mut seen = self.seen.lock();
        let mut key = (report.direction, who, report.problem.kind());
        if seen.len() >= REMEMBERED && !seen.contains_key(&key) {
            seen.retain(|_, seen| now.saturating_duration_since(seen.last) < self.interval);
            if seen.len() >= REMEMBERED {
                // Too many strangers: from here on they share one place per problem.
                key.1 = String::new();
            }
        }
        match seen.get_mut(&key) {
            Some(before) if now.saturating_duration_since(before.last) < self.interval => {
                before.repeats += 1;
                None
            }
            Some(before) => {
                report.repeats = before.repeats;
                *before = Seen { last: now, repeats: 0 };
                Some(report)
            }
            None => {
                seen.insert(key, Seen { last: now, repeats: 0 });
                Some(report)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(last_byte: u8, port: u16, problem: Problem) -> Report {
        let addr = SocketAddr::from(([10, 0, 0, last_byte], port));
        Report {
            direction: Direction::Incoming,
            target: addr.to_string(),
            addr: Some(addr),
            peer: None,
            problem,
            repeats: 0,
        }
    }

    #[test]
    fn the_same_failure_is_reported_once_and_then_at_intervals_with_its_count() {
        let reporter = Reporter::new(Duration::from_secs(60));
        let start = Instant::now();
        let expired = || Problem::Refused(Refusal::Expired);
        assert!(reporter.admit(report(1, 1, expired()), start).is_some());
        for port in 2..10 {
            assert!(reporter.admit(report(1, port, expired()), start + Duration::from_secs(5)).is_none());
        }
        assert!(reporter.admit(report(1, 10, Problem::Overloaded), start).is_some(), "another problem");
        assert!(reporter.admit(report(2, 10, expired()), start).is_some(), "another peer");
        let again = reporter.admit(report(1, 11, expired()), start + Duration::from_secs(61)).unwrap();
        assert_eq!(again.repeats, 8);
        assert!(again.to_string().contains("10.0.0.1:11: its certificate has expired"), "{again}");
        assert!(again.to_string().ends_with("(and 8 times since the last report)"), "{again}");
    }

    #[test]
    fn a_flood_of_strangers_stays_within_bounds() {
        let reporter = Reporter::new(Duration::from_secs(60));
        let now = Instant::now();
        let mut reports = 0;
        for n in 0..10_000u32 {
            let [_, b, c, d] = n.to_be_bytes();
            let mut one = report(1, 1, Problem::Overloaded);
            one.addr = Some(SocketAddr::from(([10, b, c, d], 1)));
            reports += u32::from(reporter.admit(one, now).is_some());
        }
        assert!(reporter.seen.lock().len() <= REMEMBERED + 1);
        assert!(reports <= u32::try_from(REMEMBERED).unwrap() + 1);
    }
}
