//! How origins, batches and times are written for people, and read back.
//!
//! An origin is `NODE/START`, in hexadecimal digits; a batch is `ORIGIN#SEQ`. Data carries whole node ids; on a terminal
//! eight digits stand for one, and arguments take any beginning of it.

use crate::{Dot, Hlc, NodeId, Origin};

/// An origin with its whole node id.
#[must_use]
pub fn origin(origin: &Origin) -> String {
    format!("{}/{:016x}", origin.node, origin.start)
}

/// A batch's name with the whole node id.
#[must_use]
pub fn dot(dot: &Dot) -> String {
    format!("{}#{}", origin(&dot.origin), dot.seq)
}

/// What [`dot`] wrote.
#[must_use]
pub fn parse_dot(text: &str) -> Option<Dot> {
    let (origin, seq) = text.rsplit_once('#')?;
    let (node, start) = origin.split_once('/')?;
    let origin = Origin { node: node.parse::<NodeId>().ok()?, start: u64::from_str_radix(start, 16).ok()? };
    Some(Dot { origin, seq: seq.parse().ok().filter(|seq| *seq > 0)? })
}

/// A choice of origins: a beginning of a node's id, and perhaps one process of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OriginPattern {
    node: String,
    start: Option<u64>,
}

impl OriginPattern {
    /// Reads `NODE` or `NODE/START`, where the node may be cut.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (node, start) = text.split_once('/').map_or((text, None), |(node, start)| (node, Some(start)));
        let start = start.map(|start| u64::from_str_radix(start, 16).ok());
        let node = node.to_ascii_lowercase();
        let hex = !node.is_empty() && node.len() <= 64 && node.bytes().all(|b| b.is_ascii_hexdigit());
        (hex && start != Some(None)).then(|| Self { node, start: start.flatten() })
    }

    /// Whether an origin is meant.
    #[must_use]
    pub fn matches(&self, origin: &Origin) -> bool {
        origin.node.to_string().starts_with(&self.node)
            && self.start.is_none_or(|start| start == origin.start)
    }
}

/// A hybrid time as `MILLISECONDS.COUNTER`, read back.
#[must_use]
pub fn parse_hlc(text: &str) -> Option<Hlc> {
    let (ms, counter) = text.split_once('.')?;
    let ms = ms.parse::<u64>().ok()?;
    let counter = counter.parse::<u16>().ok()?;
    let hlc = Hlc::from_parts(ms, counter);
    (hlc.ms() == ms).then_some(hlc)
}

/// Unix milliseconds as a date and time, UTC.
#[must_use]
pub fn time(ms: u64) -> String {
    let days = ms / 86_400_000;
    let of_day = ms % 86_400_000;
    // Days to a date of the Gregorian calendar, in eras of 400 years that begin in March (after Howard Hinnant,
    // "chrono-Compatible Low-Level Date Algorithms").
    let days = days + 719_468;
    let era = days / 146_097;
    let day = days % 146_097;
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let month = (5 * day + 2) / 153;
    let day = day - (153 * month + 2) / 5 + 1;
    let month = if month < 10 { month + 3 } else { month - 9 };
    let year = year + era * 400 + u64::from(month <= 2);
    let hour = of_day / 3_600_000;
    let minute = of_day / 60_000 % 60;
    let second = of_day / 1000 % 60;
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{:03}Z", of_day % 1000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_lead_back() {
        let name = Origin { node: NodeId([0xab; 32]), start: 0x1f };
        let batch = Dot { origin: name, seq: 12 };
        assert_eq!(parse_dot(&dot(&batch)), Some(batch));
        for bad in ["", "#1", "ab/1f#1", &format!("{}#0", origin(&name)), &format!("{}/1#1", origin(&name))] {
            assert_eq!(parse_dot(bad), None, "{bad}");
        }
        assert_eq!(parse_hlc("1700000000000.3"), Some(Hlc::from_parts(1_700_000_000_000, 3)));
        for bad in ["", "1", "1.", ".1", "1.65536", "281474976710656.0"] {
            assert_eq!(parse_hlc(bad), None, "{bad}");
        }
        for good in ["a", "AB", "abab/1f", &name.to_string(), &origin(&name)] {
            assert!(OriginPattern::parse(good).unwrap().matches(&name), "{good}");
        }
        for other in ["ac", "ab/1e"] {
            assert!(!OriginPattern::parse(other).unwrap().matches(&name), "{other}");
        }
        for bad in ["", "xyz", "ab/x", "ab/7/1f"] {
            assert_eq!(OriginPattern::parse(bad), None, "{bad}");
        }
    }

    #[test]
    fn times_are_dates() {
        let table = [
            (0, "1970-01-01T00:00:00.000Z"),
            (951_782_400_000, "2000-02-29T00:00:00.000Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00.000Z"),
            (1_700_000_000_123, "2023-11-14T22:13:20.123Z"),
        ];
        for (ms, text) in table {
            assert_eq!(time(ms), text);
        }
    }
}
