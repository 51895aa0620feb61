//! `numax doctor`: what this machine has of what numax needs.

use std::path::Path;

use numax_api_types::format::size;
use numax_builder::{BuildError, Language, detect, tools};
use numax_os::files::Space;
use numax_os::process::raise_open_files;
use numax_runtime::{Engine, EngineConfig};
use serde_json::{Value, json};

use super::{print, print_json};
use crate::exit::Failure;

/// Something that was looked at.
struct Finding {
    /// What it belongs to: a language, or the machine.
    of: &'static str,
    what: &'static str,
    /// How it is, or what is wrong and what to do.
    found: Result<String, String>,
}

/// Shows everything. It fails when the project here cannot be built, or a node cannot run.
pub(crate) fn run(as_json: bool) -> Result<(), Failure> {
    let findings: Vec<Finding> = Language::ALL.into_iter().flat_map(language).chain(machine()).collect();
    if as_json {
        print_json(&findings.iter().map(Finding::json).collect());
    } else {
        let mut of = "";
        for finding in &findings {
            finding.show(if finding.of == of { "" } else { finding.of });
            of = finding.of;
        }
    }
    let here = detect(Path::new(".")).map_or("", Language::name);
    let needed = |finding: &&Finding| finding.of == here || finding.of == MACHINE;
    match findings.iter().filter(needed).filter(|finding| finding.found.is_err()).count() {
        0 => Ok(()),
        _ => Err(Failure::failed("a required tool is missing; install the tools marked above")),
    }
}

const MACHINE: &str = "Machine";

impl Finding {
    fn json(&self) -> Value {
        let (ok, text) = match &self.found {
            Ok(text) => (true, text),
            Err(text) => (false, text),
        };
        json!({ "of": self.of, "what": self.what, "ok": ok, "found": text })
    }

    /// What it is in two columns, how it is in the rest of a narrow terminal.
    fn show(&self, of: &str) {
        let text = match &self.found {
            Ok(text) => text.clone(),
            Err(text) => format!("✗ {text}"),
        };
        let mut left = format!("{of:<11} {:<10} ", self.what);
        let mut line = String::new();
        for word in text.split_whitespace() {
            if left.chars().count() + line.chars().count() + word.chars().count() > 80 && !line.is_empty() {
                print(&format!("{left}{}", line.trim_end()));
                (left, line) = (" ".repeat(23), String::new());
            }
            line += word;
            line.push(' ');
        }
        print(&format!("{left}{}", line.trim_end()));
    }
}

fn language(language: Language) -> Vec<Finding> {
    let found = |result: Result<String, BuildError>| {
        result.map_err(|error| match error {
            BuildError::ToolMissing { get, .. } => format!("missing. {get}"),
            BuildError::ToolOld { tool, found, get, .. } => format!("{found}; needed is {tool}. {get}"),
            other => other.to_string(),
        })
    };
    let of = language.name();
    let tool = |tool: &tools::Tool| Finding {
        of,
        what: tool.name,
        found: found(tool.ready().map(|(path, version)| format!("{version} ({})", path.display()))),
    };
    tools::of(language).iter().map(tool).collect()
}

/// What nodes take of the machine.
fn machine() -> Vec<Finding> {
    let finding = |what, found| Finding { of: MACHINE, what, found };
    let engine = Engine::new(EngineConfig::default());
    let disk = Space::of(Path::new("."));
    vec![
        finding("instances", engine.map(|engine| engine.allocation_report()).map_err(|e| e.to_string())),
        finding("open files", Ok(raise_open_files().to_string())),
        finding("free disk", disk.map(|disk| size(disk.free)).map_err(|e| e.to_string())),
    ]
}
