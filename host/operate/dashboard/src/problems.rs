//! The node's problems, above every view. Several take one line until the viewer opens it.

use maud::{Markup, html};
use numax_api_types::Trouble;

use crate::location::View;
use crate::widgets::prose;

/// A problem is only text, so its words choose the view that it links to. The first row that matches wins.
const TOPICS: [(View, &[&str]); 5] = [
    (View::Jobs, &["job", "jobs", "queue"]),
    (View::Locks, &["lock", "holds", "hold"]),
    (View::Sql, &["tables", "schema"]),
    (View::Cluster, &["member", "members", "peer", "peers", "voter", "voters", "snapshot", "clock", "lag"]),
    (View::Modules, &["module", "modules", "release", "reload", "reloaded", "init", "logs"]),
];

pub(crate) fn render(problems: &[Trouble]) -> Markup {
    // The badge already leads to a divergence, so the advice to use the command line is left out.
    let problems: Vec<_> =
        problems.iter().filter(|problem| !problem.next.contains("numax compare")).collect();
    html! {
        @match problems[..] {
            [] => {}
            [only] => { div.alert.warning { (describe(only)) } }
            _ => {
                details.alert.warning {
                    summary {
                        strong { (problems.len()) " problems" }
                        span.muted {
                            @for (index, problem) in problems.iter().enumerate() {
                                @if index > 0 { " · " }
                                (prose(problem.what.lines().next().unwrap_or_default()))
                            }
                        }
                    }
                    @for problem in &problems { div.problem { (describe(problem)) } }
                }
            }
        }
    }
}

fn describe(problem: &Trouble) -> Markup {
    html! {
        strong { (prose(&problem.what)) }
        p {
            "Next: " (prose(&problem.next))
            @if let Some(view) = view_of(problem) { " · " a href=(view.path()) { "Open " (view.title()) } }
        }
    }
}

fn view_of(problem: &Trouble) -> Option<View> {
    let topic_of = |text: &str| {
        let words: Vec<_> = text.split([' ', '`', ',', ';', ':']).collect();
        let topic = TOPICS.iter().find(|(_, topic)| topic.iter().any(|word| words.contains(word)));
        topic.map(|(view, _)| *view)
    };
    // What follows a colon is the text of an error, which can have any word.
    let subject = problem.what.split(": ").next().unwrap_or_default();
    topic_of(subject).or_else(|| topic_of(&problem.next))
}
