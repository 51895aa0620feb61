//! The requests to the node, and the data that they return.

use numax_admin::{Client, ClientError};
use numax_api_types::views::{
    ClusterFacts, Convergence, OperationPage, OperationQuery, Overview, Sample, SummaryPage, SummaryQuery,
    ValueDetail,
};
use numax_api_types::{LogRecord, ModuleFacts};

#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) enum View {
    #[default]
    Cluster,
    Values,
    Operations,
    Convergence,
    Throughput,
    Modules,
}

impl View {
    pub(crate) const ALL: [Self; 6] =
        [Self::Cluster, Self::Values, Self::Operations, Self::Convergence, Self::Throughput, Self::Modules];

    pub(crate) fn name(self) -> &'static str {
        ["Cluster", "Values", "Operations", "Convergence", "Throughput", "Modules"][self as usize]
    }
}

/// The content of a view.
#[derive(Clone, Default)]
pub(crate) enum Data {
    #[default]
    Loading,
    /// The node refused the request, for example because of an invalid filter.
    Refused(String),
    Cluster(ClusterFacts),
    Values(SummaryPage, Option<ValueDetail>),
    Operations(OperationPage),
    Convergence(Convergence, ClusterFacts),
    Throughput(Vec<Sample>),
    Modules(Vec<ModuleFacts>, ClusterFacts),
    Logs(Vec<LogRecord>),
}

impl Data {
    /// An id for each row that can be selected, so that the selection follows a row that moves.
    pub(crate) fn row_ids(&self) -> Vec<String> {
        match self {
            Self::Convergence(found, _) if !found.findings.is_empty() => {
                found.findings.iter().map(|finding| finding.id.clone()).collect()
            }
            Self::Cluster(cluster) | Self::Convergence(_, cluster) => {
                cluster.nodes.iter().map(|node| node.id.clone()).collect()
            }
            Self::Values(page, _) => {
                page.values.iter().map(|value| format!("{} {}", value.family, value.key)).collect()
            }
            Self::Operations(page) => {
                page.operations.iter().map(|operation| operation.seq.to_string()).collect()
            }
            Self::Modules(modules, _) => modules.iter().map(|module| module.name.clone()).collect(),
            Self::Logs(records) => records.iter().map(|record| record.seq.to_string()).collect(),
            Self::Loading | Self::Refused(_) | Self::Throughput(_) => Vec::new(),
        }
    }
}

/// What the screen needs.
#[derive(Debug, PartialEq)]
pub(crate) struct Request {
    pub view: View,
    pub filter: String,
    pub cursor: String,
    /// The family and key of the selected value.
    pub value: Option<(String, String)>,
    /// The module whose log is open.
    pub logs_of: Option<String>,
}

impl Request {
    pub(crate) async fn fetch(&self, client: &Client) -> Result<(Overview, Data), String> {
        let overview = client.fetch(&["overview"], ()).await.map_err(|error| error.to_string())?;
        match self.content(client).await {
            Ok(data) => Ok((overview, data)),
            Err(ClientError::Problem(problem)) => Ok((overview, Data::Refused(problem.detail))),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn content(&self, client: &Client) -> Result<Data, ClientError> {
        if let Some(module) = &self.logs_of {
            return Ok(Data::Logs(client.logs(Some(module), None).await?.into_iter().rev().collect()));
        }
        let filter = parse_filter(&self.filter);
        Ok(match self.view {
            View::Cluster => Data::Cluster(client.fetch(&["cluster"], ()).await?),
            View::Values if !filter.peer.is_empty() => {
                Data::Refused("only operations can be filtered by peer".to_owned())
            }
            View::Values => {
                let query = SummaryQuery {
                    prefix: filter.prefix,
                    family: filter.family,
                    cursor: self.cursor.clone(),
                    ..SummaryQuery::default()
                };
                let detail = match &self.value {
                    // The value may have been removed since it was listed.
                    Some((family, key)) => {
                        client.fetch(&["values", "detail"], [("family", family), ("key", key)]).await.ok()
                    }
                    None => None,
                };
                Data::Values(client.fetch(&["values"], query).await?, detail)
            }
            View::Operations => Data::Operations(client.fetch(&["operations"], filter).await?),
            View::Convergence => Data::Convergence(
                client.fetch(&["convergence"], ()).await?,
                client.fetch(&["cluster"], ()).await?,
            ),
            View::Throughput => Data::Throughput(client.fetch(&["throughput"], ()).await?),
            View::Modules => {
                let modules: Vec<ModuleFacts> = client.fetch(&["modules"], ()).await?;
                Data::Modules(
                    modules.into_iter().filter(|module| module.name.contains(&self.filter)).collect(),
                    client.fetch(&["cluster"], ()).await?,
                )
            }
        })
    }
}

/// Parses `PREFIX family=NAME peer=NAME`. Each part is optional.
fn parse_filter(text: &str) -> OperationQuery {
    let mut query = OperationQuery::default();
    let mut prefix = Vec::new();
    for word in text.split_whitespace() {
        match word.split_once('=') {
            Some(("family", family)) => query.family = family.to_owned(),
            Some(("peer", peer)) => query.peer = peer.to_owned(),
            _ => prefix.push(word),
        }
    }
    OperationQuery { prefix: prefix.join(" "), ..query }
}

/// Something that the user asks the node to do.
#[derive(Debug, PartialEq)]
pub(crate) enum Action {
    Compare,
    /// `reload`, `stop` or `start`, and the module.
    Module(&'static str, String),
}

impl Action {
    /// The command that does the same.
    pub(crate) fn command(&self) -> String {
        match self {
            Self::Compare => "numax compare".to_owned(),
            Self::Module(verb, module) => format!("numax {verb} {module}"),
        }
    }

    /// Returns a notice for the user, if the view does not show the result.
    pub(crate) async fn perform(self, client: Client) -> Option<String> {
        let result = match &self {
            Self::Compare => client.compare().await.map(|_| None),
            Self::Module(verb, module) => {
                client.module_action(module, verb).await.map(|_| Some(format!("Done: {}", self.command())))
            }
        };
        result.unwrap_or_else(|error| Some(format!("Failed: {error}")))
    }
}
