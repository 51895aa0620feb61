//! Values for `MATCH`.

/// Turns a user's text into a value for `MATCH` that finds the rows with all of its words. The last word can be the start of a
/// longer one. Nothing in the text is an operator, and a text without words matches no row.
///
/// ```
/// assert_eq!(numax::sql::search_terms("e-mail OR drag"), r#""e-mail" "OR" "drag"*"#);
/// ```
pub fn search_terms(text: impl AsRef<str>) -> String {
    let escaped = text.as_ref().replace('"', "\"\"").replace('\0', " ");
    format!("\"{}\"*", Vec::from_iter(escaped.split_whitespace()).join("\" \""))
}
