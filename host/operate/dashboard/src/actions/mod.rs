//! The changes that the admin token allows.

pub(crate) mod jobs;

use maud::{Markup, html};
use numax_api_types::views::Severity;
use numax_api_types::{Problem, RuntimeControl};
use serde::Deserialize;

use crate::location::Params;
use crate::widgets::alert;

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Action {
    Reload,
    Stop,
    Start,
    Snapshot,
}

impl Action {
    /// A button that asks for confirmation.
    pub(crate) fn button(self, module: Option<&str>, is_admin: bool) -> Markup {
        let (path, label, key) = match self {
            Self::Reload => ("reload", "Reload", Some("r")),
            Self::Stop => ("stop", "Stop", Some("s")),
            Self::Start => ("start", "Start", Some("s")),
            Self::Snapshot => ("snapshot", "Create snapshot", None),
        };
        let query = module.map(Params::for_module).unwrap_or_default().query();
        html! {
            @if is_admin {
                button hx-post={ "actions/" (path) (query) } hx-target="#notice" data-key=[key]
                    hx-confirm={ (label) @if let Some(name) = module { " " (name) } " on this node?" } { (label) }
            } @else {
                button disabled title="This needs the admin token" { (label) }
            }
        }
    }

    /// Returns a notice of what was done.
    pub(crate) async fn run(
        self,
        node: &dyn RuntimeControl,
        module: Option<String>,
    ) -> Result<Markup, Problem> {
        let name = module.ok_or_else(|| Problem::usage("the parameter `module` is missing"));
        let (done, module) = match self {
            Self::Reload => ("Reloaded", node.reload(name?).await?),
            Self::Stop => ("Stopped", node.stop_module(name?).await?),
            Self::Start => ("Started", node.start_module(name?).await?),
            Self::Snapshot => {
                let snapshot = node.create_snapshot(None).await?;
                return Ok(alert(
                    Severity::Ok,
                    &format!("Created snapshot {}", snapshot.id),
                    Some(&snapshot.path),
                ));
            }
        };
        let severity = if module.warning.is_some() { Severity::Warning } else { Severity::Ok };
        Ok(alert(severity, &format!("{done} {}", module.name), module.warning.as_deref()))
    }
}
