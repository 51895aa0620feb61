//! A datastore with articles and their authors.

use anyhow::Result;
use numax_crdt::{Key, NodeId};
use numax_policy::Policy;
use numax_replica::{Draft, DraftError, Replica, ReplicaConfig};
use numax_sql::{Database, Layout};
use std::path::{Path, PathBuf};

/// The same at every size, so that a page of 20 is full from 10,000 articles on.
pub const AUTHORS: u64 = 500;

const POLICY: &str = "
capabilities.maps = ['*']
[tables.articles]
maps = 'article:*'
columns = { title = 'text', body = 'text', author = 'text', created = 'integer' }
indexes = [['created'], ['author', 'created']]
[tables.users]
maps = 'user:*'
columns = { name = 'text' }
";

pub fn open_replica(home: &Path) -> Result<Replica> {
    Ok(Replica::open(ReplicaConfig::new(home.join("data"), NodeId([1; 32])))?)
}

pub fn sql_folder(home: &Path) -> PathBuf {
    home.join("sql")
}

pub async fn open_tables(replica: &Replica, home: &Path) -> Result<Database> {
    let database =
        Database::open(replica, &sql_folder(home), Layout::of(&Policy::parse(POLICY, "policy.toml")?)?)?;
    database.ready().await?;
    Ok(database)
}

/// Creates a datastore without tables, and closes it.
pub async fn fill(home: &Path, articles: u64) -> Result<()> {
    let replica = open_replica(home)?;
    let mut draft = Draft::new(replica.reader(), 0);
    for number in 0..AUTHORS {
        set(&mut draft, &Key::new(format!("user:{number}"))?, "name", format!("Author {number}")).await?;
    }
    for number in 0..articles {
        write_article(&mut draft, number).await?;
        if number % 200 == 0 {
            replica.commit(draft.take()).await?;
        }
    }
    replica.commit(draft.take()).await?;
    replica.shutdown().await.map_err(anyhow::Error::msg)
}

/// The ids are in no order, like slugs.
pub async fn write_article(draft: &mut Draft, number: u64) -> Result<()> {
    let key = Key::new(format!("article:{:016x}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15)))?;
    set(draft, &key, "title", format!("The title of article {number}")).await?;
    set(draft, &key, "body", "Some words. ".repeat(20)).await?;
    set(draft, &key, "author", (number % AUTHORS).to_string()).await?;
    set(draft, &key, "created", number.to_string()).await
}

async fn set(draft: &mut Draft, key: &Key, field: &str, value: String) -> Result<()> {
    let value = bytes::Bytes::from(value);
    loop {
        match draft.map_set(key, field.as_bytes(), value.clone()) {
            // Loading here instead of on a blocking thread makes the writers faster, and the comparison stricter.
            Err(DraftError::Miss(miss)) => draft.supply(miss.load()?),
            result => return Ok(result?),
        }
    }
}
