//! What can go wrong while a guest is built.

use std::io;
use std::path::{Path, PathBuf};

/// Why a guest could not be built. Every text says what failed, where, and what to do.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BuildError {
    /// The folder holds none of the files that name a language.
    #[error(
        "{} is not a guest project: it has no Cargo.toml, go.mod, package.json, main.js, main.ts, pyproject.toml or app.py. \
         Name the folder that holds one of them, or make one with numax new", dir.display()
    )]
    NotAProject {
        /// The folder that was looked at.
        dir: PathBuf,
    },
    /// A folder is to become a project, and its name cannot be a module's.
    #[error(
        "`{name}` is not a valid module name: use lowercase letters, digits and single `-` between them, starting \
         with a letter. For example: {better}"
    )]
    Name {
        /// What it is called.
        name: String,
        /// What it could be called.
        better: String,
    },
    /// A folder is to become a project, and nobody said in which language.
    #[error("choose a language: pass --lang with one of {langs}")]
    NoLanguage {
        /// Those that there are.
        langs: String,
    },
    /// A template does not exist in the language that was asked for.
    #[error("the template `{template}` needs --lang {langs}; {guide} covers other languages")]
    TemplateLanguage {
        /// Its name.
        template: &'static str,
        /// Its languages, as `--lang` names them.
        langs: String,
        /// The page of the documentation that has the others.
        guide: &'static str,
    },
    /// A folder is to become a project in one language, and holds one in another.
    #[error("{} already holds a project in {there}: omit --lang to add its missing files, or choose another folder", dir.display())]
    OtherLanguage {
        /// The folder.
        dir: PathBuf,
        /// Its language.
        there: &'static str,
    },
    /// The project's own description cannot be used.
    #[error("{}: {detail}", file.display())]
    Manifest {
        /// The file that is wrong.
        file: PathBuf,
        /// What is wrong with it and what to write instead.
        detail: String,
    },
    /// A program that the language needs is not on this machine.
    #[error("{tool} is needed to build {what} and is not in PATH. {get}")]
    ToolMissing {
        /// The program.
        tool: String,
        /// What it is needed for.
        what: String,
        /// How to get it.
        get: String,
    },
    /// A program is too old.
    #[error(
        "{tool} or newer is needed to build {what}, and the one in PATH is too old: it is {found}. {get}"
    )]
    ToolOld {
        /// The program, and the oldest version that will do.
        tool: String,
        /// What it is needed for.
        what: String,
        /// What it says of itself.
        found: String,
        /// How to get a newer one.
        get: String,
    },
    /// A program ran and failed.
    #[error("{command} failed ({status}) in {}\n{tail}{}{hint}", dir.display(), if tail.is_empty() { "" } else { "\n" })]
    ToolFailed {
        /// The command line.
        command: String,
        /// Where it ran.
        dir: PathBuf,
        /// Its exit status, in words.
        status: String,
        /// The end of what it printed.
        tail: String,
        /// What to do about it.
        hint: String,
    },
    /// The module's top level failed, and its interpreter said this.
    #[error(
        "{0}\n\nCode outside of functions runs while the module is built. An exception there fails the build."
    )]
    TopLevel(String),
    /// No node could run what the tools made.
    #[error(transparent)]
    Load(#[from] numax_runtime::LoadError),
    /// This machine cannot run WebAssembly.
    #[error(transparent)]
    Engine(#[from] numax_runtime::StartError),
    /// A file or folder could not be read or written.
    #[error("cannot {action} {}: {source}", path.display())]
    Io {
        /// What was tried: "read", "write", "create", …
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// What the system said.
        source: io::Error,
    },
    /// The project's policy is wrong.
    #[error(transparent)]
    Policy(#[from] numax_policy::PolicyError),
    /// Two files say what the module may do, both written by hand.
    #[error(
        "{} was edited, and the project has a policy of its own, {}: move your changes there and remove the other file",
        beside.display(), own.display()
    )]
    TwoPolicies {
        /// In the project's folder.
        own: PathBuf,
        /// Beside the component.
        beside: PathBuf,
    },
    /// The schema of the project's database is refused.
    #[error("{0}")]
    Schema(numax_runtime::SqlError),
    /// The project has a policy under both of its possible names.
    #[error("the project has two policies, {} and {}; remove one", named.display(), general.display())]
    AmbiguousPolicy {
        /// `NAME.policy.toml`.
        named: PathBuf,
        /// `policy.toml`.
        general: PathBuf,
    },
    /// The component would replace something that is not WebAssembly.
    #[error("{} exists and is not a WebAssembly file, so it was not replaced. Move it, or name another file with --out", file.display())]
    OutputTaken {
        /// Where the component was to go.
        file: PathBuf,
    },
    /// The module that the language's tools made does not fit a numax world.
    #[error("{}: not a numax guest: {detail}", file.display())]
    Component {
        /// The module.
        file: PathBuf,
        /// What does not fit.
        detail: String,
    },
    /// The WIT package or a generator inside this program is at odds with itself: a defect of numax.
    #[error("internal error in the WIT package or its generators (please report it): {0}")]
    Wit(String),
}

impl BuildError {
    /// An [`BuildError::Io`], for `map_err`.
    pub fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_path_buf();
        move |source| Self::Io { action, path, source }
    }
}
