//! The whole of `numax build`: language, cache, tools, output, policy.

use crate::cache::Cache;
use crate::{BuildCtx, BuildError, BuildOptions, Language, Project, files, policy, sdk};
use numax_runtime::Artifact;
use std::fs;
use std::path::{Path, PathBuf};

/// What was built.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuildOutput {
    /// The component.
    pub wasm: PathBuf,
    /// The policy file beside it.
    pub policy: PathBuf,
    /// Whether the component came from the cache.
    pub cached: bool,
    /// The language of the project.
    pub language: Language,
    /// The folders and files that it was made of.
    pub sources: Vec<PathBuf>,
}

/// Builds the guest in `dir` into one component and puts its policy beside it.
///
/// Builds of the same project wait for each other, in this process and among processes.
///
/// # Errors
/// A folder that is no project, a tool that is missing or fails, a module that is no numax guest, a file that cannot be
/// written.
pub fn build(dir: &Path, mut options: BuildOptions) -> Result<BuildOutput, BuildError> {
    let project = Project::open(dir)?;
    let wasm = options.out.take().unwrap_or_else(|| project.default_out());
    let mut ctx = BuildCtx::new(&project, &mut options);
    let _lock = ctx.lock(&format!("build-{}-{}", project.name, project.language.name().to_lowercase()))?;
    // First, so that no new component comes to lie beside an old policy.
    policy::read_own(&project, &wasm)?;
    sdk::ensure(&project)?;
    let toolchain = project.language.toolchain();
    let inputs = toolchain.inputs(&project, &mut ctx)?;
    let cache = Cache::open(&project);
    let key = inputs.key(project.language)?;
    let cached = match cache.get(&key) {
        Some(found) => {
            copy(&found, &wasm)?;
            true
        }
        None => {
            let made = toolchain.build(&project, &mut ctx)?;
            Artifact::without_policy(&made)?.check()?;
            copy(&made, &wasm)?;
            // After an edit during the build nobody knows which of the two versions the tools have read.
            if inputs.key(project.language).is_ok_and(|now| now == key) {
                cache.put(&key, &wasm);
            }
            false
        }
    };
    let policy = policy::ensure(&project, &wasm)?;
    policy::unasked(&project, &wasm).iter().for_each(|line| ctx.output(line));
    files::publish(&project, &wasm)?;
    if options.precompile {
        ctx.step("compile it for this machine");
        let bytes = fs::read(&wasm).map_err(BuildError::io("read", &wasm))?;
        let unfit = |detail| BuildError::Component { file: wasm.clone(), detail };
        crate::cache::compiler()?.precompile(&bytes).map_err(unfit)?;
    }
    let sources = [inputs.into_trees(), toolchain.imported(&mut ctx)].concat();
    Ok(BuildOutput { wasm, policy, cached, language: project.language, sources })
}

/// Copies by way of a neighbour and a rename: whoever runs the old file never sees half a new one.
fn copy(from: &Path, to: &Path) -> Result<(), BuildError> {
    if from == to {
        return Ok(());
    }
    let folder = to.parent().unwrap_or(Path::new("."));
    fs::create_dir_all(folder).map_err(BuildError::io("create", folder))?;
    let part = to.with_extension("wasm.part");
    fs::copy(from, &part).map_err(BuildError::io("write", &part))?;
    fs::rename(&part, to).map_err(BuildError::io("write", to))
}
