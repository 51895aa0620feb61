//! What readers get instead of an engine once the datastore is closed.

use std::sync::Arc;

use bytes::Bytes;
use numax_store::{Between, Generations, KvBackend, KvError, KvRead, Table, WriteBatch};

/// The engine of a datastore that was closed.
pub(crate) struct ClosedEngine;

impl KvRead for ClosedEngine {
    fn get(&self, _: Table, _: &[u8]) -> Result<Option<Bytes>, KvError> {
        Err(KvError::Closed)
    }

    fn scan(&self, _: Table, _: Between<'_>, _: bool, _: usize) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        Err(KvError::Closed)
    }
}

impl KvBackend for ClosedEngine {
    fn commit(&self, _: WriteBatch) -> Result<(), KvError> {
        Err(KvError::Closed)
    }

    fn sync(&self) -> Result<(), KvError> {
        Err(KvError::Closed)
    }

    fn view(&self) -> Result<Arc<dyn KvRead>, KvError> {
        Err(KvError::Closed)
    }

    fn disk_bytes(&self) -> u64 {
        0
    }
}

impl Generations for ClosedEngine {
    fn current(&self) -> Arc<dyn KvBackend> {
        Arc::new(Self)
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        Err(KvError::Closed)
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        Err(KvError::Closed)
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        Err(KvError::Closed)
    }

    fn discard(&self) -> Result<(), KvError> {
        Err(KvError::Closed)
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        Err(KvError::Closed)
    }

    fn save(&self, _: &dyn KvRead) -> Result<(), KvError> {
        Err(KvError::Closed)
    }
}
