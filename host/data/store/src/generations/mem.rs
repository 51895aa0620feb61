//! Generations in memory that can be crashed: for tests and simulation.

use parking_lot::Mutex;
use std::{io, sync::Arc};

use super::Generations;
use crate::{
    Faults, Survives,
    fault::Fault,
    kv::{KvBackend, KvError, KvRead},
    mem::MemBackend,
    rng::Rng,
    rows::copy_rows,
};

/// Engines in memory, which share their faults. Clones are the same engines.
#[derive(Debug, Default, Clone)]
pub struct MemGenerations {
    faults: Faults,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default, Clone)]
struct State {
    current: Arc<MemBackend>,
    next: Option<Arc<MemBackend>>,
    saved: Option<Arc<MemBackend>>,
    /// Power went in the middle of a switch: after the crash either may count.
    switching: bool,
}

impl MemGenerations {
    /// An empty engine without faults.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// An empty engine with faults, which it may share with others.
    #[must_use]
    pub fn with_faults(faults: Faults) -> Self {
        Self::default().sharing(faults)
    }

    /// The same engines with faults that they share with others: after a crash, with the disk beside them.
    #[must_use]
    pub fn sharing(self, faults: Faults) -> Self {
        let state = self.state.lock().map(|engine| engine.sharing(faults.clone()));
        Self { faults, state: Arc::new(Mutex::new(state)) }
    }

    /// The engine whose rows count, to look into it or to damage it.
    #[must_use]
    pub fn engine(&self) -> Arc<MemBackend> {
        self.state.lock().current.clone()
    }

    /// Crashes the engines: these are closed from now on; those that are returned hold what is found on opening again, and
    /// have no faults planned.
    #[must_use]
    pub fn crash(&self, survives: Survives) -> Self {
        self.faults.cut_power();
        let mut state = self.state.lock().map(|engine| engine.crash(survives));
        let switched = match survives {
            Survives::SyncedOnly => false,
            Survives::Chosen(seed) => Rng::new(seed).up_to(1) == 1,
            Survives::Everything => true,
        };
        if std::mem::take(&mut state.switching)
            && switched
            && let Some(next) = state.next.take()
        {
            state.current = next;
        }
        Self { faults: Faults::default(), state: Arc::new(Mutex::new(state)) }
    }

    /// A copy of the engines as they stand, without faults: an old backup, to be opened later.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self {
            faults: Faults::default(),
            state: Arc::new(Mutex::new(self.state.lock().map(MemBackend::snapshot))),
        }
    }

    fn empty(&self) -> Arc<MemBackend> {
        Arc::new(MemBackend::with_faults(self.faults.clone()))
    }
}

impl State {
    fn map(&self, make: impl Fn(&MemBackend) -> MemBackend) -> Self {
        let make = |engine: &Arc<MemBackend>| Arc::new(make(engine));
        Self {
            current: make(&self.current),
            next: self.next.as_ref().map(make),
            saved: self.saved.as_ref().map(make),
            switching: self.switching,
        }
    }
}

impl Generations for MemGenerations {
    fn current(&self) -> Arc<dyn KvBackend> {
        self.engine()
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        Ok(self.state.lock().next.clone().map(|next| next as Arc<dyn KvBackend>))
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.faults.begin().map_err(|_| KvError::Closed)?;
        let next = self.empty();
        self.state.lock().next = Some(next.clone());
        Ok(next)
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        let next = self.state.lock().next.clone().ok_or(KvError::Closed)?;
        next.sync()?;
        let mut state = self.state.lock();
        match self.faults.begin() {
            Ok(()) => {}
            Err(Fault::PowerGoes) => {
                state.switching = true;
                return Err(KvError::Undecided { source: io::Error::other("the power went") });
            }
            Err(Fault::PowerLost) => return Err(KvError::Closed),
        }
        state.next = None;
        state.current = next.clone();
        Ok(next)
    }

    fn discard(&self) -> Result<(), KvError> {
        self.faults.begin().map_err(|_| KvError::Closed)?;
        self.state.lock().next = None;
        Ok(())
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        Ok(self.state.lock().saved.clone().map(|saved| saved as Arc<dyn KvRead>))
    }

    fn save(&self, view: &dyn KvRead) -> Result<(), KvError> {
        let copy = self.empty();
        copy_rows(view, &*copy)?;
        self.faults.begin().map_err(|_| KvError::Closed)?;
        self.state.lock().saved = Some(copy);
        Ok(())
    }
}
