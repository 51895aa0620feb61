//! Where a list's element stands: an immutable name that sorts by itself, and is the element's id.
//!
//! A position is a path of steps `(number, writer, run, index)`; its bytes sort as the steps do, a path after its prefix.
//! What one writer inserts in a row shares number and writer, so it stays together whatever others insert at the same
//! place. Compare the npm package `position-strings`, and Weidner and Kleppmann, *The Art of the Fugue* (2023).

use std::{fmt, str::FromStr};

use bytes::Bytes;

use crate::limits::MAX_POSITION;

/// A position in a list, and the id of the element that was inserted there. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Position(Bytes);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Step {
    number: i64,
    /// Of eight bytes the last six.
    writer: u64,
    run: i64,
    index: i64,
}

/// Which neighbour of the new element the caller named.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The left one: the new element goes behind it.
    Behind,
    /// The right one: the new element goes before it.
    Before,
}

/// An insertion between two neighbours, of which the caller named one. The new element stays near to that one: so where two
/// parts of a list meet, each grows on its own side.
#[derive(Debug, Clone, Copy)]
pub struct Insertion<'a> {
    /// Which neighbour was named.
    pub side: Side,
    /// The element on the left; none at the beginning.
    pub left: Option<&'a Position>,
    /// The element on the right; none at the end.
    pub right: Option<&'a Position>,
    /// Who inserts: 48 bits that no other process has.
    pub writer: u64,
    /// The number of the insertion: greater than all that the writer had before, from 1.
    pub fresh: i64,
    /// Whether the writer's last insertion into the list named the same neighbour.
    pub again: bool,
}

/// Bytes of a writer's name.
const WRITER: usize = 6;
/// Numbers at one level are so far apart that many more find room between them.
const GAP: i128 = 1 << 16;
/// So far away from its neighbour begins what grows towards it.
const FAR: i128 = 1 << 40;

impl Position {
    /// The position with these bytes; none when they are not one that a program of ours could have made.
    pub fn parse(bytes: Bytes) -> Option<Self> {
        let is_one = !bytes.is_empty() && bytes.len() <= MAX_POSITION && prefix(&bytes) == bytes.len();
        is_one.then_some(Self(bytes))
    }

    /// Its bytes, which sort as the list does.
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// Whether it leaves room on both sides at every level. One that does not was made up, or put beside one that was.
    pub fn leaves_room(&self) -> bool {
        steps(Some(self)).iter().all(|step| step.number.unsigned_abs() < 1 << 62)
    }

    /// The position for a new element. `mine` says whether the same turn inserted an element.
    ///
    /// None when there is no room, which only positions that somebody made up can bring about, or when it would be longer
    /// than [`MAX_POSITION`].
    pub fn between(at: Insertion<'_>, mine: impl Fn(&Self) -> bool) -> Option<Self> {
        let Insertion { left, right, writer, fresh, .. } = at;
        let l = steps(left);
        let r = steps(right);
        let side = match (left, right) {
            (None, _) => Side::Before,
            (_, None) => Side::Behind,
            _ => at.side,
        };
        let fits = |new: &Self| {
            let within = left.is_none_or(|left| left < new) && right.is_none_or(|right| new < right);
            within && new.0.len() <= MAX_POSITION
        };
        let (near, other) = match side {
            Side::Behind => ((&l, left), (&r, right)),
            Side::Before => ((&r, right), (&l, left)),
        };
        // Goes on with what this turn inserted on either side, or with what the writer inserted beside the neighbour that
        // was named: all of that shares path, number and writer.
        for ((path, position), own_turn, counts) in
            [(near, true, true), (other, true, true), (near, false, true), (other, false, at.again)]
        {
            let Some((last, before)) = path.split_last().filter(|(last, _)| counts && last.writer == writer)
            else {
                continue;
            };
            let run_of = |steps: &[Step]| {
                let step = steps.get(before.len()).filter(|_| steps.starts_with(before))?;
                (step.number == last.number && step.writer == writer).then_some(step.run)
            };
            let low = run_of(&l);
            let high = run_of(&r);
            let step = match own_turn {
                true if low == high || !position.is_some_and(&mine) => None,
                true => Some(Step { index: if low == Some(last.run) { fresh } else { -fresh }, ..*last }),
                false => room(side, low, high, fresh).map(|run| Step { run, index: fresh, ..*last }),
            };
            if let Some(new) = step.map(|step| encode(before, step)).filter(fits) {
                return Some(new);
            }
        }
        // Else in a zone of its own, at the highest level that has room, or below the left neighbour.
        let zone = |level: usize| {
            let path = l.get(..level)?;
            let low = l.get(level).map(|step| step.number);
            let high = r.get(level).filter(|_| r.starts_with(path)).map(|step| step.number);
            let number = match (low, high, side) {
                // Below the left neighbour there is nothing: what belongs to the right one keeps away from it.
                (None, None, Side::Before) if level > 0 => FAR as i64,
                _ => room(side, low, high, 0)?,
            };
            let step = Step { number, writer, run: fresh, index: fresh };
            Some(encode(path, step)).filter(fits)
        };
        (0..=l.len()).find_map(zone)
    }
}

/// A number between two others (none: no bound), near to the side that was named. What is drawn at the same time differs
/// by `salt`.
fn room(side: Side, low: Option<i64>, high: Option<i64>, salt: i64) -> Option<i64> {
    let (side, low, high) = match (low.map(i128::from), high.map(i128::from)) {
        (None, None) => return Some(0),
        (None, Some(high)) => (Side::Before, high - FAR, high),
        (Some(low), None) => (side, low, low + FAR),
        (Some(low), Some(high)) => (side, low, high),
    };
    let span = (high - low).min(GAP);
    let scattered = i128::from(salt.wrapping_mul(0x9e37_79b9) & i64::MAX);
    let step = 1 + span / 4 + scattered % (span / 2).max(1);
    let number = if side == Side::Behind { low + step } else { high - step };
    i64::try_from(number).ok().filter(|_| span > 1)
}

fn steps(position: Option<&Position>) -> Vec<Step> {
    let Some(Position(bytes)) = position else { return Vec::new() };
    let mut out = Vec::new();
    let mut rest = &bytes[..];
    while let Some(step) = read_step(&mut rest) {
        out.push(step);
    }
    out
}

/// How many of some bytes are whole steps at their beginning.
pub(crate) fn prefix(bytes: &[u8]) -> usize {
    let mut rest = bytes;
    let mut read = 0;
    while read_step(&mut rest).is_some() {
        read = bytes.len() - rest.len();
    }
    read
}

fn read_step(rest: &mut &[u8]) -> Option<Step> {
    let number = read(rest)?;
    let (name, behind) = rest.split_first_chunk::<WRITER>()?;
    *rest = behind;
    let writer = name.iter().fold(0, |writer, byte| writer << 8 | u64::from(*byte));
    Some(Step { number, writer, run: read(rest)?, index: read(rest)? })
}

fn encode(before: &[Step], last: Step) -> Position {
    let mut out = Vec::with_capacity((before.len() + 1) * 12);
    for step in before.iter().chain([&last]) {
        write(&mut out, step.number);
        out.extend(step.writer.to_be_bytes().iter().skip(8 - WRITER));
        write(&mut out, step.run);
        write(&mut out, step.index);
    }
    Position(out.into())
}

/// Signed numbers whose bytes sort as they do: one byte for the small ones, else a length and that many bytes.
fn write(out: &mut Vec<u8>, number: i64) {
    if (-64..=63).contains(&number) {
        return out.push((number + 128) as u8);
    }
    let magnitude = if number < 0 { !number } else { number };
    let len = (71 - magnitude.leading_zeros()) / 8;
    out.push(if number < 0 { 0x40 - len as u8 } else { 0xbf + len as u8 });
    out.extend(number.to_be_bytes().iter().skip(8 - len as usize));
}

/// Only the shortest form is taken.
fn read(rest: &mut &[u8]) -> Option<i64> {
    let (first, behind) = rest.split_first()?;
    if (0x40..0xc0).contains(first) {
        *rest = behind;
        return Some(i64::from(*first) - 128);
    }
    let (len, negative) = if *first >= 0xc0 { (first - 0xbf, false) } else { (0x40 - first, true) };
    let (digits, behind) = behind.split_at_checked(usize::from(len)).filter(|_| len <= 8)?;
    let fill = if negative { -1 } else { 0 };
    let number = digits.iter().fold(fill, |number: i64, digit| number << 8 | i64::from(*digit));
    let mut shortest = Vec::with_capacity(9);
    write(&mut shortest, number);
    *rest = behind;
    (shortest.first() == Some(first) && shortest.get(1..) == Some(digits)).then_some(number)
}

/// Thirty-two digits that sort as what they stand for.
const DIGITS: &[u8; 32] = b"0123456789abcdefghijklmnopqrstuv";

impl fmt::Display for Position {
    /// Five bits a digit (base32hex of RFC 4648, lower case, without padding): the texts sort as the list does.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut bits = 0_u32;
        let mut left = 0;
        let mut digit = |value: u32| {
            let digit = DIGITS.get(value as usize & 31).copied().unwrap_or_default();
            fmt::Write::write_char(f, char::from(digit))
        };
        for byte in &self.0 {
            bits = bits << 8 | u32::from(*byte);
            left += 8;
            while left >= 5 {
                left -= 5;
                digit(bits >> left)?;
            }
        }
        if left > 0 { digit(bits << (5 - left)) } else { Ok(()) }
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Position({self})")
    }
}

/// A text that is no element's id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not the id of a list element; use an id that the list returned")]
pub struct ParsePositionError {
    /// The text that was given, cut to 80 characters.
    pub text: String,
}

impl FromStr for Position {
    type Err = ParsePositionError;

    /// Takes exactly what [`Display`](fmt::Display) gives, so that equal ids are equal texts.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut out = Vec::with_capacity(text.len() * 5 / 8);
        let mut bits = 0_u32;
        let mut left = 0;
        let mut digits = text.bytes().take(2 * MAX_POSITION).map(|digit| match digit {
            b'0'..=b'9' => Some(digit - b'0'),
            b'a'..=b'v' => Some(digit - b'a' + 10),
            _ => None,
        });
        let read = digits.try_for_each(|digit| {
            bits = bits << 5 | u32::from(digit?);
            left += 5;
            if left >= 8 {
                left -= 8;
                out.push((bits >> left) as u8);
            }
            Some(())
        });
        let position = read.and_then(|()| Self::parse(out.into()));
        position
            .filter(|position| position.to_string() == text)
            .ok_or_else(|| ParsePositionError { text: text.chars().take(80).collect() })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn numbers() -> impl Strategy<Value = i64> {
        let edges =
            [i64::MIN, i64::MIN + 1, -70_000, -65, -64, -1, 0, 1, 2, 63, 64, 70_000, i64::MAX - 1, i64::MAX];
        prop_oneof![proptest::sample::select(edges.to_vec()), any::<i64>()]
    }

    fn paths() -> impl Strategy<Value = Vec<Step>> {
        let step = (numbers(), 0u64..1 << 48, numbers(), numbers())
            .prop_map(|(number, writer, run, index)| Step { number, writer, run, index });
        proptest::collection::vec(step, 1..4)
    }

    fn position(path: &[Step]) -> Position {
        let (last, before) = path.split_last().unwrap();
        encode(before, *last)
    }

    #[test]
    fn the_form_is_frozen() {
        let step = Step { number: 70_000, writer: 5, run: -1, index: 2 };
        let one = position(&[step]);
        assert_eq!(hex::encode(one.bytes()), "c20111700000000000057f82");
        assert_eq!(one.to_string(), "o80h2s0000000005fu10");
        assert_eq!(one.to_string().parse(), Ok(one));
        for bad in ["", "0", "O80", "é", "o80hm", "00000000000000000000"] {
            assert!(bad.parse::<Position>().is_err(), "{bad:?} was taken for an id");
        }
        let long_form = [0xc0, 0, 5, 0, 0, 0, 0, 0, 9, 0x81, 0x81];
        assert_eq!(
            Position::parse(Bytes::copy_from_slice(&long_form)),
            None,
            "a small number in a long form"
        );
    }

    proptest! {
        #[test]
        fn bytes_and_texts_sort_as_the_steps_do(a in paths(), b in paths()) {
            let x = position(&a);
            let y = position(&b);
            prop_assert_eq!(x.cmp(&y), a.cmp(&b));
            prop_assert_eq!(x.to_string().cmp(&y.to_string()), a.cmp(&b));
            prop_assert_eq!(steps(Some(&x)), a);
            prop_assert_eq!(Position::parse(x.bytes().clone()), Some(x.clone()));
            prop_assert_eq!(x.to_string().parse(), Ok(x.clone()));
            // What stands behind a position in the name of another row is none of it.
            let longer = [x.bytes(), &[0][..], y.bytes()].concat();
            prop_assert_eq!(prefix(&longer), x.bytes().len());
        }

        /// Whatever others have put into a list, an insertion lands between its neighbours or is refused.
        #[test]
        fn positions_that_somebody_made_up_break_nothing(
            a in paths(), b in paths(), own: bool, behind: bool, again: bool, fresh in 1i64..1 << 40,
        ) {
            let a = position(&a);
            let b = position(&b);
            let (left, right) = if a < b { (&a, &b) } else { (&b, &a) };
            let side = if behind { Side::Behind } else { Side::Before };
            let writer = steps(Some(left)).last().unwrap().writer;
            let at = Insertion { side, left: Some(left), right: Some(right), writer, fresh, again };
            if let Some(new) = Position::between(at, |_| own) {
                prop_assert!(left < &new && &new < right);
                prop_assert_eq!(Position::parse(new.bytes().clone()), Some(new.clone()));
            }
        }

        #[test]
        fn any_bytes_are_read_without_panic(bytes: Vec<u8>, text: String) {
            if let Some(position) = Position::parse(bytes.clone().into()) {
                prop_assert_eq!(position.bytes(), &bytes);
            }
            let _ = text.parse::<Position>();
        }
    }
}
