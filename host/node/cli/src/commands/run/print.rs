//! `--print-…`: values at the end of a run, on stdout.

use clap::Args;
use numax_api_types::ValueQuery;
use numax_crdt::Kind;

/// Values printed on stdout at the end of a run.
#[derive(Debug, Default, Args)]
pub(crate) struct PrintArgs {
    /// Print a grow-only counter before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_gcounter: Vec<String>,
    /// Print a pn-counter before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_pncounter: Vec<String>,
    /// Print a register before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_lww_register: Vec<String>,
    /// Print a map before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_lww_map: Vec<String>,
    /// Print a set before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_orset: Vec<String>,
    /// Print a list before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_rga: Vec<String>,
    /// Print a text document before exiting (repeatable)
    #[arg(long, value_name = "KEY")]
    pub print_text: Vec<String>,
}

impl PrintArgs {
    fn wanted(&self) -> impl Iterator<Item = (Kind, &String)> {
        let by_kind = [
            (Kind::Counter, &self.print_gcounter),
            (Kind::PnCounter, &self.print_pncounter),
            (Kind::Register, &self.print_lww_register),
            (Kind::Map, &self.print_lww_map),
            (Kind::Set, &self.print_orset),
            (Kind::List, &self.print_rga),
            (Kind::Doc, &self.print_text),
        ];
        by_kind.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| (kind, name)))
    }

    /// True if nothing is to be printed.
    pub(crate) fn is_empty(&self) -> bool {
        self.wanted().next().is_none()
    }
}

/// One line for every value asked for, by whoever has the datastore open.
pub(crate) fn lines<E>(
    wanted: &PrintArgs,
    mut ask: impl FnMut(&str, &ValueQuery) -> Result<String, E>,
) -> Result<Vec<String>, E> {
    let line = |(kind, name): (Kind, &String)| {
        let family = Some(kind.config_name().to_owned());
        let line = ask(name, &ValueQuery { family, unset: true, ..ValueQuery::default() })?;
        Ok(line.split_once(' ').map_or_else(String::new, |(_family, line)| line.to_owned()))
    };
    wanted.wanted().map(line).collect()
}
