//! Ordinary apps on a real node, each with a table of requests and expected results. `xtask/tests/apps/README.md` has the format.

mod client;
mod upstream;

use super::Bench;
use crate::setup::Language;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use client::Client;
use numax_harness::Node;
use std::fs;
use std::path::{Path, PathBuf};
use upstream::Upstream;

fn folder() -> PathBuf {
    shell::root().join("xtask/tests/apps")
}

/// The folders of the apps whose case name, `apps/NAME`, contains `filter`. A whole name selects that app alone.
pub fn select(filter: &str) -> Result<Vec<(String, PathBuf)>> {
    let mut apps = Vec::new();
    for entry in fs::read_dir(folder())? {
        let entry = entry?;
        let name = format!("apps/{}", entry.file_name().display());
        let app = entry.path();
        if name.contains(filter) && ["cases.tsv", "build-error.txt"].iter().any(|it| app.join(it).is_file()) {
            apps.push((name, app));
        }
    }
    if apps.iter().any(|(name, _)| name == filter) {
        apps.retain(|(name, _)| name == filter);
    }
    apps.sort();
    Ok(apps)
}

fn language(app: &Path) -> Language {
    let has_source = |language: &Language| app.join(language.template().1).is_file();
    Language::ALL.into_iter().find(has_source).unwrap_or(Language::JavaScript)
}

/// Runs the cases of an app whose request contains `only`, and reports all that fail.
pub fn run(bench: &Bench, app: &Path, only: &str) -> Result<()> {
    // The upstream server is written in Python.
    if let Some(missing) = [language(app), Language::Python].into_iter().find(|it| !it.present()) {
        bail!(Unavailable(format!("{} is not installed", missing.name())));
    }
    if let Ok(expected) = fs::read_to_string(app.join("build-error.txt")) {
        return build_fails(bench, app, &expected);
    }
    let upstream = Upstream::start(&bench.home)?;
    let node = start(bench, app, &upstream)?;
    let client = Client { node: &node, upstream: &upstream, home: &bench.home };
    let table = upstream.substitute(&fs::read_to_string(app.join("cases.tsv"))?);
    let mut count = 0;
    let mut failures = Vec::new();
    for (number, line) in (1..).zip(table.lines()).filter(|(_, it)| !it.is_empty() && !it.starts_with('#')) {
        let [request, aspect, expected] = line.split('\t').collect::<Vec<_>>()[..] else {
            bail!("cases.tsv:{number}: a case has three columns, separated by tabs");
        };
        if !request.contains(only) {
            continue;
        }
        count += 1;
        let (got, response) =
            client.observe(request, aspect).with_context(|| format!("cases.tsv:{number}"))?;
        if !matches(expected, &got) {
            let mut failure =
                format!("cases.tsv:{number}: {request}\n    expected {expected}\n    got      {got:.600}");
            if aspect != "body" {
                failure += &format!("\n    body     {:.200}", String::from_utf8_lossy(&response.body));
            }
            failure.extend(client.log_line(&response).map(|line| format!("\n    log      {line:.1500}")));
            failures.push(failure);
        }
    }
    ensure!(count > 0, "no request in cases.tsv contains {only:?}");
    ensure!(failures.is_empty(), "{} of {count} cases failed:\n{}", failures.len(), failures.join("\n"));
    eprintln!("   {count} cases passed");
    Ok(())
}

fn build_fails(bench: &Bench, app: &Path, expected: &str) -> Result<()> {
    let build = shell::program(&bench.numax).arg("build").arg(app).output()?;
    let output = String::from_utf8_lossy(&build.stderr);
    ensure!(!build.status.success(), "the build should have failed:\n{output}");
    let missing: Vec<_> = expected.lines().filter(|line| !matches(&format!("…{line}…"), &output)).collect();
    ensure!(missing.is_empty(), "the build's output lacks {missing:?}:\n{output}");
    Ok(())
}

/// Builds an app and starts its node. The ports stay out of the component, so that its compiled code can be cached.
fn start(bench: &Bench, app: &Path, upstream: &Upstream) -> Result<Node> {
    // A node compiles at low priority, which takes too long on a loaded machine.
    let built = shell::output(shell::program(&bench.numax).args(["build", "--precompile"]).arg(app))?;
    let wasm = PathBuf::from(built.trim());
    let policy = upstream.substitute(&fs::read_to_string(app.join("policy.toml")).context("policy.toml")?);
    let policy_file = bench.home.join("policy.toml");
    fs::write(&policy_file, &policy)?;
    let mut node = Node::new(&bench.numax, &bench.home, "app", &wasm)?;
    node.flag("--policy", policy_file.display());
    node.variable("SSL_CERT_FILE", &upstream.certificate);
    for (name, origin) in [("UPSTREAM", &upstream.http), ("UPSTREAM_TLS", &upstream.https)] {
        if policy.contains(&format!("{name:?}")) {
            node.flag("--env", format!("{name}={origin}"));
        }
    }
    for variable in fs::read_to_string(app.join("env")).unwrap_or_default().lines() {
        node.flag("--env", upstream.substitute(variable));
    }
    node.start()?;
    node.wait_for_status(|status| status != 503)?;
    Ok(node)
}

/// Whether `text` is `pattern`, in which `…` matches anything.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('…') else { return pattern == text };
    let (middle, last) = rest.rsplit_once('…').unwrap_or(("", rest));
    let inner = text.strip_prefix(first).and_then(|text| text.strip_suffix(last));
    inner
        .and_then(|inner| middle.split('…').try_fold(inner, |text, part| Some(text.split_once(part)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::matches;

    #[test]
    fn patterns_match_the_whole_text_in_order() {
        for pattern in ["200 green tea", "200 …", "…tea", "200 …green…tea…"] {
            assert!(matches(pattern, "200 green tea"), "{pattern}");
        }
        for pattern in ["200 green", "500 …", "…green", "…tea…green…", "200 green…green tea"] {
            assert!(!matches(pattern, "200 green tea"), "{pattern}");
        }
    }
}
