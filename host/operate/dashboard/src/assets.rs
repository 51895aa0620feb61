//! The style sheet, the script and the icon.

use std::hash::{DefaultHasher, Hash, Hasher};

const STYLE: &str = include_str!("../assets/app.css");
const SCRIPT: &str = include_str!("../assets/app.js");
pub(crate) const ICON: &str = include_str!("../assets/icon.svg");

/// Files from the npm packages that `assets/package-lock.json` pins. The program embeds them, so that this crate
/// builds without npm.
#[derive(Clone, Copy, Hash)]
pub struct Libraries {
    /// htmx.
    pub htmx: &'static str,
    /// Its extension for server-sent events.
    pub htmx_sse: &'static str,
    /// The classless build of Pico.css.
    pub pico: &'static str,
    /// Pico's licence, which must accompany each copy.
    pub pico_licence: &'static str,
}

impl Libraries {
    pub(crate) fn style(self) -> String {
        format!("/* Pico.css\n{}*/\n{}\n{STYLE}", self.pico_licence, self.pico)
    }

    pub(crate) fn script(self) -> String {
        [self.htmx, self.htmx_sse, SCRIPT].join("\n;")
    }

    /// A hash for the assets' URLs, so that browsers can cache them until an upgrade.
    pub(crate) fn version(self) -> u64 {
        let mut hasher = DefaultHasher::new();
        (self, STYLE, SCRIPT, ICON).hash(&mut hasher);
        hasher.finish()
    }
}
