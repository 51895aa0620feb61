//! Parts of listings, and walking over them.

use crate::Result;
pub use crate::bindings::imports::numax::runtime::common::Range;
use std::ops::RangeFull;
use std::vec;

/// Everything, as `..` is. The last ten are `Range { backwards: true, limit: 10, ..Range::default() }`. A `limit` of 0
/// means no limit.
#[allow(clippy::derivable_impls, reason = "the type is generated")]
impl Default for Range {
    fn default() -> Self {
        Self { prefix: String::new(), after: None, before: None, backwards: false, limit: 0 }
    }
}

impl From<RangeFull> for Range {
    fn from(_: RangeFull) -> Self {
        Self::default()
    }
}

impl Range {
    /// The same within keys that begin so.
    pub(crate) fn below(mut self, prefix: &str) -> Range {
        self.prefix.insert_str(0, prefix);
        self
    }
}

/// What a page has, and where to go on.
pub(crate) type Page<T> = Result<(Vec<T>, Option<String>)>;

/// A listing that is fetched as it is walked over, a page at a time. After an error it ends.
///
/// It is no snapshot: what changes behind the entry reached is not seen, what changes after it is.
pub struct Pages<'a, T> {
    #[allow(clippy::type_complexity)]
    fetch: Box<dyn FnMut(&Range) -> Page<T> + 'a>,
    range: Range,
    page: vec::IntoIter<T>,
    more: bool,
}

impl<'a, T> Pages<'a, T> {
    pub(crate) fn new(range: Range, fetch: impl FnMut(&Range) -> Page<T> + 'a) -> Self {
        Self { fetch: Box::new(fetch), range, page: Vec::new().into_iter(), more: true }
    }

    fn turn_page(&mut self) -> Result {
        let (page, next) = (self.fetch)(&self.range)?;
        let Range { after, before, backwards, limit, .. } = &mut self.range;
        self.more = next.is_some() && (*limit == 0 || page.len() < *limit as usize);
        *limit = limit.saturating_sub(u32::try_from(page.len()).unwrap_or(u32::MAX));
        *(if *backwards { before } else { after }) = next;
        self.page = page.into_iter();
        Ok(())
    }
}

impl<T> Iterator for Pages<'_, T> {
    type Item = Result<T>;

    fn next(&mut self) -> Option<Self::Item> {
        while self.page.len() == 0 && std::mem::take(&mut self.more) {
            if let Err(e) = self.turn_page() {
                return Some(Err(e));
            }
        }
        self.page.next().map(Ok)
    }
}

/// [`Pages`] over a listing of the host. Each interface has a type of its own for a page, so this is no function.
macro_rules! pages {
    ($within:expr, |$range:ident| $fetch:expr, $field:ident $(, $show:expr)?) => {
        Pages::new($within, move |$range| {
            let page = $fetch?;
            Ok((page.$field$(.into_iter().map(|(name, value)| (name, $show(value))).collect())?, page.next))
        })
    };
}
pub(crate) use pages;

/// Asks for the values of several names until it has all: an answer has those that fit a page.
pub(crate) fn many<T>(
    names: impl IntoIterator<Item = impl Into<String>>,
    mut get: impl FnMut(&[String]) -> Result<Vec<T>>,
) -> Result<Vec<T>> {
    let names: Vec<String> = names.into_iter().map(Into::into).collect();
    let mut found = Vec::with_capacity(names.len());
    while found.len() < names.len() {
        found.extend(get(&names[found.len()..])?);
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Error;

    fn pages(range: Range) -> Pages<'static, u32> {
        Pages::new(range, |range| {
            Ok(match range.after.as_deref() {
                None => (vec![1, 2], Some("2".into())),
                Some("2") => (vec![], Some("3".into())),
                Some(_) => (vec![4], None),
            })
        })
    }

    #[test]
    fn pages_are_joined_and_an_empty_one_is_no_end() {
        assert_eq!(pages((..).into()).collect::<Result<Vec<_>>>(), Ok(vec![1, 2, 4]));
        assert_eq!(pages(Range { limit: 2, ..Range::default() }).count(), 2);
    }

    #[test]
    fn an_error_ends_it() {
        let mut pages = Pages::new(Range::default(), |_| Err::<(Vec<u8>, _), _>(Error::Quota("x".into())));
        assert_eq!(pages.next(), Some(Err(Error::Quota("x".into()))));
        assert_eq!(pages.next(), None);
    }
}
