//! Checks an upload before anything is written to disk.

use numax_api_types::{Problem, Upload};
use numax_policy::Policy;

/// The name becomes part of file names, so it is short and portable.
pub(crate) fn is_module_name(name: &str) -> bool {
    name.len() <= 64
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

pub(crate) fn module_name(name: &str) -> Result<(), Problem> {
    if is_module_name(name) {
        return Ok(());
    }
    Err(Problem::invalid(format!(
        "{name:?} is not a valid module name; use up to 64 letters, digits, `.`, `_` and `-`, starting with a letter or digit"
    )))
}

fn is_relative_path(path: &str) -> bool {
    path.len() <= 512
        && !path.contains(|letter: char| letter.is_control() || matches!(letter, '\\' | ':'))
        && path.split('/').all(|part| !matches!(part, "" | "." | "..") && part.len() <= 255)
}

/// Refuses a new component with a known vulnerability. Stored versions and published releases still load, with a warning.
pub(crate) fn not_vulnerable(component: &[u8]) -> Result<(), Problem> {
    numax_runtime::security_warning(component).map_or(Ok(()), |reason| Err(Problem::invalid(reason)))
}

/// Returns the parsed policy.
pub(super) fn upload(name: &str, upload: &Upload) -> Result<Policy, Problem> {
    check(name, upload).map_err(Problem::invalid)
}

fn check(name: &str, upload: &Upload) -> Result<Policy, String> {
    module_name(name).map_err(|problem| problem.detail)?;
    for path in upload.files.keys() {
        if !is_relative_path(path) {
            return Err(format!(
                "{path:?} is not a valid path for a static file; use a relative path such as css/site.css, \
                 of up to 512 bytes and without `..`, `:` or `\\`"
            ));
        }
        let mut folders = path.match_indices('/').filter_map(|(at, _)| path.get(..at));
        if let Some(folder) = folders.find(|folder| upload.files.contains_key(*folder)) {
            return Err(format!("{folder:?} is both a static file and the folder of {path:?}; rename one"));
        }
    }
    let text = numax_text::decode(&upload.policy)
        .strict()
        .map_err(|_| "the policy is not UTF-8 text; send a TOML file")?;
    let policy = Policy::parse(&text, &format!("{name}.policy.toml")).map_err(|error| error.to_string())?;
    if let Some(folder) = policy.fs().iter().find(|folder| folder.host.is_relative()) {
        return Err(format!(
            "the policy grants the relative folder {:?}; an uploaded module needs an absolute path on the node",
            folder.host
        ));
    }
    if policy.http().files.is_none() && !upload.files.is_empty() {
        return Err("the upload has static files, but the policy does not serve them; add `files = \"public\"` under [http]".into());
    }
    Ok(policy)
}
