//! `cargo xtask bench`: every hot path beside its limit, in the same run.

mod blobs;
mod claims;
mod client;
mod cluster;
mod copies;
mod database;
mod expiry;
mod guest;
mod history;
mod http;
mod jobs;
mod links;
mod live;
mod locks;
mod management;
mod memory;
mod mesh;
mod neighbours;
mod nodes;
mod npm;
mod postgres;
mod product;
mod quic;
mod report;
mod runtime;
mod sql;
mod standby;
mod start;
mod traces;
mod views;

use anyhow::{Context, Result};
use clap::{Parser, ValueEnum};
use product::Product;
use std::path::PathBuf;

/// The allocator of the program itself.
#[global_allocator]
static ALLOCATOR: numax_allocator::Allocator = numax_allocator::Allocator;

/// Measures numax, each figure beside its limit.
#[derive(Parser)]
#[command(bin_name = "cargo xtask bench")]
struct Cli {
    /// The groups to run; when none is named, all but `cluster`, which starts 200 processes, `expiry`, `links`, `memory`, `scale`
    /// and `sites`, which take long, and `database`, `jobs` and `standby`, which need PostgreSQL.
    groups: Vec<Group>,
    /// Where the figures go as JSON.
    #[arg(long, default_value = "target/bench/results.json")]
    json: PathBuf,
    /// How often each side is run, in turns.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Seconds of load for each run of the HTTP group.
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Idle connections of the live group. The edits group edits one document for every 20 of them.
    #[arg(long, default_value = "10000")]
    connections: std::num::NonZeroUsize,
    /// Seconds of load of the expiry group.
    #[arg(long, default_value_t = 900, value_parser = clap::value_parser!(u64).range(15..))]
    expiry_seconds: u64,
    /// Seconds of load of the memory group.
    #[arg(long, default_value_t = 1800, value_parser = clap::value_parser!(u64).range(30..=86_400))]
    memory_seconds: u64,
    /// Seconds of further load on one name in the locks group, before it counts the takeovers.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    steady_seconds: u64,
    /// The size of the file in the blobs group, in MiB.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u16).range(1..=256))]
    file_mib: u16,
    /// Articles of the sql group. It also measures with a tenth of them.
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u64).range(10..))]
    articles: u64,
    /// MiB of log in the history group. It also measures with a tenth of them.
    #[arg(long, default_value_t = 1024, value_parser = clap::value_parser!(u64).range(10..=100_000))]
    log_mib: u64,
    /// Measure this program instead of building one.
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
    /// Another program, such as the previous release. The groups locks and jobs measure it too.
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// Rebuild the SQL tables in this folder and print the figures: the child process of the sql group.
    #[arg(long, hide = true)]
    sql_rebuild: Option<PathBuf>,
    /// Serve hello from bare hyper until killed: the other side of the HTTP group.
    #[arg(long, hide = true)]
    bare_server: bool,
    /// Insert orders into a SQLite file until killed: the other side of the database group.
    #[arg(long, hide = true)]
    sqlite_server: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Group {
    Blobs,
    Claims,
    Cluster,
    Copies,
    Database,
    Edits,
    Expiry,
    Guest,
    History,
    Http,
    Jobs,
    Join,
    Links,
    Live,
    Locks,
    Saved,
    Management,
    Memory,
    Neighbours,
    Nodes,
    Runtime,
    Scale,
    Sites,
    Sql,
    Standby,
    Start,
    Traces,
    Views,
}

fn main() -> Result<()> {
    let cli = Cli::parse();
    if cli.bare_server {
        return http::bare_server();
    }
    if cli.sqlite_server {
        return database::sqlite_server();
    }
    if let Some(home) = &cli.sql_rebuild {
        return sql::print_rebuild(home);
    }
    let wanted = |group| cli.groups.is_empty() || cli.groups.contains(&group);
    let product = cli.program.as_deref().map_or_else(Product::find, Product::at)?;
    let baseline = cli.baseline.as_deref().map(Product::at).transpose()?;
    let mut figures = Vec::new();
    if wanted(Group::Guest) {
        figures.extend(guest::run(&product, cli.rounds).context("group guest")?);
    }
    if wanted(Group::Http) {
        figures.extend(http::run(&product, cli.rounds, cli.seconds).context("group http")?);
    }
    if wanted(Group::Saved) {
        figures.extend(live::saved::run(&product, cli.rounds, cli.seconds).context("group saved")?);
    }
    if wanted(Group::Join) {
        figures.extend(live::join::run(&product, cli.rounds).context("group join")?);
    }
    if wanted(Group::Live) {
        figures.extend(live::run(&product, cli.rounds, cli.connections.get()).context("group live")?);
    }
    if wanted(Group::Edits) {
        let documents = cli.connections.get().div_ceil(20);
        figures
            .extend(live::edits::run(&product, cli.rounds, cli.seconds, documents).context("group edits")?);
    }
    if wanted(Group::Management) {
        figures.extend(management::run(&product, cli.rounds, cli.seconds).context("group management")?);
    }
    if wanted(Group::Runtime) {
        figures.extend(runtime::run(&product, cli.rounds, cli.seconds).context("group runtime")?);
    }
    if wanted(Group::Neighbours) {
        figures.extend(neighbours::run(&product, cli.rounds, cli.seconds).context("group neighbours")?);
    }
    if wanted(Group::Start) {
        figures.extend(start::run(&product, cli.rounds).context("group start")?);
    }
    if wanted(Group::Nodes) {
        figures.extend(nodes::run(&product, cli.rounds, cli.seconds).context("group nodes")?);
    }
    if wanted(Group::Copies) {
        figures.extend(copies::run(&product, cli.rounds, cli.seconds).context("group copies")?);
    }
    if wanted(Group::Traces) {
        figures.extend(traces::run(&product, cli.rounds, cli.seconds).context("group traces")?);
    }
    if wanted(Group::Views) {
        figures.extend(views::run(&product, cli.rounds, cli.seconds).context("group views")?);
    }
    if wanted(Group::Blobs) {
        figures.extend(blobs::run(&product, cli.rounds, cli.file_mib.into()).context("group blobs")?);
    }
    if wanted(Group::Claims) {
        figures.extend(claims::run(&product, cli.rounds, cli.seconds).context("group claims")?);
    }
    if wanted(Group::Locks) {
        let measured = locks::run(&product, baseline.as_ref(), cli.rounds, cli.seconds, cli.steady_seconds);
        figures.extend(measured.context("group locks")?);
    }
    if wanted(Group::History) {
        figures
            .extend(history::run(&product, cli.rounds, cli.seconds, cli.log_mib).context("group history")?);
    }
    if wanted(Group::Sql) {
        figures.extend(sql::run(cli.rounds, cli.seconds, cli.articles).context("group sql")?);
    }
    if cli.groups.contains(&Group::Cluster) {
        figures.extend(cluster::run(&product).context("group cluster")?);
    }
    if cli.groups.contains(&Group::Database) {
        figures.extend(database::run(&product, cli.rounds, cli.seconds).context("group database")?);
    }
    if cli.groups.contains(&Group::Expiry) {
        figures.extend(expiry::run(&product, cli.expiry_seconds).context("group expiry")?);
    }
    if cli.groups.contains(&Group::Links) {
        figures.extend(links::run(&product, cli.rounds).context("group links")?);
    }
    if cli.groups.contains(&Group::Sites) {
        figures.extend(links::sites::run(&product).context("group sites")?);
        figures.extend(links::releases::run(&product).context("group sites")?);
    }
    if cli.groups.contains(&Group::Jobs) {
        figures
            .extend(jobs::run(&product, baseline.as_ref(), cli.rounds, cli.seconds).context("group jobs")?);
    }
    if cli.groups.contains(&Group::Scale) {
        figures.extend(jobs::scale::run(&product).context("group scale")?);
    }
    if cli.groups.contains(&Group::Standby) {
        figures.extend(standby::run(&product, cli.rounds, cli.seconds).context("group standby")?);
    }
    if cli.groups.contains(&Group::Memory) {
        figures.extend(memory::run(&product, cli.memory_seconds).context("group memory")?);
    }
    print!("{}", report::table(&figures));
    if let Some(dir) = cli.json.parent() {
        std::fs::create_dir_all(dir)?;
    }
    std::fs::write(&cli.json, serde_json::to_string_pretty(&figures)?)?;
    eprintln!("written: {}", cli.json.display());
    if wanted(Group::Neighbours) {
        neighbours::check(&figures)?;
    }
    Ok(())
}
