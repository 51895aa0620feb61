//! What a toolchain has at hand during one build: folders, locks, progress, and a way to run programs.

use crate::exec::{self, Finished};
use crate::{BuildError, Project};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

/// What a build tells while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress<'a> {
    /// A step begins: "cargo build", "install ComponentizeJS", …
    Step(&'a str),
    /// A line that a tool printed. Not sent when [`BuildOptions::quiet`] is set.
    Output(&'a str),
}

/// Who hears of [`Progress`].
pub type OnProgress = Box<dyn FnMut(Progress<'_>) + Send>;

/// How to build.
#[derive(Default)]
pub struct BuildOptions {
    /// Where the component goes; [`Project::default_out`] if not said.
    pub out: Option<PathBuf>,
    /// Hide what the tools print. It still stands in an error.
    pub quiet: bool,
    /// Have tools colour what they print.
    pub colour: bool,
    /// Compile the component into this user's cache, too, so that it starts at once.
    pub precompile: bool,
    /// Hears of each step and of the tools' output.
    pub on_progress: Option<OnProgress>,
}

/// One build under way.
pub struct BuildCtx<'p> {
    project: &'p Project,
    quiet: bool,
    colour: bool,
    on_progress: Option<OnProgress>,
}

/// Held as long as it lives, among processes too.
pub struct Lock {
    _file: File,
}

impl<'p> BuildCtx<'p> {
    pub(crate) fn new(project: &'p Project, options: &mut BuildOptions) -> Self {
        let BuildOptions { quiet, colour, .. } = *options;
        Self { project, quiet, colour, on_progress: options.on_progress.take() }
    }

    /// Whether tools are to colour what they print.
    pub fn colour(&self) -> bool {
        self.colour
    }

    /// A folder for files of this build, kept between builds: `.numax/build/NAME-LANGUAGE` under the project's root.
    /// Made if it is not there.
    ///
    /// # Errors
    /// When it cannot be made.
    pub fn work_dir(&self) -> Result<PathBuf, BuildError> {
        let language = self.project.language.name().to_lowercase();
        self.folder(&format!("build/{}-{language}", self.project.name))
    }

    /// The folder for packages of a language's own registry, shared by all projects of this user, and the right to
    /// install into it: `tools/NAME` in [`crate::cache::of_user`], or in `.numax` under the project's root for a user
    /// who has no such place. Made if it is not there.
    ///
    /// # Errors
    /// When it cannot be made or locked.
    pub fn tools(&mut self, name: &str) -> Result<(PathBuf, Lock), BuildError> {
        let dir =
            crate::cache::of_user().unwrap_or_else(|| self.project.state_dir()).join("tools").join(name);
        fs::create_dir_all(&dir).map_err(BuildError::io("create", &dir))?;
        let lock = self.lock_file(&dir.with_extension("lock"))?;
        Ok((dir, lock))
    }

    fn folder(&self, name: &str) -> Result<PathBuf, BuildError> {
        let dir = self.project.state_dir().join(name);
        fs::create_dir_all(&dir).map_err(BuildError::io("create", &dir))?;
        Ok(dir)
    }

    /// Waits for the lock of this name, which all projects of the root share, and takes it.
    ///
    /// # Errors
    /// When the lock's file cannot be made or locked.
    pub fn lock(&mut self, name: &str) -> Result<Lock, BuildError> {
        let path = self.folder("locks")?.join(name);
        self.lock_file(&path)
    }

    fn lock_file(&mut self, path: &Path) -> Result<Lock, BuildError> {
        let file =
            File::options().append(true).create(true).open(path).map_err(BuildError::io("create", path))?;
        if file.try_lock().is_err() {
            self.step("wait for another build, such as the first one that `numax new` started");
            file.lock().map_err(BuildError::io("lock", path))?;
        }
        Ok(Lock { _file: file })
    }

    /// Says that a step begins.
    pub fn step(&mut self, text: &str) {
        tracing::debug!(step = text, project = %self.project.name);
        if let Some(f) = &mut self.on_progress {
            f(Progress::Step(text));
        }
    }

    /// Hands on a line that a tool has printed.
    pub fn output(&mut self, line: &str) {
        if !self.quiet
            && let Some(f) = &mut self.on_progress
        {
            f(Progress::Output(line));
        }
    }

    /// Shows warnings to the user.
    pub(crate) fn warn(&mut self, warnings: &[String]) {
        warnings.iter().for_each(|line| self.output(line));
    }

    /// Asks a program for something: as [`BuildCtx::run`], but what it prints is the answer and nobody else sees it.
    ///
    /// # Errors
    /// As [`BuildCtx::run`].
    pub fn ask(&mut self, command: &mut Command, hint: &str) -> Result<String, BuildError> {
        let done = exec::run(command, |_| {})?;
        self.checked(command, done, hint)
    }

    /// Runs a program to its end; its output goes line by line to whoever follows the build. What it printed on
    /// standard output is returned.
    ///
    /// # Errors
    /// [`BuildError::ToolFailed`] with the end of its output and `hint` (what the user should do) when it exits with
    /// another status than 0; [`BuildError::Io`] when it cannot be started.
    pub fn run(&mut self, command: &mut Command, hint: &str) -> Result<String, BuildError> {
        let done = exec::run(command, |line| self.output(line))?;
        self.checked(command, done, hint)
    }

    fn checked(&self, command: &Command, done: Finished, hint: &str) -> Result<String, BuildError> {
        if done.status.success() {
            return Ok(done.stdout);
        }
        Err(BuildError::ToolFailed {
            command: exec::shown(command),
            dir: command.get_current_dir().map_or_else(|| self.project.dir.clone(), PathBuf::from),
            status: done.status.to_string(),
            tail: done.tail,
            hint: hint.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_projects_of_a_user_share_their_tools() {
        let name = format!("test-{}", std::process::id());
        let [first, second] = [(); 2].map(|()| {
            let folder = tempfile::tempdir().unwrap();
            fs::write(folder.path().join("package.json"), "{}").unwrap();
            let project = Project::open(folder.path()).unwrap();
            BuildCtx::new(&project, &mut BuildOptions::default()).tools(&name).unwrap().0
        });
        assert_eq!(first, second);
        fs::remove_file(first.with_extension("lock")).unwrap();
        fs::remove_dir(first).unwrap();
    }
}
