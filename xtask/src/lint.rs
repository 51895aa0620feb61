//! `cargo xtask lint`: linters and type checkers for Python, JavaScript, TypeScript and Go.
//!
//! Linters check source and tests; type checkers check source only. `xtask/lint/` has the pinned versions of the tools, which
//! are installed into `target/tools`, and the list of exempt files.

use crate::setup::Language;
use crate::shell;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

const EXEMPT: &str = include_str!("../lint/exempt.txt");

/// Folders that tools fill. Hidden folders are skipped too.
const SKIPPED: [&str; 5] = ["target", "dist", "node_modules", "__pycache__", "venv"];

/// Checks the checkout, and reports the findings of all tools.
pub fn run() -> Result<()> {
    Language::require_all_in_ci()?;
    let findings = check(&shell::root(), EXEMPT)?;
    ensure!(findings.is_empty(), "the linters found problems:\n\n{}", findings.join("\n"));
    Ok(())
}

/// The output of each tool that finds a problem below `root`.
fn check(root: &Path, exempt: &str) -> Result<Vec<String>> {
    let mut lint = Lint { root, exempt, findings: Vec::new() };
    let all = lint.files("")?;
    for language in Language::available() {
        let extensions: &[&str] = match language {
            Language::Python => &[".py", ".pyi"],
            Language::JavaScript => &[".js", ".mjs", ".cjs", ".jsx", ".ts", ".mts", ".cts", ".tsx"],
            Language::Go => &[".go"],
            Language::Rust => continue,
        };
        let matches = |file: &&str| extensions.iter().any(|extension| file.ends_with(extension));
        let files: Vec<_> = all.iter().map(String::as_str).filter(matches).collect();
        eprintln!("   {} files to check: {}", language.name(), files.len());
        match language {
            _ if files.is_empty() => {}
            Language::Python => lint.python(&files)?,
            Language::Go => lint.go(&files)?,
            _ => lint.javascript(&files)?,
        }
    }
    Ok(lint.findings)
}

struct Lint<'a> {
    root: &'a Path,
    exempt: &'a str,
    findings: Vec<String>,
}

impl Lint<'_> {
    /// The files below `folder` that are not exempt, relative to the root. `folder` is empty or ends in a slash.
    fn files(&self, folder: &str) -> Result<Vec<String>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(self.root.join(folder))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let path = format!("{folder}{name}");
            if entry.file_type()?.is_file() && !self.is_exempt(&path) {
                files.push(path);
            } else if entry.file_type()?.is_dir() && !name.starts_with('.') && !SKIPPED.contains(&&*name) {
                files.extend(self.files(&format!("{path}/"))?);
            }
        }
        files.sort();
        Ok(files)
    }

    fn is_exempt(&self, file: &str) -> bool {
        self.exempt.lines().any(|line| line == file || (line.ends_with('/') && file.starts_with(line)))
    }

    fn python(&mut self, files: &[&str]) -> Result<()> {
        let pip = "-m pip install --quiet --disable-pip-version-check --no-deps --only-binary=:all: \
                   --requirement requirements.txt --target packages";
        let tools = install("python3", pip, &["requirements.txt"])?;
        let mut ruff = Command::new(tools.join("packages/bin/ruff"));
        ruff.args(["check", "--no-cache", "--output-format=concise", "--config"]).arg(config("ruff.toml"));
        self.run("ruff", ruff.args(files))?;

        // One run for each folder: several projects have a module named `app`.
        for sources in by_folder(&without_tests(files)).values() {
            let mut mypy = Command::new("python3");
            mypy.env("PYTHONPATH", tools.join("packages")).env("MYPYPATH", shell::root().join("sdk-python"));
            mypy.args(["-m", "mypy", "--follow-imports=silent", "--cache-dir"]).arg(tools.join("cache"));
            mypy.arg("--config-file").arg(shell::root().join("sdk-python/pyproject.toml"));
            self.run("mypy", mypy.args(sources))?;
        }
        Ok(())
    }

    fn javascript(&mut self, files: &[&str]) -> Result<()> {
        let npm = "ci --ignore-scripts --no-audit --no-fund --loglevel=error";
        let packages = install("npm", npm, &["package.json", "package-lock.json"])?.join("node_modules");
        let mut oxlint = Command::new(packages.join(".bin/oxlint"));
        self.run("oxlint", oxlint.args(["--deny-warnings", "--format=unix"]).args(files))?;

        let sources = without_tests(files).into_iter().map(|file| self.root.join(file));
        let project = serde_json::json!({
            "files": sources.chain([config("host.d.ts")]).collect::<Vec<_>>(),
            "compilerOptions": {
                "strict": true, "checkJs": true, "noEmit": true, "skipLibCheck": true,
                "target": "esnext", "module": "preserve", "moduleDetection": "force", "jsx": "preserve",
                "allowImportingTsExtensions": true, "typeRoots": [packages.join("@types")],
                "paths": {
                    "@numax/sdk": [shell::root().join("sdk-js/src/index.d.ts")],
                    "@numax/sdk/better-auth": [shell::root().join("sdk-js/src/better-auth.d.ts")],
                    "@numax/client": [shell::root().join("sdk-js/client/dist/client.d.ts")],
                    "/_numax/client.js": [shell::root().join("sdk-js/client/dist/client.d.ts")],
                    "better-auth": [packages.join("better-auth/dist/index.d.mts")],
                    "better-auth/minimal": [packages.join("better-auth/dist/auth/minimal.d.mts")],
                    "better-auth/*": [packages.join("better-auth/dist/*/index.d.mts")],
                    "hono": [packages.join("hono/dist/types/index.d.ts")],
                    "hono/*": [packages.join("hono/dist/types/middleware/*/index.d.ts")],
                },
            },
        });
        let file = tempfile::Builder::new().suffix(".json").tempfile_in(&packages)?;
        fs::write(&file, project.to_string())?;
        let mut tsc = Command::new(packages.join(".bin/tsc"));
        self.run("tsc", tsc.args(["--pretty", "false", "--project"]).arg(file.path()))
    }

    fn go(&mut self, files: &[&str]) -> Result<()> {
        let unformatted = shell::output(Command::new("gofmt").current_dir(self.root).arg("-l").args(files))?;
        self.findings
            .extend(unformatted.lines().map(|file| format!("gofmt:\n{file}: run `gofmt -w` on it\n")));
        for (folder, files) in by_folder(files) {
            let mut vet = Command::new("go");
            self.run(&format!("go vet in {folder}"), vet.args(["vet", "-C", folder, "."]))?;
            if files.iter().any(|file| file.ends_with("_wasm.go")) {
                vet.env("GOOS", "wasip1").env("GOARCH", "wasm");
                self.run(&format!("go vet for WebAssembly in {folder}"), &mut vet)?;
            }
        }
        Ok(())
    }

    /// Runs a tool in the root, and keeps its output as a finding if it fails.
    fn run(&mut self, name: &str, tool: &mut Command) -> Result<()> {
        let done = tool.current_dir(self.root).output().with_context(|| format!("cannot start {name}"))?;
        let output = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        // tsc also reports the exempt files that a checked one imports, as `FILE(LINE,COLUMN): …` with indented details.
        let mut shown = String::new();
        let mut exempt = false;
        for line in output.split_inclusive('\n') {
            if !line.starts_with(' ') {
                exempt =
                    line.split_once('(').is_some_and(|(file, _)| !file.is_empty() && self.is_exempt(file));
            }
            if !exempt {
                shown.push_str(line);
            }
        }
        let only_exempt = exempt && shown.is_empty();
        if !done.status.success() && !only_exempt {
            self.findings.push(format!("{name} ({}):\n{shown}", done.status));
        }
        Ok(())
    }
}

fn config(name: &str) -> PathBuf {
    shell::root().join("xtask/lint").join(name)
}

/// Runs an installer in a folder with copies of the `manifests`, once for each version of them. Returns the folder.
fn install(program: &str, arguments: &str, manifests: &[&str]) -> Result<PathBuf> {
    let mut version = DefaultHasher::new();
    // mypy is compiled for one version of Python.
    shell::output(shell::program(program).arg("--version"))?.hash(&mut version);
    for name in manifests {
        fs::read(config(name))?.hash(&mut version);
    }
    let tools = shell::target_dir().join("tools");
    let folder = tools.join(format!("lint-{program}-{:x}", version.finish()));
    if !folder.is_dir() {
        fs::create_dir_all(&tools)?;
        let staged = tempfile::tempdir_in(&tools)?;
        for name in manifests {
            fs::copy(config(name), staged.path().join(name))?;
        }
        let mut installer = Command::new(program);
        installer.current_dir(&staged).args(arguments.split(' ')).env("PIP_ROOT_USER_ACTION", "ignore");
        shell::run(&mut installer).context("cannot install the linters; check the network")?;
        fs::rename(&staged, &folder)?;
    }
    Ok(folder)
}

fn without_tests<'a>(files: &[&'a str]) -> Vec<&'a str> {
    let is_test = |part: &str| {
        ["test", "tests"].contains(&part) || part.starts_with("test_") || part.contains(".test.")
    };
    files.iter().copied().filter(|file| !file.split('/').any(is_test)).collect()
}

fn by_folder<'a>(files: &[&'a str]) -> BTreeMap<&'a str, Vec<&'a str>> {
    let mut folders = BTreeMap::<_, Vec<_>>::new();
    for file in files {
        folders.entry(file.rsplit_once('/').map_or(".", |(folder, _)| folder)).or_default().push(*file);
    }
    folders
}

#[cfg(test)]
mod tests {
    use super::*;
    use Language::{Go, JavaScript, Python};

    #[test]
    fn each_tool_reports_new_files_and_type_checkers_skip_tests() {
        let python = "import os\ndef f(x): return x\n";
        let javascript = "debugger;\nexport const f = (x) => x;\n";
        let cases: [(Language, &str, &str, &[&str]); 9] = [
            (Python, "new.py", python, &["ruff", "mypy"]),
            (Python, "test_it.py", python, &["ruff"]),
            (Python, "old.py", python, &[]),
            (JavaScript, "new.js", javascript, &["oxlint", "tsc"]),
            (JavaScript, "it.test.js", javascript, &["oxlint"]),
            (JavaScript, "old.js", javascript, &[]),
            (JavaScript, "clean.ts", "export { f } from './old.js';\n", &[]),
            (Go, "go.mod", "module example\n", &[]),
            (Go, "new.go", "package example\nfunc f(x int)  { x = x }\n", &["gofmt", "go"]),
        ];
        let root = tempfile::tempdir().unwrap();
        cases.iter().for_each(|(_, file, text, _)| fs::write(root.path().join(file), text).unwrap());
        let findings = check(&root.path().canonicalize().unwrap(), "old.py\nold.js\n").unwrap();
        let available = Language::available();
        for (_, file, _, wanted) in cases.iter().filter(|case| available.contains(&case.0)) {
            let about = findings.iter().filter(|finding| finding.contains(file));
            let tools: Vec<_> = about.filter_map(|finding| finding.split([' ', ':']).next()).collect();
            assert_eq!(tools, *wanted, "{file}: {findings:#?}");
        }
    }
}
