//! An SQL statement with its parameters.

use numax_sql::{Answer, Environment, Query, Value};
use std::hash::{DefaultHasher, Hash, Hasher};

/// Bytes of the largest result that gets a digest. Every query of a GET request pays for hashing them.
const MAX_DIGESTED: usize = 16 << 10;

/// The text and parameters of one query.
#[derive(Debug)]
pub(crate) struct Statement {
    pub(crate) text: String,
    pub(crate) parameters: Vec<Value>,
}

impl Statement {
    /// The memory that it takes.
    pub(crate) fn bytes(&self) -> usize {
        self.text.len() + self.parameters.iter().map(Statement::value_bytes).sum::<usize>()
    }

    /// The memory that a parameter or a cell of a result takes.
    pub(crate) fn value_bytes(value: &Value) -> usize {
        size_of::<Value>() + Self::identity(value).2.len()
    }

    /// A hash of the rows of a result, unless they are too large.
    pub(crate) fn digest(answer: &Answer) -> Option<u64> {
        let cells = || answer.rows.iter().flatten();
        if cells().map(Statement::value_bytes).sum::<usize>() > MAX_DIGESTED {
            return None;
        }
        Some(Statement::hash_rows(answer))
    }

    /// The same for a result of any size.
    pub(crate) fn hash_rows(answer: &Answer) -> u64 {
        let mut hasher = DefaultHasher::new();
        answer.rows.iter().flatten().for_each(|cell| Self::identity(cell).hash(&mut hasher));
        hasher.finish()
    }

    pub(crate) fn query(&self, max_rows: usize, environment: Environment, may_wait: bool) -> Query<'_> {
        Query { max_rows, environment, may_wait, ..Query::new(&self.text, &self.parameters) }
    }

    /// The type, bits and bytes of a value. Unlike values, these have a total equality.
    pub(crate) fn identity(value: &Value) -> (u8, u64, &[u8]) {
        match value {
            Value::Null => (0, 0, &[]),
            Value::Integer(number) => (1, number.cast_unsigned(), &[]),
            Value::Real(number) => (2, number.to_bits(), &[]),
            Value::Text(text) => (3, 0, text.as_bytes()),
            Value::Blob(bytes) => (4, 0, bytes),
        }
    }
}

impl PartialEq for Statement {
    fn eq(&self, other: &Statement) -> bool {
        self.text == other.text
            && self.parameters.iter().map(Self::identity).eq(other.parameters.iter().map(Self::identity))
    }
}

impl Eq for Statement {}

impl Hash for Statement {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.text.hash(state);
        self.parameters.iter().for_each(|value| Self::identity(value).hash(state));
    }
}
