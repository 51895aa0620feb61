//! Making a snapshot of an open datastore, while it serves.

use numax_replica::{
    OpenError, Replica,
    at_rest::{StateView, now_ms},
};
use numax_store::{Engine, Filler};

use crate::{
    Facts, Progress, SnapshotError,
    facts::Contents,
    manifest::{Counts, Manifest},
    shelf::Draft,
};

/// How a snapshot is made.
#[derive(Debug, Clone, Default)]
pub struct CreateOptions {
    /// The engine to write; none: the datastore's own, which makes a restore a plain copy.
    pub engine: Option<Engine>,
    /// The cluster that the node belongs to, if that is known.
    pub cluster: Option<String>,
    /// What the node knows about that cluster.
    pub facts: Option<Facts>,
}

/// Writes the rows of a datastore into a draft.
pub(crate) fn write(
    draft: &Draft,
    replica: &Replica,
    options: &CreateOptions,
    progress: Progress<'_>,
) -> Result<Manifest, SnapshotError> {
    let created_ms = now_ms();
    let engine = options.engine.unwrap_or_else(|| replica.engine());
    let view = replica.view().map_err(OpenError::from)?;
    let counts = write_rows(draft, &view, engine, options, || replica.is_closed(), progress)?;
    Ok(Manifest::new(created_ms, options.cluster.clone(), replica.node(), engine, counts))
}

/// Copies all rows of a view into a draft, and adds the facts. Deleted text is left out.
pub(crate) fn write_rows(
    draft: &Draft,
    view: &StateView,
    engine: Engine,
    options: &CreateOptions,
    is_closed: impl Fn() -> bool,
    progress: Progress<'_>,
) -> Result<Counts, SnapshotError> {
    let made = numax_store::open(engine, draft.path(), None)?;
    let mut counts = Counts::default();
    let mut filler = Filler::new(&*made);
    // A snapshot of rows that are lost would look sound, and push good ones out.
    view.copy_folded::<SnapshotError>(|row| {
        if is_closed() {
            return Err(OpenError::from(numax_replica::CommitError::Closed).into());
        }
        counts.add(&row);
        filler.put(row.0, row.1, row.2)?;
        progress(counts.row_bytes, 0);
        Ok(())
    })?;
    filler.finish()?;
    Contents::new(view.vector().clone(), options.facts.clone()).store(draft.path())?;
    Ok(counts)
}
