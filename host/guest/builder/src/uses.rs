//! What a module uses, as the tools of its language found it.

use crate::BuildError;
use crate::wit::{Wit, guest, internal};
use serde::Deserialize;
use wit_parser::{Resolve, WorldId};

/// Interfaces by their names, with or without package and version: `counters`, `wasi:random/random`.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct Uses {
    /// What it calls.
    pub(crate) imports: Vec<String>,
    /// What of it is called.
    pub(crate) exports: Vec<String>,
}

impl Uses {
    /// The world of just that, and of the interfaces whose types it needs.
    ///
    /// # Errors
    /// [`BuildError::Wit`] for an interface that is not there.
    pub(crate) fn resolve(&self) -> Result<(Resolve, WorldId), BuildError> {
        let (mut resolve, _) = Wit.resolve()?;
        let package = resolve.push_source("guest.wit", &guest(&self.world(&resolve)?)).map_err(internal)?;
        let world = resolve.select_world(&[package], Some("guest")).map_err(internal)?;
        Ok((resolve, world))
    }

    /// The lines of that world.
    fn world(&self, resolve: &Resolve) -> Result<String, BuildError> {
        let known: Vec<String> = resolve.interfaces.iter().filter_map(|(id, _)| resolve.id_of(id)).collect();
        let mut lines = String::new();
        let imports = self.imports.iter().map(|name| ("import", name));
        for (what, name) in imports.chain(self.exports.iter().map(|name| ("export", name))) {
            let short = |full: &&String| {
                let plain = full.split('@').next().unwrap_or(full);
                *full == name || plain == name || plain.rsplit('/').next() == Some(name)
            };
            let full = known.iter().find(short);
            let full = full.ok_or_else(|| BuildError::Wit(format!("there is no interface {name}")))?;
            let line = format!("  {what} {full};\n");
            // It may have been named in two ways.
            if !lines.contains(&line) {
                lines += &line;
            }
        }
        Ok(lines)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_may_be_short() {
        let names = |names: &[&str]| names.iter().map(ToString::to_string).collect();
        let uses = Uses {
            imports: names(&["counters", "wasi:random/random", "wasi:http/types@0.2.12", "random"]),
            exports: names(&["incoming-handler"]),
        };
        let world = "  import numax:runtime/counters@0.2.0;\n  import wasi:random/random@0.2.12;\n  import \
                     wasi:http/types@0.2.12;\n  export wasi:http/incoming-handler@0.2.12;\n";
        assert_eq!(uses.world(&Wit.resolve().unwrap().0).unwrap(), world);
        let error = Uses { imports: names(&["nothing"]), exports: vec![] }.resolve().unwrap_err();
        assert!(error.to_string().contains("nothing"), "{error}");
    }
}
