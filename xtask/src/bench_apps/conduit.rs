//! The article list and the comments of `examples/conduit`, beside the server of `bench/node`.

use super::rounds::Plan;
use super::server::{self, App};
use super::table;
use crate::setup::{self, Language};
use crate::{shell, skips};
use anyhow::{Context, Result, ensure};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine as _};
use numax_harness::http;
use numax_harness::load::{self, Requests};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::Command;

const SECRET: &str = "benchmark";
/// The 20 newest articles.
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
        node.args(["--env", &format!("JWT_SECRET={SECRET}")]);
        Ok(node)
    })?;
    let (rows, token) = fill(&node).context("cannot fill conduit with data")?;
    let apps = [reference(&rows).context("Node.js")?, node];
    let authorization = format!("Token {token}");
    // The last page is short, and shows that the oldest articles are the same too.
    let last_page = format!("{LIST}?limit=100&offset={}", ARTICLES - 50);
    for (path, authorization) in [(LIST, ""), (LIST, &authorization), (&last_page, "")] {
        let get = |app: &App| {
            ureq::get(app.url(path))
                .header("authorization", authorization)
                .call()?
                .body_mut()
                .read_to_string()
        };
        let expected = get(&apps[0])?;
        let got = get(&apps[1])?;
        ensure!(got == expected, "the responses to {path} differ\nNode.js: {expected}\nnumax:   {got}");
    }
    let signed_in = |line: &str, body: &str| {
        let request = http::request(line, &format!("authorization: {authorization}\r\n"), body);
        plan.measure_each(&apps, &Requests { next: &|| request.clone(), reconnects: false })
    };
    let lists = plan.measure(&apps, &format!("GET {LIST}"))?;
    let own_lists = signed_in(&format!("GET {LIST}"), "")?;
    let slug = rows["articles"][0]["slug"].as_str().unwrap_or_default();
    let comments =
        signed_in(&format!("POST {LIST}/{slug}/comments"), r#"{"comment":{"body":"A fine cup."}}"#)?;
    let names = apps.each_ref().map(|app| app.name.as_str());
    println!("conduit: {} connections; a list has 20 of {ARTICLES} articles\n", load::CONNECTIONS);
    println!("{}", table::render(&names, &[("list", &lists), ("signed", &own_lists)]));
    println!("{}", table::render(&names, &[("comment", &comments)]));
    Ok(())
}

/// The id of the user whom a token signs in.
fn user_of(token: &str) -> Result<Value> {
    let claims =
        BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1).context("the token has no claims")?)?;
    Ok(serde_json::from_slice::<Value>(&claims)?["sub"].take())
}

/// Adds users, articles, tags and favorites through the app's API. Returns the same data as rows for the reference, and a user's token.
fn fill(app: &App) -> Result<(Value, String)> {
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
    let mut tokens = vec![];
    let mut users = vec![];
    let mut articles = vec![];
    let mut tags = vec![];
    let mut favorites = vec![];
    for name in (0..USERS).map(username) {
        let email = format!("{name}@example.com");
        let user = json!({ "user": { "username": name, "email": email, "password": "benchmark" } });
        let session = post("/api/users", None, user)?;
        let token = session["user"]["token"].as_str().context("the response has no token")?;
        tokens.push(token.to_owned());
        users.push(json!({ "id": user_of(token)?, "username": name, "email": email, "password": "" }));
    }
    let token = |number: usize| Some(tokens[number % USERS].as_str());
    let user = |number: usize| &users[number % USERS]["id"];
    for number in 0..ARTICLES {
        let title = format!("Notes on tea, part {number}");
        let body = "Pour the water slowly. ".repeat(80);
        let description = "How to choose, store and brew it";
        let names = ["tea".to_owned(), format!("topic{}", number % 7)];
        let article = json!({ "title": title, "description": description, "body": body, "tagList": names });
        let saved = &post(LIST, token(number), json!({ "article": article }))?["article"];
        let slug = saved["slug"].as_str().context("the response has no slug")?;
        articles.push(json!({
            "id": slug, "slug": slug, "title": title, "description": description, "body": body,
            "author": user(number), "created": saved["createdAt"], "updated": saved["updatedAt"],
        }));
        for name in &names {
            tags.push(json!({ "article": slug, "tag": name }));
        }
        for fan in 0..number % 4 {
            post(&format!("{LIST}/{slug}/favorite"), token(fan), json!({}))?;
            favorites.push(json!({ "article": slug, "fan": user(fan) }));
        }
    }
    let rows = json!({ "users": users, "articles": articles, "tags": tags, "favorites": favorites });
    Ok((rows, tokens.swap_remove(0)))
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
        node.arg(folder.join("conduit.js"))
            .arg(address.port().to_string())
            .arg(shell::root().join("examples/conduit/schema.sql"))
            .arg("rows.json")
            .env("JWT_SECRET", SECRET);
        Ok(node)
    })
}
