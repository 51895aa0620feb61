//! Group `sql`: queries beside plain rusqlite, what tables cost writes, and rebuilds. It runs no guest.

mod data;

use crate::report::{Figure, median};
use anyhow::{Context, Result, ensure};
use numax_replica::Draft;
use numax_sql::{Database, Query, Value};
use rusqlite::{Connection, OpenFlags};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::task::{JoinSet, spawn_blocking};

const GROUP: &str = "sql";
const PAGE: &str = "SELECT a.id, a.title, u.name FROM articles a JOIN users u ON u.id = a.author
    WHERE a.author = ? ORDER BY a.created DESC LIMIT 20";
const QUERIES: u64 = 2 * data::AUTHORS;
const WRITERS: u64 = 32;

/// Rows a second, and the growth of memory in MiB.
type Rebuild = (f64, f64);

pub fn run(rounds: usize, seconds: u64, articles: u64) -> Result<Vec<Figure>> {
    let time = Duration::from_secs(seconds);
    let runtime = Runtime::new()?;
    let large = tempfile::tempdir()?;
    let small = tempfile::tempdir()?;
    runtime.block_on(data::fill(large.path(), articles))?;
    runtime.block_on(data::fill(small.path(), articles / 10))?;
    let (rates, memory): (Vec<_>, Vec<_>) =
        (0..rounds).map(|_| rebuild_in_child(large.path())).collect::<Result<_>>()?;
    let mut figures = runtime.block_on(queries(large.path(), small.path(), articles, rounds))?;
    let mut with = Vec::new();
    let mut without = Vec::new();
    for _ in 0..rounds {
        without.push(runtime.block_on(writes(false, time))?);
        with.push(runtime.block_on(writes(true, time))?);
    }
    figures.extend([
        Figure::new(
            GROUP,
            "new articles, a table with two indexes",
            "1/s",
            &with,
            "no table (target 0.75)",
            &without,
        ),
        Figure::new(GROUP, "rebuild", "rows/s", &rates, "its target", &[50_000.0]),
        Figure::new(
            GROUP,
            "rebuild: added memory, with the engine's cache",
            "MiB",
            &memory,
            "its target",
            &[64.0],
        ),
    ]);
    Ok(figures)
}

/// A new process has no freed memory that could hide what the rebuild needs.
fn rebuild_in_child(home: &Path) -> Result<Rebuild> {
    let output = Command::new(std::env::current_exe()?).arg("--sql-rebuild").arg(home).output()?;
    ensure!(output.status.success(), "the rebuild failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// The child process of [`run`].
pub fn print_rebuild(home: &Path) -> Result<()> {
    println!("{}", serde_json::to_string(&rebuild(home)?)?);
    Ok(())
}

async fn queries(large: &Path, small: &Path, articles: u64, rounds: usize) -> Result<Vec<Figure>> {
    let replicas = [data::open_replica(large)?, data::open_replica(small)?];
    let databases =
        [data::open_tables(&replicas[0], large).await?, data::open_tables(&replicas[1], small).await?];
    let files = std::fs::read_dir(data::sql_folder(large))?.flatten().map(|entry| entry.path());
    let file = files
        .into_iter()
        .find(|path| path.extension() == Some("sqlite".as_ref()))
        .context("no database file")?;
    let plain = Connection::open_with_flags(
        file,
        OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_NO_MUTEX,
    )?;
    plain.execute_batch("PRAGMA cache_size = -8192")?;

    let mut on_large = Vec::new();
    let mut on_small = Vec::new();
    let mut on_plain = Vec::new();
    for _ in 0..rounds {
        let (ours, rows) = tokio::spawn(pages(databases[0].clone())).await??;
        let (theirs, expected) = plain_pages(&plain)?;
        ensure!(rows == expected && rows > 0, "numax returned {rows} rows, and rusqlite {expected}");
        on_large.push(ours);
        on_plain.push(theirs);
        on_small.push(tokio::spawn(pages(databases[1].clone())).await??.0);
    }
    for (database, replica) in databases.iter().zip(&replicas) {
        database.close().await;
        replica.shutdown().await.map_err(anyhow::Error::msg)?;
    }
    let what = format!("a page of 20 with a join, {articles} articles");
    let smaller = format!("{} articles (target 1.3)", articles / 10);
    Ok(vec![
        Figure::new(GROUP, &what, "µs", &on_large, "plain rusqlite", &on_plain),
        Figure::new(
            GROUP,
            &what,
            "µs",
            &on_large,
            "twice rusqlite plus 100 µs",
            &[2.0 * median(&on_plain) + 100.0],
        ),
        Figure::new(GROUP, &what, "µs", &on_large, &smaller, &on_small),
    ])
}

/// Returns the microseconds for each query, and the rows of all. Like a guest's query, each one goes to a blocking thread.
async fn pages(database: Database) -> Result<(f64, usize)> {
    let began = Instant::now();
    let mut rows = 0;
    for number in 0..QUERIES {
        database.caught_up().await?;
        let database = database.clone();
        let author = [Value::Text((number % data::AUTHORS).to_string())];
        rows +=
            spawn_blocking(move || database.query(&Query::new(PAGE, &author), || true)).await??.rows.len();
    }
    Ok((began.elapsed().as_secs_f64() * 1e6 / QUERIES as f64, rows))
}

fn plain_pages(connection: &Connection) -> Result<(f64, usize)> {
    let began = Instant::now();
    let mut rows = 0;
    for number in 0..QUERIES {
        let mut statement = connection.prepare_cached(PAGE)?;
        let page = statement.query_map([(number % data::AUTHORS).to_string()], |row| {
            Ok([row.get::<_, String>(0)?, row.get(1)?, row.get(2)?])
        })?;
        rows += page.collect::<Result<Vec<_>, _>>()?.len();
    }
    Ok((began.elapsed().as_secs_f64() * 1e6 / QUERIES as f64, rows))
}

/// Returns the articles a second, each in its own batch. The time includes the tables' catching up at the end.
async fn writes(has_tables: bool, time: Duration) -> Result<f64> {
    let home = tempfile::tempdir()?;
    let replica = data::open_replica(home.path())?;
    let database = if has_tables { Some(data::open_tables(&replica, home.path()).await?) } else { None };
    let began = Instant::now();
    let written = Arc::new(AtomicU64::new(0));
    let mut writers = JoinSet::new();
    for writer in 0..WRITERS {
        let replica = replica.clone();
        let written = written.clone();
        writers.spawn(async move {
            let mut draft = Draft::new(replica.reader(), writer);
            while began.elapsed() < time {
                data::write_article(&mut draft, written.fetch_add(1, Relaxed)).await?;
                replica.commit(draft.take()).await?;
            }
            anyhow::Ok(())
        });
    }
    writers.join_all().await.into_iter().collect::<Result<()>>()?;
    if let Some(database) = &database {
        database.caught_up().await?;
    }
    let written = written.load(Relaxed);
    let took = began.elapsed();
    if let Some(database) = &database {
        ensure!(count_articles(database)? == written, "the table does not have all {written} articles");
        database.close().await;
    }
    replica.shutdown().await.map_err(anyhow::Error::msg)?;
    Ok(written as f64 / took.as_secs_f64())
}

fn rebuild(home: &Path) -> Result<Rebuild> {
    numax_sql::remove(&data::sql_folder(home))?;
    let runtime = Runtime::new()?;
    let replica = data::open_replica(home)?;
    let memory = || numax_harness::memory(std::process::id(), "RssAnon");
    runtime.block_on(async {
        let before = memory()?;
        let began = Instant::now();
        let mut opening = std::pin::pin!(data::open_tables(&replica, home));
        let mut peak = before;
        let database = loop {
            let opened = tokio::time::timeout(Duration::from_millis(10), &mut opening).await;
            peak = peak.max(memory()?);
            if let Ok(database) = opened {
                break database?;
            }
        };
        let seconds = began.elapsed().as_secs_f64();
        let rows = count_articles(&database)? + data::AUTHORS;
        database.close().await;
        replica.shutdown().await.map_err(anyhow::Error::msg)?;
        Ok((rows as f64 / seconds, (peak - before) as f64 / f64::from(1 << 20)))
    })
}

fn count_articles(database: &Database) -> Result<u64> {
    let answer = database.query(&Query::new("SELECT count(*) FROM articles", &[]), || true)?;
    let [Value::Integer(count)] = answer.rows.concat()[..] else {
        anyhow::bail!("count(*) returned no number")
    };
    Ok(count.try_into()?)
}
