//! Units of a text, and runs of them.

/// The name of one UTF-16 unit: the `clock`-th that a client inserted, counted from 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ItemId {
    /// Who inserted it.
    pub client: u64,
    /// Its number among the client's units.
    pub clock: u32,
}

/// Units that one client inserted one after another: the first between `origin` and `right`, each other between the
/// one before it and `right`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    /// The first unit's clock.
    pub clock: u32,
    /// How many units.
    pub len: u32,
    /// What stood on the left when the first was inserted; none for the beginning.
    pub origin: Option<ItemId>,
    /// What stood on the right; none for the end.
    pub right: Option<ItemId>,
    /// The units; none for deleted ones, whose content is not kept.
    pub units: Option<Vec<u16>>,
}

impl Item {
    /// The clock after the last unit.
    pub fn end(&self) -> u32 {
        self.clock.saturating_add(self.len)
    }

    /// What stood on the left and on the right when its unit `at` was inserted.
    pub(super) fn neighbours(&self, client: u64, at: u32) -> (Option<ItemId>, Option<ItemId>) {
        (if at > self.clock { Some(ItemId { client, clock: at - 1 }) } else { self.origin }, self.right)
    }

    /// Those of its units that have clocks in `[from, to)`; none for deleted ones.
    pub(super) fn units_within(&self, from: u32, to: u32) -> Option<&[u16]> {
        let offset = |at: u32| at.saturating_sub(self.clock).min(self.len) as usize;
        self.units.as_ref()?.get(offset(from)..offset(to))
    }

    /// Cuts it in two before the unit `at`, which lies within it.
    pub(super) fn split_off(&mut self, client: u64, at: u32) -> Self {
        let offset = at - self.clock;
        let rest = Self {
            clock: at,
            len: self.len - offset,
            origin: Some(ItemId { client, clock: at - 1 }),
            right: self.right,
            units: self.units.as_mut().map(|units| units.split_off((offset as usize).min(units.len()))),
        };
        self.len = offset;
        rest
    }
}
