//! Putting the layers together.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use numax_policy::toml_reader;
use numax_policy::toml_report::TomlError;
use numax_snapshots::AwsVariables;

use crate::file::{self, FileLayer};
use crate::settings::{Key, Said};
use crate::variables::{self, CONFIG_VARIABLE, DEFAULT_VARIABLES};
use crate::{ConfigError, NodeConfig, Source};

/// What a configuration is made from.
#[derive(Debug, Default)]
pub struct Inputs {
    /// `--config`; without it `NX_CONFIG`, then `numax.toml` in the working folder if it is there.
    pub file: Option<PathBuf>,
    /// Flags by their name (`--listen`), each with its values.
    pub flags: BTreeMap<&'static str, Vec<String>>,
    /// Environment variables.
    pub variables: BTreeMap<String, String>,
    /// Those that say how object stores are reached: apart, because they hold secrets.
    pub aws: AwsVariables,
}

/// Loads and checks everything.
///
/// # Errors
/// An unreadable or wrong file, wrong flags, wrong variables; for the file all that is wrong.
pub fn load(inputs: &Inputs) -> Result<NodeConfig, ConfigError> {
    variables::refuse_misspelt(&inputs.variables)?;
    let (path, text) = read_file(inputs)?;
    let name = path.display().to_string();
    let sections = file::sections();
    let layer = toml_reader::read_with_removed(&name, &text, &sections, file::REMOVED, |root| {
        file::read(root, &path)
    })
    .map_err(ConfigError::File)?;
    let resolver = Resolver { inputs, layer: &layer, path: &path, text: &text };
    let mut issues = Vec::new();
    let config = NodeConfig::resolve(|key| resolver.said(key), &mut issues)?;
    if !issues.is_empty() {
        return Err(ConfigError::File(TomlError::new(&name, &text, issues)));
    }
    Ok(NodeConfig { aws: inputs.aws.clone(), file: path, modules: layer.modules, ..config })
}

/// The file and its text; an absent default file is an empty one.
fn read_file(inputs: &Inputs) -> Result<(PathBuf, String), ConfigError> {
    let variable = inputs.variables.get(CONFIG_VARIABLE).map(PathBuf::from);
    let named = inputs.file.clone().or(variable);
    let path = named.clone().unwrap_or_else(|| PathBuf::from("numax.toml"));
    match numax_text::read(&path) {
        Ok(text) => Ok((path, text)),
        Err(error) if named.is_none() && is_absent(&path, &error) => Ok((path, String::new())),
        Err(source) => Err(ConfigError::Read { path: path.display().to_string(), source }),
    }
}

/// Whether the default file is missing, or would be in a working folder that this user cannot enter, as after `sudo -u`.
/// A file that exists but cannot be read is not absent.
fn is_absent(path: &Path, error: &std::io::Error) -> bool {
    match error.kind() {
        std::io::ErrorKind::NotFound => true,
        std::io::ErrorKind::PermissionDenied => path.symlink_metadata().is_err(),
        _ => false,
    }
}

/// All layers at hand.
struct Resolver<'a> {
    inputs: &'a Inputs,
    layer: &'a FileLayer,
    path: &'a Path,
    text: &'a str,
}

impl Resolver<'_> {
    fn file_source(&self, offset: usize) -> Source {
        let line = self.text.get(..offset).unwrap_or_default().matches('\n').count() + 1;
        Source::File { path: self.path.to_path_buf(), line }
    }

    fn said(&self, key: &Key) -> Vec<Said> {
        let split = |text: &String| -> Vec<String> {
            match key.many {
                true => text.split(',').map(|w| w.trim().to_owned()).filter(|w| !w.is_empty()).collect(),
                false => vec![text.clone()],
            }
        };
        let mut said = Vec::new();
        if let Some(words) = self.inputs.flags.get(key.flag) {
            let words = words.iter().flat_map(split).collect();
            said.push(Said { words, source: Source::Flag(key.flag), span: None });
        }
        if let Some(text) = self.inputs.variables.get(key.variable) {
            said.push(Said { words: split(text), source: Source::Variable(key.variable), span: None });
        }
        if let Some(entry) = self.layer.entries.get(key.flag) {
            let source = self.file_source(entry.span.start);
            said.push(Said { words: entry.words.clone(), source, span: Some(entry.span.clone()) });
        }
        if let Some((name, _)) = DEFAULT_VARIABLES.into_iter().find(|(_, flag)| *flag == key.flag)
            && let Some(text) = self.inputs.variables.get(name)
        {
            said.push(Said { words: split(text), source: Source::DefaultVariable(name), span: None });
        }
        if !key.default.is_empty() {
            let words = key.default.iter().map(ToString::to_string).collect();
            said.push(Said { words, source: Source::Default, span: None });
        }
        said
    }
}
