//! What a newcomer copies first, copied as it stands.

use super::Bench;
use crate::setup::{self, Language};
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{Node, PATIENCE, Reply, wait_for};
use std::fs;
use std::path::Path;

/// The project in each SDK's README builds, and answers the command that stands below it.
pub fn readmes(bench: &Bench) -> Result<()> {
    for (language, _) in &bench.guests {
        one(bench, *language).with_context(|| format!("the README for {}", language.name()))?;
    }
    Ok(())
}

fn one(bench: &Bench, language: Language) -> Result<()> {
    let readme = fs::read_to_string(crate::shell::root().join(language.sdk()).join("README.md"))?;
    let (above, command) = readme.split_once("    curl ").context("it asks nothing")?;
    let (method, target, wanted) = parts(command).context("it asks in another way than the others")?;
    let project = bench.home.join("hello");
    for block in above.split("```").skip(1).step_by(2) {
        write(&project, block)?;
    }
    let module = setup::component(&bench.numax, &project.display().to_string())?;
    let mut node = Node::new(&bench.numax, &bench.home, language.name(), &module)?;
    node.start()?;
    let answer = first_answer(&mut node, method, target)?;
    let as_told = answer.status == 200 && answer.body.trim() == wanted;
    ensure!(as_told, "it answers {answer:?}; its log:\n{}", node.tail());
    node.kill()?;
    Ok(fs::remove_dir_all(project)?)
}

/// Method, target and answer of `-X METHOD 'http://127.0.0.1:8080TARGET'  # ANSWER`.
fn parts(command: &str) -> Option<(&str, &str, &str)> {
    let (request, answer) = command.lines().next()?.split_once(" # ")?;
    let (method, url) = request.strip_prefix("-X ")?.split_once(' ')?;
    let target = url.trim().trim_matches('\'').strip_prefix("http://127.0.0.1:8080")?;
    Some((method, target, answer.trim()))
}

/// Writes a block of code into the file that its first line names in a comment; JSON has none, and is `package.json`.
fn write(project: &Path, block: &str) -> Result<()> {
    let (language, code) = block.split_once('\n').unwrap_or_default();
    let first = code.lines().next().unwrap_or_default();
    let name = match first.strip_prefix("// ").or(first.strip_prefix("# ")) {
        Some(comment) => comment.split(':').next().unwrap_or_default(),
        None if language == "json" => "package.json",
        None => bail!("a block of code without the name of its file: {first}"),
    };
    let path = project.join(name);
    fs::create_dir_all(path.parent().unwrap_or(project))?;
    Ok(fs::write(path, code)?)
}

fn first_answer(node: &mut Node, method: &str, target: &str) -> Result<Reply> {
    let answer = wait_for("it responds", PATIENCE, || match node.ask(method, target) {
        Err(error) if node.ended()?.is_some() => Err(error),
        answer => Ok(answer.ok()),
    });
    answer.map_err(|error| node.explain(&error))
}
