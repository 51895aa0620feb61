//! A module's subscriptions, looked through all at once. Each message of the cluster is compared with them on the task that
//! replicates, and a thousand long patterns that nearly match would take it half a millisecond one after the other.

use numax_policy::TopicPattern;
use std::collections::HashMap;

/// Bytes of a topic or a pattern.
pub(crate) const MAX_TOPIC: usize = 255;

/// Segments that a topic can have.
const SEGMENTS: usize = MAX_TOPIC.div_ceil(2);

/// Some of the patterns, by their numbers: a word for each 64 of which there are any.
type Bits = Vec<(usize, u64)>;

#[derive(Debug, Default)]
pub(super) struct Topics {
    patterns: Vec<TopicPattern>,
    /// By the number of a segment.
    levels: Vec<Level>,
}

#[derive(Debug, Default)]
struct Level {
    /// The patterns that have a name or a wildcard there.
    wanting: HashMap<String, Bits>,
    /// Those that end there.
    ending: Bits,
}

impl Topics {
    pub(super) fn new(patterns: Vec<TopicPattern>) -> Topics {
        let mut levels = Vec::<Level>::new();
        for (number, pattern) in patterns.iter().enumerate() {
            let add = |bits: &mut Bits| match bits.last_mut() {
                Some((at, word)) if *at == number / 64 => *word |= 1 << (number % 64),
                _ => bits.push((number / 64, 1 << (number % 64))),
            };
            let text = pattern.to_string();
            let count = text.split('.').count();
            if count > SEGMENTS {
                continue;
            }
            levels.resize_with(count.max(levels.len()), Level::default);
            for (segment, level) in text.split('.').zip(&mut levels) {
                add(level.wanting.entry(segment.to_owned()).or_default());
            }
            add(&mut levels[count - 1].ending);
        }
        Topics { patterns, levels }
    }

    pub(super) fn patterns(&self) -> &[TopicPattern] {
        &self.patterns
    }

    /// Whether any of them matches.
    pub(super) fn matches(&self, topic: &str) -> bool {
        let mut left = vec![u64::MAX; self.patterns.len().div_ceil(64)];
        let any = |bits: &Bits, left: &[u64]| bits.iter().any(|(at, word)| left[*at] & word != 0);
        let mut next = left.clone();
        let mut segments = topic.split('.').peekable();
        for level in &self.levels {
            let Some(segment) = segments.next().filter(|segment| !segment.is_empty()) else { break };
            if level.wanting.get(">").is_some_and(|bits| any(bits, &left)) {
                return true;
            }
            next.fill(0);
            for (at, word) in [segment, "*"].iter().filter_map(|name| level.wanting.get(*name)).flatten() {
                next[*at] |= left[*at] & word;
            }
            std::mem::swap(&mut left, &mut next);
            if segments.peek().is_none() {
                return any(&level.ending, &left);
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All texts of up to four of these segments.
    fn texts(segments: &[&str]) -> Vec<String> {
        let mut all: Vec<String> = segments.iter().map(ToString::to_string).collect();
        for at in 0..(1..4).map(|power| segments.len().pow(power)).sum() {
            let longer: Vec<_> = segments.iter().map(|segment| format!("{}.{segment}", all[at])).collect();
            all.extend(longer);
        }
        all
    }

    #[test]
    fn all_at_once_match_what_one_of_them_does() {
        let parse = |text: &String| TopicPattern::parse(text).ok();
        let patterns: Vec<_> = texts(&["a", "b", "*", ">"]).iter().filter_map(parse).collect();
        let others = vec![TopicPattern::parse("x.x").unwrap(); 62];
        for some in [1, 3, 7].into_iter().flat_map(|count| patterns.windows(count)) {
            let topics = Topics::new([&others, some].concat());
            for topic in texts(&["a", "b", "c", ""]) {
                let want = some.iter().any(|pattern| pattern.matches(&topic));
                assert_eq!(topics.matches(&topic), want, "{topic} in {some:?}");
            }
        }
    }
}
