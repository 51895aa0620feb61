//! Decides how a Yjs update of an import is combined with the stored document.

use numax_api_types::LineOutcome;
use numax_yjs::{Error, RichDocument, Update};

/// Bytes that reading a document may take, as in an export.
const READ_MEMORY: usize = 256 << 20;

/// The JSON of a document without content.
pub(super) const EMPTY: &str = "{}";

const CONTENT_DIFFERS: &str = "`content` differs from what `update` holds, and only `update` can be imported; \
                               take back the edit of `content`, and edit the document in an editor";
const CONTENT_OF_PART: &str =
    "`update` builds on other updates, so the line cannot set `content`; remove `content`";
const MERGED: &str = "`update` is merged with other edits of the stored document; \
                      to replace the document, run `numax remove` first";

/// A document as a line gives it.
pub(super) struct Document {
    pub update: Vec<u8>,
    /// Its JSON. An export has it, and so says what the whole document must read.
    pub content: Option<String>,
}

pub(super) struct Plan {
    /// The update to merge instead of the line's own.
    pub replacement: Option<Vec<u8>>,
    pub outcome: LineOutcome,
    pub warning: Option<&'static str>,
}

impl Document {
    /// Refuses a `content` that the import would not store.
    pub(super) fn check_content(&self) -> Result<(), String> {
        // An export has a reason in parentheses for a document that it could not read.
        let is_reason = |content: &&String| content.starts_with('(') && content.ends_with(')');
        let Some(content) = self.content.as_ref().filter(|content| !is_reason(content)) else {
            return Ok(());
        };
        let update = Update::decode(&self.update).map_err(|error| error.to_string())?;
        if !update.is_complete() {
            return Err(CONTENT_OF_PART.to_owned());
        }
        match read(&document(&update)) {
            Some(held) if !is_same_json(content, &held) => Err(CONTENT_DIFFERS.to_owned()),
            _ => Ok(()),
        }
    }

    /// Merging keeps the ids that editors know, so the content is replaced only if merging gives another result.
    pub(super) fn plan(&self, stored: &[u8]) -> Result<Plan, Error> {
        let given = Update::decode(&self.update)?;
        let stored = Update::decode(stored)?;
        if stored.is_empty() && self.content.is_none() {
            return Ok(Plan { replacement: None, outcome: LineOutcome::Added, warning: None });
        }
        let alone = given.is_complete().then(|| document(&given));
        let wanted = alone.as_ref().and_then(read);
        let mut merged = document(&stored);
        let before = read(&merged);
        merged.add(merged.news(&given)?);
        let after = if stored.is_empty() { wanted.clone() } else { read(&merged) };
        let differs = match (&alone, &wanted, &after) {
            (None, ..) => false,
            (_, Some(wanted), Some(after)) => wanted != after,
            (Some(alone), ..) => !alone.news(&stored)?.is_empty(),
        };
        let replaces = differs && (self.content.is_some() || after.as_deref() == Some(EMPTY));
        let result = if replaces { &wanted } else { &after };
        let outcome = match before.as_deref() {
            Some(_) if before == *result => LineOutcome::Unchanged,
            Some(EMPTY) => LineOutcome::Added,
            _ => LineOutcome::Overwritten,
        };
        let warning = (differs && !replaces).then_some(MERGED);
        let replacement = replaces.then(|| merged.replacement(&given, rand::random())).transpose()?;
        Ok(Plan { replacement: replacement.map(|update| update.encode()), outcome, warning })
    }
}

/// Spacing and the order of fields do not count. JSON that is too deep to parse must be the same text.
fn is_same_json(one: &str, other: &str) -> bool {
    let parse = |text: &str| serde_json::from_str::<serde_json::Value>(text).ok();
    one == other || parse(one).is_some_and(|one| Some(one) == parse(other))
}

fn document(update: &Update) -> RichDocument {
    let mut document = RichDocument::default();
    document.add(update.clone());
    document
}

/// `None` for a document that Yrs cannot read. It can still be stored and served.
fn read(document: &RichDocument) -> Option<String> {
    let content = numax_replica::read_content(document, 0, READ_MEMORY);
    content.and_then(|content| content.json()).ok().map(|parts| parts.to_string())
}
