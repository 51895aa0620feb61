//! The routes, with their response headers.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::rejection::PathRejection;
use axum::extract::{Path, Query, State};
use axum::http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use axum::middleware::map_response;
use axum::response::{Html, IntoResponse, Redirect, Response, Result};
use axum::routing::{get, post};
use axum::{Extension, Router};
use maud::Markup;
use numax_admin::Viewer;
use numax_api_types::{Problem, RuntimeControl};

use crate::actions::Action;
use crate::actions::jobs::JobButton;
use crate::assets::{ICON, Libraries};
use crate::live::{self, Attached};
use crate::location::{Params, View};
use crate::{layout, views, widgets};

/// How long the convergence page waits for a comparison. The stream delivers a later result.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(1);

const DEFAULT_HEADERS: [(HeaderName, &str); 5] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
    // app.js puts only a response with this header into the page, and never the error page of a proxy.
    (HeaderName::from_static("numax-dashboard"), "1"),
];

const NOT_FOUND: (StatusCode, &str) =
    (StatusCode::NOT_FOUND, "There is no such page. The dashboard starts at /cluster.\n");

#[derive(Clone)]
struct App {
    attached: Attached,
    asset_version: u64,
}

impl App {
    fn node(&self) -> Result<Arc<dyn RuntimeControl>, (StatusCode, &'static str)> {
        self.attached
            .borrow()
            .clone()
            .ok_or((StatusCode::SERVICE_UNAVAILABLE, "The node is not running. Try again.\n"))
    }
}

pub(crate) fn router(attached: Attached, libraries: Libraries) -> Router {
    Router::new()
        .route("/", get(async || Redirect::to("cluster")))
        .route("/app.css", get(async move || asset("text/css", libraries.style())))
        .route("/app.js", get(async move || asset("text/javascript", libraries.script())))
        .route("/icon.svg", get(async || asset("image/svg+xml", ICON.to_owned())))
        .route("/{view}", get(page))
        .route("/live/{view}", get(stream))
        // A comparison changes no data, so the read-only token may start one.
        .route("/compare", get(compare))
        .route("/history", get(history))
        .route("/value", get(whole_value))
        .route("/query", get(query))
        .route("/actions/{action}", post(act))
        .route("/actions/jobs/{button}", post(act_on_jobs))
        .fallback(async || NOT_FOUND)
        .layer(map_response(add_default_headers))
        .with_state(App { attached, asset_version: libraries.version() })
}

async fn page(
    State(app): State<App>,
    Extension(viewer): Extension<Viewer>,
    view: Result<Path<View>, PathRejection>,
    Query(params): Query<Params>,
) -> Result<Response> {
    let Path(view) = view.map_err(|_| NOT_FOUND)?;
    let node = app.node()?;
    if view == View::Convergence && node.convergence().await.is_stale() {
        let _ = tokio::time::timeout(COMPARE_TIMEOUT, node.compare()).await;
    }
    let content = views::content(&*node, view, &params, viewer.is_admin()).await;
    let status = status_of(&content);
    let page = layout::Page {
        view,
        content: content.unwrap_or_else(widgets::failure),
        controls: views::controls(&*node, view, &params).await,
        form: (view == View::Sql).then(|| views::sql::query_box(&node.modules(), &params)),
        overview: node.overview().await,
        params,
        is_admin: viewer.is_admin(),
        asset_version: app.asset_version,
    };
    Ok((status, Html(page.render().into_string())).into_response())
}

async fn stream(
    State(app): State<App>,
    Extension(viewer): Extension<Viewer>,
    Path(view): Path<View>,
    Query(params): Query<Params>,
) -> Result<Response> {
    app.node()?;
    Ok(live::respond(app.attached, viewer, view, params))
}

async fn compare(State(app): State<App>) -> Result<Html<String>> {
    let node = app.node()?;
    let (severity, headline) = node.compare().await.headline();
    Ok(Html(widgets::alert(severity, &format!("Result: {headline}"), None).into_string()))
}

async fn history(State(app): State<App>, Query(params): Query<Params>) -> Result<Response> {
    let node = app.node()?;
    Ok(fragment(views::history::changes(&*node, &params).await))
}

async fn whole_value(State(app): State<App>, Query(params): Query<Params>) -> Result<Response> {
    let node = app.node()?;
    Ok(fragment(views::values::whole(&*node, &params).await))
}

/// A query changes no data, so the read-only token may run one. Only the query box sends htmx's header: another site
/// could otherwise start queries with the viewer's credentials, and learn about the data from their duration.
async fn query(
    State(app): State<App>,
    Query(form): Query<views::sql::QueryForm>,
    headers: HeaderMap,
) -> Result<Response> {
    if !headers.contains_key("hx-request") {
        let text = "only the dashboard's own pages can run queries; scripts should use the management API";
        return Err((StatusCode::FORBIDDEN, text).into());
    }
    let node = app.node()?;
    Ok(fragment(views::sql::run(&*node, form).await))
}

async fn act(
    State(app): State<App>,
    Path(action): Path<Action>,
    Query(params): Query<Params>,
) -> Result<Response> {
    let node = app.node()?;
    Ok(fragment(action.run(&*node, params.module).await))
}

async fn act_on_jobs(
    State(app): State<App>,
    Path(button): Path<JobButton>,
    Query(params): Query<Params>,
) -> Result<Response> {
    let node = app.node()?;
    Ok(fragment(button.run(&*node, params).await))
}

/// A part of a page, or the problem in its place.
fn fragment(result: Result<Markup, Problem>) -> Response {
    (status_of(&result), Html(result.unwrap_or_else(widgets::failure).into_string())).into_response()
}

fn status_of<T>(result: &Result<T, Problem>) -> StatusCode {
    match result {
        Ok(_) => StatusCode::OK,
        Err(problem) => StatusCode::from_u16(problem.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

fn asset(media_type: &'static str, body: String) -> Response {
    let headers = [
        (header::CONTENT_TYPE, format!("{media_type}; charset=utf-8")),
        (header::CACHE_CONTROL, "private, max-age=31536000, immutable".to_owned()),
    ];
    (headers, body).into_response()
}

async fn add_default_headers(mut response: Response) -> Response {
    for (name, value) in DEFAULT_HEADERS {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}
