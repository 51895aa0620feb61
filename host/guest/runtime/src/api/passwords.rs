//! `numax:runtime/passwords`. It is linked by hand, because it needs the instance's randomness.

use super::Answer;
use super::compute::{answer, compute};
use crate::grant::{SessionError, fits};
use crate::instance::Data;
use crate::session::Session;
use argon2::password_hash::Error::PasswordInvalid;
use argon2::{Argon2, Params, PasswordHash, PasswordHasher, PasswordVerifier};
use numax_limits::Size;
use wasmtime::StoreContextMut;
use wasmtime::component::Linker;
use wasmtime_wasi::p2::bindings::random::random::Host as _;

/// Bytes of a password, and of a hash.
const MAX_LENGTH: usize = 4096;

/// Bytes of a salt, as RFC 9106 recommends.
const SALT: u64 = 16;

/// KiB and passes that a hash may ask for. A computation cannot be interrupted, and these keep it below a second.
const MAX_COST: (u32, u32) = (64 << 10, 10);

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    let mut l = linker.instance("numax:runtime/passwords@0.2.0")?;
    l.func_wrap_async("hash", |mut cx: StoreContextMut<'_, Data>, (password,): (String,)| {
        Box::new(async move {
            let data = cx.data_mut();
            let salt = data.wasi.random().get_random_bytes(SALT)?;
            let hash = data.session.hash_password(password, salt).await;
            answer(data, hash)
        })
    })?;
    l.func_wrap_async("verify", |mut cx: StoreContextMut<'_, Data>, (password, hash): (String, String)| {
        Box::new(async move {
            let fits = cx.data_mut().session.verify_password(password, hash).await;
            answer(cx.data_mut(), fits)
        })
    })
}

impl Session {
    /// See `passwords.hash`. It uses the library's defaults, which are OWASP's: 19 MiB, two passes.
    ///
    /// # Errors
    /// If the password is too long, or the module has no memory left.
    pub async fn hash_password(&mut self, password: String, salt: Vec<u8>) -> Answer<String> {
        fits("password", password.len(), MAX_LENGTH)?;
        let work = move || Argon2::default().hash_password_with_salt(password.as_bytes(), &salt);
        let hash = compute(self, Size::Small, u64::from(Params::DEFAULT_M_COST) << 10, work).await?;
        Ok(hash.map_err(|error| SessionError::Unavailable(error.to_string()))?.to_string())
    }

    /// See `passwords.verify`.
    ///
    /// # Errors
    /// As [`Session::hash_password`], and if the hash is not valid or too expensive.
    pub async fn verify_password(&mut self, password: String, hash: String) -> Answer<bool> {
        fits("password", password.len(), MAX_LENGTH)?;
        fits("hash", hash.len(), MAX_LENGTH)?;
        let no_hash = || {
            SessionError::Invalid(
                "this is not an Argon2 hash; pass the password first and the hash second".to_owned(),
            )
        };
        let hash = PasswordHash::new(&hash).ok().filter(|hash| hash.hash.is_some()).ok_or_else(no_hash)?;
        let cost = Params::try_from(&hash).map_err(|_| no_hash())?;
        let (memory, passes) = MAX_COST;
        if cost.m_cost() > memory || cost.t_cost() > passes {
            return Err(SessionError::Invalid(format!("a hash can use at most m={memory} and t={passes}")));
        }
        let work = move || Argon2::default().verify_password(password.as_bytes(), &hash);
        match compute(self, Size::Small, u64::from(cost.m_cost()) << 10, work).await? {
            Ok(()) => Ok(true),
            Err(PasswordInvalid) => Ok(false),
            Err(_) => Err(no_hash()),
        }
    }
}
