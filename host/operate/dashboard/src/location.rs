//! The URL of a page: a view and its query parameters.

use numax_api_types::{JobState, QueueFacts};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum View {
    Cluster,
    Values,
    Operations,
    Convergence,
    Throughput,
    Modules,
    Sql,
    Locks,
    Jobs,
}

impl View {
    pub(crate) const ALL: [Self; 9] = [
        Self::Cluster,
        Self::Values,
        Self::Operations,
        Self::Convergence,
        Self::Throughput,
        Self::Modules,
        Self::Sql,
        Self::Locks,
        Self::Jobs,
    ];

    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Cluster => "Cluster",
            Self::Values => "Values",
            Self::Operations => "Operations",
            Self::Convergence => "Convergence",
            Self::Throughput => "Throughput",
            Self::Modules => "Modules",
            Self::Sql => "SQL",
            Self::Locks => "Locks",
            Self::Jobs => "Jobs",
        }
    }

    pub(crate) fn path(self) -> String {
        self.title().to_lowercase()
    }

    pub(crate) fn url(self, params: &Params) -> String {
        self.path() + &params.query()
    }
}

/// The query parameters of all views. Each view ignores those that it does not use.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Params {
    #[serde(skip_serializing_if = "String::is_empty")]
    pub prefix: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub family: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub peer: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cursor: String,
    /// Whether the list of values includes the keys under `__nx/`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reserved: bool,
    /// The value whose rows are shown, as `FAMILY/KEY`.
    pub value: Option<String>,
    /// The key whose changes are shown, as `FAMILY/KEY`; the family may be empty. They replace the rows.
    pub history: Option<String>,
    pub module: Option<String>,
    /// The queue of `module` whose jobs are listed.
    pub queue: Option<String>,
    /// The state of the listed jobs.
    pub state: Option<JobState>,
    /// The id of the job whose payload is shown.
    pub job: Option<String>,
    /// The time range of the charts.
    pub minutes: Option<u64>,
}

impl Params {
    pub(crate) fn for_key(family: &str, key: &str) -> Self {
        Self { prefix: key.to_owned(), family: family.to_owned(), ..Self::default() }
    }

    pub(crate) fn for_module(name: &str) -> Self {
        Self { module: Some(name.to_owned()), ..Self::default() }
    }

    pub(crate) fn for_queue(queue: &QueueFacts, state: Option<JobState>) -> Self {
        Self { queue: Some(queue.queue.clone()), state, ..Self::for_module(&queue.module) }
    }

    pub(crate) fn with_value(&self, family: &str, key: &str) -> Self {
        Self { value: Some(format!("{family}/{key}")), ..self.without_details() }
    }

    pub(crate) fn with_history(&self, family: &str, key: &str) -> Self {
        Self { history: Some(format!("{family}/{key}")), ..self.without_details() }
    }

    pub(crate) fn without_details(&self) -> Self {
        Self { value: None, history: None, job: None, ..self.clone() }
    }

    pub(crate) fn is_filtered(&self) -> bool {
        [&self.prefix, &self.family, &self.peer, &self.cursor].iter().any(|filter| !filter.is_empty())
    }

    /// The query string with its `?`, or nothing.
    pub(crate) fn query(&self) -> String {
        let query = serde_urlencoded::to_string(self).unwrap_or_default();
        if query.is_empty() { query } else { format!("?{query}") }
    }
}
