//! The frame around every view.

use maud::{DOCTYPE, Markup, html};
use numax_api_types::format::rate;
use numax_api_types::views::Overview;

use crate::location::{Params, View};
use crate::problems;
use crate::widgets::{class_of, state, text};

/// A reload or a snapshot can take minutes, so requests get a long timeout. An update does not close a `details` element.
const HTMX_CONFIG: &str = r#"{"history":false,"includeIndicatorCSS":false,"defaultTimeout":900000,"morphIgnore":["data-htmx-powered","open"],"sse":{"connectTimeout":10000,"reconnectMaxDelay":3000}}"#;

const KEYS: [(&[&str], &str); 12] = [
    (&["1–9"], "Switch the view"),
    (&["j", "k"], "Select the next or previous row"),
    (&["Enter"], "Open the selected row"),
    (&["Esc"], "Close the details, or leave the filter"),
    (&["/"], "Filter, or write a query in SQL"),
    (&["Ctrl+Enter"], "Run the query"),
    (&["Space"], "Pause or resume updates"),
    (&["c"], "Compare the nodes, in Convergence"),
    (&["r", "s"], "Reload, stop or start, in Modules"),
    (&["y"], "Copy the command that is shown"),
    (&["t"], "Switch between light and dark"),
    (&["?"], "Show these shortcuts"),
];

pub(crate) struct Page {
    pub view: View,
    pub params: Params,
    pub overview: Overview,
    /// Filters and buttons beside the title. Updates do not touch them.
    pub controls: Markup,
    pub content: Markup,
    /// A form below the content. Updates do not touch it either.
    pub form: Option<Markup>,
    pub is_admin: bool,
    pub asset_version: u64,
}

impl Page {
    pub(crate) fn render(&self) -> Markup {
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="htmx-config" content=(HTMX_CONFIG);
                    title { (self.view.title()) " · " (text(&self.overview.name)) " · numax" }
                    link rel="icon" href=(self.asset("icon.svg"));
                    link rel="stylesheet" href=(self.asset("app.css"));
                    script src=(self.asset("app.js")) {}
                }
                body {
                    (self.header())
                    main {
                        div id="offline" class="alert error" role="alert" hidden {}
                        div.toolbar { h1 { (self.view.title()) } (self.controls) }
                        div id="live" {
                            // The repeated trigger retries a first connection that failed.
                            div hx-sse:connect={ "live/" (self.view.url(&self.params)) } hx-trigger="load, every 5s" hx-swap="none" {}
                            div id="content" { (content(&self.overview, &self.content)) }
                        }
                        @if let Some(form) = &self.form { (form) }
                    }
                    div id="notice" role="status" {}
                    (help())
                }
            }
        }
    }

    fn asset(&self, name: &str) -> String {
        format!("{name}?v={:x}", self.asset_version)
    }

    fn header(&self) -> Markup {
        html! {
            header {
                div.bar {
                    a.brand href="cluster" { img src=(self.asset("icon.svg")) alt="" width="24" height="24"; "numax" }
                    span.node-name { (text(&self.overview.name)) }
                    span.tag { @if self.is_admin { "admin" } @else { "read-only" } }
                    div id="status" { (status(&self.overview)) }
                }
                div.bar {
                    nav aria-label="Views" {
                        @for (key, view) in (1_u8..).zip(View::ALL) {
                            a href=(view.path()) data-key=(key) aria-current=[(view == self.view).then_some("page")] { (view.title()) }
                        }
                    }
                    div.tools {
                        button id="pause" data-key=" " { "Pause" }
                        button id="theme" data-key="t" { "Theme" }
                        button popovertarget="help" data-key="?" { "Shortcuts" }
                    }
                }
            }
        }
    }
}

pub(crate) fn status(overview: &Overview) -> Markup {
    html! {
        span.figure { (overview.node_count()) }
        span.figure { (rate(overview.ops_per_s)) " ops/s" }
        a id="health" class={ "pill " (class_of(overview.severity)) } href="convergence" { (state(overview.severity, &overview.summary)) }
    }
}

/// The node's problems, and then the view.
pub(crate) fn content(overview: &Overview, view: &Markup) -> Markup {
    html! {
        div id="problems" { (problems::render(&overview.problems)) }
        div id="view" class="stack" { (view) }
    }
}

fn help() -> Markup {
    html! {
        article id="help" popover {
            header { h2 { "Keyboard shortcuts" } }
            dl {
                @for (keys, action) in KEYS {
                    dt { @for key in keys { kbd { (key) } " " } }
                    dd { (action) }
                }
            }
        }
    }
}
