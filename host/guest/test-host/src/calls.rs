//! Calls a function of `wit/` by its name, such as `maps.get-many`.

use crate::json::{self, Json};
use numax_runtime::native::{Session, SessionError, wit};
use serde_json::Value;

include!(concat!(env!("OUT_DIR"), "/calls.rs"));

/// Why a call has no result.
pub(crate) enum CallError {
    /// The guest gets this error.
    Refused(SessionError),
    /// The guest is stopped.
    Trap(wasmtime::Error),
    /// The client has sent a wrong name or argument.
    Malformed(String),
}

impl From<SessionError> for CallError {
    fn from(error: SessionError) -> CallError {
        CallError::Refused(error)
    }
}

impl From<wasmtime::Error> for CallError {
    fn from(error: wasmtime::Error) -> CallError {
        CallError::Trap(error)
    }
}

struct Arguments(std::vec::IntoIter<Value>);

impl Arguments {
    fn check(&self, count: usize) -> Result<(), CallError> {
        match self.0.len() {
            given if given == count => Ok(()),
            given => Err(CallError::Malformed(format!("expected {count} arguments, found {given}"))),
        }
    }

    fn next<T: Json>(&mut self) -> Result<T, CallError> {
        T::decode(self.0.next().unwrap_or_default()).map_err(CallError::Malformed)
    }
}

fn unknown_function() -> CallError {
    CallError::Malformed("there is no such function; use the numax program that wrote this SDK".to_owned())
}

pub(crate) async fn call(
    session: &mut Session,
    name: &str,
    arguments: Vec<Value>,
) -> Result<Value, CallError> {
    let mut arguments = Arguments(arguments.into_iter());
    Ok(match name {
        "passwords.hash" => {
            let salt: [u8; 16] = rand::random();
            session.hash_password(arguments.next()?, salt.into()).await?.encode()
        }
        "passwords.verify" => session.verify_password(arguments.next()?, arguments.next()?).await?.encode(),
        // No SDK needs the rest of `crypto` in a test, because each language has its own library.
        "crypto.verify" => verify_signature(arguments)?.encode(),
        _ => call_generated(session, name, arguments).await?,
    })
}

fn verify_signature(mut arguments: Arguments) -> Result<bool, CallError> {
    let mut scheme = arguments.0.next().unwrap_or_default();
    let name: String = json::field(&mut scheme, "name").map_err(CallError::Malformed)?;
    let hash: Option<String> = json::field(&mut scheme, "hash").map_err(CallError::Malformed)?;
    let key: Vec<u8> = arguments.next()?;
    let data: Vec<u8> = arguments.next()?;
    let signature: Vec<u8> = arguments.next()?;
    let scheme = numax_crypto::Scheme::new(&name, hash.as_deref());
    let is_valid = scheme.and_then(|scheme| scheme.verify(&key, &data, &signature));
    is_valid.map_err(|error| SessionError::Invalid(error.0).into())
}
