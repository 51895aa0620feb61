//! `numax build`.

use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use numax_builder::{BuildError, BuildOptions, BuildOutput, Progress, build};
use serde_json::json;

use super::{print, print_json};
use crate::exit::{Failure, coloured};
use crate::progress::Steps;

#[derive(Debug, Default, Args)]
pub(crate) struct BuildArgs {
    /// Project directory
    #[arg(value_name = "DIR", default_value = ".")]
    pub dir: PathBuf,
    /// Output file [default: target/NAME.wasm or dist/NAME.wasm in the project]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Print the build result as JSON
    #[arg(long)]
    pub json: bool,
    /// Also compile to native code, so that the first start on this machine is fast
    #[arg(long)]
    pub precompile: bool,
    /// Hide the output of build tools unless they fail
    #[arg(short, long)]
    pub quiet: bool,
    /// Show how long each step takes
    #[arg(short, long, conflicts_with = "quiet")]
    pub verbose: bool,
}

pub(crate) fn run(args: &BuildArgs) -> Result<(), Failure> {
    let output = build_with_progress(args)?;
    if args.json {
        print_json(&json!({
            "component": output.wasm,
            "policy": output.policy,
            "language": output.language.name(),
            "cached": output.cached,
        }));
    } else {
        print(&output.wasm.display().to_string());
    }
    Ok(())
}

/// Builds and shows the steps on stderr.
pub(crate) fn build_with_progress(args: &BuildArgs) -> Result<BuildOutput, Failure> {
    let steps = Arc::new(Mutex::new(Steps::new().verbose(args.verbose)));
    let quiet = args.quiet;
    let shown = steps.clone();
    let options = BuildOptions {
        out: args.out.clone(),
        precompile: args.precompile,
        quiet,
        colour: coloured(),
        on_progress: Some(Box::new(move |progress| match progress {
            Progress::Step(step) if !quiet => shown.lock().begin(step),
            Progress::Output(line) if !quiet => shown.lock().output(line),
            _ => {}
        })),
    };
    build(&args.dir, options).inspect(|_| steps.lock().done()).map_err(|error| match error {
        BuildError::NotAProject { .. } => Failure::usage(error),
        BuildError::Policy(error) => Failure::policy(error),
        // What the tool said stands above this already.
        BuildError::ToolFailed { command, dir, status, hint, .. } if !quiet => {
            Failure::failed(BuildError::ToolFailed { command, dir, status, tail: String::new(), hint })
        }
        other => Failure::failed(other),
    })
}
