//! The views, one file each. A view only reads the node.

mod cluster;
mod convergence;
pub(crate) mod history;
mod jobs;
mod locks;
mod modules;
mod operations;
pub(crate) mod sql;
mod throughput;
pub(crate) mod values;
mod versions;

use maud::{Markup, html};
use numax_api_types::views::FAMILIES;
use numax_api_types::{Problem, RuntimeIntrospection};

use crate::location::{Params, View};
use crate::widgets::text;

/// The part of a view that is updated.
pub(crate) async fn content(
    node: &dyn RuntimeIntrospection,
    view: View,
    params: &Params,
    is_admin: bool,
) -> Result<Markup, Problem> {
    Ok(match view {
        View::Cluster => cluster::render(&node.cluster().await, &node.node(), is_admin),
        View::Values => values::render(node, params).await?,
        View::Operations => operations::render(node, params)?,
        View::Convergence => convergence::render(&node.convergence().await, &node.cluster().await),
        View::Throughput => throughput::render(node, params),
        View::Modules => modules::render(node, &node.cluster().await, params, is_admin),
        View::Sql => sql::render(&node.modules()),
        View::Locks => locks::render(node).await?,
        View::Jobs => jobs::render(node, params, is_admin).await,
    })
}

/// The filters and buttons beside a view's title.
pub(crate) async fn controls(node: &dyn RuntimeIntrospection, view: View, params: &Params) -> Markup {
    let families = select("family", "All families", &FAMILIES, &params.family);
    match view {
        View::Cluster | View::Modules | View::Sql | View::Locks | View::Jobs => html! {},
        View::Values => {
            let reserved = html! {
                label title="Also list the keys under __nx/" {
                    input type="checkbox" name="reserved" value="true" checked[params.reserved];
                    "Reserved keys"
                }
            };
            filter(view, params, html! { (families) (reserved) })
        }
        View::Operations => {
            let cluster = node.cluster().await;
            let names = Vec::from_iter(cluster.nodes.iter().map(|node| node.name.as_str()));
            filter(view, params, html! { (select("peer", "All nodes", &names, &params.peer)) (families) })
        }
        View::Convergence => {
            html! { button hx-get="compare" hx-target="#notice" data-key="c" { "Compare now" } }
        }
        View::Throughput => throughput::ranges(params),
    }
}

/// A change of the filter replaces both the content and its stream. app.js repeats a request that fails or times out.
fn filter(view: View, params: &Params, fields: Markup) -> Markup {
    html! {
        form id="filter" hx-get=(view.path()) hx-trigger="input delay:250ms, submit" hx-sync="this:replace"
            hx-target="#live" hx-select="#live > *" hx-config=r#"{"timeout":10000}"# {
            input name="prefix" value=(params.prefix) placeholder="Key prefix" aria-label="Key prefix"
                autocomplete="off" autocapitalize="off" spellcheck="false" data-key="/";
            (fields)
        }
    }
}

fn select(name: &str, all: &str, options: &[&str], chosen: &str) -> Markup {
    let unlisted = Some(chosen).filter(|chosen| !chosen.is_empty() && !options.contains(chosen));
    html! {
        select name=(name) aria-label=(name) {
            option value="" { (all) }
            @for option in options.iter().copied().chain(unlisted) {
                option value=(option) selected[option == chosen] { (text(option)) }
            }
        }
    }
}
