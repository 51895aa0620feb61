//! Names and shows the rows of a `[database]` in the commands that work on keys.

use numax_api_types::{KeyQuery, ModuleFacts};
use numax_policy::database::PREFIX;
use numax_sql::{PRESENCE, Value, decode_cell, decode_key, encode_key, literal};
use numax_text::escape::{escape, unescape};

use crate::exit::Failure;
use crate::target::Running;

/// A table, written `DATABASE.TABLE`.
#[derive(Debug, Clone)]
pub(crate) struct TableName {
    database: String,
    table: String,
}

impl std::str::FromStr for TableName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (database, table) =
            text.split_once('.').ok_or("write the database's name and the table's, such as shop.orders")?;
        Ok(Self { database: database.to_owned(), table: table.to_owned() })
    }
}

impl TableName {
    /// The prefix of its keys, escaped.
    pub(crate) fn prefix(&self) -> String {
        escape(format!("{PREFIX}{}:{}:", self.database, self.table).as_bytes())
    }

    /// Fails unless the table has rows, or a module declares it in a database that has data. A mistyped name would only find no changes.
    pub(crate) fn check(&self, node: &Running) -> Result<(), Failure> {
        let Self { database, table } = self;
        let has_keys = |prefix: String| {
            let query = KeyQuery { prefix, limit: Some(1), ..KeyQuery::default() };
            node.call(async |node| node.keys(&query).await).map(|page| !page.keys.is_empty())
        };
        let modules: Vec<ModuleFacts> = node.call(async |node| node.fetch(&["modules"], ()).await)?;
        let is_declared =
            modules.iter().flat_map(|module| &module.tables).any(|it| it.columns.contains_key(table));
        if has_keys(self.prefix())?
            || (is_declared && has_keys(escape(format!("{PREFIX}{database}").as_bytes()))?)
        {
            return Ok(());
        }
        Err(Failure::usage(format!(
            "the node knows no table {database}.{table}; use the `name` under [database] and the schema's spelling, or name keys that begin with {}",
            self.prefix()
        )))
    }

    /// The escaped key of a row. Its primary key is a number, a text, or a JSON array.
    pub(crate) fn key(&self, primary_key: &str) -> String {
        let json = serde_json::from_str::<serde_json::Value>(primary_key).ok();
        let array = match json {
            Some(array @ serde_json::Value::Array(_)) => Some(array.to_string()),
            _ => Some(format!("[{primary_key}]")).filter(|array| decode_key(array).is_some()),
        };
        let array = array.or_else(|| encode_key(&[Value::Text(primary_key.to_owned())])).unwrap_or_default();
        self.prefix() + &escape(array.as_bytes())
    }
}

/// The table and the primary key that an escaped key names, such as `shop.orders [7]`.
pub(crate) fn row_name(key: &str) -> Option<String> {
    let key = String::from_utf8(unescape(key).ok()?).ok()?;
    let (database, rest) = key.strip_prefix(PREFIX)?.split_once(':')?;
    let (table, primary_key) = rest.split_once(':')?;
    decode_key(primary_key).map(|_| format!("{database}.{table} {primary_key}"))
}

/// An escaped field of a row as SQL writes its value. The field that marks the row's presence is `present`.
pub(crate) fn cell(escaped: &str) -> String {
    match unescape(escaped).ok() {
        Some(bytes) if bytes.is_empty() => "present".to_owned(),
        bytes => bytes
            .and_then(|bytes| decode_cell(&bytes))
            .map_or_else(|| escaped.to_owned(), |value| literal(&value)),
    }
}

/// The columns of a row, from the JSON form of its map. Of an update, it shows `only` those that were set.
pub(crate) fn columns(map: Option<&serde_json::Value>, only: &[String]) -> String {
    let Some(fields) = map.and_then(|map| map.as_object()).filter(|fields| fields.contains_key(PRESENCE))
    else {
        return "deleted".to_owned();
    };
    let is_insert = only.iter().any(|name| name == PRESENCE);
    let shown = fields.iter().filter(|(name, _)| *name != PRESENCE && (is_insert || only.contains(name)));
    let shown = Vec::from_iter(
        shown.map(|(name, value)| format!("{name} = {}", cell(value.as_str().unwrap_or_default()))),
    );
    format!("{} {}", if is_insert { "inserted" } else { "updated" }, shown.join(", "))
}
