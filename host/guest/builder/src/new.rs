//! `numax new`: a project that builds and runs as it is, with a policy, a test, a page, a load script and the SDK.
//!
//! Its files come from `templates/`. A line there that ends in `%% http go` is for the template `http` and for Go. One that ends
//! in `%% http+go` is only for that template in that language. The name `my-app` stands for the project's.
//!
//! The template `login` is the example of that name, which the linters and the browser tests cover.

use crate::lang::embedded::Files;
use crate::wit::write_changed;
use crate::{BuildError, Language, Project, detect, sdk};
use std::fs;
use std::path::Path;

include!(concat!(env!("OUT_DIR"), "/templates.rs"));

/// What stands before the words of a line that is not for everybody.
const ONLY: &str = " %% ";

/// What a module does, as `--template` names it: the first is the usual one.
pub const KINDS: [&str; 5] = ["http", "reactive", "command", LOGIN, SQL];

/// The template with Better Auth. It exists only in TypeScript.
const LOGIN: &str = "login";

macro_rules! login_example {
    ($($name:literal)*) => {
        &[$((concat!("login/", $name), include_str!(concat!("../../../../examples/login/", $name)))),*]
    };
}

/// The files of the template `login` that come from its example.
const LOGIN_EXAMPLE: &Files = login_example!(
    "src/main.ts" "src/auth.ts" "src/mail.ts" "main.test.ts" "tables.ts" "load.js" "public/index.html" "package.json"
    "policy.toml" "schema.sql"
);

/// The template with a database and an ORM.
const SQL: &str = "sql";

/// The languages of the template `sql`. Each has its own files, and where they go.
const SQL_VARIANTS: &[(&str, &Files)] = &[
    (
        "ts",
        &[
            ("sql/ts/main.ts", "main.ts"),
            ("sql/ts/main.test.ts", "main.test.ts"),
            ("sql/ts/schema.ts", "schema.ts"),
            ("sql/ts/schema.sql", "schema.sql"),
            ("sql/ts/load.js", "load.js"),
            ("sql/ts/package.json", "package.json"),
            ("js/tsconfig.json", "tsconfig.json"),
        ],
    ),
    (
        "python",
        &[
            ("sql/python/app.py", "app.py"),
            ("sql/python/test_app.py", "test_app.py"),
            ("sql/python/models.py", "models.py"),
            ("sql/python/schema.sql", "schema.sql"),
            ("sql/python/load.py", "load.py"),
            ("sql/python/pyproject.toml", "pyproject.toml"),
        ],
    ),
];

/// The languages, as `--lang` names them.
pub const LANGS: [&str; 5] = ["rust", "go", "js", "ts", "python"];

/// What came of it.
#[derive(Debug)]
pub struct Made {
    /// The project.
    pub project: Project,
    /// Files that were written, by their paths in the project.
    pub written: Vec<String>,
    /// Files that were there, and stay as they were.
    pub kept: Vec<String>,
    /// Lines for the user about edited SDK files that were moved to a backup folder.
    pub warnings: Vec<String>,
}

/// Makes a project in `dir`, or adds what is missing there. `lang` is one of [`LANGS`], or what the folder holds; `kind` is one
/// of [`KINDS`].
///
/// # Errors
/// A folder whose name cannot be a module's, one with a project in another language, a template that the language lacks, a file
/// that cannot be written.
pub fn new(dir: &Path, lang: Option<&str>, kind: &str) -> Result<Made, BuildError> {
    let whole = std::path::absolute(dir).map_err(BuildError::io("find", dir))?;
    let name = named(&whole)?;
    let there = detect(dir).ok();
    let lang = match (lang, there) {
        (Some(lang), _) => lang,
        (None, None | Some(Language::JavaScript)) if kind == LOGIN || kind == SQL => "ts",
        (None, Some(Language::JavaScript)) if dir.join("main.ts").is_file() => "ts",
        (None, Some(language)) => word(language),
        (None, None) => return Err(BuildError::NoLanguage { langs: LANGS.join(", ") }),
    };
    let files = match kind {
        LOGIN => login_files(lang)?,
        SQL => sql_files(lang)?,
        _ => files(lang, kind),
    };
    let language = language(lang);
    if let Some(there) = there.filter(|there| *there != language) {
        return Err(BuildError::OtherLanguage { dir: dir.to_path_buf(), there: there.name() });
    }
    fs::create_dir_all(dir).map_err(BuildError::io("create", dir))?;

    let mut written = Vec::new();
    let mut kept = Vec::new();
    for (from, to) in files {
        let path = dir.join(&to);
        // A link to nowhere would be written through.
        if path.symlink_metadata().is_ok() {
            kept.push(to);
        } else if there.is_none() || !of_module(&from, kind) {
            written.push(to);
            // The next try would take half a project for somebody's own, and keep it.
            write_changed(&path, &text(&from, &name, lang, kind))
                .inspect_err(|_| written.iter().for_each(|file| drop(fs::remove_file(dir.join(file)))))?;
        }
    }
    let project = Project::open(dir)?;
    let warnings = sdk::write(&project)?;
    Ok(Made { project, written, kept, warnings })
}

/// The name that a folder gives its module: that of a package in every language, and the beginning of its keys.
fn named(dir: &Path) -> Result<String, BuildError> {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    let fits = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let words: Vec<_> =
        name.split(|c: char| !fits(c.to_ascii_lowercase())).filter(|w| !w.is_empty()).collect();
    let mut better = words.join("-").to_ascii_lowercase();
    if !better.starts_with(|c: char| c.is_ascii_lowercase()) {
        better = ["my", &better].join("-").trim_end_matches('-').to_owned();
    }
    if name != better {
        return Err(BuildError::Name { name: name.into_owned(), better });
    }
    Ok(better)
}

fn language(lang: &str) -> Language {
    match lang {
        "rust" => Language::Rust,
        "go" => Language::Go,
        "python" => Language::Python,
        _ => Language::JavaScript,
    }
}

fn word(language: Language) -> &'static str {
    match language {
        Language::Rust => "rust",
        Language::Go => "go",
        Language::JavaScript => "js",
        Language::Python => "python",
    }
}

/// The templates of a project, and where they go.
fn files(lang: &str, kind: &str) -> Vec<(String, String)> {
    let list: &[(&str, &str)] = match lang {
        "rust" if kind == "command" => &[("KIND.rs", "src/main.rs"), ("Cargo.toml.in", "Cargo.toml")],
        "rust" => &[("KIND.rs", "src/lib.rs"), ("Cargo.toml.in", "Cargo.toml")],
        "go" => &[("KIND.go", "main.go"), ("KIND_test.go", "main_test.go"), ("go.mod", "go.mod")],
        "ts" => &[
            ("KIND.ts", "main.ts"),
            ("KIND.test.ts", "main.test.ts"),
            ("package.json", "package.json"),
            ("tsconfig.json", "tsconfig.json"),
        ],
        "python" => {
            &[("KIND.py", "app.py"), ("test_KIND.py", "test_app.py"), ("pyproject.toml", "pyproject.toml")]
        }
        _ => &[("KIND.ts", "main.js"), ("KIND.test.ts", "main.test.js"), ("package.json", "package.json")],
    };
    let folder = if lang == "ts" { "js" } else { lang };
    let load = match lang {
        "rust" => ("KIND_load.rs", "examples/load.rs"),
        "go" => ("KIND_load.go", "load.go"),
        "python" => ("KIND_load.py", "load.py"),
        _ => ("KIND.load.js", "load.js"),
    };
    let list = list.iter().chain(Some(&load).filter(|_| kind == "http"));
    let own = list.map(|(from, to)| (format!("{folder}/{}", from.replace("KIND", kind)), *to));
    let page = Some(("page.html", "public/index.html")).filter(|_| kind == "http");
    let shared = [
        ("numax.toml", "numax.toml"),
        ("policy.toml", "policy.toml"),
        ("README.md", "README.md"),
        ("gitignore", ".gitignore"),
    ];
    let shared = page.into_iter().chain(shared).map(|(from, to)| (format!("shared/{from}"), to));
    own.chain(shared).map(|(from, to)| (from, to.to_owned())).collect()
}

/// The same for the template `login`.
fn login_files(lang: &str) -> Result<Vec<(String, String)>, BuildError> {
    if lang != "ts" {
        let guide = "the guide \"Add login\"";
        return Err(BuildError::TemplateLanguage { template: LOGIN, langs: "ts".to_owned(), guide });
    }
    let example = LOGIN_EXAMPLE.iter().map(|(from, _)| (*from, from.trim_start_matches("login/")));
    let others = [
        ("js/tsconfig.json", "tsconfig.json"),
        ("shared/numax.toml", "numax.toml"),
        ("login/README.md", "README.md"),
        ("shared/gitignore", ".gitignore"),
    ];
    Ok(example.chain(others).map(|(from, to)| (from.to_owned(), to.to_owned())).collect())
}

/// The same for the template `sql`.
fn sql_files(lang: &str) -> Result<Vec<(String, String)>, BuildError> {
    let Some((_, own)) = SQL_VARIANTS.iter().find(|(name, _)| *name == lang) else {
        let langs: Vec<&str> = SQL_VARIANTS.iter().map(|(name, _)| *name).collect();
        let guide = "the guide to the database";
        return Err(BuildError::TemplateLanguage { template: SQL, langs: langs.join(" or "), guide });
    };
    let shared = [
        ("sql/policy.toml", "policy.toml"),
        ("shared/numax.toml", "numax.toml"),
        ("shared/README.md", "README.md"),
        ("shared/gitignore", ".gitignore"),
    ];
    Ok(own.iter().copied().chain(shared).map(|(from, to)| (from.to_owned(), to.to_owned())).collect())
}

/// Whether a template belongs to the module that comes with it: who has a module of their own has no use for it.
fn of_module(from: &str, kind: &str) -> bool {
    from.contains(kind) || ["shared/page.html", "shared/policy.toml", "shared/README.md"].contains(&from)
}

/// A template's text for a project.
fn text(from: &str, name: &str, lang: &str, kind: &str) -> String {
    let template =
        TEMPLATES.iter().chain(LOGIN_EXAMPLE).find(|(file, _)| *file == from).map_or("", |(_, text)| text);
    let template = template.replace(r#""name": "login""#, r#""name": "my-app""#);
    let applies = |condition: &str| condition.split('+').all(|word| word == lang || word == kind);
    let mut text = String::new();
    for line in template.lines() {
        let (line, only) = line.split_once(ONLY).map_or((line, None), |(line, only)| (line, Some(only)));
        if only.is_none_or(|words| words.split(' ').any(applies)) {
            text.push_str(&line.replace("my-app", name).replace("my_app", &name.replace('-', "_")));
            text.push('\n');
        }
    }
    match lang {
        // The sources are TypeScript with next to no types.
        "js" => text.replace("(request: Request)", "(request)").replace("./main.ts", "./main.js"),
        _ => text,
    }
}
