//! `docs/guides/start.md`, done as it is written.
//!
//! Blocks of `sh` are run line by line; what follows `# →` must be printed, sooner or later. `numax dev` and `numax run` go on
//! until the next of them. A `diff` is an edit of the file that it names, and other code is appended to the file that its first
//! line names. Lines of `text` must be said by the numax that runs, up to a `…`. A `<kbd>` is pressed.

use super::Bench;
use crate::foreground::Foreground;
use crate::setup::Language;
use crate::shell;
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{AGREE, retry};
use std::path::PathBuf;
use std::process::Command;
use std::{env, fs};

/// The port of the first page. If it is taken numax takes another, and so does the reader.
const PORT: usize = 8080;

/// Follows the guide from its first line to its last.
pub fn start(bench: &Bench) -> Result<()> {
    if !Language::JavaScript.present() || !shell::exists("curl", "--version") {
        bail!(Unavailable("it needs Node.js and curl".into()));
    }
    let guide = fs::read_to_string(shell::root().join("docs/guides/start.md"))?;
    let mut reader =
        Reader { bench, folder: bench.home.clone(), exports: String::new(), numax: None, urls: Vec::new() };
    for (number, part) in guide.split("```").enumerate() {
        if number % 2 == 0 {
            let mut keys = part.split("<kbd>").skip(1).filter_map(|rest| rest.split('<').next());
            keys.try_for_each(|key| reader.numax()?.press(key))?;
        } else {
            reader.block(part).with_context(|| format!("in the block\n{part}"))?;
        }
    }
    Ok(())
}

struct Reader<'a> {
    bench: &'a Bench,
    folder: PathBuf,
    /// The `export` lines so far. Each command has its own shell, which runs them first.
    exports: String,
    numax: Option<Foreground>,
    urls: Vec<String>,
}

impl Reader<'_> {
    fn numax(&mut self) -> Result<&mut Foreground> {
        self.numax.as_mut().context("no numax runs")
    }

    fn block(&mut self, block: &str) -> Result<()> {
        match block.split_once('\n').unwrap_or_default() {
            ("sh", lines) => lines.lines().try_for_each(|line| self.run(line)),
            ("diff", diff) => self.edit(diff),
            ("ts" | "sql" | "toml" | "html", code) => self.append(code),
            ("text", lines) => {
                let mut words = lines.lines().filter_map(|line| line.split('…').next());
                words.try_for_each(|words| self.numax()?.says(words.trim()).map(drop))
            }
            (other, _) => bail!("nobody knows what to do with `{other}`"),
        }
    }

    fn append(&self, code: &str) -> Result<()> {
        let (comment, lines) = code.split_once('\n').unwrap_or_default();
        let name = comment.split(' ').find(|word| word.contains('.')).context("it names no file")?;
        let file = self.folder.join(name);
        ensure!(file.exists() == comment.contains("Add to"), "the comment is wrong about {name}");
        let text = fs::read_to_string(&file).unwrap_or_default();
        Ok(fs::write(file, text + lines)?)
    }

    fn edit(&self, diff: &str) -> Result<()> {
        let (name, lines) =
            diff.strip_prefix("# ").and_then(|diff| diff.split_once('\n')).context("it names no file")?;
        let side = |sign: char| -> String {
            lines.lines().filter_map(|line| Some(format!("{}\n", line.strip_prefix([' ', sign])?))).collect()
        };
        let file = self.folder.join(name);
        let draft = self.bench.home.join("draft");
        let text = fs::read_to_string(&file)?;
        ensure!(text.contains(&side('-')), "{name} is:\n{text}");
        fs::write(&draft, text.replacen(&side('-'), &side('+'), 1))?;
        Ok(fs::rename(draft, file)?)
    }

    fn run(&mut self, line: &str) -> Result<()> {
        if let Some(folder) = line.strip_prefix("cd ") {
            self.folder.push(folder);
            return Ok(());
        }
        if line.starts_with("export ") {
            self.exports.push_str(line);
            self.exports.push('\n');
            return Ok(());
        }
        if line.starts_with("numax dev") || line.starts_with("numax run") {
            self.numax = None;
            let mut numax = Foreground::start(&mut self.shell(&format!("exec {line}"))?)?;
            self.urls = line.matches(":808").map(|_| numax.url()).collect::<Result<_>>()?;
            self.numax = Some(numax);
            return Ok(());
        }
        let mut pages = self.urls.iter().zip(PORT..).map(|(url, port)| (format!("localhost:{port}"), url));
        let line = pages
            .find(|(page, _)| line.contains(page))
            .map_or(line.to_owned(), |(page, url)| line.replace(&page, url));
        let wanted = line.split_once("# → ").map_or("", |(_, wanted)| wanted);
        // No reader types as fast as this, and finds a node that is still starting.
        retry(AGREE, || {
            let ended = self.shell(&line)?.output()?;
            let said = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
            ensure!(
                ended.status.success() && said.contains(wanted),
                "{line} ends with {} and prints:\n{said}",
                ended.status
            );
            Ok(())
        })
    }

    fn shell(&self, line: &str) -> Result<Command> {
        let ours = self.bench.numax.parent().context("the program has no folder")?;
        let mut command = Command::new("sh");
        let script = format!("{}{line}", self.exports);
        command.args(["-c", &script]).current_dir(&self.folder).env("no_proxy", "127.0.0.1");
        command.env("PATH", format!("{}:{}", ours.display(), env::var("PATH")?));
        command.env("XDG_DATA_HOME", self.bench.home.join("user-data"));
        Ok(command)
    }
}
