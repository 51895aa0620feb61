//! The programs that guests are built with, in one table: builds look for them by it, and `numax doctor` shows it.

use crate::{BuildError, Language, exec};
use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A program that a language needs, and how to get it.
#[derive(Clone, Copy, Debug)]
pub struct Tool {
    /// What it is called.
    pub name: &'static str,
    /// The files that may be it, the preferred one first.
    pub programs: &'static [&'static str],
    /// The arguments that make it print its version.
    pub version: &'static [&'static str],
    /// The oldest version that will do: its first two numbers.
    pub least: (u32, u32),
    /// What it is needed for: "Go guests".
    pub what: &'static str,
    /// How to get it: a sentence for people.
    pub get: &'static str,
}

const GET_RUST: &str =
    "Install Rust with rustup: https://rustup.rs. To update an old version, run `rustup update`.";

/// Rust's compiler. The SDK is written for this version.
pub const RUSTC: Tool = Tool {
    name: "rustc",
    programs: &["rustc"],
    version: &["--version"],
    least: (1, 88),
    what: "Rust guests",
    get: GET_RUST,
};

/// What calls it.
pub const CARGO: Tool = Tool { name: "cargo", programs: &["cargo"], ..RUSTC };

/// What installs targets.
pub const RUSTUP: Tool = Tool {
    name: "rustup",
    programs: &["rustup"],
    least: (0, 0),
    what: "Rust guests (it installs the target wasm32-wasip2)",
    get: "Install it from https://rustup.rs, or install the target wasm32-wasip2 the way your Rust was installed.",
    ..RUSTC
};

/// Links what runs while a package is built.
const CC: Tool = Tool {
    name: "cc",
    programs: &["cc"],
    least: (0, 0),
    what: "Rust guests (packages run programs of their own while they are built)",
    get: "Install a C compiler, for example as the package build-essential or gcc of your system.",
    ..RUSTC
};

/// Go.
pub const GO: Tool = Tool {
    name: "go",
    programs: &["go"],
    version: &["version"],
    least: (1, 25),
    what: "Go guests",
    get: "Install Go 1.25 or newer: https://go.dev/dl.",
};

/// What formats the bindings of Go's SDK.
pub const GOFMT: Tool =
    Tool { name: "gofmt", programs: &["gofmt"], get: "It comes with Go: https://go.dev/dl.", ..GO };

/// Node.js: the oldest on which ComponentizeJS runs.
pub const NODE: Tool = Tool {
    name: "node",
    programs: &["node"],
    version: &["--version"],
    least: (20, 0),
    what: "JavaScript guests",
    get: "Install Node.js 20 or newer (npm comes with it): https://nodejs.org/en/download.",
};

/// What installs packages.
pub const NPM: Tool = Tool { name: "npm", programs: &["npm"], least: (0, 0), ..NODE };

/// Python: the oldest that `sdk-python/tools/build.py` runs on.
pub const PYTHON: Tool = Tool {
    name: "python3",
    programs: &["python3", "python"],
    version: &["--version"],
    least: (3, 10),
    what: "Python guests",
    get: "Install Python 3.10 or newer: https://www.python.org/downloads.",
};

/// What installs packages.
pub const PIP: Tool = Tool {
    name: "pip",
    version: &["-m", "pip", "--version"],
    least: (0, 0),
    what: "Python guests (it installs componentize-py once)",
    get: "Install it with `python3 -m ensurepip`, or as the package python3-pip of your system.",
    ..PYTHON
};

/// What each language needs.
pub fn of(language: Language) -> &'static [Tool] {
    match language {
        Language::Rust => &[CARGO, RUSTC, RUSTUP, CC],
        Language::Go => &[GO],
        Language::JavaScript => &[NODE, NPM],
        Language::Python => &[PYTHON, PIP],
    }
}

impl Tool {
    /// Where it is.
    ///
    /// # Errors
    /// [`BuildError::ToolMissing`] when no folder of PATH has it.
    pub fn find(&self) -> Result<PathBuf, BuildError> {
        let path = env::var_os("PATH").unwrap_or_default();
        let folders: Vec<PathBuf> = env::split_paths(&path).collect();
        let files = self.programs.iter().flat_map(|name| folders.iter().map(move |folder| folder.join(name)));
        files.into_iter().find(|file| is_program(file)).ok_or_else(|| self.missing())
    }

    /// Where it is, and its version, which is new enough.
    ///
    /// # Errors
    /// [`BuildError::ToolMissing`] when it is not there or does not run, [`BuildError::ToolOld`].
    pub fn ready(&self) -> Result<(PathBuf, String), BuildError> {
        let program = self.find()?;
        let printed = exec::run(Command::new(&program).args(self.version), |_| {})?;
        if !printed.status.success() {
            return Err(self.missing());
        }
        let version = self.fits(&printed.stdout)?;
        Ok((program, version))
    }

    /// The version in what it has printed, which is new enough.
    ///
    /// # Errors
    /// [`BuildError::ToolOld`].
    pub fn fits(&self, printed: &str) -> Result<String, BuildError> {
        let mut words = printed.split(|c: char| !c.is_ascii_digit() && c != '.');
        let found = words.find_map(|word| Some((first_two(word)?, word.trim_end_matches('.'))));
        match found {
            Some((numbers, version)) if numbers >= self.least => Ok(version.to_owned()),
            _ => Err(BuildError::ToolOld {
                tool: format!("{} {}.{}", self.name, self.least.0, self.least.1),
                what: self.what.into(),
                found: printed.lines().next().unwrap_or_default().trim().to_owned(),
                get: self.get.into(),
            }),
        }
    }

    fn missing(&self) -> BuildError {
        BuildError::ToolMissing { tool: self.name.into(), what: self.what.into(), get: self.get.into() }
    }
}

fn first_two(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(|n| n.parse().ok());
    Some((numbers.next()??, numbers.next()??))
}

fn is_program(file: &Path) -> bool {
    file.metadata().is_ok_and(|about| about.is_file() && numax_os::owner::mode(&about) & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_tool_says_how_to_get_it() {
        let tool = Tool {
            name: "elf",
            programs: &["numax-no-such-tool"],
            what: "Elvish guests",
            get: "Ask an elf.",
            ..GO
        };
        let text = tool.ready().unwrap_err().to_string();
        assert_eq!(text, "elf is needed to build Elvish guests and is not in PATH. Ask an elf.");
    }

    #[test]
    fn versions_are_found_in_what_tools_print() {
        for (tool, printed, version) in [
            (RUSTC, "rustc 1.95.0 (59807616e 2026-04-14)\n", "1.95.0"),
            (GO, "go version go1.26.8 linux/amd64\n", "1.26.8"),
            (NODE, "v20.0.0\n", "20.0.0"),
            (PYTHON, "Python 3.14.1+", "3.14.1"),
            (PIP, "pip 24.0 from /usr/lib/python3/dist-packages/pip (python 3.11)", "24.0"),
            (CC, "cc (Debian 12.2.0-14) 12.2.0\nCopyright", "12.2.0"),
        ] {
            assert_eq!(tool.fits(printed).unwrap(), version);
        }
    }

    #[test]
    fn an_old_tool_is_refused_with_the_way_to_a_newer_one() {
        for (tool, printed, words) in [
            (NODE, "v18.19.0", ["node 20.0 or newer", "it is v18.19.0", "nodejs.org"]),
            (NODE, "", ["node 20.0 or newer", "JavaScript guests", "nodejs.org"]),
            (PYTHON, "Python 3.9.2", ["python3 3.10 or newer", "it is Python 3.9.2", "python.org"]),
            (PYTHON, "Python 2.7.18", ["python3 3.10 or newer", "it is Python 2.7.18", "python.org"]),
            (GO, "go version go1.9 linux/amd64", ["go 1.25 or newer", "go1.9", "go.dev/dl"]),
            (RUSTC, "rustc 1.70.0", ["rustc 1.88 or newer", "1.70.0", "rustup update"]),
        ] {
            let text = tool.fits(printed).unwrap_err().to_string();
            assert!(words.iter().all(|word| text.contains(word)), "{text}");
        }
    }
}
