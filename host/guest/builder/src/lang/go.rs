//! Go guests, with the standard toolchain: `go build` makes a core module for WASI 0.1, with the exports of those handler
//! packages that the guest imports; the WIT worlds of these exports and an adapter to WASI 0.2 make it a component.

mod idle_poll;
mod jumps;
mod rewrite;
mod startup;

use crate::cache::Inputs;
use crate::lang::Toolchain;
use crate::tools::GO;
use crate::{BuildCtx, BuildError, Project, component};
use serde::Deserialize;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use wasm_encoder::reencode::Error;

/// The tools of Go.
pub struct Go;

/// The collector stops the program while it works. A guest has one thread, which the concurrent collector shares with the
/// program; it gets its turn only when the program waits, so that short calls let the heap grow without bound.
const GODEBUG: &str = "gcstoptheworld=1";

/// Linker flags: the SDK takes memory by a function of Go's runtime that the linker otherwise guards. Function names stay
/// (a trap's backtrace shows them), data for debuggers goes.
const LDFLAGS: &str = "-checklinkname=0 -w";

/// The SDK's variable that lists the program's standard packages. Only those are initialised before a start-up snapshot.
const STANDARD: &str = "numax.dev/sdk/internal/startup.standard";

/// The build tag that links the SDK's transport for `net/http`. Programs without that package stay small.
const HTTP_TAG: &str = "numax_nethttp";

impl Toolchain for Go {
    fn inputs(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Inputs, BuildError> {
        let mut inputs = Inputs::new();
        // Asked in the project's folder: its go.mod may name a toolchain.
        let mut version = go(project)?;
        version.arg("version");
        let version = ctx.ask(&mut version, "Check the installation of Go.")?;
        GO.fits(&version)?;
        inputs.fact("go", version);
        inputs.fact("flags", format!("{GODEBUG} {LDFLAGS} idle-poll jumps startup transport"));
        for name in ["GOFLAGS", "GOEXPERIMENT", "GODEBUG", "GOWORK"] {
            inputs.fact(name, std::env::var(name).unwrap_or_default());
        }
        inputs.tree(&project.dir);
        for module in GoMod::of(project, ctx)?.local_modules(project) {
            inputs.tree(module);
        }
        Ok(inputs)
    }

    fn build(&self, project: &Project, ctx: &mut BuildCtx<'_>) -> Result<PathBuf, BuildError> {
        refuse_own_server(project)?;
        let core = ctx.work_dir()?.join("core.wasm");
        let program = Program::of(project, ctx)?;
        let godebug = match program.godebug.as_str() {
            "" => GODEBUG.to_string(),
            // The flag below replaces the module's own settings: they are repeated.
            defaults => format!("{GODEBUG},{defaults}"),
        };
        let standard = program.standard_packages.join(",");
        ctx.step("go build");
        let mut go = go(project)?;
        go.args(["build", "-buildmode=c-shared", "-trimpath"])
            .arg(format!("-tags={}", program.tags.join(",")))
            .arg(format!("-ldflags={LDFLAGS} -X=runtime.godebugDefault={godebug} -X={STANDARD}=,{standard},"))
            .arg("-o")
            .arg(&core)
            .arg(".");
        ctx.run(&mut go, "Fix the compiler errors above and build again.")?;
        ctx.step("make the component");
        let bytes = fs::read(&core).map_err(BuildError::io("read", &core))?;
        let unfit = |error: Error| BuildError::Component { file: core.clone(), detail: error.to_string() };
        let bytes = rewrite::rewrite(&bytes).map_err(unfit)?;
        let bytes = component::encode_reactor(&bytes, &core)?;
        let out = core.with_file_name("component.wasm");
        fs::write(&out, bytes).map_err(BuildError::io("write", &out))?;
        Ok(out)
    }
}

/// A `main` that serves by itself compiles, and then never returns: every request would fail with a deadlock in Go's runtime.
fn refuse_own_server(project: &Project) -> Result<(), BuildError> {
    let file = project.dir.join("main.go");
    let text = fs::read_to_string(&file).unwrap_or_default();
    let calls =
        |name: &str| text.lines().filter_map(|line| line.split("//").next()).any(|code| code.contains(name));
    if calls(".ListenAndServe(") && !calls("onhttp.Handle(") && !text.contains("//go:build") {
        let detail = "a module cannot listen on a port: replace ListenAndServe with onhttp.Handle(mux), and let main return";
        return Err(BuildError::Manifest { file, detail: detail.into() });
    }
    Ok(())
}

fn go(project: &Project) -> Result<Command, BuildError> {
    let mut command = Command::new(GO.find()?);
    command.current_dir(&project.dir).env("GOOS", "wasip1").env("GOARCH", "wasm").env("CGO_ENABLED", "0");
    Ok(command)
}

/// What `go list` says about a program and its dependencies.
#[derive(Default)]
struct Program {
    /// The debug settings from its go.mod and `//go:debug` lines.
    godebug: String,
    standard_packages: Vec<String>,
    /// The build tags: those in GOFLAGS, which a flag would replace, and the SDK's.
    tags: Vec<String>,
}

impl Program {
    fn of(project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let template = "{{if .Standard}}standard {{.ImportPath}}{{else if not .DepOnly}}godebug {{.DefaultGODEBUG}}\
                        {{range context.BuildTags}}{{println}}tag {{.}}{{end}}{{end}}";
        let mut list = go(project)?;
        // With -e, it is the build that reports a missing package.
        list.args(["list", "-e", "-deps", "-f", template, "."]);
        let text = ctx.ask(&mut list, "Fix the project's go.mod or its packages and build again.")?;
        let mut program = Program::default();
        for line in text.lines() {
            match line.split_once(' ') {
                Some(("standard", path)) => program.standard_packages.push(path.into()),
                Some(("godebug", settings)) => program.godebug = settings.into(),
                Some(("tag", tag)) => program.tags.push(tag.into()),
                _ => {}
            }
        }
        if program.standard_packages.iter().any(|path| path == "net/http") {
            program.tags.push(HTTP_TAG.into());
        }
        Ok(program)
    }
}

/// The part of `go mod edit -json` that is used here.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GoMod {
    replace: Option<Vec<Replace>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Replace {
    new: Module,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Module {
    path: String,
    version: Option<String>,
}

impl GoMod {
    fn of(project: &Project, ctx: &mut BuildCtx<'_>) -> Result<Self, BuildError> {
        let mut edit = go(project)?;
        edit.args(["mod", "edit", "-json"]);
        let json = ctx.ask(&mut edit, "Fix the project's go.mod and build again.")?;
        serde_json::from_str(&json).map_err(|e| BuildError::Manifest {
            file: project.dir.join("go.mod"),
            detail: format!("cannot parse the output of go mod edit: {e}"),
        })
    }

    /// The folders that stand for modules.
    fn local_modules(&self, project: &Project) -> Vec<PathBuf> {
        let replaced = self.replace.iter().flatten();
        replaced.filter(|r| r.new.version.is_none()).map(|r| project.dir.join(&r.new.path)).collect()
    }
}
