//! Host calls that compute on a blocking thread, charged to the instance's CPU time and memory.

use super::Answer;
use super::bindings::host::common::{Error, Host as _};
use crate::grant::SessionError;
use crate::instance::Data;
use crate::session::{Session, no_memory};
use numax_limits::{MemoryWait, Size};

/// Runs `work`, which allocates `bytes`. They are reserved only when it starts, because many calls may wait for a processor.
pub(super) async fn compute<T: Send + 'static>(
    session: &mut Session,
    size: Size,
    bytes: u64,
    mut work: impl FnOnce() -> T + Send + 'static,
) -> Answer<T> {
    let mut wait = MemoryWait::default();
    loop {
        let mut memory = session.memory.reserve(0).map_err(|_| no_memory())?;
        let done = session
            .cpu()
            .offload(size, move || if memory.resize(bytes) { Ok(work()) } else { Err(work) })
            .await;
        work = match done.map_err(|error| SessionError::Unavailable(error.to_string()))? {
            Ok(done) => return Ok(done),
            Err(work) => work,
        };
        if !session.memory.wait_for(&mut wait, bytes).await {
            return Err(no_memory());
        }
    }
}

/// Converts a result for the guest. Traps if the call has used up its CPU time.
pub(super) fn answer<T>(data: &mut Data, answer: Answer<T>) -> wasmtime::Result<(Result<T, Error>,)> {
    if data.deterministic.is_none() {
        data.cpu.check().map_err(|quota| data.session.out_of_cpu(quota))?;
    }
    Ok((match answer {
        Ok(value) => Ok(value),
        Err(error) => Err(data.session.convert_error(error)?),
    },))
}
