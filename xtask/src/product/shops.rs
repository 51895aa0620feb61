//! The module in each SDK's tests that has all that the documentation shows, as a project of its own on a real node.

use super::Bench;
use crate::foreground::Foreground;
use crate::setup::{self, Language};
use crate::shell;
use anyhow::{Context, Result, ensure};
use numax_harness::http::ask;
use numax_harness::{PATIENCE, Reply};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::path::PathBuf;
use std::{fs, thread};

/// Ends the lines of a shop that would make a command of it.
const LEFT_OUT: &str = "in memory only";

const POLICY: &str = r#"version = 1
[capabilities]
counters = ["*"]
pn-counters = ["*"]
maps = ["*"]
lists = ["*"]
cluster = true
messaging.publish = ["orders.>"]
messaging.subscribe = ["orders.>"]
env = ["GREETING"]
network.serve = true
random = true
time = true
"#;

const TODO: &str = r#"{"title":"tea","done":false}"#;

/// Settings, JSON and streams work, and a handler is all or nothing, through each language's router.
pub fn all_or_nothing(bench: &Bench) -> Result<()> {
    bench.guests.iter().try_for_each(|(language, _)| shop(bench, *language).context(language.name()))
}

/// An SDK adds no calls of its own to those that a handler makes.
pub fn four_calls(bench: &Bench) -> Result<()> {
    for (language, wasm) in &bench.guests {
        let mut run = shell::program(&bench.numax);
        run.current_dir(&bench.home).arg("run").arg(wasm).args(["-vv", "--http", "127.0.0.1:0"]);
        let mut node = Foreground::start(&mut run)?;
        ask("POST", &format!("{}/visits", node.url()?), "")?;
        let log = node.stop();
        ensure!(log.matches("guest call").count() == 4, "{}:\n{log}", language.name());
    }
    Ok(())
}

/// Makes the project with `numax new`, and gives its folder.
fn project(bench: &Bench, language: Language) -> Result<PathBuf> {
    let (lang, source) = language.template();
    let folder = bench.home.join(language.name());
    shell::output(shell::program(&bench.numax).arg("new").arg(&folder).args(["--lang", lang]))?;
    let depend = |file: &str, before: &str, package: &str| {
        let text = fs::read_to_string(folder.join(file))?;
        fs::write(folder.join(file), text.replacen(before, &format!("{package}{before}"), 1))
    };
    let shop = match language {
        Language::Rust => {
            depend("Cargo.toml", "numax-sdk", "serde = { version = \"1\", features = [\"derive\"] }\n")?;
            "tests/shop.rs"
        }
        Language::JavaScript => {
            depend("package.json", "\"@numax/sdk\"", "\"hono\": \"^4\", ")?;
            "test/outside/shop.js"
        }
        Language::Go => "tests/shop/main.go",
        Language::Python => "tests/outside/shop.py",
    };
    let shop = fs::read_to_string(shell::root().join(language.sdk()).join(shop))?;
    let lines: Vec<&str> = shop.lines().filter(|line| !line.ends_with(LEFT_OUT)).collect();
    fs::write(folder.join(source), lines.join("\n"))?;
    fs::write(folder.join("policy.toml"), POLICY)?;
    Ok(folder)
}

fn shop(bench: &Bench, language: Language) -> Result<()> {
    let folder = project(bench, language)?;
    let wasm = setup::component(&bench.numax, &folder.display().to_string())?;
    let mut run = shell::program(&bench.numax);
    run.current_dir(&folder).arg("run").arg(wasm).args(["--http", "127.0.0.1:0", "--env", "GREETING=Hi"]);
    let mut node = Foreground::start(&mut run)?;
    let url = node.url()?;
    let holds = |key: &str, wanted: &str| {
        let value = shell::output(shell::program(&bench.numax).current_dir(&folder).args(["get", key]))?;
        ensure!(value.split_whitespace().last() == Some(wanted), "{key} is not {wanted}: {value}");
        Ok(())
    };

    cut_off(&url)?;
    // Just beyond what is read before the handler runs: this client does not read before it has sent all.
    let large = "x".repeat((1 << 20) + 100);
    let Reply { status, body: echo, .. } = ask("POST", &format!("{url}/echo"), &large)?;
    ensure!(status == 200 && echo == large, "/echo: {status}, {} bytes\n{}", echo.len(), node.stop());
    let broken = ask("POST", &format!("{url}/break"), "");
    ensure!(
        !matches!(broken, Ok(Reply { status: 200, .. })),
        "an answer that broke off seems whole: {broken:?}"
    );
    for (method, path, body, status, begins) in [
        ("GET", "", "", 200, "Hi"),
        ("PUT", "todos/1", TODO, 204, ""),
        ("GET", "todos", "", 200, &format!("{{\"1\":{TODO}}}")),
        ("GET", "export", "", 200, &format!("1 {TODO}")),
        ("POST", "fail/error", "", 500, ""),
        ("POST", "fail/503", "", 503, ""),
        ("POST", "fail/401", "", 401, ""),
        ("POST", "stock/a", "", 204, ""),
    ] {
        let answer = ask(method, &format!("{url}/{path}"), body)?;
        ensure!(
            answer.status == status && answer.body.starts_with(begins),
            "/{path}: {answer:?}\n{}",
            node.stop()
        );
    }
    holds("tries", "1")?;

    // Ten are in stock, and eight orders want three each at once.
    let order = || ask("POST", &format!("{url}/transfer"), r#"{"source":"a","target":"b","amount":3}"#);
    let answers = thread::scope(|scope| [(); 8].map(|()| scope.spawn(order)).map(|order| order.join()));
    let mut statuses: Vec<u16> = answers.into_iter().flatten().flatten().map(|reply| reply.status).collect();
    statuses.sort_unstable();
    ensure!(statuses == [204, 204, 204, 409, 409, 409, 409, 409], "{statuses:?}\n{}", node.stop());
    holds("a", "1").and(holds("b", "9"))?;

    let place = match language {
        Language::JavaScript => "(main.js:",
        Language::Python => "raise KeyError(\"as told\")",
        Language::Rust | Language::Go => return Ok(()),
    };
    let log = node.stop();
    ensure!(log.contains(place) && !log.contains("bundle.js"), "the error does not name its source:\n{log}");
    Ok(())
}

/// Sends a todo whose body ends before its announced length, behind what the host reads before it asks the module.
fn cut_off(url: &str) -> Result<()> {
    let mut client = TcpStream::connect(url.trim_start_matches("http://"))?;
    client.set_read_timeout(Some(PATIENCE))?;
    let padding = " ".repeat(200_000);
    write!(client, "PUT /todos/cut HTTP/1.1\r\nhost: test\r\ncontent-length: 300000\r\n\r\n{TODO}{padding}")?;
    client.shutdown(Shutdown::Write)?;
    // Answered or not, it must not be stored.
    let _ = client.read_to_end(&mut Vec::new());
    Ok(())
}
