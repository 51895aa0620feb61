//! A running node, asked through the control socket in its datastore: `numax status`, `modules`, `peers`, `reload`.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use numax_admin::{Client, ClientError};
use numax_introspect::{Command, KeyPage, KeyQuery, ValueQuery};
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::print;
use crate::exit::{DENIED, FAILED, Failure, GUEST, USAGE};
use crate::settings::DataArgs;

#[derive(Debug, Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    data: DataArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(crate) struct ReloadArgs {
    /// Module name, as listed by `numax modules`
    #[arg(value_name = "MODULE")]
    module: String,
    /// Datastore of a node to reload (repeatable); reloads in order and stops at the first failure
    #[arg(long = "node", value_name = "DIR", conflicts_with = "datastore_path")]
    nodes: Vec<PathBuf>,
    #[command(flatten)]
    node: NodeArgs,
}

/// Prints what the node has at a path.
pub(crate) fn show(args: &NodeArgs, path: &str) -> Result<(), Failure> {
    print(Running::at(&args.data.dir()?)?.get(path, args.json)?.trim_end());
    Ok(())
}

/// Reloads a module on one node after the other.
pub(crate) fn reload(args: &ReloadArgs) -> Result<(), Failure> {
    let (module, mut nodes) = (&args.module, args.nodes.clone());
    if nodes.is_empty() {
        nodes.push(args.node.data.dir()?);
    }
    let mut left = nodes.iter();
    while let Some(datastore) = left.next() {
        let unasked: String =
            left.clone().map(|node| format!("; {} was not asked", node.display())).collect();
        let mut node = Running::at(datastore).inspect_err(|_| {
            left.clone().for_each(|node| eprintln!("{} was not asked", node.display()));
        })?;
        let reloaded = node.threads.block_on(node.client.reload(module));
        let facts = reloaded.map_err(|error| {
            let why = error.to_string();
            let why = why.trim_start_matches("error: ").trim_start_matches(&format!("{module}: "));
            let text = format!("{} did not reload {module}: {why}{unasked}", datastore.display());
            Failure::new(code(&error), text)
        })?;
        if let Some(warning) =
            serde_json::from_str::<serde_json::Value>(&facts).unwrap_or_default()["warning"].as_str()
        {
            eprintln!("warning: {warning}");
        }
        match args.node.json {
            true => print(facts.trim_end()),
            false => print(&format!("{module} is reloaded on {}", datastore.display())),
        }
    }
    Ok(())
}

/// A running node.
pub(crate) struct Running {
    threads: Runtime,
    client: Client,
}

impl Running {
    /// The node that has a datastore open, if one has.
    pub(crate) fn of(datastore: &Path) -> Result<Option<Self>, Failure> {
        let threads = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let threads = threads.map_err(Failure::failed)?;
        let client = threads.block_on(Client::of(datastore)).map_err(failure)?;
        Ok(client.map(|client| Self { threads, client }))
    }

    /// The same, which has to be there.
    pub(crate) fn at(datastore: &Path) -> Result<Self, Failure> {
        let none = || {
            let datastore = datastore.display();
            Failure::failed(format!(
                "no running node has {datastore} open; name the datastore of one with --data"
            ))
        };
        Self::of(datastore)?.ok_or_else(none)
    }

    /// What it has at a path of the API.
    pub(crate) fn get(&mut self, path: &str, json: bool) -> Result<String, Failure> {
        self.threads.block_on(self.client.get(path, json)).map_err(failure)
    }

    /// Runs commands there, all at once, with their output and failures here.
    pub(crate) fn run(&self, datastore: &Path, commands: Vec<Command>) -> Result<(), Failure> {
        self.threads.block_on(async {
            let mut running = JoinSet::new();
            for command in commands {
                let datastore = datastore.to_path_buf();
                running.spawn(async move {
                    let mut node = Client::of(&datastore).await?.ok_or(ClientError::Lost)?;
                    Ok((node.run(&command, put).await?, command))
                });
            }
            let mut result = Ok(());
            while let Some(ended) = running.join_next().await {
                let failure = match ended.map_err(Failure::failed)? {
                    Ok((0, _)) => continue,
                    Ok((code, command)) => Failure::exit(&command.name.unwrap_or_default(), code),
                    Err(error) => failure(error),
                };
                let code = failure.code();
                let _ = failure.report();
                result = Err(Failure::said(code));
            }
            result
        })
    }

    pub(crate) fn keys(&mut self, query: &KeyQuery) -> Result<KeyPage, Failure> {
        self.threads.block_on(self.client.keys(query)).map_err(failure)
    }

    pub(crate) fn values(&mut self, key: &str, query: &ValueQuery, json: bool) -> Result<String, Failure> {
        self.threads.block_on(self.client.values(key, query, json)).map_err(failure)
    }
}

/// A reader that has left is not our failure.
fn put(stream: u8, bytes: &[u8]) {
    let _ = match stream {
        1 => io::stdout().write_all(bytes).and_then(|()| io::stdout().flush()),
        _ => io::stderr().write_all(bytes),
    };
}

fn failure(error: ClientError) -> Failure {
    Failure::new(code(&error), error)
}

fn code(error: &ClientError) -> u8 {
    match error {
        ClientError::Problem(problem) => match problem.status {
            400 => USAGE,
            403 => DENIED,
            409 | 422 => GUEST,
            _ => FAILED,
        },
        _ => FAILED,
    }
}
