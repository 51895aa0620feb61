//! Splits SQL text into tokens and statements. SQLite does the parsing; this only finds keywords outside quotes and comments.

use std::ops::Range;

/// A word, a quoted text or name, or one other character.
#[derive(Debug, Clone, Copy)]
pub(super) struct Token<'a> {
    pub start: usize,
    pub text: &'a str,
}

impl Token<'_> {
    pub(super) fn is(&self, word: &str) -> bool {
        self.text.eq_ignore_ascii_case(word)
    }

    pub(super) fn end(&self) -> usize {
        self.start + self.text.len()
    }
}

pub(super) fn tokens(sql: &str) -> Vec<Token<'_>> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '$' || !c.is_ascii();
    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = sql[start..].chars().next() {
        let rest = &sql[start..];
        let through =
            |skip: usize, end: &str| rest[skip..].find(end).map_or(rest.len(), |at| skip + at + end.len());
        let (length, is_token) = match first {
            '-' if rest.starts_with("--") => (through(2, "\n"), false),
            '/' if rest.starts_with("/*") => (through(2, "*/"), false),
            // A doubled quote gives two tokens, which hides no keyword.
            '\'' | '"' | '`' => (through(1, &rest[..1]), true),
            '[' => (through(1, "]"), true),
            _ if is_word(first) => (rest.find(|c| !is_word(c)).unwrap_or(rest.len()), true),
            _ => (1, !first.is_ascii_whitespace()),
        };
        if is_token {
            tokens.push(Token { start, text: &rest[..length] });
        }
        start += length;
    }
    tokens
}

/// Whether the tokens begin with these words.
pub(super) fn starts_with(tokens: &[Token<'_>], words: &str) -> bool {
    words.split(' ').enumerate().all(|(index, word)| tokens.get(index).is_some_and(|token| token.is(word)))
}

/// Where these words first follow each other.
pub(super) fn find(tokens: &[Token<'_>], words: &str) -> Option<usize> {
    (0..tokens.len()).find(|index| starts_with(&tokens[*index..], words))
}

/// The bytes of each statement, without its semicolon.
pub(super) fn statements(sql: &str) -> Vec<Range<usize>> {
    let tokens = tokens(sql);
    let mut rest = &tokens[..];
    let mut statements = Vec::new();
    while !rest.is_empty() {
        let length = match starts_with(rest, "create trigger") {
            true => find(rest, "; end").map(|index| index + 2),
            false => find(rest, ";"),
        };
        let (statement, after) = rest.split_at(length.unwrap_or(rest.len()));
        if let Some((first, last)) = statement.first().zip(statement.last()) {
            statements.push(first.start..last.end());
        }
        rest = if starts_with(after, ";") { &after[1..] } else { after };
    }
    statements
}

/// The definition of a table with an INTEGER PRIMARY KEY, changed so that the key is AUTOINCREMENT.
pub(super) fn with_autoincrement(sql: &str) -> String {
    let tokens = tokens(sql);
    let key = find(&tokens, "primary key").filter(|_| find(&tokens, "autoincrement").is_none());
    let Some(mut next) = key.map(|index| index + 2) else { return sql.to_owned() };
    if starts_with(&tokens[next..], "(") {
        next += find(&tokens[next..], ")").unwrap_or(0);
    } else {
        next += usize::from(starts_with(&tokens[next..], "asc"));
        next += 3 * usize::from(starts_with(&tokens[next..], "on conflict"));
    }
    let (before, after) = sql.split_at(tokens.get(next - 1).map_or(sql.len(), Token::end));
    format!("{before} AUTOINCREMENT{after}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_semicolon_in_a_quote_a_comment_or_a_trigger_ends_no_statement() {
        let trigger = "CREATE TRIGGER t AFTER INSERT ON a BEGIN SELECT CASE WHEN 1 THEN 2 END; END";
        let sql = format!("-- a;b\nSELECT 'é;', [;];; /* ; */ {trigger};\nSELECT 2");
        let found = Vec::from_iter(statements(&sql).into_iter().map(|range| &sql[range]));
        assert_eq!(found, ["SELECT 'é;', [;]", trigger, "SELECT 2"]);
    }

    #[test]
    fn each_form_of_a_key_becomes_autoincrement() {
        for expected in [
            "CREATE TABLE t (a DEFAULT 'primary key', id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL)",
            "CREATE TABLE t (id integer primary key asc on conflict replace AUTOINCREMENT)",
            "CREATE TABLE t (id INTEGER, CONSTRAINT k PRIMARY KEY (\"id\" DESC AUTOINCREMENT), UNIQUE (id))",
        ] {
            assert_eq!(with_autoincrement(&expected.replace(" AUTOINCREMENT", "")), expected);
            assert_eq!(with_autoincrement(expected), expected);
        }
    }
}
