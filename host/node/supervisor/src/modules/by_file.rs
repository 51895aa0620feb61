//! Finds a module by the file of its component.

use std::ffi::OsStr;
use std::path::Path;

use numax_api_types::Problem;

use super::Supervisor;

impl Supervisor {
    /// The name of the module that `wanted` stands for: its name, or the file name or canonical path of its component. Blocks.
    pub fn name_of(&self, wanted: String) -> Result<String, Problem> {
        let all = self.all();
        let path = Path::new(&wanted);
        let is_file = path.is_absolute() || path.extension().is_some_and(|it| it == "wasm" || it == "wat");
        if !is_file {
            return Ok(wanted);
        }
        // A module's name can end in `.wasm` too.
        if let Some(name) = path.file_name().and_then(OsStr::to_str).filter(|name| all.contains_key(*name)) {
            return Ok(name.to_owned());
        }
        let matches = |file: &Path| {
            file.file_name() == Some(OsStr::new(&wanted))
                || file.canonicalize().is_ok_and(|file| file == path)
        };
        // The file of an uploaded module is the node's own copy.
        let configured =
            all.values().filter_map(|status| status.config.as_ref()).filter(|it| it.version.is_none());
        let names =
            Vec::from_iter(configured.filter(|config| matches(&config.path)).map(|config| config.name()));
        match &names[..] {
            [name] => Ok(name.clone()),
            [] => Err(Problem::absent(format!(
                "no module runs from the file {wanted}; name one that `numax modules` lists, or upload the file with `numax deploy`"
            ))),
            _ => Err(Problem::conflict(format!(
                "several modules run from the file {wanted}; name one of them: {}",
                names.join(", ")
            ))),
        }
    }
}
