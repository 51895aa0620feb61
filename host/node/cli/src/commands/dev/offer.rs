//! What the policy lacks, as denied calls have shown, and the key that adds it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use numax_builder::{Project, grant, policy};
use numax_runtime::Artifact;

use super::screen::Screen;

/// The lines that were missing since the last offer was taken.
#[derive(Default)]
pub(super) struct Offer(BTreeSet<String>);

impl Offer {
    pub(super) fn is_open(&self) -> bool {
        !self.0.is_empty()
    }

    /// A call was denied: says what would allow it, and all that was denied before.
    pub(super) fn add(&mut self, line: &str, project: &Project, screen: &Screen) {
        let least = Artifact::without_policy(&project.default_out()).map(|built| built.least_policy(false));
        let wanted = grant::as_imported(line, &least.unwrap_or_default());
        let (file, text) = read(project);
        let name = file.file_name().unwrap_or_default().display();
        let denied = screen.paint(33, "denied");
        match grant::add(&text, self.0.iter().chain([&wanted]).map(String::as_str)) {
            Ok(new) if new == text => {}
            Ok(new) => {
                screen.say(&format!("{denied} {line}\n  Press p to add this to {name}:"));
                for added in new.lines().filter(|line| text.lines().all(|there| there != *line)) {
                    screen.say(&format!("  {}", screen.paint(32, added)));
                }
                self.0.insert(wanted);
            }
            Err(why) => screen.say(&format!("{denied} {line}\n  add it to {name} by hand: {why}")),
        }
    }

    /// Adds the lines to the policy as it is now: it may have been edited since. The change is seen like any other.
    pub(super) fn take(&mut self, project: &Project, screen: &Screen) {
        if !self.is_open() {
            return;
        }
        let (file, text) = read(project);
        let new = grant::add(&text, self.0.iter().map(String::as_str));
        match new.and_then(|new| rewrite(&file, &new).map_err(|error| error.to_string())) {
            Ok(()) => self.0.clear(),
            Err(why) => screen.say(&format!("cannot add it to {}: {why}", file.display())),
        }
    }
}

/// Where the project's own policy belongs, and its text, or that of the one that a build wrote.
fn read(project: &Project) -> (PathBuf, String) {
    let module = project.default_out();
    let own = policy::own(project, &module);
    let text = numax_text::read(own.clone().unwrap_or_else(|| policy::path_for(&module)));
    (own.unwrap_or_else(|| project.dir.join("policy.toml")), text.unwrap_or_default())
}

/// Writes the extended policy. An unreadable file is kept, because the new text lacks its content.
fn rewrite(file: &Path, text: &str) -> io::Result<()> {
    match numax_text::read(file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => fs::write(file, text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_in_another_encoding_is_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("policy.toml");
        rewrite(&file, "version = 1").unwrap();
        fs::write(&file, b"# caf\xe9").unwrap();
        assert!(rewrite(&file, "version = 1").is_err());
        assert_eq!(fs::read(&file).unwrap(), b"# caf\xe9");
    }
}
