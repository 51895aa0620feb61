//! Which client ids a document contains.

use numax_crdt::text::Ranges;

use crate::RichDocument;

impl RichDocument {
    /// The clock of a client's next unit: 0 if the document does not contain the client. `None` if its units have a gap, or
    /// a deletion refers to later ones, because a new unit could then take an id that is in use.
    pub fn next_clock(&self, client: u64) -> Option<u32> {
        let updates = self.updates();
        let runs = updates.iter().flat_map(|update| update.runs_of(client));
        let units = Ranges::collect(runs.map(|run| (run.clock, run.end)).collect());
        let clock = units.iter().next().filter(|(start, _)| *start == 0).map_or(0, |(_, end)| end);
        let mut named = updates.iter().filter_map(|update| update.deletes.get(&client)).chain([&units]);
        named.all(|ranges| ranges.within(clock, u32::MAX).next().is_none()).then_some(clock)
    }
}
