//! The stream of server-sent events that keeps a page current.
//!
//! The connection pulls each update. A viewer that stops reading therefore stops the rendering, and no queue grows.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use futures_util::{StreamExt, stream};
use maud::{Markup, html};
use numax_admin::Viewer;
use numax_api_types::RuntimeControl;
use tokio::sync::watch;

use crate::location::{Params, View};
use crate::{layout, views, widgets};

const INTERVAL: Duration = Duration::from_secs(1);

/// The node that the dashboard shows.
pub(crate) type Attached = watch::Receiver<Option<Arc<dyn RuntimeControl>>>;

pub(crate) fn respond(attached: Attached, viewer: Viewer, view: View, params: Params) -> Response {
    let feed = Feed { attached, viewer, view, params, sent: String::new() };
    let updates =
        stream::unfold(feed, |mut feed| async move { Some((stream::iter(feed.next().await?), feed)) });
    // nginx would otherwise buffer the stream.
    ([("x-accel-buffering", "no")], Sse::new(updates.flatten().map(Ok::<_, Infallible>))).into_response()
}

struct Feed {
    attached: Attached,
    viewer: Viewer,
    view: View,
    params: Params,
    /// The content that the page has.
    sent: String,
}

impl Feed {
    /// Returns the status line, which is also the heartbeat, and the content if it has changed.
    /// The stream ends when the node is detached or the token is replaced.
    async fn next(&mut self) -> Option<Vec<Event>> {
        tokio::time::sleep(INTERVAL).await;
        if !self.viewer.is_still_valid().await {
            return None;
        }
        let node = self.attached.borrow().clone()?;
        let overview = node.overview().await;
        let content = views::content(&*node, self.view, &self.params, self.viewer.is_admin()).await;
        let content = layout::content(&overview, &content.unwrap_or_else(widgets::failure));
        let mut events = vec![replace("status", &layout::status(&overview))];
        if content.0 != self.sent {
            events.push(replace("content", &content));
            self.sent = content.into_string();
        }
        Some(events)
    }
}

/// Morphing keeps the focus, the selection and the scroll position.
fn replace(id: &str, children: &Markup) -> Event {
    let partial =
        html! { hx-partial hx-target={ "#" (id) } hx-swap="innerMorph ignoreTitle:true" { (children) } };
    Event::default().id(id).data(partial.into_string())
}
