//! The article list of `examples/conduit`, beside the server of `bench/node`.

use super::rounds::Plan;
use super::server::{self, App};
use super::table;
use crate::setup::{self, Language};
use crate::{shell, skips};
use anyhow::{Context, Result, ensure};
use numax_harness::load;
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

/// The 20 newest articles, for a visitor who is not signed in.
const LIST: &str = "/api/articles";
const USERS: usize = 20;
const ARTICLES: usize = 500;

/// Fills both servers with the same data, checks that their lists are equal, and measures them.
pub fn run(numax: &Path, plan: &Plan) -> Result<()> {
    if !Language::JavaScript.present() {
        skips::report("conduit", "it needs Node.js and npm");
        return Ok(());
    }
    let wasm = setup::component(numax, "examples/conduit")?;
    let node = App::start("numax, reused", LIST, |home, address| {
        let mut node = server::numax(numax, &wasm, home, address);
        node.args(["--env", "JWT_SECRET=benchmark"]);
        Ok(node)
    })?;
    let rows = fill(&node).context("cannot fill conduit with data")?;
    let apps = [reference(&rows).context("Node.js")?, node];
    // The last page is short, and shows that the oldest articles are the same too.
    for path in [LIST, &format!("{LIST}?limit=100&offset={}", ARTICLES - 50)] {
        let get = |app: &App| ureq::get(app.url(path)).call()?.body_mut().read_to_string();
        let (expected, got) = (get(&apps[0])?, get(&apps[1])?);
        ensure!(got == expected, "the responses to {path} differ\nNode.js: {expected}\nnumax:   {got}");
    }
    let lists = plan.measure(&apps, &format!("GET {LIST}"))?;
    println!("conduit: {} connections; a list has 20 of {ARTICLES} articles\n", load::CONNECTIONS);
    println!("{}", table::render(&apps.each_ref().map(|app| app.name.as_str()), &[("list", &lists)]));
    Ok(())
}

/// Adds users, articles and favorites through the app's API. Returns the same data as rows for the reference.
fn fill(app: &App) -> Result<Value> {
    let agent = ureq::Agent::new_with_defaults();
    let post = |path: &str, token: Option<&str>, body: Value| -> Result<Value> {
        let mut request = agent.post(app.url(path));
        if let Some(token) = token {
            request = request.header("authorization", format!("Token {token}"));
        }
        let mut response = request.send(body.to_string()).with_context(|| format!("POST {path}"))?;
        Ok(serde_json::from_str(&response.body_mut().read_to_string()?)?)
    };
    let username = |number: usize| format!("writer{}", number % USERS);
    let (mut tokens, mut users, mut articles, mut favorites) = (vec![], vec![], vec![], vec![]);
    for name in (0..USERS).map(username) {
        let email = format!("{name}@example.com");
        let user = json!({ "user": { "username": name, "email": email, "password": "benchmark" } });
        let session = post("/api/users", None, user)?;
        tokens.push(session["user"]["token"].as_str().context("the response has no token")?.to_owned());
        users.push(json!({ "id": name, "username": name, "email": email }));
    }
    let token = |number: usize| Some(tokens[number % USERS].as_str());
    for number in 0..ARTICLES {
        let (title, body) = (format!("Notes on tea, part {number}"), "Pour the water slowly. ".repeat(80));
        let (description, tags) =
            ("How to choose, store and brew it", json!(["tea", format!("topic{}", number % 7)]));
        let article = json!({ "title": title, "description": description, "body": body, "tagList": tags });
        let saved = &post(LIST, token(number), json!({ "article": article }))?["article"];
        let slug = saved["slug"].as_str().context("the response has no slug")?;
        articles.push(json!({
            "id": slug, "slug": slug, "title": title, "description": description, "body": body, "tags": tags.to_string(),
            "author": username(number), "created": saved["createdAt"], "updated": saved["updatedAt"],
        }));
        for fan in 0..number % 4 {
            post(&format!("{LIST}/{slug}/favorite"), token(fan), json!({}))?;
            favorites.push(json!({ "id": slug, "element": username(fan) }));
        }
    }
    Ok(json!({ "users": users, "articles": articles, "favorites": favorites }))
}

fn reference(rows: &Value) -> Result<App> {
    let folder = server::install("node")?;
    // Loading the addon fails if it is missing, or was built for another version of Node.js.
    let mut probe = Command::new("node");
    probe.current_dir(&folder).args(["--eval", "new (require('better-sqlite3'))()"]);
    if !probe.output()?.status.success() {
        let mut npm = Command::new("npm");
        npm.current_dir(&folder)
            .args(["rebuild", "better-sqlite3"])
            .env("npm_config_build_from_source", "true");
        shell::step("compile better-sqlite3", || shell::output(&mut npm))?;
    }
    App::start("Node.js", LIST, |home, address| {
        fs::write(home.join("rows.json"), rows.to_string())?;
        let mut node = Command::new("node");
        node.arg(folder.join("conduit.js")).arg(address.port().to_string()).arg("rows.json");
        Ok(node)
    })
}
