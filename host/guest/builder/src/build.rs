//! The whole of `numax build`: language, cache, tools, output, policy.

use crate::cache::Cache;
use crate::output::Output;
use crate::{BuildCtx, BuildError, BuildOptions, Language, Project, files, policy, sdk};
use numax_policy::Policy;
use numax_runtime::Artifact;
use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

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
    let own_policy = policy::read_own(&project, &wasm)?.and_then(|text| Policy::parse(&text, "").ok());
    check_replaceable(&wasm)?;
    ctx.warn(&sdk::ensure(&project)?);
    let toolchain = project.language.toolchain();
    let inputs = toolchain.inputs(&project, &mut ctx)?;
    let cache = Cache::open(&project);
    let key = inputs.key(project.language)?;
    let cached = match cache.get(&key) {
        Some(found) => {
            ctx.warn(&copy(&found, &wasm)?);
            true
        }
        None => {
            let made = toolchain.build(&project, &mut ctx)?;
            let artifact = Artifact::without_policy(&made)?;
            let traps = own_policy.as_ref().is_some_and(Policy::traps_imports);
            if traps { artifact.trapping_imports() } else { artifact }.check()?;
            ctx.warn(&copy(&made, &wasm)?);
            // After an edit during the build nobody knows which of the two versions the tools have read.
            if inputs.key(project.language).is_ok_and(|now| now == key) {
                cache.put(&key, &wasm);
            }
            false
        }
    };
    let policy = policy::ensure(&project, &wasm)?;
    policy::unasked(&project, &wasm).iter().for_each(|line| ctx.output(line));
    ctx.warn(&files::publish_with_warnings(&project, &wasm)?);
    if options.precompile {
        ctx.step("compile it for this machine");
        let bytes = fs::read(&wasm).map_err(BuildError::io("read", &wasm))?;
        let unfit = |detail| BuildError::Component { file: wasm.clone(), detail };
        crate::cache::compiler()?.precompile(bytes).map_err(unfit)?;
    }
    let sources = [inputs.into_trees(), toolchain.imported(&mut ctx)].concat();
    Ok(BuildOutput { wasm, policy, cached, language: project.language, sources })
}

/// Refuses an output path that is probably a mistake, such as `--out main.py` or a folder.
fn check_replaceable(wasm: &Path) -> Result<(), BuildError> {
    let Ok(about) = fs::metadata(wasm) else { return Ok(()) };
    let mut magic = Vec::new();
    if about.is_file() {
        let read = fs::File::open(wasm).and_then(|file| file.take(4).read_to_end(&mut magic));
        read.map_err(BuildError::io("read", wasm))?;
        if b"\0asm".starts_with(&magic) {
            return Ok(());
        }
    }
    Err(BuildError::OutputTaken { file: wasm.to_owned() })
}

/// Puts the component in place atomically, and returns warnings.
fn copy(from: &Path, to: &Path) -> Result<Vec<String>, BuildError> {
    if from == to {
        return Ok(Vec::new());
    }
    let outcome = Output::update(to, |output| {
        // An empty file is a placeholder, as from `mktemp`.
        if fs::metadata(to).is_ok_and(|it| it.len() == 0) {
            output.adopt(to);
        }
        output.copy(from, to, SystemTime::now())
    })?;
    Ok(outcome.warnings)
}
