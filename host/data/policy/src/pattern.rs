//! Patterns for keys and topics: the whole of the language is on this page.

use std::fmt;

/// A text that is not a pattern.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PatternError {
    /// A `*` that is not the last character of a key pattern.
    #[error("a `*` may only be the last character, where it makes the rest a prefix")]
    StarInside,
    /// `>` somewhere but at the end of a topic.
    #[error("`>` stands for the rest of a topic and may only be its last segment")]
    RestInside,
    /// A `*` or `>` that is only part of a segment.
    #[error("`*` and `>` stand for whole segments of a topic, between dots")]
    PartOfSegment,
    /// Two dots in a row, or one at either end.
    #[error("a topic has no empty segments")]
    EmptySegment,
    /// White space or a control character in a topic.
    #[error("a topic has no space or control character; put dots between its segments")]
    Space,
}

/// Which keys a grant covers: one key exactly, or every key with a prefix (`visits:*`, `*`).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyPattern {
    /// Without the star.
    text: String,
    prefix: bool,
}

impl KeyPattern {
    /// Reads a pattern. A trailing `*` makes it a prefix; nothing else is special.
    ///
    /// # Errors
    /// A `*` anywhere else: it would look like a wildcard and not be one.
    pub fn parse(text: &str) -> Result<Self, PatternError> {
        let (text, prefix) = match text.strip_suffix('*') {
            Some(rest) => (rest, true),
            None => (text, false),
        };
        if text.contains('*') {
            return Err(PatternError::StarInside);
        }
        Ok(Self { text: text.to_owned(), prefix })
    }

    /// The pattern of every key.
    #[must_use]
    pub fn any() -> Self {
        Self { text: String::new(), prefix: true }
    }

    /// True if the key is covered.
    #[must_use]
    pub fn matches(&self, key: &[u8]) -> bool {
        if self.prefix { key.starts_with(self.text.as_bytes()) } else { key == self.text.as_bytes() }
    }

    /// The pattern of every key with this prefix.
    #[must_use]
    pub fn below(prefix: &str) -> Self {
        Self { text: prefix.to_owned(), prefix: true }
    }

    /// Each route behind the name of each host; without hosts as they are.
    #[must_use]
    pub fn on_hosts(routes: Vec<Self>, hosts: &[String]) -> Vec<Self> {
        let on =
            |host| routes.iter().map(move |route| Self { text: format!("{host}{}", route.text), ..*route });
        if hosts.is_empty() { routes } else { hosts.iter().flat_map(on).collect() }
    }

    pub(crate) fn exactly(key: String) -> Self {
        Self { text: key, prefix: false }
    }

    /// The key, or what every key that is covered begins with.
    #[must_use]
    pub fn start(&self) -> &str {
        &self.text
    }

    /// True if it ends with a star.
    #[must_use]
    pub fn is_prefix(&self) -> bool {
        self.prefix
    }

    /// True if some key is covered by both.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        match other.prefix {
            true => self.covers(other) || self.text.starts_with(&other.text),
            false => self.matches(other.text.as_bytes()),
        }
    }

    /// True if every key of the other is covered.
    #[must_use]
    pub fn covers(&self, other: &Self) -> bool {
        if self.prefix { other.text.starts_with(&self.text) } else { self == other }
    }
}

impl fmt::Display for KeyPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)?;
        if self.prefix { f.write_str("*") } else { Ok(()) }
    }
}

impl fmt::Debug for KeyPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "KeyPattern({self})")
    }
}

/// Any number of key patterns; a key is covered if one of them covers it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KeyPatterns {
    written: Vec<KeyPattern>,
    /// Those that no other covers, in order. They are apart, since patterns are that or within each other.
    widest: Vec<KeyPattern>,
}

impl KeyPatterns {
    /// From patterns.
    #[must_use]
    pub fn new(written: Vec<KeyPattern>) -> Self {
        let mut widest = written.clone();
        widest.sort_by(|a, b| (&a.text, b.prefix).cmp(&(&b.text, a.prefix)));
        widest.dedup_by(|later, earlier| earlier.covers(later));
        Self { written, widest }
    }

    pub(crate) const fn none() -> Self {
        Self { written: Vec::new(), widest: Vec::new() }
    }

    /// Patterns that cover the same keys and do not overlap, in the order of those keys.
    #[must_use]
    pub fn widest(&self) -> &[KeyPattern] {
        &self.widest
    }

    /// The only one of the widest that may cover the key.
    fn at(&self, key: &[u8]) -> Option<&KeyPattern> {
        self.widest[..self.widest.partition_point(|pattern| pattern.text.as_bytes() <= key)].last()
    }

    /// True if one of them covers the key.
    #[must_use]
    pub fn matches(&self, key: &[u8]) -> bool {
        self.at(key).is_some_and(|pattern| pattern.matches(key))
    }

    /// True if some key of the pattern is covered.
    #[must_use]
    pub fn overlap(&self, pattern: &KeyPattern) -> bool {
        self.widest.iter().any(|own| own.overlaps(pattern))
    }

    /// True if one of them covers every key of the pattern.
    #[must_use]
    pub fn cover(&self, pattern: &KeyPattern) -> bool {
        self.at(pattern.text.as_bytes()).is_some_and(|own| own.covers(pattern))
    }

    /// True if nothing is covered.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.written.is_empty()
    }

    /// The patterns, as written.
    pub fn iter(&self) -> impl Iterator<Item = &KeyPattern> + Clone {
        self.written.iter()
    }
}

/// Bytes of a topic pattern. The runtime takes no longer topic or pattern from a guest, so a longer grant would match nothing.
pub(crate) const MAX_TOPIC: usize = 255;

/// Which topics a grant or a subscription covers: segments between dots, `*` one segment, a
/// trailing `>` one or more.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicPattern {
    text: String,
}

impl TopicPattern {
    /// Reads a pattern.
    ///
    /// # Errors
    /// Empty segments, `>` that is not last, wildcards that are only part of a segment, spaces.
    pub fn parse(text: &str) -> Result<Self, PatternError> {
        if text.contains(|c: char| c.is_whitespace() || c.is_control()) {
            return Err(PatternError::Space);
        }
        let segments: Vec<&str> = text.split('.').collect();
        for (index, segment) in segments.iter().enumerate() {
            match *segment {
                "" => return Err(PatternError::EmptySegment),
                "*" => {}
                ">" if index + 1 == segments.len() => {}
                ">" => return Err(PatternError::RestInside),
                _ if segment.contains(['*', '>']) => return Err(PatternError::PartOfSegment),
                _ => {}
            }
        }
        Ok(Self { text: text.to_owned() })
    }

    pub(crate) fn segments(&self) -> impl Iterator<Item = &[u8]> {
        segments(&self.text)
    }

    /// True if the topic is covered.
    #[must_use]
    pub fn matches(&self, topic: &str) -> bool {
        self.matches_segments(segments(topic))
    }

    pub(crate) fn matches_segments<'a>(&self, mut topic: impl Iterator<Item = &'a [u8]>) -> bool {
        for wanted in self.segments() {
            match (wanted, topic.next()) {
                (_, None) => return false,
                (b">", Some(segment)) => return !segment.is_empty(),
                (b"*", Some(segment)) if !segment.is_empty() => {}
                (wanted, Some(segment)) if wanted == segment => {}
                _ => return false,
            }
        }
        topic.next().is_none()
    }

    /// True if every topic that `other` covers is covered by this pattern too.
    #[must_use]
    pub fn contains(&self, other: &Self) -> bool {
        let mut theirs = other.segments();
        for ours in self.segments() {
            match (ours, theirs.next()) {
                (_, None) => return false,
                (b">", Some(_)) => return true,
                (_, Some(b">")) => return false,
                (b"*", Some(_)) => {}
                (ours, Some(theirs)) if ours == theirs => {}
                _ => return false,
            }
        }
        theirs.next().is_none()
    }
}

/// By bytes, which is several times as fast for short segments.
pub(crate) fn segments(topic: &str) -> impl Iterator<Item = &[u8]> {
    topic.as_bytes().split(|byte| *byte == b'.')
}

impl fmt::Display for TopicPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_patterns() {
        // (pattern, key, covered)
        let table = [
            ("visits", "visits", true),
            ("visits", "visits:1", false),
            ("visits:*", "visits:1", true),
            ("visits:*", "visits:", true),
            ("visits:*", "visits", false),
            ("*", "", true),
            ("*", "anything", true),
            ("", "", true),
            ("", "a", false),
            ("a.b", "axb", false),
            ("a?", "ab", false),
            ("a>", "a>", true),
        ];
        for (pattern, key, covered) in table {
            let parsed = KeyPattern::parse(pattern).unwrap();
            assert_eq!(parsed.matches(key.as_bytes()), covered, "{pattern} on {key:?}");
            assert_eq!(parsed.to_string(), pattern);
        }
        assert_eq!(KeyPattern::parse("a*b"), Err(PatternError::StarInside));
        assert_eq!(KeyPattern::parse("a**"), Err(PatternError::StarInside));
        assert!(KeyPattern::parse("a*").unwrap().matches(b"a\xff\xfe"));
    }

    #[test]
    fn key_patterns_overlap_and_cover() {
        let table = [
            ("visits:*", "visits:*", true, true),
            ("visits:*", "vis*", true, false),
            ("visits:*", "visits:a*", true, true),
            ("visits:*", "visits:a", true, true),
            ("visits:*", "other*", false, false),
            ("visits:*", "visits", false, false),
            ("visits", "vis*", true, false),
            ("visits", "visits*", true, false),
            ("visits", "visits", true, true),
            ("visits", "visits:*", false, false),
            ("*", "*", true, true),
        ];
        for (own, other, overlaps, covers) in table {
            let parsed = KeyPattern::parse(own).unwrap();
            let asked = KeyPattern::parse(other).unwrap();
            assert_eq!(
                (parsed.overlaps(&asked), parsed.covers(&asked)),
                (overlaps, covers),
                "{own} and {other}"
            );
        }
    }

    #[test]
    fn topic_patterns() {
        let table = [
            ("orders.new", "orders.new", true),
            ("orders.new", "orders", false),
            ("orders.*", "orders.new", true),
            ("orders.*", "orders.new.eu", false),
            ("orders.*", "orders", false),
            ("orders.*.eu", "orders.new.eu", true),
            ("orders.>", "orders.new.eu", true),
            ("orders.>", "orders.new", true),
            ("orders.>", "orders", false),
            (">", "orders", true),
            ("orders.*", "orders.", false),
            ("orders.>", "orders.", false),
        ];
        for (pattern, topic, covered) in table {
            assert_eq!(TopicPattern::parse(pattern).unwrap().matches(topic), covered, "{pattern} on {topic}");
        }
        for (pattern, error) in [
            ("", PatternError::EmptySegment),
            ("a..b", PatternError::EmptySegment),
            (">.a", PatternError::RestInside),
            ("a.b*", PatternError::PartOfSegment),
            ("a b", PatternError::Space),
        ] {
            assert_eq!(TopicPattern::parse(pattern), Err(error), "{pattern}");
        }
    }

    #[test]
    fn topic_containment() {
        let table = [
            ("orders.>", "orders.*", true),
            ("orders.>", "orders.>", true),
            ("orders.*", "orders.>", false),
            ("orders.*", "orders.new", true),
            (">", "a.b.c", true),
            ("orders.*", "other.*", false),
            ("orders.new", "orders.*", false),
        ];
        for (outer, inner, contained) in table {
            let outer = TopicPattern::parse(outer).unwrap();
            assert_eq!(outer.contains(&TopicPattern::parse(inner).unwrap()), contained, "{outer} {inner}");
        }
    }
}
