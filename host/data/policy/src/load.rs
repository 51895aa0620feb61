//! Where a policy's file is, and reading it.

use std::io::{self, Read};
use std::path::{Path, PathBuf};

use crate::database::inline_schema;
use crate::diff::Diff;
use crate::policy::{BUILT, Policy};
use crate::toml_report::TomlError;

/// Bytes of a module's policy.
const MAX_POLICY: u64 = 1 << 20;

/// How the names of guests' source files end.
const SOURCES: [&str; 5] = ["rs", "go", "js", "ts", "py"];

/// Why there is no policy.
#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    /// There is no file beside the module.
    #[error(
        "{module} has no policy: {path} does not exist, and a module without a policy does not start\ncreate a \
         minimal one with:  numax policy init {module}"
    )]
    Missing {
        /// The module.
        module: String,
        /// Where its policy is looked for.
        path: String,
    },
    /// A project was named, not a module.
    #[error("{path} is a folder, not a component: `numax build {path}` makes one and prints its name")]
    Folder {
        /// The folder.
        path: String,
    },
    /// A file of a project was named, not a module.
    #[error(
        "{path} is source code, not a component: `numax build` in its project makes one and prints its name"
    )]
    Source {
        /// The file.
        path: String,
    },
    /// The file cannot be read.
    #[error("cannot read the policy {path}: {source}")]
    Read {
        /// The file.
        path: String,
        /// Why.
        source: io::Error,
    },
    /// The copy that a build put beside the module grants something that the project's policy no longer does.
    #[error(
        "{copy} grants more than {own}, which has changed since the last build; run `numax build`, or choose one \
         with --policy"
    )]
    Outdated {
        /// The file beside the module.
        copy: String,
        /// The project's file.
        own: String,
    },
    /// The file is wrong.
    #[error("{0}")]
    Invalid(TomlError),
}

impl Policy {
    /// Reads a policy. `file` is the name that errors show, and from where the folders of `fs` count.
    ///
    /// # Errors
    /// [`PolicyError::Invalid`] with everything that is wrong, each with its place.
    pub fn parse(text: &str, file: &str) -> Result<Self, PolicyError> {
        crate::parse::policy(text, file).map_err(PolicyError::Invalid)
    }

    /// Reads a policy file.
    ///
    /// # Errors
    /// If it cannot be read, or as [`Policy::parse`].
    pub fn load(path: &Path) -> Result<Self, PolicyError> {
        Self::from_file(path, std::fs::read(path))
    }

    /// The same for a node, which loads one module at a time: a read that never ends would hold up all of them.
    ///
    /// # Errors
    /// As [`Policy::load`], and for pipes, devices and huge files.
    pub fn load_regular(path: &Path) -> Result<Self, PolicyError> {
        match Self::from_file(path, read_regular(path)) {
            Err(PolicyError::Invalid(_)) => Self::from_file(path, read_to_quote(path)),
            other => other,
        }
    }

    /// The paths that a module is meant to serve by its policy's file, also if that has a mistake. Blocking.
    #[must_use]
    pub fn meant_routes(path: &Path) -> Vec<crate::KeyPattern> {
        let Ok(text) = read_text(path) else { return Vec::new() };
        match Self::parse(&text, "") {
            Ok(policy) if !policy.allows(crate::Capability::Serve, "") => Vec::new(),
            Ok(policy) => policy.http().routes.clone(),
            Err(_) => crate::parse::routes(&text),
        }
    }

    fn from_file(path: &Path, bytes: io::Result<Vec<u8>>) -> Result<Self, PolicyError> {
        let file = path.display().to_string();
        let unreadable = |source| PolicyError::Read { path: file.clone(), source };
        let bytes = bytes.map_err(unreadable)?;
        let text = numax_text::decode(&bytes).strict().map_err(|error| unreadable(error.into()))?;
        let whole = inline_schema(&text, path).map_err(PolicyError::Invalid)?;
        // A signature must cover the schema too.
        let saved_text = String::from_utf8(bytes).ok().filter(|saved| *saved != text && whole == text);
        Ok(Self { saved_text, ..Self::parse(&whole, &file)? })
    }

    /// Reads the policy beside a module (see [`path_for`]).
    ///
    /// # Errors
    /// [`PolicyError::Missing`] if there is none, [`PolicyError::Outdated`], or as [`Policy::load_regular`].
    pub fn load_beside(module: &Path) -> Result<Self, PolicyError> {
        let path = path_for(module);
        match Self::load_regular(&path) {
            _ if module.is_dir() => Err(PolicyError::Folder { path: module.display().to_string() }),
            Err(_) if module.extension().is_some_and(|end| SOURCES.iter().any(|source| end == *source)) => {
                Err(PolicyError::Source { path: module.display().to_string() })
            }
            Err(PolicyError::Read { source, .. }) if source.kind() == io::ErrorKind::NotFound => {
                Err(PolicyError::Missing {
                    module: module.display().to_string(),
                    path: path.display().to_string(),
                })
            }
            other => other?.unless_outdated(module),
        }
    }

    /// Someone who removes a grant from the project's policy expects that the module no longer has it.
    fn unless_outdated(self, module: &Path) -> Result<Self, PolicyError> {
        let Some(own) = Self::newer_source(module) else { return Ok(self) };
        let copy = path_for(module).display().to_string();
        // It is parsed as the next copy, so that the folders of both count from the same place.
        let next = read_text(&own).ok().and_then(|text| Self::parse(&format!("{BUILT}\n{text}"), &copy).ok());
        if next.is_some_and(|next| Diff::revokes(&self, &next)) {
            let own = own.canonicalize().unwrap_or(own).display().to_string();
            return Err(PolicyError::Outdated { copy, own });
        }
        Ok(self)
    }

    /// The project's own policy, if the copy of it that `numax build` put beside the module is older: edits count from the
    /// next build on, and nothing else would say so.
    #[must_use]
    pub fn newer_source(module: &Path) -> Option<PathBuf> {
        let text = read_text(&path_for(module)).ok()?;
        let (first, copy) = text.split_once('\n')?;
        let name = module.file_stem()?.to_string_lossy();
        let source =
            in_project(&module.parent()?.join(".."), &name).into_iter().find(|path| path.is_file())?;
        let differs = read_text(&source).is_ok_and(|own| own != copy);
        (first.starts_with(BUILT) && differs).then_some(source)
    }
}

fn read_regular(path: &Path) -> io::Result<Vec<u8>> {
    numax_os::files::read_regular(path, MAX_POLICY)
}

/// A schema file that cannot be read is left out.
fn read_text(path: &Path) -> io::Result<String> {
    let text = numax_text::decode(&read_regular(path)?).strict()?;
    Ok(inline_schema(&text, path).unwrap_or(text))
}

/// Reads a policy for an error that quotes it. A link may lead to any file that the node can read, also one that was a link only a moment ago.
fn read_to_quote(path: &Path) -> io::Result<Vec<u8>> {
    let real = path.canonicalize()?;
    if real.file_name() != path.file_name() && !real.to_string_lossy().ends_with("policy.toml") {
        return Err(io::Error::other(
            "it is a link to a file that is not a valid policy; `numax policy validate` shows why",
        ));
    }
    let mut bytes = Vec::new();
    numax_os::files::open_canonical(&real)?.take(MAX_POLICY).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Where somebody may have written the policy of a project's module, the first that is there counting.
#[must_use]
pub fn in_project(project: &Path, name: &str) -> [PathBuf; 2] {
    [project.join(format!("{name}.policy.toml")), project.join("policy.toml")]
}

/// Where the policy of a module is: `<stem>.policy.toml` beside it.
#[must_use]
pub fn path_for(module: &Path) -> PathBuf {
    let stem = module.file_stem().map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default();
    module.with_file_name(format!("{stem}.policy.toml"))
}
